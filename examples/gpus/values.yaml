volcanoProfile: true  # gangs, for pods with schedulerName: volcano
quotas:
  from: Volcano  # guarantees and limits; this also turns on the packing of GPU pods
topology:
  levels: [example.com/rack]  # your nodes' labels, the widest first
