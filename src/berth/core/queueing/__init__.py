"""The scheduling queue: decides which pending pod or pod group is tried next, and when a rejected one is retried.

This is the counterpart of kube-scheduler's ``pkg/scheduler/backend/queue``. Tenant queues, which have quotas, are a
different concept. They live in ``core/batch/``, and plug in through `QueueHooks` and `Order`.

The queue contains *entries*: a `QueueEntry` is one pod, and a `GroupEntry` is a pod group. An entry is in at most one
of the active, backoff and unschedulable queues, and in none while it is *in flight*, that is, being scheduled.

Start with ``queue``, the facade. Then read ``entries``, ``sub_queues`` (storage), ``transitions`` (moves) and
``order``. ``requeue_on_event`` decides on retries. Two packages serve only batch jobs: ``groups/`` collects gang
members, and ``batch_retries/`` avoids retries that would fail again.

In addition to kube-scheduler's gates and backoff, these delays can postpone a job. The modules are below ``core/``.

| Module | It holds | Until |
|---|---|---|
| pending_groups | the members of a gang that lacks its minimum or its group | the members or the group exist |
| transitions | a pod group that keeps failing | its rate limit allows the next attempt |
| scale_up_budget | a job that needs more new nodes than its tenant may use | the jobs ahead start, leave or time out |
| parked_jobs | a job behind an older one of its tenant that is no larger | that job stops waiting |
| requeue_on_release | a job for which too few resources are free | enough may be free, or another event helps |
| over_quota | a job that would exceed a quota limit | enough quota is available |
| driver_throttle | a driver whose nodes are full of drivers without executors | one gets an executor, or a timeout |
| optional_members | optional members that would borrow what a guaranteed job needs | that job has had an attempt |
| eviction_delay, relocation_timer | a job that new nodes or ending pods may spare its evictions | a timeout |
| preemption_backoff | a job that preempted pods but did not start | a timeout or, for some causes, a pod update |
| evictions | a preemptor | the API server has answered the deletions of its victims |
| kubelet_rejections | pods similar to two that a kubelet rejected | a timeout, an admitted pod, or a device's return |
| futile_retries | a job whose periodic retry a check has ruled out | the next check, or another event |
| retry_throttle | a job whose retry or message coincides with many others | the earlier ones are done |
| sweep | a job that could start, but that no event has requeued | the sweep reaches it |
| namespace_cpu_budgets | the gangs and very large pods of a namespace with slow searches | the budget has refilled |
| waiting_attempts | a job whose attempt needs an extender or a slow search | the response, the result, or a timeout |
| chunk_interleaving | a job that could take what a half-placed large gang needs | that gang's attempt ends |
| stale_node_reports | a preemptor whose node's report may predate its evictions | it fits, or a timeout |
| stale_kinds | the pods that need a kind that is unlisted, or whose watch is interrupted | the watch has caught up |
| extending/timers | the pods of a profile whose plugin lacks its first data | the data arrives, or a timeout |
| user_plugins | a pod for which a plugin returned `not_before` | that time |
| spread_waits | a pod with `berth.dev/relax-spread-after` whose spread is unmet | the spread can be met, or that time |
| DaemonSetRoom | a pod that would fill a node that lacks a DaemonSet's pod | that pod arrives, or a timeout |

``scale_up_budget`` delays only the request for new nodes. ``eviction_delay``, ``preemption_backoff`` and
``stale_node_reports`` delay only preemption, and ``kubelet_rejections`` only the use of the rejecting node.

These waits hold a pod that has a node, and so is in no queue. `held_back` counts such pods for the metrics.

| Module | It holds | Until |
|---|---|---|
| binding_wait | a pod whose node another scheduler's pods could fill | that scheduler has caught up, or 10 minutes |
| claim_wait | a pod whose device another scheduler's pod could get | that pod is decided or stuck, or a timeout |
| binding_cycle | a pod in Permit, or in PreBind for a volume or a device | the plugin is done, or its timeout |
| group_binding | the members of a gang that wait for the others | enough are ready, or a needed one fails |
| group_binding | a member of a partly bound gang whose binding failed | a retry succeeds, or the gang's patience ends |
| held_pods | a pod that needs a stale kind | the watch has caught up |
| kube/post_binding | a pod whose binding got no answer | a retry succeeds, or the request has expired |
"""
