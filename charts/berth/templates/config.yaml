apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "berth.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
data:
  {{- include "berth.files" . | nindent 2 }}
