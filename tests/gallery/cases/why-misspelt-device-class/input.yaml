apiVersion: v1
kind: Node
metadata:
  name: n1
  labels: {kubernetes.io/hostname: n1}
status:
  allocatable: {cpu: '4', memory: 16Gi, pods: '110'}
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: fpga.example.com}
spec: {}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: n1}
spec:
  driver: fpga.example.com
  nodeName: n1
  pool: {name: n1, resourceSliceCount: 1}
  devices: [{name: board-0}]
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: board}
spec:
  devices:
    requests:
    - name: board
      exactly: {deviceClassName: fgpa.example.com}
---
apiVersion: v1
kind: Pod
metadata: {name: encoder}
spec:
  resourceClaims: [{name: board, resourceClaimName: board}]
  containers:
  - {name: main, image: 'app:1'}
