apiVersion: scheduling.volcano.sh/v1beta1
kind: PodGroup
metadata:
  labels:
    leaderworkerset.sigs.k8s.io/group-index: '0'
    leaderworkerset.sigs.k8s.io/name: job
    leaderworkerset.sigs.k8s.io/template-revision-hash: x0
  name: job-0-x0
  namespace: vision
  ownerReferences:
  - apiVersion: v1
    blockOwnerDeletion: true
    controller: true
    kind: Pod
    name: job-0
    uid: x1
  uid: x2
spec:
  minMember: 2
  minResources:
    cpu: '2'
---
apiVersion: v1
kind: Pod
metadata:
  annotations:
    leaderworkerset.sigs.k8s.io/leader-address: job-0.job.vision
    leaderworkerset.sigs.k8s.io/leader-name: job-0
    leaderworkerset.sigs.k8s.io/size: '2'
    scheduling.k8s.io/group-name: job-0-x0
  generateName: job-0-
  labels:
    apps.kubernetes.io/pod-index: '1'
    controller-revision-hash: job-0-x3
    leaderworkerset.sigs.k8s.io/group-index: '0'
    leaderworkerset.sigs.k8s.io/group-key: x4
    leaderworkerset.sigs.k8s.io/name: job
    leaderworkerset.sigs.k8s.io/template-revision-hash: x0
    leaderworkerset.sigs.k8s.io/worker-index: '1'
    statefulset.kubernetes.io/pod-name: job-0-1
  name: job-0-1
  namespace: vision
  ownerReferences:
  - apiVersion: apps/v1
    blockOwnerDeletion: true
    controller: true
    kind: StatefulSet
    name: job-0
    uid: x5
  uid: x6
spec:
  containers:
  - image: app:1
    imagePullPolicy: IfNotPresent
    name: main
    resources:
      limits:
        nvidia.com/gpu: '8'
      requests:
        cpu: '1'
        nvidia.com/gpu: '8'
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  hostname: job-0-1
  preemptionPolicy: PreemptLowerPriority
  priority: 0
  restartPolicy: Always
  schedulerName: volcano
  securityContext: {}
  subdomain: job
  terminationGracePeriodSeconds: 2
  tolerations:
  - key: nvidia.com/gpu
    operator: Exists
  - effect: NoExecute
    key: node.kubernetes.io/not-ready
    operator: Exists
    tolerationSeconds: 300
  - effect: NoExecute
    key: node.kubernetes.io/unreachable
    operator: Exists
    tolerationSeconds: 300
---
apiVersion: v1
kind: Pod
metadata:
  annotations:
    leaderworkerset.sigs.k8s.io/size: '2'
    scheduling.k8s.io/group-name: job-0-x0
  generateName: job-
  labels:
    apps.kubernetes.io/pod-index: '0'
    controller-revision-hash: job-x7
    leaderworkerset.sigs.k8s.io/group-index: '0'
    leaderworkerset.sigs.k8s.io/group-key: x4
    leaderworkerset.sigs.k8s.io/name: job
    leaderworkerset.sigs.k8s.io/template-revision-hash: x0
    leaderworkerset.sigs.k8s.io/worker-index: '0'
    statefulset.kubernetes.io/pod-name: job-0
  name: job-0
  namespace: vision
  ownerReferences:
  - apiVersion: apps/v1
    blockOwnerDeletion: true
    controller: true
    kind: StatefulSet
    name: job
    uid: x8
  uid: x1
spec:
  containers:
  - image: app:1
    imagePullPolicy: IfNotPresent
    name: main
    resources:
      limits:
        nvidia.com/gpu: '8'
      requests:
        cpu: '1'
        nvidia.com/gpu: '8'
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  hostname: job-0
  preemptionPolicy: PreemptLowerPriority
  priority: 0
  restartPolicy: Always
  schedulerName: volcano
  securityContext: {}
  subdomain: job
  terminationGracePeriodSeconds: 2
  tolerations:
  - key: nvidia.com/gpu
    operator: Exists
  - effect: NoExecute
    key: node.kubernetes.io/not-ready
    operator: Exists
    tolerationSeconds: 300
  - effect: NoExecute
    key: node.kubernetes.io/unreachable
    operator: Exists
    tolerationSeconds: 300
