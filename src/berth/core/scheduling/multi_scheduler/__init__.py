"""Lets Berth share nodes with other schedulers, without overcommitting a node or starving either side.

Schedulers cannot see each other's assumed pods. Two of them can bind pods to the same free resources, and the kubelet
then rejects one pod. This package delays and rechecks Berth's bindings to avoid that race. It does not change how Berth
chooses a node. kube-scheduler has no equivalent, and leaves such conflicts to the kubelet's admission check.

A *foreign pod* is a pod of another scheduler. A *placeholder* is a permanently gated pod that Berth creates with the
other scheduler's name and nominates to a node, so that this scheduler leaves the resources free.

**When a pod waits.** A pod waits for CPU or memory only if its node is *contested*: the pending foreign pods that may
use the node could fill it, or one of them conflicts with the pod by a host port or anti-affinity. Unschedulable pods
that have left the node unused for a second do not count. The wait takes about a second, or until the other scheduler
has written its *backlog*, the decisions that its rate limit still hides. It ends after 10 minutes at the latest, and a
system-critical pod never waits for a backlog. While foreign pods keep arriving, a pod that leaves no space for one more
waits half a second. A pod waits for a DRA device while a foreign pod could get that device, and during a backlog that
wait has no limit.

Read the modules in this order:

1. `other_schedulers` is the interface to the rest of the core.
2. `foreign_pods` tracks the pods that other schedulers may bind, and `foreign_bindings` those that they are binding.
3. `binding_wait` delays a binding. `node_contest` decides whether, and `foreign_scheduler_lag` for how long.
4. `placeholders` creates and deletes placeholders. `starved_pods` finds the pods that need one because foreign pods
   take all freed resources, and `placeholder_nodes` chooses their nodes.
5. Placeholders cannot protect DRA devices. `claim_wait` delays a device allocation while `device_competitors` predicts
   a conflict, with `foreign_backlogs`. `device_collisions` handles devices that are allocated twice anyway.
"""
