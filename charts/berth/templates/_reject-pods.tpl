{{/* A requirement that leaves out the namespaces of Berth's own pods, of the system pods that they need, and of placeholders. */}}
{{- define "berth.outsideOwnNamespaces" -}}
{{- $own := list "kube-system" .Release.Namespace (include "berth.placeholderNamespace" .) | compact | uniq -}}
{{- dict "key" "kubernetes.io/metadata.name" "operator" "NotIn" "values" $own | toJson -}}
{{- end -}}

{{/* The profiles whose binding overwrites the annotation berth.dev/queue. That of an extender or a user's plugin does not. */}}
{{- define "berth.overwritingProfiles" -}}
{{- $config := include "berth.config" . | fromYaml -}}
{{- $overwriting := list -}}
{{- range $config.profiles -}}
{{- $bind := (.plugins).bind | default dict -}}
{{- $disabled := list -}}
{{- range ((.plugins).multiPoint).disabled }}{{ $disabled = append $disabled .name }}{{ end -}}
{{- if not (or $bind.enabled $bind.disabled (has "DefaultBinder" $disabled) (has "*" $disabled)) -}}
{{- $overwriting = append $overwriting .schedulerName -}}
{{- end -}}
{{- end -}}
{{- range $config.extenders }}{{ if .bindVerb }}{{ $overwriting = list }}{{ end }}{{ end -}}
{{- toJson $overwriting -}}
{{- end -}}

{{/*
An admission policy, with its binding, that rejects pods that would bypass Berth, and edits of their queue. It takes a dict:
  root: the chart's context
  name: the end of the policy's name
  failurePolicy: Fail or Ignore
  pods: the pods that the policy applies to, in words
  profile: a CEL expression for the profile that the error recommends
  namespaces: optional, a requirement for the labels of the pod's namespace
  params: optional, the namespace and name of the ServiceAccount that is the policy's parameter
  conditions: optional, match conditions
  mayKeepScheduler: optional, a CEL expression for the new pods that may have another scheduler
*/}}
{{- define "berth.rejectPods" -}}
{{- $root := .root }}
{{- $name := printf "%s.%s" (include "berth.clusterName" $root | replace ":" ".") .name -}}
# Tenants write the labels and owners of their pods, so this policy reads neither.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "berth.labels" $root | nindent 4 }}
spec:
  failurePolicy: {{ .failurePolicy }}
  {{- if .params }}
  paramKind: {apiVersion: v1, kind: ServiceAccount}
  {{- end }}
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        {{- list .namespaces (include "berth.outsideOwnNamespaces" $root | fromJson) | compact | toYaml | nindent 8 }}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        # An update of the status can change annotations too.
        resources: [pods, pods/status]
  {{- with .conditions }}
  matchConditions:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  variables:
    - name: isNew
      expression: request.operation == "CREATE"
  validations:
    - expression: '!variables.isNew || object.spec.?nodeName.orValue("") == ""'
      reason: Forbidden
      messageExpression: >-
        "Berth must schedule {{ .pods }}, but spec.nodeName is " + object.spec.nodeName
        + ". Remove that field, and select the node with a nodeSelector"
    - expression: >-
        !variables.isNew || object.spec.schedulerName in {{ include "berth.profileNames" $root }}
        {{- with .mayKeepScheduler }}
        || {{ . }}
        {{- end }}
      reason: Forbidden
      messageExpression: >-
        "Berth must schedule {{ .pods }}, but spec.schedulerName is " + object.spec.schedulerName
        + ". Put this line into the pod's spec: schedulerName: " + ({{ .profile }})
    # Berth needs no exemption: it sets the annotation through the pod's binding, which is no update of the pod.
    # A pod from a backup has the annotation. Berth ignores it until the binding, which overwrites it.
    - expression: >-
        variables.isNew && object.spec.schedulerName in {{ include "berth.overwritingProfiles" $root }}
        || object.metadata.?annotations[?"berth.dev/queue"]
        == (variables.isNew ? optional.none() : oldObject.metadata.?annotations[?"berth.dev/queue"])
      reason: Forbidden
      message: >-
        only Berth sets the annotation berth.dev/queue, when it binds the pod.
        Omit the annotation from a new pod, and leave it unchanged in an existing pod
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- /* In an emergency, kubectl finds the binding by this label. */}}
    {{- merge (dict "berth.dev/admission" "enforce") (include "berth.labels" $root | fromYaml) | toYaml | nindent 4 }}
spec:
  policyName: {{ $name }}
  {{- with .params }}
  paramRef: {namespace: {{ quote .namespace }}, name: {{ quote .name }}, parameterNotFoundAction: Allow}
  {{- end }}
  validationActions: {{ eq (include "berth.labelValidation" $root) "warn" | ternary "[Warn, Audit]" "[Deny]" }}
{{- end -}}
