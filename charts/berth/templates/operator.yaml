{{- $volcano := include "berth.volcano" . }}
{{- if and (or .Values.podGroups.coscheduling $volcano) .Values.operator.enabled }}
{{- $name := include "berth.shortened" (printf "%s-operator" (include "berth.fullname" .)) }}
{{- $account := .Values.serviceAccount.create | ternary $name (include "berth.serviceAccountName" .) }}
{{- /* With a name of its own, the pod matches none of the scheduler's selectors. */}}
{{- $app := include "berth.shortened" (printf "%s-operator" (include "berth.name" .)) }}
{{- $selector := dict "app.kubernetes.io/name" $app "app.kubernetes.io/instance" .Release.Name }}
{{- /* /dev/shm is writable despite readOnlyRootFilesystem. An emptyDir would make kubectl drain refuse the pod. */}}
{{- $unreadyFile := "/dev/shm/berth-unready" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- mustMerge (deepCopy $selector) (include "berth.podLabels" . | fromYaml) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $account }}
      {{- include "berth.podFields" . | trim | nindent 6 }}
      containers:
        - name: operator
          image: {{ include "berth.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - operator
            - --unready-file={{ $unreadyFile }}
            {{- if $volcano }}
            - --api=volcano
            {{- if .Values.podGroups.coscheduling }}
            - --api=coscheduling
            {{- end }}
            {{- end }}
            {{- if .Values.podGroups.forOwners }}
            - --groups-for-owners
            {{- end }}
            {{- if include "berth.waitsForResourceQuotas" . }}
            - --wait-for-resource-quotas
            {{- end }}
          {{- with .Values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          # The pod has no liveness probe, because a restart restores no permission.
          readinessProbe:
            exec:
              # The image has no shell. The file's text becomes the message of the pod's event.
              command:
                - /usr/bin/python3
                - -ISc
                - import os, sys; sys.exit(open(sys.argv[1]).read() if os.path.exists(sys.argv[1]) else 0)
                - {{ $unreadyFile }}
            # The operator has already waited for a minute, but one slow probe must not make the pod unready.
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            {{- toYaml .Values.operator.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
{{- end }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "berth.clusterName" . }}:operator
  labels:
    {{- include "berth.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  {{- if .Values.podGroups.coscheduling }}
  - apiGroups: [scheduling.x-k8s.io]
    resources: [podgroups]
    verbs: [list, watch]
  - apiGroups: [scheduling.x-k8s.io]
    resources: [podgroups/status]
    verbs: [patch]
  {{- end }}
  {{- if $volcano }}
  - apiGroups: [scheduling.volcano.sh]
    resources: [podgroups, queues]
    verbs: [list, watch]
  # The status of Volcano's PodGroup is no subresource.
  - apiGroups: [scheduling.volcano.sh]
    resources: [podgroups, queues/status]
    verbs: [patch]
  # Creating these two Queues by server-side apply, which needs both verbs.
  - apiGroups: [scheduling.volcano.sh]
    resources: [queues]
    resourceNames: [root, default]
    verbs: [create, patch]
  {{- end }}
  {{- if include "berth.waitsForResourceQuotas" . }}
  # The operator checks whether a PodGroup fits the ResourceQuotas, and posts an event if the PodGroup must wait.
  - apiGroups: [""]
    resources: [resourcequotas]
    verbs: [list]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
  {{- end }}
  {{- if .Values.podGroups.forOwners }}
  # Creating the PodGroups that Jobs and StatefulSets ask for.
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [list, watch]
  - apiGroups: [scheduling.volcano.sh]
    resources: [podgroups]
    verbs: [create]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "berth.clusterName" . }}:operator
  labels:
    {{- include "berth.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "berth.clusterName" . }}:operator
subjects:
  - kind: ServiceAccount
    name: {{ $account }}
    namespace: {{ .Release.Namespace }}
{{- end }}
{{- end }}
