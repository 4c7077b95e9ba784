{{- if include "berth.holds" . }}
{{- $namespace := include "berth.placeholderNamespace" . }}
{{- $lease := (include "berth.config" . | fromYaml).leaderElection.resourceNamespace }}
{{- if has $namespace (list .Release.Namespace $lease "default" "kube-system" "kube-public" "kube-node-lease") }}
{{- fail (printf "placeholders.namespace is %s: want a namespace for placeholders alone, because no pod can run in it, and it is deleted with the release" $namespace) }}
{{- end }}
{{- $policy := printf "%s.placeholders" (include "berth.clusterName" . | replace ":" ".") }}
{{- $role := printf "%s-placeholders" (include "berth.fullname" .) }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ quote $namespace }}
  labels:
    {{- /* Only the level privileged allows host ports. */}}
    {{- $level := .Values.placeholders.hostPorts | empty | ternary "restricted" "privileged" }}
    {{- merge (dict "pod-security.kubernetes.io/enforce" $level) (include "berth.labels" . | fromYaml) | toYaml | nindent 4 }}
---
# A pod with a scheduling gate cannot be bound. So with this policy, the right to create pods here runs nothing.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ quote $namespace }}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [pods]
  validations:
    - message: a pod in this namespace must have the scheduling gate berth.dev/placeholder, and no node
      reason: Forbidden
      expression: >-
        object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == "berth.dev/placeholder") &&
        object.spec.?nodeName.orValue("") == ""
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $role }}
  namespace: {{ quote $namespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
rules:
  # Beside another scheduler: placeholders, in their namespace only.
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $role }}
  namespace: {{ quote $namespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ include "berth.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
