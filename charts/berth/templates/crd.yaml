{{- /*
Argo CD's lookups find nothing, so a sync applies these definitions over those of Volcano or scheduler-plugins.
Each definition must therefore be able to stand in for the original:
- It keeps unknown fields at every level, because the API server would prune a newer release's fields from all objects.
- It has the original's defaults, names, versions and subresources, and accepts whatever the original's controllers write.
- It gives each of the original's fields its type, also if Berth ignores the field. One object that a Go client cannot
  decode makes that client's list of all objects fail.
But kubectl cannot report a misspelt field where unknown fields are kept, and a misspelt limit is no limit. If lookups
work, no original is replaced, so the lines with the comment "only without lookups" are left out.
Never stop rendering a definition for the same values: a sync that prunes it deletes all its objects.
*/}}
{{- /* Argo CD does pass on the APIs of its cluster, and this chart never defines Volcano's Jobs. */}}
{{- $cluster := dict "hasVolcano" (.Capabilities.APIVersions.Has "batch.volcano.sh/v1alpha1") "Template" .Template }}
{{- $volcano := include "berth.volcano" . }}
{{- $wanted := dict
  "podgroups.scheduling.x-k8s.io" .Values.podGroups.coscheduling
  "elasticquotas.scheduling.x-k8s.io" (eq .Values.quotas.from "ElasticQuota")
  "podgroups.scheduling.volcano.sh" $volcano
  "queues.scheduling.volcano.sh" $volcano
  "hypernodes.topology.volcano.sh" (include "berth.readsHyperNodes" .)
}}
{{- range $name, $isWanted := $wanted }}
{{- if and $isWanted $.Values.crds.enabled }}
{{- $existing := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $name }}
{{- if not (include "berth.isForeign" (dict "root" $ "object" $existing)) }}
{{- $spec := tpl ($.Files.Get (printf "definitions/%s.yaml" $name)) $cluster }}
{{- if lookup "v1" "Namespace" "" "kube-system" }}
{{- $spec = regexReplaceAll ".*# only without lookups\n" $spec "" }}
{{- end }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: {{ $name }}
  labels:
    {{- include "berth.labels" $ | nindent 4 }}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    {{- if $.Values.crds.keep }}
    helm.sh/resource-policy: keep
    {{- end }}
spec:
  {{- $spec | trim | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
