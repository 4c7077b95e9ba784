{{- /*
Not kubeVersion in Chart.yaml: without a cluster, Helm compares that with a version that it assumes, and so an older
Helm could not render the chart.
Providers append suffixes such as -gke.5, which Helm takes for pre-releases; "-0" lets them in.
*/ -}}
{{- $version := .Capabilities.KubeVersion.Version -}}
{{- if and (include "berth.knowsCluster" .) (semverCompare "<1.34.0-0" $version) -}}
{{- fail (printf "Berth needs Kubernetes 1.34 or newer, and the cluster has %s" $version) -}}
{{- end -}}
{{- if and (include "berth.knowsCluster" .) .Values.podGroups.builtIn (semverCompare "<1.36.0-0" $version) -}}
{{- fail (printf "podGroups.builtIn needs Kubernetes 1.36 or newer, and the cluster has %s; podGroups.coscheduling works there" $version) -}}
{{- end -}}
{{- /*
The chart's flags and admission policies rely on the image of its own release. With an older one, tenants could bypass quotas.
Only the numbers at the start of a tag count, so v0.9 and 0.9.0-arm64 name releases, and latest or a commit names none.
A digest hides the version, so the tag beside it is the only evidence and is checked too.
*/ -}}
{{- $numbers := `^v?(0|[1-9][0-9]{0,8})(\.(0|[1-9][0-9]{0,8})){1,2}` -}}
{{- with regexFind $numbers (default "" .Values.image.tag) -}}
{{- if semverCompare (printf ">%s" .) (regexFind $numbers $.Chart.AppVersion) -}}
{{- fail (printf "image.tag is %s, but this chart needs an image of Berth %s or newer: build that image, and set image.tag to its version; begin the tag of an image of your own with that version, as in %s-acme.1" $.Values.image.tag $.Chart.AppVersion $.Chart.AppVersion) -}}
{{- end -}}
{{- end -}}
{{- with .Values.jobRules -}}
{{- fail (printf "jobRules is %v, but that value is removed: delete it, or pass --set jobRules=null" .) -}}
{{- end -}}
