apiVersion: v1
items:
- apiVersion: v1
  kind: Node
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    labels:
      kubernetes.io/hostname: n1
    name: n1
    resourceVersion: "13"
    uid: a5dbad9a-569d-4dfe-bb40-7feb5d64cade
  spec: {}
  status:
    allocatable:
      cpu: "64"
      memory: 256Gi
      nvidia.com/gpu: "4"
      pods: "110"
    capacity:
      cpu: "64"
      memory: 256Gi
      nvidia.com/gpu: "4"
      pods: "110"
    daemonEndpoints:
      kubeletEndpoint:
        Port: 0
    nodeInfo:
      architecture: ""
      bootID: ""
      containerRuntimeVersion: ""
      kernelVersion: ""
      kubeProxyVersion: ""
      kubeletVersion: ""
      machineID: ""
      operatingSystem: ""
      osImage: ""
      systemUUID: ""
- apiVersion: v1
  kind: Node
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    labels:
      kubernetes.io/hostname: n2
    name: n2
    resourceVersion: "14"
    uid: ebf6ce47-b96d-467a-879f-842470859250
  spec: {}
  status:
    allocatable:
      cpu: "64"
      memory: 256Gi
      nvidia.com/gpu: "4"
      pods: "110"
    capacity:
      cpu: "64"
      memory: 256Gi
      nvidia.com/gpu: "4"
      pods: "110"
    daemonEndpoints:
      kubeletEndpoint:
        Port: 0
    nodeInfo:
      architecture: ""
      bootID: ""
      containerRuntimeVersion: ""
      kernelVersion: ""
      kubeProxyVersion: ""
      kubeletVersion: ""
      machineID: ""
      operatingSystem: ""
      osImage: ""
      systemUUID: ""
- apiVersion: v1
  kind: Namespace
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    labels:
      kubernetes.io/metadata.name: default
    name: default
    resourceVersion: "2"
    uid: 83469630-0449-4096-a52b-b7db24e2decf
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- apiVersion: v1
  kind: Namespace
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    labels:
      kubernetes.io/metadata.name: kube-node-lease
    name: kube-node-lease
    resourceVersion: "5"
    uid: a82503e7-89a5-40a6-bbf6-f5d0aa6ca8d8
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- apiVersion: v1
  kind: Namespace
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    labels:
      kubernetes.io/metadata.name: kube-public
    name: kube-public
    resourceVersion: "4"
    uid: 9aa1cc80-2508-4767-a5d2-665cbfa55d3b
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- apiVersion: v1
  kind: Namespace
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    labels:
      kubernetes.io/metadata.name: kube-system
    name: kube-system
    resourceVersion: "3"
    uid: 2a259df6-d9c9-4404-bce9-f2cc7162b1e6
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- apiVersion: v1
  kind: Namespace
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    labels:
      kubernetes.io/metadata.name: lab
    name: lab
    resourceVersion: "12"
    uid: 7ff20319-f6ea-4e25-9629-3a62061d02fd
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- apiVersion: v1
  kind: Namespace
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    labels:
      kubernetes.io/metadata.name: speech
    name: speech
    resourceVersion: "11"
    uid: e743b357-32de-4768-a0be-8c01750c9a3d
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- apiVersion: v1
  kind: Namespace
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    labels:
      kubernetes.io/metadata.name: vision
    name: vision
    resourceVersion: "10"
    uid: 615c9588-e7c1-4af1-a110-1143f6265995
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- apiVersion: scheduling.x-k8s.io/v1alpha1
  kind: ElasticQuota
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    generation: 1
    name: quota
    namespace: lab
    resourceVersion: "23"
    uid: 5a432b77-a54d-482e-b51b-dfe694687163
  spec:
    max:
      nvidia.com/gpu: "2"
    min:
      nvidia.com/gpu: "2"
  status:
    used:
      nvidia.com/gpu: "1"
- apiVersion: scheduling.x-k8s.io/v1alpha1
  kind: ElasticQuota
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    generation: 1
    name: quota
    namespace: speech
    resourceVersion: "19"
    uid: 742032f4-e256-4360-9ebe-01e1e3e91d41
  spec:
    min:
      nvidia.com/gpu: "4"
  status:
    used:
      nvidia.com/gpu: "0"
- apiVersion: scheduling.x-k8s.io/v1alpha1
  kind: ElasticQuota
  metadata:
    creationTimestamp: "2027-01-08T14:57:51Z"
    generation: 1
    name: quota
    namespace: vision
    resourceVersion: "51"
    uid: 5af63163-50e9-448f-8473-40f5b590918f
  spec:
    max:
      nvidia.com/gpu: "16"
    min:
      nvidia.com/gpu: "2"
  status:
    used:
      nvidia.com/gpu: "5"
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T14:58:07Z"
    generation: 1
    name: huge
    namespace: lab
    resourceVersion: "35"
    uid: eb554ae0-d490-4478-bc7d-e8c5a59c209d
  spec:
    containers:
    - image: registry.k8s.io/pause:3.10
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        limits:
          nvidia.com/gpu: "3"
        requests:
          nvidia.com/gpu: "3"
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
  status:
    conditions:
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:07Z"
      message: 'Pod lab/huge is rejected in PreFilter because ElasticQuota lab is
        more than Max: nvidia.com/gpu 1 of 2 used, 3 asked'
      observedGeneration: 1
      reason: WaitingForQuota
      status: "False"
      type: PodScheduled
    phase: Pending
    qosClass: BestEffort
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T14:58:09Z"
    generation: 1
    name: pair
    namespace: lab
    resourceVersion: "38"
    uid: 0bea5eb7-3215-4813-a12f-b9391938522e
  spec:
    containers:
    - image: registry.k8s.io/pause:3.10
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        limits:
          nvidia.com/gpu: "2"
        requests:
          nvidia.com/gpu: "2"
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
  status:
    conditions:
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:09Z"
      message: 'Pod lab/pair is rejected in PreFilter because ElasticQuota lab is
        more than Max: nvidia.com/gpu 1 of 2 used, 2 asked'
      observedGeneration: 1
      reason: WaitingForQuota
      status: "False"
      type: PodScheduled
    phase: Pending
    qosClass: BestEffort
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T14:58:15Z"
    generation: 1
    name: single
    namespace: lab
    resourceVersion: "42"
    uid: e360b680-ab07-49de-9098-4d6c38c748fb
  spec:
    containers:
    - image: registry.k8s.io/pause:3.10
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        limits:
          nvidia.com/gpu: "1"
        requests:
          nvidia.com/gpu: "1"
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
  status:
    conditions:
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:15Z"
      message: 'Pod lab/single is rejected because quota is held for the waiting pod
        lab/pair: nvidia.com/gpu 3 of 2 used, 1 asked (2 of the use are only held)'
      observedGeneration: 1
      reason: WaitingForQuota
      status: "False"
      type: PodScheduled
    phase: Pending
    qosClass: BestEffort
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T14:58:01Z"
    generation: 1
    name: small
    namespace: lab
    resourceVersion: "22"
    uid: 681d09f2-f353-48f9-aa6c-e58f5e8545bb
  spec:
    containers:
    - image: registry.k8s.io/pause:3.10
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        limits:
          nvidia.com/gpu: "1"
        requests:
          nvidia.com/gpu: "1"
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    nodeName: n2
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
  status:
    conditions:
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:01Z"
      status: "True"
      type: PodScheduled
    phase: Pending
    qosClass: BestEffort
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T14:58:25Z"
    generation: 1
    name: guaranteed
    namespace: speech
    resourceVersion: "55"
    uid: dbec0097-7752-4272-b2bf-f29e10f1ad20
  spec:
    containers:
    - image: registry.k8s.io/pause:3.10
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        limits:
          nvidia.com/gpu: "3"
        requests:
          nvidia.com/gpu: "3"
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
  status:
    conditions:
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:25Z"
      message: '0/2 nodes are available: 2 Insufficient nvidia.com/gpu. preemption:
        found a potential placement for pod on node n2, preempting 2 victims. It waits
        for evicted pods to end, which may take until 2027-01-08T14:58:55Z.'
      observedGeneration: 1
      reason: Unschedulable
      status: "False"
      type: PodScheduled
    nominatedNodeName: n2
    phase: Pending
    qosClass: BestEffort
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T14:58:03Z"
    generation: 1
    name: first
    namespace: vision
    resourceVersion: "26"
    uid: 2e7ee514-3dfb-4abe-af48-35e9723d406f
  spec:
    containers:
    - image: registry.k8s.io/pause:3.10
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        limits:
          nvidia.com/gpu: "2"
        requests:
          nvidia.com/gpu: "2"
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    nodeName: n1
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
  status:
    conditions:
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:03Z"
      status: "True"
      type: PodScheduled
    phase: Pending
    qosClass: BestEffort
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T14:58:23Z"
    deletionGracePeriodSeconds: 30
    deletionTimestamp: "2027-01-08T14:58:55Z"
    generation: 2
    name: late
    namespace: vision
    resourceVersion: "60"
    uid: 527b4209-7b07-4a1e-9b30-78460ca34eb3
  spec:
    containers:
    - image: registry.k8s.io/pause:3.10
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        limits:
          nvidia.com/gpu: "1"
        requests:
          nvidia.com/gpu: "1"
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    nodeName: n2
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
  status:
    conditions:
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:23Z"
      status: "True"
      type: PodScheduled
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:25Z"
      message: 'default-scheduler: speech asked back 1 nvidia.com/gpu that vision
        borrowed'
      observedGeneration: 1
      reason: PreemptionByScheduler
      status: "True"
      type: DisruptionTarget
    phase: Pending
    qosClass: BestEffort
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T14:58:05Z"
    deletionGracePeriodSeconds: 30
    deletionTimestamp: "2027-01-08T14:58:55Z"
    finalizers:
    - example.com/keep
    generation: 2
    name: second
    namespace: vision
    resourceVersion: "57"
    uid: ed2e5144-d3f4-4f04-8a73-ec92375669a3
  spec:
    containers:
    - image: registry.k8s.io/pause:3.10
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        limits:
          nvidia.com/gpu: "2"
        requests:
          nvidia.com/gpu: "2"
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    nodeName: n2
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
  status:
    conditions:
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:05Z"
      status: "True"
      type: PodScheduled
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:25Z"
      message: 'default-scheduler: speech asked back 2 nvidia.com/gpu that vision
        borrowed'
      observedGeneration: 1
      reason: PreemptionByScheduler
      status: "True"
      type: DisruptionTarget
    phase: Pending
    qosClass: BestEffort
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T14:58:17Z"
    generation: 1
    name: whole
    namespace: vision
    resourceVersion: "48"
    uid: 58934a66-3d49-4f5f-8c56-b0b13cbe4328
  spec:
    containers:
    - image: registry.k8s.io/pause:3.10
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        limits:
          nvidia.com/gpu: "4"
        requests:
          nvidia.com/gpu: "4"
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
  status:
    conditions:
    - lastProbeTime: null
      lastTransitionTime: "2027-01-08T14:58:17Z"
      message: '0/2 nodes are available: 2 Insufficient nvidia.com/gpu. preemption:
        0/2 nodes are available: 2 No preemption victims found for incoming pod. Queue
        vision would exceed its guarantee of 2 nvidia.com/gpu, so it cannot ask room
        back. Room is held for it on n1 since 2027-01-08T14:58:19Z, where it awaits
        the end of 1 pod(s).'
      observedGeneration: 1
      reason: Unschedulable
      status: "False"
      type: PodScheduled
    phase: Pending
    qosClass: BestEffort
- action: Scheduling
  apiVersion: v1
  eventTime: "2027-01-08T14:58:07.214909Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: huge
    namespace: lab
    resourceVersion: "33"
    uid: eb554ae0-d490-4478-bc7d-e8c5a59c209d
  kind: Event
  lastTimestamp: null
  message: 'Pod lab/huge is rejected in PreFilter because ElasticQuota lab is more
    than Max: nvidia.com/gpu 1 of 2 used, 3 asked'
  metadata:
    creationTimestamp: "2027-01-08T14:58:07Z"
    name: huge.18f8d337ad1377ca
    namespace: lab
    resourceVersion: "34"
    uid: 06f59b83-9d71-4b8b-af1a-1096a39cbda0
  reason: FailedScheduling
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Warning
- action: Scheduling
  apiVersion: v1
  eventTime: "2027-01-08T14:58:09.218771Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: pair
    namespace: lab
    resourceVersion: "36"
    uid: 0bea5eb7-3215-4813-a12f-b9391938522e
  kind: Event
  lastTimestamp: null
  message: 'Pod lab/pair is rejected in PreFilter because ElasticQuota lab is more
    than Max: nvidia.com/gpu 1 of 2 used, 2 asked'
  metadata:
    creationTimestamp: "2027-01-08T14:58:09Z"
    name: pair.18f8d3382483fb31
    namespace: lab
    resourceVersion: "37"
    uid: 82d9ae30-9aa8-4869-baf0-177224bebc4f
  reason: FailedScheduling
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Warning
- action: Scheduling
  apiVersion: v1
  eventTime: "2027-01-08T14:58:11.003667Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: pair
    namespace: lab
    resourceVersion: "38"
    uid: 0bea5eb7-3215-4813-a12f-b9391938522e
  kind: Event
  lastTimestamp: null
  message: Quota of the queue lab is held for it. It awaits the end of 1 pod(s)
  metadata:
    creationTimestamp: "2027-01-08T14:58:11Z"
    name: pair.18f8d3388ee75571
    namespace: lab
    resourceVersion: "39"
    uid: 6201f2c8-758b-4d62-b4bb-fbc2f99d0bda
  reason: RoomHeld
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Normal
- action: Scheduling
  apiVersion: v1
  eventTime: "2027-01-08T14:58:15.220890Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: single
    namespace: lab
    resourceVersion: "40"
    uid: e360b680-ab07-49de-9098-4d6c38c748fb
  kind: Event
  lastTimestamp: null
  message: 'Pod lab/single is rejected because quota is held for the waiting pod lab/pair:
    nvidia.com/gpu 3 of 2 used, 1 asked (2 of the use are only held)'
  metadata:
    creationTimestamp: "2027-01-08T14:58:15Z"
    name: single.18f8d3398a450a83
    namespace: lab
    resourceVersion: "41"
    uid: ea19c718-a0df-4e01-add5-980678b44393
  reason: FailedScheduling
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Warning
- action: Binding
  apiVersion: v1
  eventTime: "2027-01-08T14:58:01.215696Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: small
    namespace: lab
    resourceVersion: "21"
    uid: 681d09f2-f353-48f9-aa6c-e58f5e8545bb
  kind: Event
  lastTimestamp: null
  message: Successfully assigned lab/small to n2
  metadata:
    creationTimestamp: "2027-01-08T14:58:01Z"
    name: small.18f8d336477ebdec
    namespace: lab
    resourceVersion: "24"
    uid: 14b05b1d-b2bf-4124-ba54-84dd26d45e07
  reason: Scheduled
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Normal
- action: Scheduling
  apiVersion: v1
  eventTime: "2027-01-08T14:58:25.235491Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: guaranteed
    namespace: speech
    resourceVersion: "53"
    uid: dbec0097-7752-4272-b2bf-f29e10f1ad20
  kind: Event
  lastTimestamp: null
  message: '0/2 nodes are available: 2 Insufficient nvidia.com/gpu. preemption: found
    a potential placement for pod on node n2, preempting 2 victims. It waits for evicted
    pods to end, which may take until 2027-01-08T14:58:55Z.'
  metadata:
    creationTimestamp: "2027-01-08T14:58:25Z"
    name: guaranteed.18f8d33bdf2fbbec
    namespace: speech
    resourceVersion: "54"
    uid: d23ca4ea-2dbb-4124-9997-1b6b25f0fd3f
  reason: FailedScheduling
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Warning
- action: Binding
  apiVersion: v1
  eventTime: "2027-01-08T14:58:03.212765Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: first
    namespace: vision
    resourceVersion: "25"
    uid: 2e7ee514-3dfb-4abe-af48-35e9723d406f
  kind: Event
  lastTimestamp: null
  message: Successfully assigned vision/first to n1
  metadata:
    creationTimestamp: "2027-01-08T14:58:03Z"
    name: first.18f8d336be879af1
    namespace: vision
    resourceVersion: "28"
    uid: 7faa7ee0-da7d-4c81-83f7-db2c2aad858c
  reason: Scheduled
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Normal
- action: Binding
  apiVersion: v1
  eventTime: "2027-01-08T14:58:23.229451Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: late
    namespace: vision
    resourceVersion: "49"
    uid: 527b4209-7b07-4a1e-9b30-78460ca34eb3
  kind: Event
  lastTimestamp: null
  message: Successfully assigned vision/late to n2
  metadata:
    creationTimestamp: "2027-01-08T14:58:23Z"
    name: late.18f8d33b679dfb5b
    namespace: vision
    resourceVersion: "52"
    uid: 17a42ff5-a59a-4656-880c-50483c8e3c23
  reason: Scheduled
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Normal
- action: Preempting
  apiVersion: v1
  eventTime: "2027-01-08T14:58:25.245167Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: late
    namespace: vision
    resourceVersion: "50"
    uid: 527b4209-7b07-4a1e-9b30-78460ca34eb3
  kind: Event
  lastTimestamp: null
  message: 'Preempted by pod dbec0097-7752-4272-b2bf-f29e10f1ad20 on node n2: speech
    asked back 1 nvidia.com/gpu that vision borrowed'
  metadata:
    creationTimestamp: "2027-01-08T14:58:25Z"
    name: late.18f8d33bdfc35ff0
    namespace: vision
    resourceVersion: "61"
    uid: 06c6180a-8f38-4fca-bed5-ec4b3382664d
  reason: Preempted
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Normal
- action: Binding
  apiVersion: v1
  eventTime: "2027-01-08T14:58:05.215281Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: second
    namespace: vision
    resourceVersion: "29"
    uid: ed2e5144-d3f4-4f04-8a73-ec92375669a3
  kind: Event
  lastTimestamp: null
  message: Successfully assigned vision/second to n2
  metadata:
    creationTimestamp: "2027-01-08T14:58:05Z"
    name: second.18f8d33735e39229
    namespace: vision
    resourceVersion: "32"
    uid: d0f77ac3-72bf-4a5c-abec-152e29d3da11
  reason: Scheduled
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Normal
- action: Preempting
  apiVersion: v1
  eventTime: "2027-01-08T14:58:25.241640Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: second
    namespace: vision
    resourceVersion: "30"
    uid: ed2e5144-d3f4-4f04-8a73-ec92375669a3
  kind: Event
  lastTimestamp: null
  message: 'Preempted by pod dbec0097-7752-4272-b2bf-f29e10f1ad20 on node n2: speech
    asked back 2 nvidia.com/gpu that vision borrowed'
  metadata:
    creationTimestamp: "2027-01-08T14:58:25Z"
    name: second.18f8d33bdf8d8d1f
    namespace: vision
    resourceVersion: "58"
    uid: 9f917f08-ffe3-48d6-8d25-555c4fa5fb34
  reason: Preempted
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Normal
- action: Scheduling
  apiVersion: v1
  eventTime: "2027-01-08T14:58:17.228551Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: whole
    namespace: vision
    resourceVersion: "43"
    uid: 58934a66-3d49-4f5f-8c56-b0b13cbe4328
  kind: Event
  lastTimestamp: null
  message: '0/2 nodes are available: 2 Insufficient nvidia.com/gpu. preemption: 0/2
    nodes are available: 2 No preemption victims found for incoming pod. Queue vision
    would exceed its guarantee of 2 nvidia.com/gpu, so it cannot ask room back.'
  metadata:
    creationTimestamp: "2027-01-08T14:58:17Z"
    name: whole.18f8d33a01ef8397
    namespace: vision
    resourceVersion: "44"
    uid: e5d33a17-dce8-4c7b-873c-7945e18e8c8b
  reason: FailedScheduling
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Warning
- action: Scheduling
  apiVersion: v1
  eventTime: "2027-01-08T14:58:19.007844Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: whole
    namespace: vision
    resourceVersion: "45"
    uid: 58934a66-3d49-4f5f-8c56-b0b13cbe4328
  kind: Event
  lastTimestamp: null
  message: Room is held for it on n1 since 2027-01-08T14:58:19Z, where it awaits the
    end of 1 pod(s)
  metadata:
    creationTimestamp: "2027-01-08T14:58:19Z"
    name: whole.18f8d33a6bfd5ebb
    namespace: vision
    resourceVersion: "46"
    uid: e0434bc3-18e7-4505-9d18-555218afc9c5
  reason: RoomHeld
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Normal
- action: Scheduling
  apiVersion: v1
  eventTime: "2027-01-08T14:58:19.007871Z"
  firstTimestamp: null
  involvedObject:
    apiVersion: v1
    kind: Pod
    name: whole
    namespace: vision
    resourceVersion: "45"
    uid: 58934a66-3d49-4f5f-8c56-b0b13cbe4328
  kind: Event
  lastTimestamp: null
  message: '0/2 nodes are available: 2 Insufficient nvidia.com/gpu. preemption: 0/2
    nodes are available: 2 No preemption victims found for incoming pod. Queue vision
    would exceed its guarantee of 2 nvidia.com/gpu, so it cannot ask room back. Room
    is held for it on n1 since 2027-01-08T14:58:19Z, where it awaits the end of 1
    pod(s).'
  metadata:
    creationTimestamp: "2027-01-08T14:58:19Z"
    name: whole.18f8d33a6bfdca82
    namespace: vision
    resourceVersion: "47"
    uid: 6d1d3baa-8e21-47e2-a781-81529162f69a
  reason: FailedScheduling
  reportingComponent: default-scheduler
  reportingInstance: default-scheduler-vm
  source: {}
  type: Warning
kind: List
metadata:
  resourceVersion: ""
