apiVersion: v1
kind: Node
metadata: {name: n1}
spec:
  taints:
  - {key: node.cloudprovider.kubernetes.io/uninitialized, value: 'true', effect: NoSchedule}
status:
  allocatable: {cpu: '4', memory: 16Gi, pods: '110'}
---
apiVersion: v1
kind: Pod
metadata: {name: cloud-controller-manager, namespace: kube-system}
spec:
  nodeName: n1
  containers:
  - {name: main, image: 'example.com/cloud-controller-manager:1'}
---
apiVersion: v1
kind: Pod
metadata: {name: dns}
spec:
  containers:
  - {name: main, image: 'app:1'}
