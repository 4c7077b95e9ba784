apiVersion: v1
kind: Node
metadata: {name: intel-1, labels: {kubernetes.io/hostname: intel-1, kubernetes.io/os: linux, kubernetes.io/arch: amd64}}
status: {allocatable: {cpu: "4", memory: 16Gi, pods: "110"}, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Node
metadata: {name: intel-2, labels: {kubernetes.io/hostname: intel-2, kubernetes.io/os: linux, kubernetes.io/arch: amd64}}
status: {allocatable: {cpu: "4", memory: 16Gi, pods: "110"}, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Node
metadata: {name: arm-1, labels: {kubernetes.io/hostname: arm-1, kubernetes.io/os: linux, kubernetes.io/arch: arm64}}
status: {allocatable: {cpu: "4", memory: 16Gi, pods: "110"}, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger, uid: ledger}
spec:
  replicas: 2
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      containers: [{name: main, image: "example.com/ledger:2", resources: {requests: {cpu: 500m}}}]
---
apiVersion: v1
kind: Pod
metadata:
  name: ledger-0
  uid: ledger-0
  labels: {app: ledger}
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: ledger, uid: ledger, controller: true}]
spec:
  nodeName: intel-1
  containers: [{name: main, image: "example.com/ledger:2", resources: {requests: {cpu: 500m}}}]
status: {phase: Running, conditions: [{type: Ready, status: "True", lastTransitionTime: "2026-01-01T00:00:00Z"}]}
---
apiVersion: v1
kind: Pod
metadata:
  name: ledger-1
  uid: ledger-1
  labels: {app: ledger}
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: ledger, uid: ledger, controller: true}]
spec:
  nodeName: arm-1
  containers: [{name: main, image: "example.com/ledger:2", resources: {requests: {cpu: 500m}}}]
status:
  phase: Running
  containerStatuses:
  - name: main
    restartCount: 6
    state: {waiting: {reason: CrashLoopBackOff}}
    lastState: {terminated: {exitCode: 255, message: "exec /bin/ledger: exec format error"}}
