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
