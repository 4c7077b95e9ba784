"""DaemonSetRoom: other pods leave room on a node for the DaemonSet pods that have not arrived yet.

The DaemonSet controller creates a pod only after the node is ready, or after the pod's predecessor is gone. Pods that
are already pending come first. For example, four pending pods of 1 CPU fill a new node of 4 CPUs, and a log collector
of 300m then stays pending or has to preempt. With this plugin, the node takes three of them and the collector.

Read `plugin` first. `daemons` reads the DaemonSets, and `observation` holds the nodes that lack their pods. `waits`
decides when a node keeps room, and `handovers` keeps what a pod has freed. `room` calculates whether another pod
fits beside that room. `reports` tells the operator about DaemonSets whose pods do not come.

The plugin has these limits, in addition to those in the manual:

- It reserves requests and one of the node's pod slots. It reserves no host ports, ResourceClaims or volumes, and
  nothing for the extra pods of ``maxSurge``.
- It causes no eviction for a DaemonSet, but a pod that it rejects on one node may preempt on another.
- A starvation reservation for a job can delay a DaemonSet's pod whose priority is not higher.
- A node autoscaler probably adds no node for the rejected pods, because they seem to fit.
- The waits exist only in memory. After a restart, a failover or a reload, and in a copy of the cluster, they start
  again on young nodes, and no DaemonSet is overdue.
- A simulation does not reproduce the controller's delay, so it does not show the plugin's benefit.
- A replay repeats the recorded rejections, so it cannot try another ``keepFor``.
"""
