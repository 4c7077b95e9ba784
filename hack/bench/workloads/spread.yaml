# Pods that must spread evenly over three zones, together with their equals that run already.
nodes: 5000
zones: 3
initial_pods: 2000
pods: 2000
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
    labels: {app: spread}
  spec:
    terminationGracePeriodSeconds: 0
    topologySpreadConstraints:
      - maxSkew: 5
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
        labelSelector: {matchLabels: {app: spread}}
    containers:
      - name: main
        image: registry.k8s.io/pause:3.10
        resources:
          requests: {cpu: 100m, memory: 500Mi}
initial_pod: *pod
