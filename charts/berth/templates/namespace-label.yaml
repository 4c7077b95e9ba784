{{- if (.Values.namespaceLabel).enabled }}
{{- $label := "berth.dev/scheduler" }}
{{- $profiles := include "berth.profileNames" . | fromJsonArray }}
{{- range $profiles }}
{{- if not (regexMatch "^[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$" .) }}
{{- fail (printf "namespaceLabel.enabled needs profiles whose names can be the value of a label, and %q cannot" .) }}
{{- end }}
{{- end }}
{{- $namespaces := dict "key" $label "operator" "In" "values" $profiles }}
{{- $profile := printf "namespaceObject.metadata.labels[%q]" $label }}
# The label of a namespace names a profile, so the policies of two releases leave each other's namespaces alone.
{{ include "berth.sendPods" (dict "root" . "value" "namespaceLabel" "profile" $profile "namespaces" $namespaces) }}
{{- end }}
