{{- $users := .Values.rbac.podGroupUsers }}
{{- $roles := dict }}
{{- if or $users.read $users.write }}{{ $_ := set $roles "view" (list "get" "list" "watch") }}{{ end }}
{{- if $users.write }}{{ $_ := set $roles "edit" (list "create" "update" "patch" "delete") }}{{ end }}
{{- range $role, $verbs := empty .Values.rbac.create | ternary dict $roles }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "berth.clusterName" $ }}:{{ $role }}-podgroups
  labels:
    {{- include "berth.labels" $ | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-{{ $role }}: "true"
rules:
  - apiGroups: [scheduling.volcano.sh, scheduling.x-k8s.io]
    resources: [podgroups]
    verbs: {{ toJson $verbs }}
{{- end }}
