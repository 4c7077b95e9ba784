apiVersion: v1
kind: Node
metadata: {name: general-1, labels: {kubernetes.io/hostname: general-1}}
status: {allocatable: {cpu: "4", memory: 16Gi, pods: "110"}, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Node
metadata: {name: search-1, labels: {kubernetes.io/hostname: search-1, pool: search}}
spec: {taints: [{key: dedicated, value: search, effect: NoSchedule}]}
status: {allocatable: {cpu: "4", memory: 16Gi, pods: "110"}, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: index, uid: index}
spec:
  replicas: 1
  selector: {matchLabels: {app: index}}
  template:
    metadata: {labels: {app: index}}
    spec:
      containers: [{name: main, image: "example.com/index:2", resources: {requests: {cpu: 500m}}}]
      tolerations: [{key: dedicated, value: search, effect: NoSchedule}]
---
apiVersion: v1
kind: Pod
metadata:
  name: index-0
  uid: index-0
  labels: {app: index}
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: index, uid: index, controller: true}]
spec:
  nodeName: general-1
  containers: [{name: main, image: "example.com/index:2", resources: {requests: {cpu: 500m}}}]
  tolerations: [{key: dedicated, value: search, effect: NoSchedule}]
status: {phase: Running, conditions: [{type: Ready, status: "True", lastTransitionTime: "2026-01-01T00:00:00Z"}]}
