"""Lets Berth share nodes with other schedulers, without overcommitting a node or starving either side.

Schedulers cannot see each other's assumed pods. Two of them can bind pods to the same free resources, and the kubelet
then rejects one pod. This package delays and rechecks Berth's bindings to avoid that race. It does not change how Berth
chooses a node. kube-scheduler has no equivalent, and leaves such conflicts to the kubelet's admission check.

A *foreign pod* is a pod of another scheduler. A *placeholder* is a permanently gated pod that Berth creates with the
other scheduler's name and nominates to a node, so that this scheduler leaves the resources free.

Read the modules in this order:

1. `other_schedulers` is the interface to the rest of the core.
2. `foreign_pods` tracks the pods that other schedulers may bind, and `foreign_bindings` those that they are binding.
3. `binding_wait` delays a binding that could conflict with a foreign pod. `foreign_scheduler_lag` decides for how long,
   unless `foreign_backlogs` sees a backlog. `wait_report` tells the pod, and `single_node_check` rechecks the node.
4. `placeholders` creates and deletes placeholders. `starved_pods` finds the pods that need one because foreign pods
   take all freed resources, and `placeholder_nodes` chooses their nodes.
5. Placeholders cannot protect DRA devices. `claim_wait` delays a device allocation while `device_competitors` predicts
   a conflict. `device_collisions` handles devices that are allocated twice anyway.
"""
