# The pods of a DaemonSet, each for one node.
nodes: 200
zones: 3
pods: 200
arrivals_per_s: 20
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
    ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: agent, uid: agent, controller: true}]
  spec:
    terminationGracePeriodSeconds: 0
    affinity:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
            - matchFields: [{key: metadata.name, operator: In, values: [$node]}]
    containers:
      - name: main
        image: registry.k8s.io/pause:3.10
        ports: [{containerPort: 80}]
        resources:
          requests: {cpu: 100m, memory: 500Mi}
