{{/*
helm upgrade --reuse-values does not read the new values.yaml, so it lacks each value that the installed chart lacks.
A value that is added must therefore be read as in (.Values.quotas).from. If its default is not empty, repeat it here.
*/}}

{{/* The value config.clientConnection, with its defaults. */}}
{{- define "berth.clientConnection" -}}
{{- $connection := dict "qps" 1000 "burst" 1000 -}}
{{- range $key, $value := .Values.config.clientConnection -}}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $connection $key $value }}{{ end -}}
{{- end -}}
{{- toYaml $connection -}}
{{- end -}}

{{/* The value packing.moves, with its defaults. */}}
{{- define "berth.moves" -}}
{{- $moves := deepCopy .Values.packing.moves -}}
{{- /* If no other value is missing, then the user has removed a missing request or limit on purpose. */ -}}
{{- $isReused := not (hasKey .Values.packing "score") -}}
{{- range $key, $default := dict "schedule" "0 3 * * *" "maxMoves" 20 "roomFor" "" "pods" 1 "deadlineSeconds" 3600 -}}
{{- if not (hasKey $moves $key) }}{{ $_ := set $moves $key $default }}{{ $isReused = true }}{{ end -}}
{{- end -}}
{{- if $isReused -}}
{{- $resources := dict "requests" (dict "cpu" "100m" "memory" "256Mi") "limits" (dict "memory" "4Gi") -}}
{{- $_ := set $moves "resources" (mustMergeOverwrite $resources ($moves.resources | default dict)) -}}
{{- end -}}
{{- toYaml $moves -}}
{{- end -}}
