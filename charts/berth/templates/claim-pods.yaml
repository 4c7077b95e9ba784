{{- $profiles := include "berth.profileNames" . | fromJsonArray }}
{{- /* With the profile default-scheduler, Berth has these pods already. */}}
{{- if and .Values.claimPods.enabled (not (has "default-scheduler" $profiles)) }}
{{- $profile := include "berth.profileOfNamespace" . }}
{{- $hasClaim := "size(object.spec.?resourceClaims.orValue([])) > 0" }}
# Makes Berth the only scheduler that allocates the devices of these pods. kubectl why reads the annotation.
{{ include "berth.sendPods" (dict "root" . "value" "claimPods" "profile" $profile "lateCondition" $hasClaim "annotation" "berth.dev/claim-pods" "annotatesAllPods" true) }}
{{- end }}
