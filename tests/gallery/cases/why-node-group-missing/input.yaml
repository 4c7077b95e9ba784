apiVersion: v1
kind: Node
metadata:
  name: n1
  labels: {kubernetes.io/hostname: n1, pool: general}
status:
  allocatable: {cpu: '4', memory: 16Gi, pods: '110'}
---
apiVersion: v1
kind: Pod
metadata: {name: render}
spec:
  nodeSelector: {pool: rendering}
  containers:
  - {name: main, image: 'app:1'}
---
apiVersion: v1
kind: Event
metadata: {name: render.1, namespace: default}
involvedObject: {kind: Pod, namespace: default, name: render}
source: {component: cluster-autoscaler}
reason: NotTriggerScaleUp
message: "pod didn't trigger scale-up: 3 node(s) didn't match Pod's node affinity/selector"
