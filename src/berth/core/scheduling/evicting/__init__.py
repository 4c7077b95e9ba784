"""Executes preemptions: evicts the chosen victims, and tracks the preemptor's nomination until they are gone.

`berth.core.framework.preemption` chooses the victims. The nearest equivalent of this package is kube-scheduler's
``framework/preemption/executor.go``. Read the modules in this order:

1. `evictions` preempts for a single pod, and has the code that deletes a victim.
2. `group_evictions` preempts for a pod group.
3. `inherited_evictions` finishes the gang evictions of a previous leader.
4. `displaced_nominations` finds the nominations whose resources another pod has taken.
5. `preemption_pauses` and `stale_node_reports` stop a preemptor from evicting repeatedly for nothing.
6. `refused_deletions` handles the victims that the API server refuses to delete.
7. `grace_cap` shortens the grace period of borrowers that are already terminating.

With tenant queues, `cluster.preemptions.leaving` lists the victims that are being evicted, so that two preemptors do
not evict the same pod. A preemptor that adds a victim there must either evict the victim or remove it from the list.
"""
