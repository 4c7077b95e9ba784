apiVersion: v1
kind: Node
metadata: {name: reserved, labels: {kubernetes.io/hostname: reserved}}
spec:
  taints:
    - {key: status-taint.cluster-autoscaler.kubernetes.io/berth-hold, value: default-scheduler, effect: NoSchedule}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
---
apiVersion: v1
kind: Node
metadata: {name: dedicated, labels: {kubernetes.io/hostname: dedicated}}
spec:
  taints:
    - {key: status-taint.cluster-autoscaler.kubernetes.io/berth-hold, value: default-scheduler, effect: NoSchedule}
    - {key: dedicated, value: gpu, effect: NoSchedule}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
---
apiVersion: v1
kind: Node
metadata: {name: moving, labels: {kubernetes.io/hostname: moving}}
spec:
  taints:
    - {key: berth/held-for, value: indexer, effect: NoSchedule}
status:
  allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
---
apiVersion: v1
kind: Pod
metadata: {name: own}
spec:
  nodeSelector: {kubernetes.io/hostname: reserved}
  containers: [{name: main, image: shop, resources: {requests: {cpu: "1"}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: not-dedicated}
spec:
  nodeSelector: {kubernetes.io/hostname: dedicated}
  containers: [{name: main, image: shop, resources: {requests: {cpu: "1"}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: indexer}
spec:
  nodeSelector: {kubernetes.io/hostname: moving}
  tolerations: [{key: berth/held-for, value: indexer, effect: NoSchedule}]
  containers: [{name: main, image: shop, resources: {requests: {cpu: "1"}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: intruder}
spec:
  nodeSelector: {kubernetes.io/hostname: moving}
  containers: [{name: main, image: shop, resources: {requests: {cpu: "1"}}}]
