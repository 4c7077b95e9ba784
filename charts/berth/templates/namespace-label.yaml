{{- if (.Values.namespaceLabel).enabled }}
{{- $group := "admissionregistration.k8s.io" }}
{{- $version := "v1" }}
{{- if not (.Capabilities.APIVersions.Has (printf "%s/v1/MutatingAdmissionPolicy" $group)) }}
{{- if .Capabilities.APIVersions.Has (printf "%s/v1beta1/MutatingAdmissionPolicy" $group) }}
{{- $version = "v1beta1" }}
{{- else if include "berth.knowsCluster" . }}
{{- fail (printf "namespaceLabel.enabled needs the API MutatingAdmissionPolicy, which this cluster of %s does not serve. Kubernetes has it from 1.36 on. In 1.34 and 1.35, the API server needs --feature-gates=MutatingAdmissionPolicy=true and --runtime-config=%s/v1beta1=true" .Capabilities.KubeVersion.Version $group) }}
{{- end }}
{{- end }}
{{- $label := "berth.dev/scheduler" }}
{{- $profiles := include "berth.profileNames" . | fromJsonArray }}
{{- range $profiles }}
{{- if not (regexMatch "^[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$" .) }}
{{- fail (printf "namespaceLabel.enabled needs profiles whose names can be the value of a label, and %q cannot" .) }}
{{- end }}
{{- end }}
{{- $name := printf "%s.namespace-label" (include "berth.clusterName" . | replace ":" ".") }}
# The label of a namespace names a profile, so the policies of two releases leave each other's namespaces alone.
apiVersion: {{ $group }}/{{ $version }}
kind: MutatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
spec:
  # A pod that the policy fails on still runs, on the default scheduler.
  failurePolicy: Ignore
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - key: {{ $label }}
          operator: In
          values: {{ toJson $profiles }}
    objectSelector:
      matchExpressions:
        # Berth cannot place its own first pod.
        - key: {{ include "berth.ownPodKey" . }}
          operator: DoesNotExist
        # A placeholder keeps room only in the queue of the other scheduler.
        - key: berth.dev/placeholder
          operator: DoesNotExist
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  matchConditions:
    # The API server has filled in this name before admission.
    - name: names-no-other-scheduler
      expression: object.spec.schedulerName == "default-scheduler"
    # A mirror pod has a node too.
    - name: has-no-node
      expression: object.spec.?nodeName.orValue("") == ""
    # A new node may need these pods before any other pod can run on it.
    - name: is-of-no-daemon-set
      expression: '!object.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == "DaemonSet")'
  mutations:
    # An ApplyConfiguration would have to merge the whole pod, whose lists may have duplicate keys.
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          [JSONPatch{op: "replace", path: "/spec/schedulerName", value: namespaceObject.metadata.labels["{{ $label }}"]}]
---
apiVersion: {{ $group }}/{{ $version }}
kind: MutatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
{{- end }}
