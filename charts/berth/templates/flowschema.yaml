{{- $election := (include "berth.config" . | fromYaml).leaderElection }}
{{- if and .Values.flowSchema.enabled (ne (toString $election.leaderElect) "false") }}
# Keeps the renewal of the lease out of the API server's queue for Berth's bindings. A rule cannot name a single lease.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: {{ include "berth.clusterName" . | replace ":" "." }}.lease
  labels:
    {{- include "berth.labels" . | nindent 4 }}
spec:
  # As in Kubernetes' workload-leader-election, which does the same for the accounts of kube-system.
  matchingPrecedence: 200
  priorityLevelConfiguration:
    name: leader-election
  distinguisherMethod:
    type: ByUser
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: {{ include "berth.serviceAccountName" . | quote }}
            namespace: {{ .Release.Namespace | quote }}
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: [get, create, update]
          namespaces: [{{ $election.resourceNamespace | quote }}]
{{- end }}
