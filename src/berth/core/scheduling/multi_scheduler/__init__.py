"""Lets Berth share nodes with other schedulers, without overcommitting a node or starving either side.

Schedulers cannot see each other's assumed pods. Two of them can bind pods to the same free resources, and the kubelet
then rejects one pod. This package delays and rechecks Berth's bindings to avoid that race. It does not change how Berth
chooses a node. kube-scheduler has no equivalent, and leaves such conflicts to the kubelet's admission check.

A *foreign pod* is a pod of another scheduler. A *placeholder* is a permanently gated pod that Berth creates with the
other scheduler's name and nominates to a node, so that this scheduler leaves the resources free.

A pod waits before its binding in three cases:

- Its node is *contested*: the node's share of the pending foreign pods that may use it could fill it, in any resource
  such as CPU or GPUs. A conflict by host port or anti-affinity counts too. Unschedulable pods that have left the node
  unused for a second do not count. The pod waits about a second. If the other scheduler has a *backlog*, decisions that
  its rate limit still hides, the pod waits until those are written, unless the pod is system-critical. After 10
  minutes, the pod is bound if it still fits.
- Foreign pods were bound in the last 30 s, and another such pod would fit on the node only without this pod. The pod
  waits half a second.
- A foreign pod could get the pod's DRA device. During a backlog, this wait has no limit, whatever the priority.

Read the modules in this order:

1. `other_schedulers` is the interface to the rest of the core.
2. `foreign_pods` tracks the pods that other schedulers may bind, and `foreign_bindings` those that they are binding.
3. `binding_wait` delays a binding. `node_contest` decides whether, and `foreign_scheduler_lag` for how long.
4. `placeholders` creates and deletes placeholders. `starved_pods` finds the pods that need one because foreign pods
   take all freed resources, and `placeholder_nodes` chooses their nodes.
5. Placeholders cannot protect DRA devices. `claim_wait` delays a device allocation while `device_competitors` predicts
   a conflict, with `foreign_backlogs`. `device_collisions` handles devices that are allocated twice anyway.
"""
