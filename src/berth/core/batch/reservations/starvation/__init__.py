"""Reserves node resources or quota for a large job, so that a stream of smaller jobs cannot starve it.

A pod that needs 8 GPUs on one node never starts if a small pod takes each GPU that becomes free. After a configured
wait (the setting `heldRoom`), Berth picks a node and reserves its GPUs as they become free. The running pods that must
finish first are the *blocking pods*. A reservation does not evict them. Other pods may use the idle reserved resources
if they are sure to finish before the blocking pods do (backfill).

Read the modules in this order:

1. `reservations`: `StarvationReservation` and its virtual pods.
2. `lifecycle`: when a reservation is created, renewed and given up. The rules apply to both nodes and quota.
3. `node_planner`: reservations of node resources. `node_search` chooses the nodes, with a fast path in
   `slot_count_planner` and `blocking_pods`. `underserved_queues` decides who reserves other queues' nodes.
4. `quota_planner`, `quota_reservations` and `guarantee_starvation`: reservations of quota.
5. `reclaim_risk` and `user_plugin_limits`: checks for reservations that would be useless.

Each tenant queue has at most one quota reservation, and one node reservation per GPU model. An *entry* is an item of
the scheduling queue: a pending pod or a pending group.

The nearest equivalent is Volcano's `sla` plugin, which lets a job keep the resources that it has found once it has
waited for `sla-waiting-time`.

Limits: backfill delays the job if the blocking pods finish long before their deadlines. A DaemonSet's pod must respect
a reservation too, unless its priority is higher than the job's. After a failover, the resources are unprotected until
the new leader has tried the job.
"""
