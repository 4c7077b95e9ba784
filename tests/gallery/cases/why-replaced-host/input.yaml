apiVersion: v1
kind: Node
metadata:
  name: n1
  labels: {kubernetes.io/hostname: n1}
status:
  allocatable: {cpu: '4', memory: 16Gi, pods: '110'}
---
apiVersion: v1
kind: Pod
metadata: {name: encoder}
spec:
  nodeSelector: {kubernetes.io/hostname: n7}
  containers:
  - {name: main, image: 'app:1'}
