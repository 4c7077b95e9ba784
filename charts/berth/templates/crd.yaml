{{- $volcano := include "berth.volcano" . }}
{{- $wanted := dict
  "podgroups.scheduling.x-k8s.io" .Values.podGroups.coscheduling
  "elasticquotas.scheduling.x-k8s.io" (eq (include "berth.quotasFrom" .) "ElasticQuota")
  "podgroups.scheduling.volcano.sh" $volcano
  "queues.scheduling.volcano.sh" $volcano
  "hypernodes.topology.volcano.sh" (include "berth.readsHyperNodes" .)
}}
{{- range $name, $isWanted := $wanted }}
{{- if and $isWanted $.Values.crds.enabled }}
{{- $existing := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $name }}
{{- $notes := dig "metadata" "annotations" dict $existing }}
{{- $isOurs := and (eq (get $notes "meta.helm.sh/release-name") $.Release.Name) (eq (get $notes "meta.helm.sh/release-namespace") $.Release.Namespace) }}
{{- if or (not $existing) $isOurs }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: {{ $name }}
  labels:
    {{- include "berth.labels" $ | nindent 4 }}
  {{- if $.Values.crds.keep }}
  annotations:
    helm.sh/resource-policy: keep
  {{- end }}
spec:
  {{- $.Files.Get (printf "definitions/%s.yaml" $name) | trim | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
