# The team vision, with one child queue for batch jobs, and one for services that neither borrow nor are reclaimed.
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata: {name: vision}
spec:
  deserved: {nvidia.com/gpu: 8}  # the whole team's guarantee
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata:
  name: vision-batch  # first in the alphabet, so it takes the pods that name no queue
  annotations: {berth.dev/namespaces: vision}
spec:
  parent: vision
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata:
  name: vision-serving
  annotations: {berth.dev/namespaces: vision}
spec:
  parent: vision
  deserved: {nvidia.com/gpu: 4}
  capability: {nvidia.com/gpu: 4}
