{{- $validation := include "berth.labelValidation" . }}
{{- if $validation }}
{{- with .Values.namespaceLabel.exemptResources }}
{{- fail (printf "namespaceLabel.%s needs an empty namespaceLabel.exemptResources, because it would %s the pods that ask for %s" $validation (eq $validation "warn" | ternary "warn about" "reject") (join " or " .)) }}
{{- end }}
{{- $name := printf "%s.enforce-quotas" (include "berth.clusterName" . | replace ":" ".") }}
{{- $profiles := include "berth.profileNames" . | fromJsonArray }}
{{- $system := list "kube-system" .Release.Namespace (include "berth.placeholderNamespace" .) | compact | uniq }}
{{- /* The binding of an extender or of a user's plugin does not overwrite the annotation berth.dev/queue. */}}
{{- $config := include "berth.config" . | fromYaml }}
{{- $overwriting := list }}
{{- range $config.profiles }}
{{- $bind := (.plugins).bind | default dict }}
{{- $disabled := list }}
{{- range ((.plugins).multiPoint).disabled }}{{ $disabled = append $disabled .name }}{{ end }}
{{- if not (or $bind.enabled $bind.disabled (has "DefaultBinder" $disabled) (has "*" $disabled)) }}
{{- $overwriting = append $overwriting .schedulerName }}
{{- end }}
{{- end }}
{{- range $config.extenders }}{{ if .bindVerb }}{{ $overwriting = list }}{{ end }}{{ end }}
# Tenants write the labels and owners of their pods, so this policy reads neither.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - key: berth.dev/scheduler
          operator: In
          values: {{ toJson $profiles }}
        # Berth's own pods, the system pods that they need, and placeholders depend on kube-scheduler.
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: {{ toJson $system }}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        # An update of the status can change annotations too.
        resources: [pods, pods/status]
  variables:
    - name: isNew
      expression: request.operation == "CREATE"
    # Only the names of extended resources have a slash. The API server has copied each limit to the requests.
    - name: hasDevices
      expression: >-
        size(object.spec.?resourceClaims.orValue([])) > 0
        || (object.spec.containers + object.spec.?initContainers.orValue([])).exists(container,
        container.?resources.?requests.orValue({}).exists(name, name.contains("/")))
    # Tenants can create DaemonSets. With devices, such a pod would escape a limit, and with a priority it would preempt.
    - name: isExemptDaemon
      expression: >-
        request.userInfo.username == "system:serviceaccount:kube-system:daemon-set-controller"
        && !variables.hasDevices && object.spec.?priorityClassName.orValue("") == ""
  validations:
    - expression: '!variables.isNew || object.spec.?nodeName.orValue("") == ""'
      reason: Forbidden
      messageExpression: >-
        "Berth must schedule the pods of this namespace, but spec.nodeName is " + object.spec.nodeName
        + ". Remove that field, and select the node with a nodeSelector"
    - expression: >-
        !variables.isNew || object.spec.schedulerName in {{ toJson $profiles }} || variables.isExemptDaemon
      reason: Forbidden
      messageExpression: >-
        "Berth must schedule the pods of this namespace, but spec.schedulerName is " + object.spec.schedulerName
        + ". Put this line into the pod's spec: schedulerName: " + namespaceObject.metadata.labels["berth.dev/scheduler"]
    # Berth needs no exemption: it sets the annotation through the pod's binding, which is no update of the pod.
    # A pod from a backup has the annotation. Berth ignores it until the binding, which overwrites it.
    - expression: >-
        variables.isNew && object.spec.schedulerName in {{ toJson $overwriting }}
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
    {{- merge (dict "berth.dev/admission" "enforce") (include "berth.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: {{ eq $validation "warn" | ternary "[Warn, Audit]" "[Deny]" }}
{{- end }}
