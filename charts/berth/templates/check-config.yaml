{{- /*
A hook that runs berth config check on the new files, before an upgrade changes the ConfigMap. Running replicas would
reject bad files and keep their old ones, so the upgrade would succeed, and the next restart would stop scheduling.
A rollback runs no pre-upgrade hook. kubectl knows no hooks, so the output of helm template has none.
*/}}
{{- if and (include "berth.knowsCluster" .) (include "berth.needsConfigCheck" .) (not (include "berth.isDefaultSchedulerDown" .)) }}
{{- $name := include "berth.shortened" (printf "%s-check-config" (include "berth.fullname" .)) }}
{{- $metadata := dict "name" $name "namespace" .Release.Namespace "labels" (include "berth.labels" . | fromYaml) }}
{{- /* Helm does not uninstall what a failed hook has left, but the garbage collector deletes it with its owner. */}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace (include "berth.fullname" .)).metadata }}
{{- $_ := set $metadata "ownerReferences" (list (dict "apiVersion" "v1" "kind" "ConfigMap" "name" .name "uid" .uid)) }}
{{- end }}
{{- /* The check is no reason to preempt a pod. It has no requests, so it fits on a full node without a priority. */}}
{{- $pod := omit (include "berth.podFields" . | fromYaml) "priorityClassName" }}
{{- /* The pod does not use the scheduler's account, so it does not inherit that account's pull secrets. */}}
{{- with (lookup "v1" "ServiceAccount" .Release.Namespace (include "berth.serviceAccountName" .)).imagePullSecrets }}
{{- $_ := set $pod "imagePullSecrets" ($pod.imagePullSecrets | default .) }}
{{- end }}
{{- /* Rules about other pods are meant for the replicas, and could leave no node for a third pod. */}}
{{- with (.Values.affinity).nodeAffinity }}
{{- $_ := set $pod "affinity" (dict "nodeAffinity" .) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- toYaml $metadata | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
data:
  {{- include "berth.files" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- toYaml $metadata | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "1"
    # A failed Job stays, because only newer versions of Helm print its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # If the pod stays Pending or cannot pull the image, the Job ends before Helm's five minutes do.
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- include "berth.podLabels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- toYaml $pod | nindent 6 }}
      containers:
        - name: check
          image: {{ include "berth.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            {{- include "berth.checkArgs" . | nindent 12 }}
          {{- with .Values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests:
              cpu: "0"
              memory: "0"
            {{- with pick ((.Values.resources).limits | default dict) "cpu" "memory" }}
            limits:
              {{- toYaml . | nindent 14 }}
            {{- end }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - name: config
              mountPath: /etc/berth
              readOnly: true
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "berth.configVolume" (dict "root" . "name" $name) | nindent 8 }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
