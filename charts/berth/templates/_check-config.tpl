{{/* The configuration file of the default values, in this release and mode. A test compares it with values.yaml. */}}
{{- define "berth.defaultConfig" -}}
{{- $config := dict "clientConnection" (dict "qps" 1000 "burst" 1000) "leaderElection" (dict "leaderElect" true) -}}
{{- $values := dict "config" $config "preemption" true "quotas" dict "podGroups" dict "packing" dict "topology" dict -}}
{{- $values = merge $values (pick .Values "mode" "nameOverride" "fullnameOverride" "daemonSetRoom") -}}
{{- include "berth.config" (dict "Values" $values "Release" .Release "Chart" .Chart) -}}
{{- end -}}

{{/* Not empty if the installed scheduler already has this revision's files, image and flags. Argo CD's lookups find nothing. */}}
{{- define "berth.isInstalledAsRendered" -}}
{{- $name := include "berth.fullname" . -}}
{{- $files := (lookup "v1" "ConfigMap" .Release.Namespace $name).data -}}
{{- $pod := dig "spec" "template" "spec" dict (lookup "apps/v1" "Deployment" .Release.Namespace $name) -}}
{{- $container := first ($pod.containers | default (list dict)) -}}
{{- $installed := list $files $container.image $container.args -}}
{{- /* In the manifest, a line break ends the last file. */ -}}
{{- $rendered := list (include "berth.files" . | printf "%s\n" | fromYaml) (include "berth.image" .) (include "berth.args" . | fromYamlArray) -}}
{{- /* The files of plugins.configMap can change without Helm. */ -}}
{{- if and (eq (toJson $installed) (toJson $rendered)) (not .Values.plugins.configMap) }}true{{ end -}}
{{- end -}}

{{/* Not empty if Berth is the default scheduler and has no ready replica, so that nothing may be left to place a pod. */}}
{{- define "berth.isDefaultSchedulerDown" -}}
{{- if has "default-scheduler" (include "berth.profileNames" . | fromJsonArray) -}}
{{- with lookup "apps/v1" "Deployment" .Release.Namespace (include "berth.fullname" .) -}}
{{- if not (and .spec.replicas (.status).readyReplicas) }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Not empty if an upgrade has files that Berth may reject. */}}
{{- define "berth.needsConfigCheck" -}}
{{- $isCustom := or .Values.plugins.files .Values.plugins.configMap (ne (include "berth.config" .) (include "berth.defaultConfig" .)) -}}
{{- if and $isCustom (ne (toString .Values.checkConfig) "false") (not (include "berth.isInstalledAsRendered" .)) }}true{{ end -}}
{{- end -}}

{{/* The arguments of berth config check, as a YAML list: those flags of the scheduler that the command takes. */}}
{{- define "berth.checkArgs" -}}
{{- $taken := list "plugin" "plugin-dir" "feature-gates" "emulated-version" "held-room" "leader-elect" "leader-elect-resource-name" "leader-elect-resource-namespace" -}}
{{- $words := include "berth.args" . | fromYamlArray -}}
{{- $values := dict -}}
{{- $flags := list -}}
{{- range $index, $word := $words -}}
  {{- if hasPrefix "--" $word -}}
    {{- /* The scheduler reads _ as -, and takes a missing value from the next word, unless the flag is a boolean. */ -}}
    {{- $parts := trimPrefix "--" $word | splitn "=" 2 -}}
    {{- $name := replace "_" "-" $parts._0 -}}
    {{- $next := slice (append $words "") (add1 $index) | first -}}
    {{- $value := contains "=" $word | ternary $parts._1 (eq $name "leader-elect" | ternary "true" $next) -}}
    {{- $_ := set $values $name $value -}}
    {{- if has $name $taken }}{{ $flags = append $flags (printf "--%s=%s" $name $value) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- if not (hasKey $values "emulated-version") -}}
  {{- /* The check cannot ask the API server. On a cluster that is newer than Berth, the scheduler acts as its newest version. */ -}}
  {{- $newestMinor := 38 -}}
  {{- $flags = append $flags (printf "--emulated-version=1.%d" (min (semver .Capabilities.KubeVersion.Version).Minor $newestMinor)) -}}
{{- end -}}
{{- concat (list "config" "check" $values.config) $flags | toYaml -}}
{{- end -}}
