{{- with and .Values.namespaceLabel.enforce .Values.namespaceLabel.exemptResources }}
{{- fail (printf "namespaceLabel.enforce needs an empty namespaceLabel.exemptResources, because it would reject the pods that ask for %s" (join " or " .)) }}
{{- end }}
{{- /* With exempt resources, enforce cannot follow, so its warnings would only hide those of the protection. */}}
{{- if and (include "berth.labelValidation" .) (not .Values.namespaceLabel.exemptResources) }}
{{- $policy := dict "root" . "name" "enforce-quotas" "failurePolicy" "Fail" "pods" "the pods of this namespace" }}
{{- $label := "berth.dev/scheduler" }}
{{- $_ := set $policy "namespaces" (dict "key" $label "operator" "In" "values" (include "berth.profileNames" . | fromJsonArray)) }}
{{- $_ := set $policy "profile" (printf "namespaceObject.metadata.labels[%q]" $label) }}
{{- /* Tenants can create DaemonSets. With devices, such a pod would escape a limit, and with a priority it would preempt. */}}
{{- $isDaemon := `request.userInfo.username == "system:serviceaccount:kube-system:daemon-set-controller"` }}
{{- $hasNoClass := `object.spec.?priorityClassName.orValue("") == ""` }}
{{- $_ := set $policy "mayKeepScheduler" (printf "%s && !%s && %s" $isDaemon (include "berth.cel.hasDevices" .) $hasNoClass) }}
{{ include "berth.rejectPods" $policy }}
{{- end }}
