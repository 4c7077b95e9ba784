# Objects that exist in a cluster. The pod db-0 runs, and web-1-a waits.
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Node
  metadata: {name: n1, uid: n1, creationTimestamp: "2026-03-02T08:00:00Z", labels: {kubernetes.io/hostname: n1}}
  spec: {taints: [{key: spot, effect: PreferNoSchedule}]}
  status: {allocatable: {cpu: "2", memory: 8Gi, pods: "110"}, conditions: [{type: Ready, status: "True"}]}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: web-1, namespace: default, uid: web-1, generation: 1}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: main, image: web, resources: {requests: {cpu: 1500m}}}]}
- apiVersion: v1
  kind: Pod
  metadata:
    name: web-1-a
    namespace: default
    uid: web-1-a
    labels: {app: web}
    ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-1, uid: web-1, controller: true}]
  spec: {containers: [{name: main, image: web, resources: {requests: {cpu: 1500m}}}]}
  status:
    phase: Pending
    conditions: [{type: PodScheduled, status: "False", reason: Unschedulable, lastTransitionTime: "2026-03-02T08:00:00Z"}]
- apiVersion: v1
  kind: Pod
  metadata: {name: db-0, namespace: default, uid: db-0, creationTimestamp: "2026-03-02T08:00:00Z", labels: {app: db}}
  spec:
    nodeName: n1
    priorityClassName: high
    priority: 10
    terminationGracePeriodSeconds: 30
    containers: [{name: main, image: db, resources: {requests: {cpu: "1"}}}]
    volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  status: {phase: Running, startTime: "2026-03-02T08:00:00Z"}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: data, namespace: default, uid: data}
  spec: {storageClassName: disk, volumeName: disk-1, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
- apiVersion: policy/v1
  kind: PodDisruptionBudget
  metadata: {name: db, namespace: default, uid: budget}
  spec: {maxUnavailable: 1, selector: {matchLabels: {app: db}}}
- apiVersion: v1
  kind: Event
  metadata: {name: web-1-a.1, namespace: default, uid: event}
  involvedObject: {kind: Pod, namespace: default, name: web-1-a, uid: web-1-a}
  reason: FailedScheduling
  message: "0/1 nodes are available: 1 Insufficient cpu."
  lastTimestamp: "2026-03-02T08:00:00Z"
