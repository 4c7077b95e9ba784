{{- if include "berth.keepsPastUse" . }}
{{- $election := (include "berth.config" . | fromYaml).leaderElection }}
# The leader saves the past use of teams here. The chart gives no data, so an upgrade keeps that of the leader.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $election.resourceName }}-past-use
  namespace: {{ $election.resourceNamespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
{{- end }}
