apiVersion: v1
kind: Node
metadata: {name: gpu-1}
status:
  allocatable: {cpu: '64', memory: 512Gi, pods: '110', nvidia.com/gpu: '8'}
---
apiVersion: v1
kind: Node
metadata: {name: gpu-2}
status:
  allocatable: {cpu: '64', memory: 512Gi, pods: '110', nvidia.com/gpu: '8'}
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata:
  name: vision
  annotations: {berth.dev/namespaces: default}
spec:
  deserved: {nvidia.com/gpu: 8}
  capability: {nvidia.com/gpu: 16}
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata:
  name: speech
  annotations: {berth.dev/namespaces: speech}
spec:
  deserved: {nvidia.com/gpu: 8}
  capability: {nvidia.com/gpu: 16}
---
apiVersion: v1
kind: Pod
metadata: {name: tune, namespace: speech, creationTimestamp: '2025-01-07T11:00:00Z'}
spec:
  restartPolicy: Never
  containers:
  - name: main
    image: train
    resources:
      limits: {nvidia.com/gpu: 8}
  nodeName: gpu-2
status: {phase: Running}
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: PodGroup
metadata: {name: train, namespace: default, creationTimestamp: '2025-01-07T11:30:00Z'}
spec: {minMember: 2, queue: vision}
---
apiVersion: v1
kind: Pod
metadata:
  name: train-0
  namespace: default
  creationTimestamp: '2025-01-07T11:30:00Z'
  annotations: {scheduling.k8s.io/group-name: train}
  uid: train-0
spec:
  restartPolicy: Never
  containers:
  - name: main
    image: train
    resources:
      requests: {nvidia.com/gpu: 8}
      limits: {nvidia.com/gpu: 8}
status:
  phase: Pending
  conditions:
  - {type: PodScheduled, status: 'False', reason: Unschedulable, message: '0/2 nodes are available: 2 Insufficient nvidia.com/gpu.
      Resources are reserved for it.'}
---
apiVersion: v1
kind: Pod
metadata:
  name: train-1
  namespace: default
  creationTimestamp: '2025-01-07T11:30:00Z'
  annotations: {scheduling.k8s.io/group-name: train}
  uid: train-1
spec:
  restartPolicy: Never
  containers:
  - name: main
    image: train
    resources:
      requests: {nvidia.com/gpu: 8}
      limits: {nvidia.com/gpu: 8}
status:
  phase: Pending
  conditions:
  - {type: PodScheduled, status: 'False', reason: Unschedulable, message: '0/2 nodes are available: 2 Insufficient nvidia.com/gpu.
      Resources are reserved for it.'}
---
apiVersion: v1
kind: Pod
metadata: {name: small, namespace: default, creationTimestamp: '2025-01-07T11:40:00Z', uid: small}
spec:
  restartPolicy: Never
  containers:
  - name: main
    image: train
    resources:
      requests: {nvidia.com/gpu: 1}
      limits: {nvidia.com/gpu: 1}
status:
  phase: Pending
  conditions:
  - {type: PodScheduled, status: 'False', reason: Unschedulable, message: '0/2 nodes are available: 2 Insufficient nvidia.com/gpu.
      Resources are reserved for the waiting PodGroup default/train.'}
