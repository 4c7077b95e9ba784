{{/* The newest version of the API MutatingAdmissionPolicy that the cluster serves. Empty if none is known. */}}
{{- define "berth.mutatingPolicyVersion" -}}
{{- if .Capabilities.APIVersions.Has "admissionregistration.k8s.io/v1/MutatingAdmissionPolicy" -}}
v1
{{- else if .Capabilities.APIVersions.Has "admissionregistration.k8s.io/v1beta1/MutatingAdmissionPolicy" -}}
v1beta1
{{- end -}}
{{- end -}}

{{/* The value of namespaceLabel that installs the validating policy: enforce, warn, or empty for none. */}}
{{- define "berth.labelValidation" -}}
{{- if .Values.namespaceLabel.enforce }}enforce{{ else if .Values.namespaceLabel.warn }}warn{{ end -}}
{{- end -}}

{{/* Not empty if the label of a namespace sends its pods to Berth. Without the API, enforce and warn only validate. */}}
{{- define "berth.labelSendsPods" -}}
{{- if or .Values.namespaceLabel.enabled (and (include "berth.labelValidation" .) (include "berth.mutatingPolicyVersion" .)) }}true{{ end -}}
{{- end -}}

{{/*
Not empty if the protection of the queues' namespaces sends pods to Berth, instead of only rejecting them.
helm template knows no APIs, but a value that needs the API shows that the cluster has it.
*/}}
{{- define "berth.protectionSendsPods" -}}
{{- $isServed := or (include "berth.mutatingPolicyVersion" .) .Values.namespaceLabel.enabled .Values.claimPods.enabled -}}
{{- $hasAllPods := has "default-scheduler" (include "berth.profileNames" . | fromJsonArray) -}}
{{- if and $isServed (not $hasAllPods) (ne (include "berth.labelValidation" .) "warn") }}true{{ end -}}
{{- end -}}

{{/* A CEL expression for the profile that gets a pod with devices. Policies run in no certain order, so all must agree. */}}
{{- define "berth.profileOfNamespace" -}}
{{- $profiles := include "berth.profileNames" . | fromJsonArray -}}
{{- if include "berth.labelSendsPods" . -}}
{{- $label := `namespaceObject.metadata.?labels[?"berth.dev/scheduler"].orValue("")` -}}
{{- printf "%s in %s ? %s : " $label (toJson $profiles) $label -}}
{{- end -}}
{{- first $profiles | quote -}}
{{- end -}}

{{/*
An admission policy, with its binding, that sends new pods from the default scheduler to Berth. It takes a dict:
  root: the chart's context
  value: the chart value that asks for the policy
  profile: a CEL expression for the profile that gets the pod
  namespaces: optional, a requirement for the labels of the pod's namespace
  params: optional, the namespace and name of the ServiceAccount that is the policy's parameter
  conditions: optional, further match conditions
  sendsDaemonSets: optional, true if the pods of DaemonSets go to Berth too
  lateCondition: optional, a CEL expression that must hold too, but may come true only by a mutating webhook
  annotation: optional, a key under which the pod is told that profile, for kubectl why
  annotatesAllPods: optional, true if a pod that names one of Berth's profiles itself gets the annotation too
If the chart cannot see the cluster, as with helm template, the policy has the API version v1.
A manifest that names default-scheduler differs from its sent pod, so a move from client-side to server-side apply
reports a conflict. The remedy is to remove that field from the manifest.
*/}}
{{- define "berth.sendPods" -}}
{{- $root := .root }}
{{- $group := "admissionregistration.k8s.io" }}
{{- $served := include "berth.mutatingPolicyVersion" $root }}
{{- if and (not $served) (include "berth.knowsCluster" $root) }}
{{- fail (printf "%s.enabled needs the API MutatingAdmissionPolicy, which this cluster of %s does not serve. Kubernetes has it from 1.36 on. In 1.34 and 1.35, the API server needs --feature-gates=MutatingAdmissionPolicy=true and --runtime-config=%s/v1beta1=true" .value $root.Capabilities.KubeVersion.Version $group) }}
{{- end }}
{{- $version := $served | default "v1" }}
{{- $profiles := include "berth.profileNames" $root }}
{{- $name := printf "%s.%s" (include "berth.clusterName" $root | replace ":" ".") (kebabcase .value) -}}
apiVersion: {{ $group }}/{{ $version }}
kind: MutatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "berth.labels" $root | nindent 4 }}
spec:
  # A pod that the policy fails on still runs, on the default scheduler.
  failurePolicy: Ignore
  {{- if .params }}
  paramKind: {apiVersion: v1, kind: ServiceAccount}
  {{- end }}
  {{- if .lateCondition }}
  # Policies run before webhooks, and again afterwards only if they have matched. So the mutation tests the condition.
  reinvocationPolicy: IfNeeded
  {{- else }}
  reinvocationPolicy: Never
  {{- end }}
  matchConstraints:
    {{- with .namespaces }}
    namespaceSelector:
      matchExpressions:
        {{- list . | toYaml | nindent 8 }}
    {{- end }}
    objectSelector:
      matchExpressions:
        # Berth cannot place its own first pod.
        - key: {{ include "berth.ownPodKey" $root }}
          operator: DoesNotExist
        # A placeholder keeps room only in the queue of the other scheduler.
        - key: berth.dev/placeholder
          operator: DoesNotExist
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [pods]
  matchConditions:
    {{- with .conditions }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    # The API server has filled in this name before admission.
    - name: names-no-other-scheduler
      expression: >-
        object.spec.schedulerName == "default-scheduler"
        {{- if .annotatesAllPods }}
        || request.operation == "CREATE" && object.spec.schedulerName in {{ $profiles }}
        {{- end }}
    # A mirror pod has a node too.
    - name: has-no-node
      expression: request.operation == "UPDATE" || object.spec.?nodeName.orValue("") == ""
    # A second kubectl apply writes default-scheduler again. The field is immutable, so the pod must keep its profile.
    - name: is-new-or-was-sent
      expression: request.operation == "CREATE" || oldObject.spec.schedulerName in {{ $profiles }}
    {{- if not .sendsDaemonSets }}
    # A new node may need these pods before any other pod can run on it.
    - name: is-of-no-daemon-set
      expression: '!object.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == "DaemonSet")'
    {{- end }}
    # Berth's own pods may need these. In other namespaces, the exemption would let tenants past their quotas.
    - name: is-no-critical-system-pod
      expression: >-
        request.operation == "UPDATE" || request.namespace != "kube-system"
        || !(object.spec.?priorityClassName.orValue("") in ["system-cluster-critical", "system-node-critical"])
  variables:
    - name: profile
      expression: >-
        request.operation == "UPDATE" ? string(oldObject.spec.schedulerName) : string({{ .profile }})
  mutations:
    # An ApplyConfiguration would have to merge the whole pod, whose lists may have duplicate keys.
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          {{- with .lateCondition }}
          !({{ . }}) ? [] :
          {{- end }}
          [JSONPatch{op: "replace", path: "/spec/schedulerName",
          value: object.spec.schedulerName == "default-scheduler" ? variables.profile : object.spec.schedulerName}]
          {{- with .annotation }}
          + (has(object.metadata.annotations)
          ? [JSONPatch{op: "add", path: "/metadata/annotations/{{ replace "/" "~1" . }}", value: variables.profile}]
          : [JSONPatch{op: "add", path: "/metadata/annotations", value: {"{{ . }}": variables.profile}}])
          {{- end }}
---
apiVersion: {{ $group }}/{{ $version }}
kind: MutatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- /* In an emergency, kubectl finds the binding by this label. */}}
    {{- merge (dict "berth.dev/admission" "send") (include "berth.labels" $root | fromYaml) | toYaml | nindent 4 }}
spec:
  policyName: {{ $name }}
  {{- with .params }}
  paramRef: {namespace: {{ quote .namespace }}, name: {{ quote .name }}, parameterNotFoundAction: Allow}
  {{- end }}
{{- end -}}
