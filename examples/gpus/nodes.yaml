# 16 GPUs in one rack, for berth simulate.
apiVersion: v1
kind: Node
metadata: {name: gpu-1, labels: {example.com/rack: a}}
status:
  allocatable: {cpu: "64", memory: 512Gi, pods: "110", nvidia.com/gpu: "8"}
---
apiVersion: v1
kind: Node
metadata: {name: gpu-2, labels: {example.com/rack: a}}
status:
  allocatable: {cpu: "64", memory: 512Gi, pods: "110", nvidia.com/gpu: "8"}
