# Pods that must not share a node with each other, nor with their equals that run already.
nodes: 5000
zones: 3
initial_pods: 1000
pods: 1000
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
pod: &pod
  apiVersion: v1
  kind: Pod
  metadata:
    name: $name
    namespace: default
    labels: {app: apart}
  spec:
    terminationGracePeriodSeconds: 0
    affinity:
      podAntiAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector: {matchLabels: {app: apart}}
    containers:
      - name: main
        image: registry.k8s.io/pause:3.10
        resources:
          requests: {cpu: 100m, memory: 500Mi}
initial_pod: *pod
