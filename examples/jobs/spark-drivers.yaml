apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata:
  name: vision-drivers  # must sort after the team's own queue, which takes the pods that name none
  annotations: {berth.dev/namespaces: vision}
spec:
  capability: {cpu: 4, nvidia.com/gpu: 0}  # no team could reclaim GPUs from this queue
  reclaimable: false  # a job ends with its driver
