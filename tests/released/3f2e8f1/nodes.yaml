apiVersion: v1
kind: Node
metadata:
  labels:
    block: a
    kubernetes.io/hostname: a-r0-0
    rack: r0
  name: a-r0-0
status:
  allocatable:
    cpu: '64'
    memory: 256Gi
    nvidia.com/gpu: '8'
    pods: '110'
---
apiVersion: v1
kind: Node
metadata:
  labels:
    block: a
    kubernetes.io/hostname: a-r0-1
    rack: r0
  name: a-r0-1
status:
  allocatable:
    cpu: '64'
    memory: 256Gi
    nvidia.com/gpu: '8'
    pods: '110'
