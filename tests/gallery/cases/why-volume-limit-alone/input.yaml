apiVersion: v1
kind: Node
metadata:
  name: n1
  labels: {kubernetes.io/hostname: n1}
status:
  allocatable: {cpu: '4', memory: 16Gi, pods: '110'}
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {name: n1}
spec:
  drivers:
  - name: disk.example.com
    nodeID: n1
    allocatable: {count: 1}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disk}
provisioner: disk.example.com
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: pv-0}
spec:
  storageClassName: disk
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  csi: {driver: disk.example.com, volumeHandle: pv-0}
  claimRef: {namespace: default, name: data-0}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-0
  annotations: {pv.kubernetes.io/bind-completed: 'yes'}
spec:
  storageClassName: disk
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
  volumeName: pv-0
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: pv-1}
spec:
  storageClassName: disk
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  csi: {driver: disk.example.com, volumeHandle: pv-1}
  claimRef: {namespace: default, name: data-1}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-1
  annotations: {pv.kubernetes.io/bind-completed: 'yes'}
spec:
  storageClassName: disk
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
  volumeName: pv-1
status: {phase: Bound}
---
apiVersion: v1
kind: Pod
metadata: {name: archive}
spec:
  volumes:
  - name: old
    persistentVolumeClaim: {claimName: data-0}
  - name: new
    persistentVolumeClaim: {claimName: data-1}
  containers:
  - {name: main, image: 'app:1'}
