"""The scheduling queue: decides which pending pod or pod group is tried next, and when a rejected one is retried.

This is the counterpart of kube-scheduler's ``pkg/scheduler/backend/queue``. Tenant queues, which have quotas, are a
different concept. They live in ``core/batch/``, and plug in through `QueueHooks` and `Order`.

The queue contains *entries*: a `QueueEntry` is one pod, and a `GroupEntry` is a pod group. An entry is in at most one
of the active, backoff and unschedulable queues, and in none while it is *in flight*, that is, being scheduled.

Start with ``queue``, the facade. Then read ``entries``, ``sub_queues`` (storage), ``transitions`` (moves) and
``order``. ``requeue_on_event`` decides on retries. Two packages serve only batch jobs: ``groups/`` collects gang
members, and ``batch_retries/`` avoids retries that would fail again.

In addition to kube-scheduler's gates and backoff, these delays can postpone a job. The modules are below ``core/``.

| Module | A job waits because | Until |
|---|---|---|
| transitions | it is a pod group that keeps failing | its rate limit allows the next attempt |
| scale_up_budget | it needs more new nodes than its tenant may use | the jobs ahead start, leave or time out |
| parked_jobs | an older job of its tenant that is no larger is pending | that job stops waiting |
| requeue_on_release | too few resources are free | enough may be free, or another event helps |
| over_quota | it would exceed a quota limit | enough quota is available |
| driver_throttle | drivers without executors fill its nodes | one gets an executor, or a timeout |
| optional_members | its optional members would borrow what a guaranteed job needs | that job has had an attempt |
| eviction_delay, relocation_timer | new nodes or ending pods may make evictions unnecessary | a timeout |
| preemption_backoff | it preempted pods but did not start | a timeout or, for some causes, a change of the pod |
| kubelet_rejections | a kubelet rejected two similar pods | a backoff ends, or the kubelet admits such a pod |
| futile_retries | a check has ruled out its periodic retry | the next check, or another event |
| retry_throttle | many retries or message updates coincide | the earlier ones are done |
| sweep | no event has requeued it, although it could start | the sweep reaches it |
| namespace_cpu_budgets | its namespace's searches took too long | the budget has refilled |
| stale_node_reports | a node's resource report may predate its evictions | it fits, or 10 s after its victims end |
| binding_wait | another scheduler may want the same resources | that scheduler has caught up |
| stale_kinds, extending/timers | a watch or a plugin's timer lacks current data | it arrives, or the timer's timeout |
| user_plugins | a plugin returned `not_before` | that time |

A pod with `berth.dev/relax-spread-after` is retried by the timer of ``user_plugins`` too; see ``spread_waits``.

``scale_up_budget`` delays only the request for new nodes. ``eviction_delay``, ``preemption_backoff`` and
``stale_node_reports`` delay only preemption, and ``kubelet_rejections`` only the use of the rejecting node.
"""
