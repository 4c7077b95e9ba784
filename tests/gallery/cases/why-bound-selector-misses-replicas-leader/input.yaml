apiVersion: v1
kind: Node
metadata: {name: node-1, labels: {kubernetes.io/hostname: node-1}}
status: {allocatable: {cpu: "4", memory: 16Gi, pods: "110"}, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Node
metadata: {name: node-2, labels: {kubernetes.io/hostname: node-2}}
status: {allocatable: {cpu: "4", memory: 16Gi, pods: "110"}, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Node
metadata: {name: node-3, labels: {kubernetes.io/hostname: node-3}}
status: {allocatable: {cpu: "4", memory: 16Gi, pods: "110"}, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: broker, uid: broker}
spec:
  replicas: 3
  selector: {matchLabels: {app.kubernetes.io/name: broker}}
  template:
    metadata: {labels: {app.kubernetes.io/name: broker}}
    spec:
      containers: [{name: main, image: "example.com/broker:2", resources: {requests: {cpu: 500m}}}]
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: broker}}}
---
apiVersion: v1
kind: Pod
metadata:
  name: broker-0
  uid: broker-0
  labels: {app.kubernetes.io/name: broker}
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: broker, uid: broker, controller: true}]
spec:
  nodeName: node-1
  containers: [{name: main, image: "example.com/broker:2", resources: {requests: {cpu: 500m}}}]
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: broker}}}
status: {phase: Running, conditions: [{type: Ready, status: "True", lastTransitionTime: "2026-01-01T00:00:00Z"}]}
---
apiVersion: v1
kind: Pod
metadata:
  name: broker-1
  uid: broker-1
  labels: {app.kubernetes.io/name: broker}
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: broker, uid: broker, controller: true}]
spec:
  nodeName: node-1
  containers: [{name: main, image: "example.com/broker:2", resources: {requests: {cpu: 500m}}}]
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: broker}}}
status: {phase: Running, conditions: [{type: Ready, status: "True", lastTransitionTime: "2026-01-01T00:00:00Z"}]}
---
apiVersion: v1
kind: Pod
metadata:
  name: broker-2
  uid: broker-2
  labels: {app.kubernetes.io/name: broker}
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: broker, uid: broker, controller: true}]
spec:
  nodeName: node-2
  containers: [{name: main, image: "example.com/broker:2", resources: {requests: {cpu: 500m}}}]
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: broker}}}
status: {phase: Running, conditions: [{type: Ready, status: "True", lastTransitionTime: "2026-01-01T00:00:00Z"}]}
