{{- $profiles := include "berth.profileNames" . | fromJsonArray }}
{{- if or .Values.namespaceLabel.enabled (include "berth.labelValidation" .) }}
{{- range $profiles }}
{{- if not (regexMatch "^[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$" .) }}
{{- fail (printf "namespaceLabel needs profiles whose names can be the value of a label, and %q cannot" .) }}
{{- end }}
{{- end }}
{{- end }}
{{- if include "berth.labelSendsPods" . }}
{{- $label := "berth.dev/scheduler" }}
{{- $namespaces := dict "key" $label "operator" "In" "values" $profiles }}
{{- $profile := printf "namespaceObject.metadata.labels[%q]" $label }}
{{- $conditions := list }}
{{- with include "berth.cel.isExempt" . }}
{{- $conditions = list (dict "name" "asks-for-no-exempt-resource" "expression" (printf `request.operation == "UPDATE" || !%s` .)) }}
{{- end }}
# The label of a namespace names a profile, so the policies of two releases leave each other's namespaces alone.
{{ include "berth.sendPods" (dict "root" . "value" "namespaceLabel" "profile" $profile "namespaces" $namespaces "conditions" $conditions) }}
{{- end }}
