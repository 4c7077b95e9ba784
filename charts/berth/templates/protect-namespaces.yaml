{{- if include "berth.namespaceList" . }}
{{- $namespace := (include "berth.config" . | fromYaml).leaderElection.resourceNamespace }}
{{- $list := dict "namespace" $namespace "name" (include "berth.namespaceList" .) }}
# The leader writes the queues' namespaces into annotations. The chart gives none, so an upgrade keeps the leader's.
# As a policy's parameter, a ConfigMap would freeze after an emergency stop. Bind no role to the account.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $list.name }}
  namespace: {{ $namespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
automountServiceAccountToken: false
{{- $names := `params.metadata.?annotations[?"berth.dev/queue-namespaces"].orValue("")` }}
{{- $isListed := dict "name" "a-queue-names-the-namespace" "expression" (printf `(" " + %s + " ").contains(" " + request.namespace + " ")` $names) }}
{{- $isCovered := printf "%s || %s" (include "berth.cel.hasDevices" .) (include "berth.cel.canPreempt" .) }}
{{- with include "berth.cel.isExempt" . }}
{{- $isCovered = printf "(%s) && !%s" $isCovered . }}
{{- end }}
{{- $policy := dict "root" . "params" $list "profile" (include "berth.profileOfNamespace" .) }}
---
{{- /* With Fail, an API server that cannot read the list yet would reject the pods of all namespaces. */}}
{{- $rejecting := dict "name" "protect-namespaces" "failurePolicy" "Ignore" }}
{{- $_ := set $rejecting "pods" "this namespace's pods that request devices or can preempt" }}
{{- $_ := set $rejecting "conditions" (list $isListed (dict "name" "requests-devices-or-can-preempt" "expression" $isCovered)) }}
{{ include "berth.rejectPods" (merge $rejecting $policy) }}
{{- if include "berth.protectionSendsPods" . }}
---
{{- /* A DaemonSet's pod would otherwise be rejected. */}}
{{- $sending := dict "value" "protectNamespaces" "conditions" (list $isListed) "sendsDaemonSets" true }}
{{- $_ := set $sending "annotation" "berth.dev/sent-to" }}
{{- $_ := set $sending "namespaces" (include "berth.outsideOwnNamespaces" . | fromJson) }}
{{- $_ := set $sending "lateCondition" (printf `request.operation == "UPDATE" || %s` $isCovered) }}
{{ include "berth.sendPods" (merge $sending $policy) }}
{{- end }}
{{- end }}
