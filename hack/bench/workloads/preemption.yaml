# Four pods fill each node, and each measured pod has to evict three of them.
nodes: 500
zones: 3
initial_pods: 2000
pods: 500
done: bound
node:
  apiVersion: v1
  kind: Node
  metadata:
    name: $name
    labels:
      kubernetes.io/hostname: $name
      topology.kubernetes.io/zone: zone-$zone
  status:
    capacity: {cpu: "4", memory: 32Gi, pods: "110"}
    allocatable: {cpu: "4", memory: 32Gi, pods: "110"}
    conditions:
      - {type: Ready, status: "True", reason: Benchmark, message: always ready}
pod:
  apiVersion: v1
  kind: Pod
  metadata:
    name: $name
    namespace: default
    labels: {app: urgent}
  spec:
    terminationGracePeriodSeconds: 0
    priorityClassName: urgent
    containers:
      - name: main
        image: registry.k8s.io/pause:3.10
        resources:
          requests: {cpu: 3000m, memory: 500Mi}
initial_pod:
  apiVersion: v1
  kind: Pod
  metadata:
    name: $name
    namespace: default
    labels: {app: victim}
  spec:
    terminationGracePeriodSeconds: 0
    containers:
      - name: main
        image: registry.k8s.io/pause:3.10
        resources:
          requests: {cpu: 900m, memory: 500Mi}
objects:
  - apiVersion: scheduling.k8s.io/v1
    kind: PriorityClass
    metadata: {name: urgent}
    value: 1000
