apiVersion: v1
kind: Node
metadata:
  name: node-a
  labels: {topology.kubernetes.io/zone: a}
status:
  allocatable: {cpu: '8', memory: 16Gi, pods: '110'}
---
apiVersion: v1
kind: Node
metadata:
  name: node-b
  labels: {topology.kubernetes.io/zone: b}
status:
  allocatable: {cpu: '8', memory: 16Gi, pods: '110'}
---
apiVersion: v1
kind: List
items:
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web, uid: web}
  spec:
    replicas: 4
    selector: {matchLabels: {app: web}}
    template:
      metadata:
        labels: {app: web}
        annotations: &annotations {berth.dev/relax-spread-after: 5m}
      spec: &spec
        schedulerName: berth
        topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {matchLabels: {app: web}}
          matchLabelKeys: [pod-template-hash]
        containers:
        - {name: main, image: 'app:1', resources: {requests: {cpu: '1'}}}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata:
    name: web-5d
    uid: web-5d
    labels: &labels {app: web, pod-template-hash: 5d}
    ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: web, controller: true}]
  spec:
    replicas: 4
    selector: {matchLabels: *labels}
    template: {metadata: {labels: *labels, annotations: *annotations}, spec: *spec}
- apiVersion: v1
  kind: Pod
  metadata:
    <<: &metadata
      creationTimestamp: '2026-01-01T00:00:00Z'
      labels: *labels
      annotations: *annotations
      ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-5d, uid: web-5d, controller: true}]
    name: web-5d-1
    uid: pod-1
  spec: {<<: *spec, nodeName: node-a}
  status:
    phase: Running
    conditions:
    - {type: PodScheduled, status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z'}
    - {type: Ready, status: 'True'}
- apiVersion: v1
  kind: Pod
  metadata: {<<: *metadata, name: web-5d-2, uid: pod-2}
  spec: {<<: *spec, nodeName: node-b}
  status:
    phase: Running
    conditions:
    - {type: PodScheduled, status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z'}
    - {type: Ready, status: 'True'}
- apiVersion: v1
  kind: Pod
  metadata: {<<: *metadata, name: web-5d-3, uid: pod-3}
  spec: {<<: *spec, nodeName: node-b}
  status:
    phase: Running
    conditions:
    - {type: PodScheduled, status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z'}
    - {type: Ready, status: 'True'}
- apiVersion: v1
  kind: Pod
  metadata: {<<: *metadata, name: web-5d-4, uid: pod-4}
  spec: {<<: *spec, nodeName: node-b}
  status:
    phase: Running
    conditions:
    - {type: PodScheduled, status: 'True', lastTransitionTime: '2026-01-01T00:05:00Z'}
    - {type: Ready, status: 'True'}
- apiVersion: v1
  kind: Event
  metadata: {name: relaxed}
  involvedObject: {kind: Pod, namespace: default, name: web-5d-4, uid: pod-4}
  reason: SpreadRelaxed
  message: >-
    No node fit after the wait of 5m (berth.dev/relax-spread-after), so the pod's hard topology spread constraints
    were treated as ScheduleAnyway
