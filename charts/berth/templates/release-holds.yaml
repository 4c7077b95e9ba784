{{- /* Helm takes away an account's right to patch nodes before its pods have stopped, so they cannot remove their taints. */}}
{{- /* kubectl knows no hooks. It would run these Jobs at once, keep their rights, and fail to change their image. */}}
{{- if and .Values.rbac.create (include "berth.knowsCluster" .) }}
{{- $roles := "rbac.authorization.k8s.io/v1" }}
{{- $prefix := include "berth.clusterName" . }}
{{- $nodes := lookup "v1" "Node" "" "" }}
{{- /* Argo CD runs hooks, but its lookups give not even an empty list. */}}
{{- $isBlind := empty $nodes }}
{{- $kinds := list }}

{{- $hasOldTaints := or $isBlind (lookup $roles "ClusterRole" "" (printf "%s:holds" $prefix)) }}
{{- $key := include "berth.holdKey" . }}
{{- range $nodes.items }}{{ range (.spec).taints }}{{ if eq .key $key }}{{ $hasOldTaints = true }}{{ end }}{{ end }}{{ end }}
{{- if $hasOldTaints }}{{ $kinds = append $kinds "taints" }}{{ end }}

{{- if ((.Values.packing).moves).enabled }}
{{ include "berth.releaseJob" (dict "root" . "name" "release-holds" "hooks" "post-delete" "kinds" (list "moves")) }}
{{- else if or $isBlind (lookup $roles "ClusterRole" "" (printf "%s:move-holds" $prefix)) }}
{{- $kinds = append $kinds "moves" }}
{{- end }}

{{- /* A rollback runs the hooks of the revision that it returns to, so it can repeat this upgrade. */}}
{{- with $kinds }}
{{ include "berth.releaseJob" (dict "root" $ "name" "after-upgrade" "hooks" "post-upgrade,post-rollback" "kinds" .) }}
{{- end }}
{{- end }}
