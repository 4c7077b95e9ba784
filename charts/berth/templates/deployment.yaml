{{- include "berth.check" . }}
{{- $replaces := eq .Values.mode "replacement" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "berth.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
spec:
  {{- if not (kindIs "invalid" .Values.replicaCount) }}
  replicas: {{ .Values.replicaCount }}
  {{- end }}
  strategy:
    rollingUpdate:
      # In replacement mode there may be no node for one more, and no other scheduler to place it.
      maxSurge: {{ $replaces | ternary 0 1 }}
      maxUnavailable: {{ $replaces | ternary 1 0 }}
  selector:
    matchLabels:
      {{- include "berth.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- mustMerge (include "berth.selectorLabels" . | fromYaml) (include "berth.podLabels" . | fromYaml) | toYaml | nindent 8 }}
      annotations:
        # Only of the fields that need a restart. Berth reloads the others.
        checksum/config: {{ include "berth.restartFields" . | sha256sum }}
        {{- if .Values.podGroups.coscheduling }}
        # Replaces the replicas. Until a reload, the old ones would place the members of a group one by one.
        berth.dev/coscheduling: "true"
        {{- end }}
        {{- with list (include "berth.volcano" . | empty | ternary "" "volcano") (.Values.podGroups.kueue | empty | ternary "" "kueue") | compact }}
        # Replaces the replicas, so that none of them places the members of these groups one by one.
        berth.dev/pod-groups: {{ join "," . }}
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "berth.serviceAccountName" . }}
      {{- include "berth.podFields" . | trim | nindent 6 }}
      containers:
        - name: berth
          image: {{ include "berth.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            {{- include "berth.args" . | nindent 12 }}
          {{- with .Values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: https
              containerPort: 10259
          {{- range $probe, $path := dict "startupProbe" "/livez" "livenessProbe" "/livez" "readinessProbe" "/readyz" }}
          {{ $probe }}:
            httpGet:
              path: {{ $path }}
              port: https
              scheme: HTTPS
            {{- with index $.Values $probe }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - name: config
              mountPath: /etc/berth
              readOnly: true
            {{- if .Values.record.enabled }}
            - name: records
              mountPath: /records
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "berth.configVolume" (dict "root" . "name" (include "berth.fullname" .)) | nindent 8 }}
        {{- if .Values.record.enabled }}
        - name: records
          {{- toYaml (.Values.record.volume | default (dict "emptyDir" dict)) | nindent 10 }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          {{- if $replaces }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "berth.selectorLabels" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "berth.selectorLabels" . | nindent 20 }}
          {{- end }}
        {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
