{{/*
The KubeSchedulerConfiguration: the value config, with what mode, release and the other values add to it.
Each step takes root and config, changes config in place, and prints nothing.
*/}}
{{- define "berth.config" -}}
{{- $config := deepCopy .Values.config -}}
{{- $step := dict "root" . "config" $config -}}
{{- include "berth.config.setLease" $step -}}
{{- include "berth.config.nameProfiles" $step -}}
{{- include "berth.config.addPlugins" $step -}}
{{- include "berth.config.addDefaultRoom" $step -}}
{{- include "berth.config.addQuotaArgs" $step -}}
{{- include "berth.config.addPackingArgs" $step -}}
{{- include "berth.config.addTopologyArgs" $step -}}
{{- include "berth.config.addVolcanoProfile" $step -}}
{{- include "berth.config.setBerthFields" $step -}}
{{- $type := dict "apiVersion" "kubescheduler.config.k8s.io/v1" "kind" "KubeSchedulerConfiguration" -}}
{{- toYaml (merge $config $type) -}}
{{- end -}}

{{/* Names the lease: kube-scheduler's in the mode replacement, and otherwise the release's own. */}}
{{- define "berth.config.setLease" -}}
{{- $name := include "berth.fullname" .root -}}
{{- $namespace := .root.Release.Namespace -}}
{{- if eq .root.Values.mode "replacement" -}}
  {{- $name = "kube-scheduler" -}}
  {{- $namespace = "kube-system" -}}
{{- end -}}
{{- $election := .config.leaderElection | default dict -}}
{{- $_ := set $election "resourceName" ($election.resourceName | default $name) -}}
{{- $_ := set $election "resourceNamespace" ($election.resourceNamespace | default $namespace) -}}
{{- $_ := set .config "leaderElection" $election -}}
{{- end -}}

{{/* Makes sure that there is a profile, and that each profile has a name. */}}
{{- define "berth.config.nameProfiles" -}}
{{- $replaces := eq .root.Values.mode "replacement" -}}
{{- $name := $replaces | ternary "default-scheduler" (include "berth.fullname" .root) -}}
{{- if not .config.profiles -}}
  {{- $_ := set .config "profiles" (list (dict "schedulerName" $name)) -}}
{{- end -}}
{{- /* Berth would name an unnamed profile default-scheduler. That is safe only with kube-scheduler's lease. */ -}}
{{- if include "berth.isLeaseOfKubeScheduler" .config.leaderElection -}}
  {{- $name = "default-scheduler" -}}
{{- end -}}
{{- range .config.profiles -}}
  {{- $_ := set . "schedulerName" (.schedulerName | default $name) -}}
{{- end -}}
{{- end -}}

{{/* Enables each plugin that the values ask for in all profiles, unless one profile enables it already. */}}
{{- define "berth.config.addPlugins" -}}
{{- $values := .root.Values -}}
{{- $wanted := dict
  "CapacityScheduling" $values.quotas.from
  "Coscheduling" $values.podGroups.coscheduling
  "DaemonSetRoom" $values.daemonSetRoom
  "DevicePacking" (or $values.packing.score (include "berth.packsForQuotas" .root))
  "KueueGangs" $values.podGroups.kueue
  "NetworkTopology" (or $values.topology.enabled $values.topology.levels)
  "VolcanoGangs" (include "berth.volcano" .root) -}}
{{- $own := include "berth.enabledPlugins" .config.profiles | fromJsonArray -}}
{{- range $name, $isWanted := $wanted -}}
  {{- if and $isWanted (not (has $name $own)) -}}
    {{- range $.config.profiles -}}
      {{- include "berth.enablePlugin" (dict "profile" . "name" $name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Enables DaemonSetRoom beside kube-scheduler, which binds a new node's DaemonSet pods while Berth fills that node.
A profile that disables the plugin, or all plugins at one of its points, stays as it is.
*/}}
{{- define "berth.config.addDefaultRoom" -}}
{{- $isUnset := kindIs "invalid" .root.Values.daemonSetRoom -}}
{{- $own := include "berth.enabledPlugins" .config.profiles | fromJsonArray -}}
{{- if and $isUnset (eq .root.Values.mode "second") (not (has "DaemonSetRoom" $own)) -}}
  {{- range $profile := .config.profiles -}}
    {{- $disabled := list -}}
    {{- range $point := pick ($profile.plugins | default dict) "multiPoint" "preFilter" "filter" -}}
      {{- range ($point | default dict).disabled }}{{ $disabled = append $disabled .name }}{{ end -}}
    {{- end -}}
    {{- if not (or (has "DaemonSetRoom" $disabled) (has "*" $disabled)) -}}
      {{- include "berth.enablePlugin" (dict "profile" $profile "name" "DaemonSetRoom") -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Passes the values of quotas to CapacityScheduling, if a profile enables it. */}}
{{- define "berth.config.addQuotaArgs" -}}
{{- $quotas := .root.Values.quotas -}}
{{- $args := dict -}}
{{- if eq $quotas.from "Volcano" }}{{ $_ := set $args "queuesFrom" "Volcano" }}{{ end -}}
{{- with $quotas.halfLife }}{{ $_ := set $args "halfLife" . }}{{ end -}}
{{- with $quotas.modelLabel }}{{ $_ := set $args "modelLabel" . }}{{ end -}}
{{- with $quotas.maxReclaimGracePeriod }}{{ $_ := set $args "maxReclaimGracePeriod" . }}{{ end -}}
{{- if not $quotas.groupPriorityPreempts }}{{ $_ := set $args "groupPriorityPreempts" false }}{{ end -}}
{{- if $quotas.interruptedGangsPreempt }}{{ $_ := set $args "interruptedGangsPreempt" true }}{{ end -}}
{{- if and $args (include "berth.queuesOfProfiles" .config.profiles) -}}
  {{- include "berth.mergePluginArgs" (dict "profiles" .config.profiles "name" "CapacityScheduling" "args" $args) -}}
{{- end -}}
{{- end -}}

{{/* Limits the packing that quotas have turned on to the pods with devices. */}}
{{- define "berth.config.addPackingArgs" -}}
{{- if include "berth.packsForQuotas" .root -}}
  {{- $args := dict "onlyPodsWithDevices" true -}}
  {{- if .root.Values.quotas.respectPreferences }}{{ $_ := set $args "respectPreferences" true }}{{ end -}}
  {{- include "berth.mergePluginArgs" (dict "profiles" .config.profiles "name" "DevicePacking" "args" $args) -}}
{{- end -}}
{{- end -}}

{{/* Passes topology.levels to NetworkTopology. */}}
{{- define "berth.config.addTopologyArgs" -}}
{{- with .root.Values.topology.levels -}}
  {{- include "berth.mergePluginArgs" (dict "profiles" $.config.profiles "name" "NetworkTopology" "args" (dict "levels" .)) -}}
{{- end -}}
{{- end -}}

{{/* Copies the finished first profile under the name volcano, unless a profile has that name. */}}
{{- define "berth.config.addVolcanoProfile" -}}
{{- $names := list -}}
{{- range .config.profiles }}{{ $names = append $names .schedulerName }}{{ end -}}
{{- if and .root.Values.volcanoProfile (not (has "volcano" $names)) -}}
  {{- $copy := set (deepCopy (first .config.profiles)) "schedulerName" "volcano" -}}
  {{- $_ := set .config "profiles" (append .config.profiles $copy) -}}
{{- end -}}
{{- end -}}

{{/* Writes the fields that only Berth knows, unless they have their defaults: kube-scheduler rejects a file with them. */}}
{{- define "berth.config.setBerthFields" -}}
{{- if .root.Values.podGroups.forOwners }}{{ $_ := set .config "groupsForOwners" true }}{{ end -}}
{{- if not .root.Values.preemption }}{{ $_ := set .config "preemption" false }}{{ end -}}
{{- if not .config.heldRoom }}{{ $_ := unset .config "heldRoom" }}{{ end -}}
{{- end -}}

{{/* Not empty if quotas turn on DevicePacking. Scattered small pods would leave a guarantee no whole node. */}}
{{- define "berth.packsForQuotas" -}}
{{- $own := include "berth.enabledPlugins" .Values.config.profiles | fromJsonArray -}}
{{- $packsAnyway := or .Values.packing.score (has "DevicePacking" $own) -}}
{{- if and .Values.quotas.from .Values.quotas.packing (not $packsAnyway) }}true{{ end -}}
{{- end -}}

{{/* Enables a plugin in a profile, in place. Takes profile and name. */}}
{{- define "berth.enablePlugin" -}}
{{- $plugin := dict "name" .name -}}
{{- if eq .name "DevicePacking" -}}
  {{- /* With this weight, the other scores only break its ties. */ -}}
  {{- $_ := set $plugin "weight" 100 -}}
{{- end -}}
{{- $enabled := ((.profile.plugins).multiPoint).enabled | default list -}}
{{- $points := dict "multiPoint" (dict "enabled" (append $enabled $plugin)) -}}
{{- if eq .name "Coscheduling" -}}
  {{- /* A profile can have only one plugin that sorts the queue. It keeps its own. */ -}}
  {{- $disabled := ((.profile.plugins).queueSort).disabled | default list -}}
  {{- $_ := set $points "queueSort" (dict "disabled" (append $disabled $plugin)) -}}
{{- end -}}
{{- $_ := mustMergeOverwrite .profile (dict "plugins" $points) -}}
{{- end -}}

{{/* Adds to a plugin's arguments in each profile, in place. Takes profiles, name and args. */}}
{{- define "berth.mergePluginArgs" -}}
{{- range $profile := .profiles -}}
  {{- $entry := dict -}}
  {{- range $profile.pluginConfig -}}
    {{- if eq .name $.name }}{{ $entry = . }}{{ end -}}
  {{- end -}}
  {{- if not $entry -}}
    {{- $_ := set $profile "pluginConfig" (append ($profile.pluginConfig | default list) $entry) -}}
  {{- end -}}
  {{- $args := deepCopy $.args -}}
  {{- /* A merge would replace the false that a profile has given. */ -}}
  {{- if eq (toString ($entry.args).respectPreferences) "false" -}}
    {{- $_ := unset $args "respectPreferences" -}}
  {{- end -}}
  {{- $_ := mustMerge $entry (dict "name" $.name "args" $args) -}}
{{- end -}}
{{- end -}}
