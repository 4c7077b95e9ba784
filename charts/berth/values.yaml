# second: runs beside kube-scheduler, for pods that name one of its profiles.
# replacement: takes kube-scheduler's lease and the profile default-scheduler. You stop kube-scheduler yourself.
mode: second

image:
  registry: ""  # overridden by global.imageRegistry
  repository: berth
  tag: ""  # empty: the chart's appVersion
  digest: ""  # sha256:...; overrides the tag
  pullPolicy: IfNotPresent
imagePullSecrets: []

# One replica leads, the others stand by. null omits the field, for use with an autoscaler.
replicaCount: 2

# A KubeSchedulerConfiguration. Running replicas reload it.
config:
  # The limit of writes to the API server. Each binding is one write. Events have a second limit of the same size.
  clientConnection:
    qps: 1000  # in a second, on average; kube-scheduler's default is 50
    burst: 1000  # at once; kube-scheduler's default is 100
  leaderElection:
    leaderElect: true
    resourceName: ""  # empty: the release's full name; in replacement mode kube-scheduler
    resourceNamespace: ""  # empty: the release's namespace; in replacement mode kube-system
  # Empty: one profile. A profile without schedulerName gets the release's full name; in replacement mode default-scheduler.
  profiles: []
  heldRoom: {}  # prefer the value heldRoom below, because kube-scheduler refuses a file with this field

# When Berth keeps room free for a large gang or pod that waits. These become the flag --held-room, and override config.heldRoom.
heldRoom:
  forGangsAfter: ""  # how long a gang waits before room is held for it. Empty: 1m. 0s: never.
  forPodsAfter: ""  # the same for a single pod. Empty: 5m if there are quotas, and otherwise never.
  giveUpAfter: ""  # after this time without progress, the room is released. Empty: 30m.

# v0.4 brings back that release's rules for restarts, late members, and the jobs of Ray, Spark and LeaderWorkerSet.
jobRules: ""

# false: Berth neither preempts nor reclaims, as in Volcano's default configuration. System-critical pods still preempt.
preemption: true

# Beside Cluster Autoscaler or Karpenter.
autoscaler:
  enabled: false  # says that an autoscaler adds nodes to this cluster. It installs none.
  patience: ""  # a gang that new nodes have not helped for this long stops asking for them for a while. Empty: 15m.
  evictionDelay: ""  # how long a pod waits for a new node before it evicts others. Empty: 0s.

# Your own plugins; enable them in config. They run with Berth's rights, so guard their ConfigMap like Berth's credentials.
plugins:
  files: {}  # Python code by file name, such as fast_disk.py; also its data, as .json, .csv or .txt
  configMap: ""  # an existing ConfigMap with more such files

# The leader records its decisions in /records, for berth replay.
record:
  enabled: false
  size: 256Mi  # the oldest files are deleted
  volume: {}  # such as a persistentVolumeClaim; empty: an emptyDir, which ends with the pod

# Pods that are scheduled all together or not at all. All forms can be on together.
podGroups:
  builtIn: false  # PodGroups of scheduling.k8s.io: sets the feature gates. The API server must serve them.
  coscheduling: false  # PodGroups of scheduling.x-k8s.io: adds the plugin Coscheduling to all profiles, unless one enables it
  volcano: false  # PodGroups of scheduling.volcano.sh: adds the plugin VolcanoGangs to all profiles, unless one enables it
  forOwners: false  # a Job or StatefulSet with the annotation group-min-member gets a PodGroup. Implies volcano.
  waitForResourceQuotas: false  # a Volcano PodGroup without pods stays Pending until its minimum fits the namespace's ResourceQuotas. Implies volcano.
  kueue: false  # the pods of a Workload that Kueue has admitted: adds the plugin KueueGangs to all profiles, unless one enables it

# Guarantees, limits and a fair order for teams.
quotas:
  from: ""  # ElasticQuota or Volcano: adds CapacityScheduling to all profiles, unless one enables it. Volcano implies podGroups.volcano.
  halfLife: ""  # after it, past use counts half in the turn of teams. Empty: 4h. 0s: only the present use counts.
  modelLabel: ""  # the node label that tells GPU models apart, such as nvidia.com/gpu.product. Quotas can then name a model.
  packing: true  # with quotas, pods with devices fill nodes, so that large jobs find whole ones. Other pods still spread.
  respectPreferences: true  # a pod's soft spread, preferred affinities and firstAvailable come before that packing
  groupPriorityPreempts: true  # false: the priorityClassName of a Volcano PodGroup only orders the waiting groups
  interruptedGangsPreempt: false  # after a failure, a gang may evict later and much smaller jobs of its queue and priority

# Places gangs in the fewest racks, and keeps their hard limits.
topology:
  enabled: false  # adds NetworkTopology to all profiles, unless one enables it. Without levels, Volcano's HyperNodes describe the network.
  levels: []  # node labels, the widest first, such as [example.com/block, example.com/rack]; implies enabled

packing:
  score: false  # strands fewer GPUs and other devices: adds the plugin DevicePacking to all profiles, unless one enables it
  # A CronJob that evicts pods to empty nodes, within their disruption budgets. Each move is simulated first.
  moves:
    enabled: false
    schedule: "0 3 * * *"
    maxMoves: 20  # in one run; a node with more pods is never emptied
    roomFor: ""  # makes room for pods of this size instead, such as cpu=32,nvidia.com/gpu=8
    pods: 1  # their number
    deadlineSeconds: 3600  # then a run ends, and takes off its holds
    resources:
      requests:
        cpu: 100m
        memory: 256Mi
      limits:
        memory: 4Gi

# In the mode second: pods that never run, and make kube-scheduler keep room for Berth's pods. rbac.holds turns them off.
placeholders:
  # The chart creates and deletes it, unless rbac.create is false. Empty: the release's full name with -placeholders,
  # and then the release's namespace unless that is kube-system.
  namespace: ""
  hostPorts: false  # true: they keep host ports too, for which their namespace gets the Pod Security level privileged

# An admission policy that sends the new pods of a namespace with the label berth.dev/scheduler=PROFILE to that profile.
namespaceLabel:
  enabled: false  # needs the API MutatingAdmissionPolicy, which Kubernetes serves by default from 1.36 on
  # A pod that asks for one of these keeps its scheduler, and so escapes the limits of Berth's quotas.
  exemptResources: []  # for HAMi: [nvidia.com/gpu, nvidia.com/gpumem, nvidia.com/gpumem-percentage, nvidia.com/gpucores]

# The same for each new pod with spec.resourceClaims, so that only Berth allocates their devices. The pod goes to the
# first profile, unless namespaceLabel chooses another. Set it in one release only.
claimPods:
  enabled: false  # needs the same API

# Adds a copy of the first profile, named volcano, and implies podGroups.volcano. Stop Volcano's scheduler first.
volcanoProfile: false

# With podGroups.coscheduling, podGroups.volcano, quotas.from or HyperNodes: their CustomResourceDefinitions. One that the
# cluster has from elsewhere is left alone.
crds:
  enabled: true  # helm template and Argo CD cannot see an existing one: set false there
  keep: true  # false: uninstalling deletes them, and all their objects

# With podGroups.coscheduling or podGroups.volcano: a Deployment that writes phase and counts of these PodGroups.
# Scheduling does not need it, but Volcano's job controller and Kubeflow create no pods without it.
operator:
  enabled: true  # set false if the controller of scheduler-plugins runs
  resources:
    requests:
      cpu: 10m
      memory: 128Mi
    limits:
      memory: 1Gi

# Memory grows with the number of pods. There is no CPU limit: a throttled scheduler may lose its lease.
resources:
  requests:
    cpu: 100m
    memory: 256Mi
  limits:
    memory: 4Gi

# Only times and thresholds can be set.
startupProbe:
  initialDelaySeconds: 3
  periodSeconds: 5
  failureThreshold: 24
livenessProbe:
  periodSeconds: 10
  timeoutSeconds: 15
  failureThreshold: 8
# More frequent probes would only report replicas that are stopping.
readinessProbe:
  periodSeconds: 30
  timeoutSeconds: 15

# On OpenShift, set runAsUser and runAsGroup to null: the policy restricted-v2 takes them from the namespace's range.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# Applies from two replicas on, so that it cannot block a drain.
podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

priorityClassName: system-cluster-critical
# A ResourceQuota that admits this priority class. Some clusters ask for one outside of kube-system.
priorityQuota:
  create: false

# A FlowSchema that lets the renewal of the lease pass Berth's other requests. Set it outside of kube-system.
flowSchema:
  enabled: false  # whoever installs the chart then needs the right to create FlowSchemas

nodeSelector: {}
tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
    effect: NoSchedule
affinity: {}  # empty: replicas go to different nodes; preferred, in replacement mode required
topologySpreadConstraints: []

serviceAccount:
  create: true
  name: ""  # empty: the release's full name
  annotations: {}

rbac:
  create: true
  # Without one of these three rights, pods that need it stay Pending, and the log names it.
  preemption: true  # delete pods of lower priority
  volumes: true  # write to PersistentVolumes and PersistentVolumeClaims
  devices: true  # write to ResourceClaims
  # In the mode second: Berth may create placeholders. false deletes their namespace, and them with it.
  holds: true
  extraRules: []
  # RBAC subjects that may ask the leader about the pods that they can get. They may forward ports to all pods of the
  # release's namespace, so give Berth one of its own. In kube-system, that right is left out.
  explainers: []
  # RBAC subjects that may read all Queues and ElasticQuotas. They see every team's name, namespaces, guarantee, limit,
  # use and number of gangs, and the labels and annotations of these objects, but no pods or jobs.
  quotaReaders: []
  # Rights to the PodGroups of Volcano and Coscheduling, for all who have the usual roles in a namespace.
  podGroupUsers:
    read: false  # for view, edit and admin
    # For edit and admin; implies read. A writer can choose any priority and minResources. So give each queue a limit,
    # and set quotas.groupPriorityPreempts to false.
    write: false

metrics:
  # The account that Prometheus runs under; it gets the right to read /metrics.
  scraper:
    namespace: ""
    serviceAccount: ""
  serviceMonitor:
    enabled: false
    additionalLabels: {}
    interval: 30s
    # The token of metrics.scraper from a Secret in the release's namespace, as OpenShift's monitoring for users wants it:
    # {credentials: {name: berth-scraper, key: token}}. Empty: Prometheus reads its own token from a file.
    authorization: {}
    relabelings: []
  prometheusRule:
    enabled: false
    additionalLabels: {}
    withoutPodsWait: false  # leaves out the alert BerthPodsWait, which always fires where jobs queue
    extraRules: []  # printed as they are
  dashboard:  # a ConfigMap for the sidecar of Grafana
    enabled: false
    labels:
      grafana_dashboard: "1"

extraArgs: []  # further flags of the scheduler; [--v=2] logs each binding and each failed attempt
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
podLabels: {}
podAnnotations: {}
commonLabels: {}
nameOverride: ""
fullnameOverride: ""
