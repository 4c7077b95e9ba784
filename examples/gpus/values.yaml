volcanoProfile: true  # gangs, for pods with schedulerName: volcano
podGroups:
  forOwners: true  # one annotation makes a gang of a Job or StatefulSet
quotas:
  from: Volcano  # guarantees and limits; this also turns on the packing of GPU pods
  interruptedGangsPreempt: true  # after a node fails, a gang may evict later jobs of its team
resources:
  requests: {memory: 512Mi}  # for a cluster of up to 10 000 pods
topology:
  levels: [example.com/rack]  # your nodes' labels, the widest first
rbac:
  podGroupUsers: {read: true}  # users see the gangs of their own namespace
metrics:
  prometheusRule: {withoutPodsWait: true}  # waiting jobs are normal here; BerthGuaranteeUnmet still alerts
