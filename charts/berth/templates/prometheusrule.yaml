{{- with .Values.metrics.prometheusRule }}
{{- if .enabled }}
{{- $job := printf "job=%q" (include "berth.job" $) }}
{{- $election := (include "berth.config" $ | fromYaml).leaderElection }}
{{- $elects := $election.leaderElect | default (not (hasKey $election "leaderElect")) }}
{{- $leads := printf "%s{%s}" ($elects | ternary "leader_election_master_status" "up") $job }}
{{- $log := printf "kubectl -n %s logs -l app.kubernetes.io/instance=%s --prefix" $.Release.Namespace $.Release.Name }}
{{- $operator := include "berth.shortened" (printf "%s-operator" (include "berth.fullname" $)) }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "berth.fullname" $ }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "berth.labels" $ | nindent 4 }}
    {{- with .additionalLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    - name: {{ include "berth.fullname" $ }}
      rules:
        # A standby has a queue too. Only the leader's says which pods wait.
        - record: berth:pending_pods
          expr: sum by (job, queue) (scheduler_pending_pods{ {{- $job -}} } * on (job, instance) group_left () {{ $leads }})
        - record: berth:pods_held_back
          expr: sum by (job, reason) (berth_pods_held_back{ {{- $job -}} } * on (job, instance) group_left () {{ $leads }})
        - alert: BerthNoLeader
          expr: (sum({{ $leads }}) or vector(0)) < 1
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: Berth has no leader, so no new pods are scheduled.
            description: Look at the replicas and their lease with "kubectl -n {{ $.Release.Namespace }} get lease,pods".
        - alert: BerthStuck
          expr: >-
            sum(berth:pending_pods{ {{- $job }},queue="active"}) > 0
            and (sum(rate(scheduler_schedule_attempts_total{ {{- $job -}} }[5m])) or vector(0)) == 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: Pods are ready to be scheduled, and Berth has tried none for five minutes.
            description: Save the log of the leader with "{{ $log }}", then delete its pod. Another replica takes over.
        - alert: BerthWatchFailing
          expr: >-
            max by (resource) (berth_watch_failing_seconds{ {{- $job -}} } * on (job, instance) group_left () {{ $leads }}) > 60
            and on (resource) (
            berth_watch_failing_seconds{ {{- $job }},resource=~"nodes|pods"}
            or berth_watch_held_pods{ {{- $job -}} } * on (job, instance) group_left () {{ $leads }} > 0)
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: The leader cannot watch a resource, so the pods that need it wait.
            description: Without the permission to watch nodes, pods may instead go to cordoned or deleted nodes. The log names the error - "{{ $log }}".
        - alert: BerthErrors
          expr: >-
            sum(rate(scheduler_schedule_attempts_total{ {{- $job }},result="error"}[5m]))
            > 0.05 * sum(rate(scheduler_schedule_attempts_total{ {{- $job -}} }[5m]))
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: More than 5 % of the scheduling attempts fail with an error.
            description: The cause is a missing permission, the API server or a plugin. The log names it - "{{ $log }}".
        - alert: BerthSlow
          expr: >-
            histogram_quantile(0.99, sum by (le)
            (rate(scheduler_pod_scheduling_sli_duration_seconds_bucket{ {{- $job }},attempts="1"}[10m]))) > 5
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: Pods that fit at the first attempt wait more than 5 seconds for their node.
            description: The dashboard's row "Where the time goes" shows which step is slow.
        # Both reasons are rare in a healthy cluster, whereas a busy one may always have some pod with each of the others.
        - alert: BerthPodsHeldBack
          expr: berth:pods_held_back{ {{- $job }},reason=~"other_scheduler|stale_watch"} > 0
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: For two minutes, pods that have a node have waited for another scheduler or for a watch.
            description: See the causes with "kubectl get events -A --field-selector reason=FailedScheduling".
        {{- if not .withoutPodsWait }}
        - alert: BerthPodsWait
          expr: >-
            berth:pending_pods{ {{- $job }},queue="unschedulable"} > 0
            or berth:pods_held_back{ {{- $job }},reason=~"permit|pre_bind|gang"} > 0
          for: 30m
          labels:
            severity: info
          annotations:
            summary: Some pods have been unschedulable, or have waited before their binding, for half an hour.
            description: See the reasons with "kubectl get events -A --field-selector reason=FailedScheduling".
        {{- end }}
        # An old job may only just have come within the guarantee, and reclaim takes time.
        # The metric ignores gated pods, incomplete gangs, other schedulers' pods, and jobs whose queue's guarantee is
        # reserved for an older job. These can wait without an alert.
        - alert: BerthGuaranteeUnmet
          expr: max by (queue) (berth_queue_oldest_due_wait_seconds{ {{- $job -}} }) > 900
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: A job has waited for half an hour, although it fits into its queue's unused guarantee.
            description: The label queue names the team. See its jobs and their causes with "berth jobs -A".
        - alert: BerthConfigRefused
          expr: max(berth_config_refused{ {{- $job -}} }) > 0
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: Berth has rejected its new configuration. Running replicas keep the old one, but a new replica would not start.
            description: The log names the errors - "{{ $log }}".
        - alert: BerthMemoryWrong
          expr: sum by (kind) (increase(berth_self_audit_differences_total{ {{- $job -}} }[15m])) > 0
          labels:
            severity: warning
          annotations:
            summary: Berth's cache was inconsistent with the API server. Berth has corrected the cache.
            description: This is a bug. Please report it, with the log - "{{ $log }}".
        # A placeholder whose creation takes more than 5 seconds counts as rejected too.
        - alert: BerthPlaceholdersRefused
          expr: sum(increase(berth_placeholders_refused_total{ {{- $job -}} }[15m])) > 0
          labels:
            severity: warning
          annotations:
            summary: The API server has rejected or mutated a placeholder, so the other scheduler can take resources that Berth needs.
            description: See the reasons with "kubectl get events -A --field-selector reason=PlaceholderRefused".
        - alert: BerthPodsRefusedByKubelet
          expr: sum(increase(berth_pods_refused_by_kubelet_total{ {{- $job -}} }[15m])) > 0
          labels:
            severity: warning
          annotations:
            summary: A kubelet has rejected a pod that Berth had bound to its node.
            description: Another scheduler may have allocated the same resources. Find the pod with "kubectl get pods -A --field-selector status.phase=Failed".
        - alert: BerthDeviceAllocatedTwice
          expr: sum(increase(berth_device_collisions_total{ {{- $job -}} }[15m])) > 0
          labels:
            severity: warning
          annotations:
            summary: Two ResourceClaims were allocated the same device.
            description: List them with "berth doctor". Do not delete just one of the claims or pods, because kube-scheduler would give the device to a third pod.
        - alert: BerthPreemptionPaused
          expr: sum(increase(berth_preemption_pauses_total{ {{- $job -}} }[35m])) > 0
          labels:
            severity: warning
          annotations:
            summary: A gang or a pod keeps evicting others without starting.
            description: Find it with "kubectl get events -A --field-selector reason=PreemptionPaused".
        # One large eviction leaves the window of 5 minutes before the alert fires. The ratio scales with the cluster.
        - alert: BerthManyEvictions
          expr: >-
            sum(increase(berth_preempted_pods_total{ {{- $job -}} }[5m])) > 5
            unless sum(increase(berth_preempted_pods_total{ {{- $job -}} }[5m]))
            <= 0.25 * sum(increase(scheduler_schedule_attempts_total{ {{- $job }},result="scheduled"}[5m]))
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: For ten minutes, Berth has evicted more than one pod a minute, and more than one for every four that it schedules.
            description: >-
              See the victims with "kubectl get events -A --field-selector reason=Preempted".
              To stop all evictions, follow the manual's page "Stop Berth in an emergency", docs/operate/emergency.md.
        # A large job takes minutes to restart, and each such gap resets BerthManyEvictions. This rule allows gaps of 15 minutes.
        # A loop evicts at least one pod for every two that it schedules, whereas busy healthy clusters stay below one in three.
        # One large eviction leaves the window of an hour before the alert fires.
        - alert: BerthRepeatedEvictions
          expr: >-
            sum(increase(berth_preempted_pods_total{ {{- $job -}} }[1h])) > 30
            and sum(increase(berth_preempted_pods_total{ {{- $job -}} }[15m])) > 0
            unless sum(increase(berth_preempted_pods_total{ {{- $job -}} }[1h]))
            <= 0.4 * sum(increase(scheduler_schedule_attempts_total{ {{- $job }},result="scheduled"}[1h]))
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: For an hour, Berth has evicted pods at least every 15 minutes, and more than two for every five that it schedules.
            description: >-
              See the victims with "kubectl get events -A --field-selector reason=Preempted".
              To stop all evictions, follow the manual's page "Stop Berth in an emergency", docs/operate/emergency.md.
        # An unready pod is unavailable, so this rule also covers an operator that has lost its permissions.
        # Without an operator or kube-state-metrics, there is no series. A crashing pod is available for moments, hence the average.
        - alert: BerthOperatorDown
          expr: >-
            max(avg_over_time(kube_deployment_status_replicas_available{namespace="{{ $.Release.Namespace }}",deployment="{{ $operator }}"}[5m])) < 0.5
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: Berth's operator is down or unready, so the status of PodGroups is not updated.
            description: >-
              {{- if include "berth.volcano" $ }}
              New jobs of Volcano and Kubeflow that wait for the phase of a Volcano PodGroup get no pods.
              {{- end }}
              {{- if $.Values.podGroups.forOwners }}
              The pods of new Jobs and StatefulSets that ask for a PodGroup stay Pending.
              {{- end }}
              Look at the operator with "kubectl -n {{ $.Release.Namespace }} describe deployment {{ $operator }}" and "kubectl -n {{ $.Release.Namespace }} logs deployment/{{ $operator }}".
        # A Job may pause for ten minutes before it replaces a pod.
        - alert: BerthGangBelowMinimum
          expr: max by (pod_group) (berth_pod_group_missing_members{ {{- $job -}} } * on (job, instance) group_left () {{ $leads }}) > 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: A gang has run with too few members for 15 minutes. Its other members are probably idle.
            description: The label pod_group names it. Look for a member that is Terminating on a dead node, or Pending.
        {{- with .extraRules }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}
