apiVersion: v1
kind: Node
metadata:
  name: n1
  labels: {kubernetes.io/hostname: n1, pool: general}
status:
  allocatable: {cpu: '4', memory: 16Gi, pods: '110'}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: patient}
value: 100
preemptionPolicy: Never
---
apiVersion: v1
kind: Pod
metadata: {name: filler}
spec:
  nodeName: n1
  containers:
  - {name: main, image: 'app:1', resources: {requests: {cpu: '3'}}}
---
apiVersion: v1
kind: Pod
metadata: {name: report}
spec:
  priorityClassName: patient
  containers:
  - {name: main, image: 'app:1', resources: {requests: {cpu: '2'}}}
