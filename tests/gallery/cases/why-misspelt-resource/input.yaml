apiVersion: v1
kind: Node
metadata:
  name: n1
  labels: {kubernetes.io/hostname: n1}
status:
  allocatable: {cpu: '4', memory: 16Gi, pods: '110', example.com/fpga: '2'}
---
apiVersion: v1
kind: Pod
metadata: {name: encoder}
spec:
  containers:
  - {name: main, image: 'app:1', resources: {limits: {example.com/fgpa: 1}}}
