{{- if .Values.rbac.create }}
{{- $election := (include "berth.config" . | fromYaml).leaderElection }}
{{- $account := dict "kind" "ServiceAccount" "name" (include "berth.serviceAccountName" .) "namespace" .Release.Namespace }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "berth.clusterName" . }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
rules:
  # The state of the cluster. If the answer to a binding is lost, the pod is read by its name.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch]
  # Pod affinity, topology spread, volumes, devices and preemption.
  - apiGroups: [""]
    resources: [namespaces, services, replicationcontrollers, persistentvolumes, persistentvolumeclaims]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [replicasets, statefulsets]
    verbs: [list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses, csinodes, csidrivers, csistoragecapacities, volumeattachments]
    verbs: [list, watch]
  - apiGroups: [resource.k8s.io]
    resources: [resourceclaims, resourceslices, deviceclasses, devicetaintrules]
    verbs: [list, watch]
  # Binding pods, and telling users why a pod waits.
  - apiGroups: [""]
    resources: [pods/binding]
    verbs: [create]
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  {{- if .Values.rbac.preemption }}
  # Evicting less important pods.
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
  {{- end }}
  {{- if .Values.rbac.volumes }}
  # Binding claims to volumes, and choosing the node for new volumes.
  - apiGroups: [""]
    resources: [persistentvolumes, persistentvolumeclaims]
    verbs: [patch]
  {{- end }}
  {{- if .Values.rbac.devices }}
  # Allocating devices to claims, also for extended resources that devices provide.
  - apiGroups: [resource.k8s.io]
    resources: [resourceclaims, resourceclaims/status, resourceclaims/binding]
    verbs: [patch]
  - apiGroups: [resource.k8s.io]
    resources: [resourceclaims]
    verbs: [create, delete]
  {{- end }}
  {{- $flags := join " " .Values.extraArgs }}
  {{- $builtIn := or .Values.podGroups.builtIn (contains "GenericWorkload=true" $flags) }}
  {{- $profiles := (include "berth.config" . | fromYaml).profiles }}
  {{- $plugins := include "berth.enabledPlugins" $profiles | fromJsonArray }}
  {{- $queues := include "berth.queuesOfProfiles" $profiles }}
  {{- $custom := or (has "Coscheduling" $plugins) (has "VolcanoGangs" $plugins) (has "KueueGangs" $plugins) }}
  {{- if $builtIn }}
  # Only with the PodGroups of scheduling.k8s.io: reading them, and writing their conditions.
  - apiGroups: [scheduling.k8s.io]
    resources: [podgroups]
    verbs: [list, watch]
  - apiGroups: [scheduling.k8s.io]
    resources: [podgroups/status]
    verbs: [patch]
  {{- end }}
  {{- if contains "CompositePodGroup=true" $flags }}
  # Only with the gate CompositePodGroup: the same for groups of groups.
  - apiGroups: [scheduling.k8s.io]
    resources: [compositepodgroups]
    verbs: [list, watch]
  - apiGroups: [scheduling.k8s.io]
    resources: [compositepodgroups/status]
    verbs: [patch]
  {{- end }}
  {{- if has "Coscheduling" $plugins }}
  # Only with Coscheduling: reading the PodGroups of scheduling.x-k8s.io.
  - apiGroups: [scheduling.x-k8s.io]
    resources: [podgroups]
    verbs: [list, watch]
  {{- end }}
  {{- if or (has "VolcanoGangs" $plugins) (eq $queues "Volcano") }}
  # Only with Volcano's PodGroups or Queues: a PodGroup has the minimum, and names the queue of its pods.
  - apiGroups: [scheduling.volcano.sh]
    resources: [podgroups]
    verbs: [list, watch]
  {{- end }}
  {{- if has "VolcanoGangs" $plugins }}
  # Only with Volcano's PodGroups: the value of their priorityClassName.
  - apiGroups: [scheduling.k8s.io]
    resources: [priorityclasses]
    verbs: [list, watch]
  # Only with Volcano's PodGroups: an annotation on the owner of pods may ask for a gang.
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [list, watch]
  {{- end }}
  {{- if or (has "VolcanoGangs" $plugins) (has "NetworkTopology" $plugins) (has "CapacityScheduling" $plugins) }}
  # Only with Volcano's PodGroups, racks or quotas: a Job may ask for a gang, and gives its size and submission time.
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [list, watch]
  {{- end }}
  {{- if has "KueueGangs" $plugins }}
  # Only with Kueue's gangs: a Workload has the number of admitted pods.
  - apiGroups: [kueue.x-k8s.io]
    resources: [workloads]
    verbs: [list, watch]
  {{- end }}
  {{- if include "berth.readsHyperNodes" . }}
  # Only with NetworkTopology, if it has no levels: HyperNodes describe the network.
  - apiGroups: [topology.volcano.sh]
    resources: [hypernodes]
    verbs: [list, watch]
  {{- end }}
  {{- if has "DaemonSetRoom" $plugins }}
  # DaemonSetRoom: the pods that each node should get, and their priority.
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [list, watch]
  - apiGroups: [scheduling.k8s.io]
    resources: [priorityclasses]
    verbs: [list, watch]
  {{- end }}
  {{- if has "NodeResourceTopologyMatch" $plugins }}
  # Only with NodeResourceTopologyMatch: what is free in each NUMA zone.
  - apiGroups: [topology.node.k8s.io]
    resources: [noderesourcetopologies]
    verbs: [list, watch]
  {{- end }}
  {{- if has "CapacityScheduling" $plugins }}
  # Only with quotas: the default priority, which tells ordinary pods from those that can preempt.
  - apiGroups: [scheduling.k8s.io]
    resources: [priorityclasses]
    verbs: [list, watch]
  {{- end }}
  {{- if eq $queues "ElasticQuota" }}
  # Only with ElasticQuotas: reading them, and writing their use.
  - apiGroups: [scheduling.x-k8s.io]
    resources: [elasticquotas]
    verbs: [list, watch]
  - apiGroups: [scheduling.x-k8s.io]
    resources: [elasticquotas/status]
    verbs: [patch]
  {{- end }}
  {{- if eq $queues "Volcano" }}
  # Only with Volcano's Queues: reading them, and writing their use.
  - apiGroups: [scheduling.volcano.sh]
    resources: [queues]
    verbs: [list, watch]
  - apiGroups: [scheduling.volcano.sh]
    resources: [queues/status]
    verbs: [patch]
  {{- end }}
  {{- if and (or $builtIn $custom) .Values.rbac.preemption }}
  # Only with pod groups: evicting a partly bound group, if its PodGroup asks for that.
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  {{- end }}
  # Checking who may read /metrics.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  {{- with .Values.rbac.extraRules }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "berth.clusterName" . }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "berth.clusterName" . }}
subjects:
  - {{ toYaml $account | nindent 4 | trim }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "berth.fullname" . }}-leader-election
  namespace: {{ $election.resourceNamespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
rules:
  {{- if $election.leaderElect | default (not (hasKey $election "leaderElect")) }}
  # Leader election. The right to create cannot be limited to one name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ $election.resourceName }}]
    verbs: [get, update]
  {{- end }}
  {{- with include "berth.callerAccount" . }}
  # Checking, by a dry run, that nobody can get a caller token in another user's name.
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: [{{ . }}]
    verbs: [create]
  {{- end }}
  {{- if include "berth.keepsPastUse" . }}
  # Only with quotas: the past use of teams, for the next leader.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $election.resourceName }}-past-use]
    verbs: [get, update]
  {{- end }}
  {{- with include "berth.namespaceList" . }}
  # Only with quotas: the list of the queues' namespaces. It is an account without permissions.
  - apiGroups: [""]
    resources: [serviceaccounts]
    resourceNames: [{{ . }}]
    verbs: [get, list, watch, patch]
  {{- end }}
  # Events about a new leader, and about reloads of the configuration.
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "berth.fullname" . }}-leader-election
  namespace: {{ $election.resourceNamespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "berth.fullname" . }}-leader-election
subjects:
  - {{ toYaml $account | nindent 4 | trim }}
---
# The authorities whose client certificates may read /metrics. The role exists in every cluster, only in kube-system.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "berth.clusterName" . }}:authentication-reader
  namespace: kube-system
  labels:
    {{- include "berth.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: extension-apiserver-authentication-reader
subjects:
  - {{ toYaml $account | nindent 4 | trim }}
{{- with .Values.metrics.scraper }}
{{- if .serviceAccount }}
---
# The role exists in every cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "berth.clusterName" $ }}:metrics
  labels:
    {{- include "berth.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:monitoring
subjects:
  - kind: ServiceAccount
    name: {{ .serviceAccount }}
    namespace: {{ .namespace | default $.Release.Namespace }}
{{- end }}
{{- end }}
{{- end }}
