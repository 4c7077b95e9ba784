# A node with 4 free GPUs, 2 in each of its NUMA zones, and a pod that asks for 4.
apiVersion: v1
kind: Node
metadata: {name: gpu-1}
status:
  allocatable: {cpu: "64", memory: 256Gi, pods: "110", nvidia.com/gpu: "8"}
---
apiVersion: topology.node.k8s.io/v1alpha2
kind: NodeResourceTopology
metadata: {name: gpu-1}
attributes:
- {name: topologyManagerPolicy, value: single-numa-node}
- {name: topologyManagerScope, value: pod}
zones:
- name: node-0
  type: Node
  resources: [{name: nvidia.com/gpu, capacity: "4", allocatable: "4", available: "2"}]
- name: node-1
  type: Node
  resources: [{name: nvidia.com/gpu, capacity: "4", allocatable: "4", available: "2"}]
---
apiVersion: v1
kind: Pod
metadata: {name: train}
spec:
  containers:
  - name: main
    image: registry.example/train:1
    resources:
      limits: {nvidia.com/gpu: "4"}
