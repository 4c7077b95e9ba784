{{- if and .Values.rbac.create .Values.rbac.explainers }}
{{- $name := printf "%s:explain" (include "berth.clusterName" .) }}
{{- $election := (include "berth.config" . | fromYaml).leaderElection }}
{{- /* The empty namespace stands for the whole cluster. */}}
{{- range $namespace := list "" .Release.Namespace $election.resourceNamespace | uniq }}
{{- $kind := empty $namespace | ternary "ClusterRole" "Role" }}
{{- $metadata := dict "name" $name "labels" (include "berth.labels" $ | fromYaml) }}
{{- if $namespace }}{{ $_ := set $metadata "namespace" $namespace }}{{ end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  {{- if $namespace }}
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [list]
  {{- else }}
  - nonResourceURLs: [/explain/*, /queues]
    verbs: [get]
  {{- end }}
  {{- if and (eq $namespace $election.resourceNamespace) (include "berth.callerAccount" $) }}
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: [{{ include "berth.callerAccount" $ }}]
    verbs: [create]
  {{- end }}
  {{- /* This right reaches every pod of the namespace. In kube-system, that includes the control plane's loopback. */}}
  {{- if and (eq $namespace $.Release.Namespace) (ne $namespace "kube-system") }}
  - apiGroups: [""]
    resources: [pods/portforward]
    verbs: [get, create]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $name }}
subjects:
  {{- toYaml $.Values.rbac.explainers | nindent 2 }}
{{- end }}
{{- end }}
