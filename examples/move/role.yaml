# The permissions that the user of `berth move` needs.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-move
rules:
  - apiGroups: [""]
    resources: [nodes, pods]
    verbs: [get, list, patch]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  - apiGroups: [""]
    resources: [limitranges, namespaces, persistentvolumeclaims, persistentvolumes, replicationcontrollers, services]
    verbs: [list]
  - apiGroups: [apps, batch, node.k8s.io, policy, resource.k8s.io, scheduling.k8s.io, scheduling.volcano.sh, scheduling.x-k8s.io, storage.k8s.io]
    resources: ["*"]
    verbs: [list]
  - apiGroups: [kueue.x-k8s.io, topology.node.k8s.io, topology.volcano.sh]  # only if your plugins read them
    resources: [hypernodes, noderesourcetopologies, workloads]
    verbs: [list]
