{{/* A hook that runs berth release-holds, with an account and rights that last only as long as it does.
Takes root, name, hooks and kinds. The kind taints is those of earlier releases; moves is those of the CronJob. */}}
{{- define "berth.releaseJob" -}}
{{- $root := .root -}}
{{- $values := .root.Values -}}
{{- $name := include "berth.shortened" (printf "%s-%s" (include "berth.fullname" $root) .name) -}}
{{- $hook := dict "helm.sh/hook" .hooks "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed" -}}
{{- $pod := include "berth.podFields" $root | fromYaml -}}
{{- /* After an uninstallation, the quota that admits the priority class is gone. */ -}}
{{- if $values.priorityQuota.create }}{{ $_ := unset $pod "priorityClassName" }}{{ end -}}
{{- $keys := has "taints" .kinds | ternary (list (include "berth.holdKey" $root)) list -}}
{{- $holder := "" -}}
{{- if has "moves" .kinds -}}
{{- $holder = "berth.dev/held-by" -}}
{{- range include "berth.moveKeys" $root | fromJsonArray -}}
{{- $keys = append $keys . -}}
{{- $_ := set $pod "tolerations" (append $pod.tolerations (dict "key" . "value" "berth-packing" "effect" "NoSchedule")) -}}
{{- end -}}
{{- end -}}
---
{{ include "berth.rightToHold" (dict "root" $root "name" .name "account" $name "verbs" "[get, list, patch]" "annotations" $hook "keys" $keys "holder" $holder) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ $root.Release.Namespace }}
  labels:
    {{- include "berth.labels" $root | nindent 4 }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ $root.Release.Namespace }}
  labels:
    {{- include "berth.labels" $root | nindent 4 }}
  annotations:
    {{- toYaml (merge (dict "helm.sh/hook-weight" "1") $hook) | nindent 4 }}
spec:
  # If the image cannot be pulled, the Job ends before Helm's five minutes do. An upgrade has to pull a new image.
  activeDeadlineSeconds: {{ eq .hooks "post-delete" | ternary 90 240 }}
  template:
    metadata:
      labels:
        {{- include "berth.podLabels" $root | nindent 8 }}
      {{- with $values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: OnFailure
      serviceAccountName: {{ $name }}
      {{- toYaml $pod | nindent 6 }}
      containers:
        {{- range .kinds }}
        - name: {{ . }}
          image: {{ include "berth.image" $root | quote }}
          imagePullPolicy: {{ $values.image.pullPolicy }}
          args:
            - release-holds
            - --only={{ . }}
            {{- /* The taints of all scheduler names go, because the upgrade may rename a profile. */}}
            {{- if eq . "moves" }}
            - berth-packing
            {{- end }}
          {{- with $values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          resources:
            requests:
              cpu: 10m
              memory: 128Mi
            limits:
              memory: 1Gi
          securityContext:
            {{- toYaml $values.securityContext | nindent 12 }}
        {{- end }}
{{- end -}}
