"""Reserves node resources and quota for jobs that would otherwise lose them to other jobs.

For example, a gang that needs 16 GPUs never starts if a small pod takes each GPU that becomes free. Berth reserves node
resources by nominating virtual pods to the nodes, so the filters count a reservation like any nominated pod (see
`berth.core.cluster.reservations`). The nearest equivalent in kube-scheduler is the nomination of a preemptor.

The table lists every mechanism that sets resources, quota or a queue position aside. A new mechanism should replace a
row. "Priority" means a job of higher priority, and "reclaim" a job that reclaims its queue's guarantee. "Late members"
are pods that a job creates only after it has started, such as Spark's executors.

| # | Kind | Starts when | Holds the pods that need | Bypassed by | Ends when |
|---|---|---|---|---|---|
| 1 | Nomination | a pod preempts | its nodes | priority, reclaim | bound, or the plan fails |
| 2 | Starvation | a job waits long for nodes | its nodes | priority, reclaim, backfill | started, or no progress |
| 3 | Quota | a job waits long at a limit | that quota | as 2, and started gangs | started, or no progress |
| 4 | Older job's guarantee | the job gets reservation 2 | that guarantee | as 2, and jobs ahead of it | 2 ends |
| 5 | Recovery: lost pod | a gang breaks, a pod relocates | its place | as 1, older partial gangs | replaced, timeout |
| 6 | Recovery: restart | all members of a gang stop | its places | as 5 | restarted, or timeout |
| 7 | Queue position | a member fails or is drained | its turn in the queue | priority | run, timeout, crash loop |
| 8 | Late members | a head, leader or driver runs | their places | priority, reclaim | started, or timeout |
| 9 | Unused `minResources` | a job starts with less | the unused part | jobs whose pods all exist | used, or timeout |
| 10 | `guarantee.resource` | a Queue sets the field | that amount, in other queues | nobody | the Queue changes |
| 11 | Placeholder pod | another scheduler may compete | its node, and are foreign | priority | bound, or released |
| 12 | Taint of a move | `berth move` frees a node | that node | pods that tolerate it | the move ends |
| 13 | Foreign binding | a foreign pod awaits a volume | its node or device | preemption | bound, failed, timeout |
| 14 | DaemonSet's room | a node lacks a DaemonSet's pod | that room | priority | the pod arrives, or timeout |

The code for each row is in:

1. `berth.core.cluster.reservations.nominations`
2. `starvation.node_planner`
3. `starvation.quota_planner`
4. `berth.core.batch.quotas.reserved_guarantee`
5. `recovery.lost_members`, and `recovery.relocated_pods` for the victims of a relocation
6. `recovery.restart_detection`
7. `recovery.queue_position`
8. `late_members.reservations`
9. `late_members.unused_min_resources`
10. `berth.core.batch.quotas.limit_checks`
11. `berth.core.scheduling.multi_scheduler.placeholders`
12. `berth.tools.mover.move_requests`
13. `berth.core.scheduling.multi_scheduler.foreign_bindings`
14. `berth.contrib.daemon_set_room`

Read `access` first. It has the full rules for who may use a reservation, including the exceptions for age, fair share
and `sort_key` that `bypass_policy` implements. `matching_nodes` and `min_resources_padding` are shared helpers.

*Backfill* lets a pod use a reservation if its `activeDeadlineSeconds` and grace period end before the owner can be
expected to start. `starvation.lifecycle` computes that time from the deadlines of the pods that block the owner. For
node resources and the guarantee, `allows_backfill` in `berth.core.cluster.reservations.backfill` decides. For
quota, `access.decide_quota_bypass` decides.
"""
