{{/* CEL expressions about a pod, which the admission policies share. */}}

{{- define "berth.cel.containers" -}}
(object.spec.containers + object.spec.?initContainers.orValue([]))
{{- end -}}

{{/* The requests of each container. The API server has copied each limit to the requests before admission. */}}
{{- define "berth.cel.requests" -}}
{{ include "berth.cel.containers" . }}.map(container, container.?resources.?requests.orValue({}))
{{- end -}}

{{/*
Whether the pod requests a device. Only the names of extended resources have a slash.
A huge pod could exhaust CEL's cost limit, and so make a policy fail. Such a pod counts as requesting one.
*/}}
{{- define "berth.cel.hasDevices" -}}
{{- $hasDevice := `requests.exists(name, name.contains("/") && requests[name] != "0")` -}}
(size(object.spec.?resourceClaims.orValue([])) > 0 || size({{ include "berth.cel.containers" . }}) > 200
{{- printf " || %s.exists(requests, size(requests) > 20 || %s))" (include "berth.cel.requests" .) $hasDevice -}}
{{- end -}}

{{/* Whether the pod requests one of namespaceLabel.exemptResources. Empty if there are none. */}}
{{- define "berth.cel.isExempt" -}}
{{- with .Values.namespaceLabel.exemptResources -}}
{{ include "berth.cel.requests" $ }}.exists(requests, {{ toJson . }}.exists(name, name in requests))
{{- end -}}
{{- end -}}

{{/*
Whether the pod can preempt, given the list of the queues' namespaces as the parameter.
No scheduler preempts for a new pod with a nodeName, but the kubelet does if the pod is system-critical.
*/}}
{{- define "berth.cel.canPreempt" -}}
{{- $priority := "object.spec.?priority.orValue(0)" -}}
{{- $isAboveDefault := printf `%s > int(params.metadata.annotations["berth.dev/default-priority"])` $priority -}}
{{- $mayPreempt := `object.spec.?preemptionPolicy.orValue("") != "Never"` -}}
{{- $needsNode := `request.operation == "UPDATE" || object.spec.?nodeName.orValue("") == ""` -}}
{{- printf "(%s && %s && (%s || %s >= 2000000000))" $isAboveDefault $mayPreempt $needsNode $priority -}}
{{- end -}}
