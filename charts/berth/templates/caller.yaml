{{- with include "berth.callerAccount" . }}
{{- $namespace := (include "berth.config" $ | fromYaml).leaderElection.resourceNamespace }}
{{- $policy := printf "%s.caller" (include "berth.clusterName" $ | replace ":" ".") }}
{{- /* A static pod or another release with the same lease may have the account already. */}}
{{- if not (include "berth.isForeign" (dict "root" $ "object" (lookup "v1" "ServiceAccount" $namespace .))) }}
# Commands send the leader a token of this account, instead of the user's own. Bind no role to the account.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ . }}
  namespace: {{ $namespace }}
  labels:
    {{- include "berth.labels" $ | nindent 4 }}
automountServiceAccountToken: false
{{- end }}
---
# The audiences of such a token must name a leader, and exactly the user who requests it. So the API server rejects
# the token, and the leader knows who asks.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels:
    {{- include "berth.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ quote $namespace }}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [serviceaccounts/token]
        resourceNames: [{{ . }}]
  variables:
    - name: audiences
      expression: object.spec.audiences
    - name: user
      expression: >-
        ["user:" + request.userInfo.username, "uid:" + request.userInfo.?uid.orValue("")] +
        request.userInfo.?groups.orValue([]).map(group, "group:" + group)
    - name: extra
      expression: >-
        request.userInfo.?extra.orValue({}).map(key,
        request.userInfo.extra[key].map(value, "extra:" + key + " " + value))
  validations:
    # The leader recognizes this policy by its message.
    - message: a token of this account must name Berth's leader and the requesting user, and last ten minutes
      expression: >-
        object.spec.expirationSeconds == 600 &&
        variables.audiences[0].startsWith("berth.dev/leader/") &&
        variables.audiences.all(each, each == variables.audiences[0] || each in variables.user ||
        variables.extra.exists(values, each in values)) &&
        sets.contains(variables.audiences, variables.user) &&
        variables.extra.all(values, sets.contains(variables.audiences, values))
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels:
    {{- include "berth.labels" $ | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
