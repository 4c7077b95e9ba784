"""DaemonSetRoom: other pods leave room on a node for the DaemonSet pods that have not arrived yet.

The DaemonSet controller creates a pod only after the node is ready, or after the pod's predecessor is gone. Pods that
are already pending come first. For example, four pending pods of 1 CPU fill a new node of 4 CPUs, and a log collector
of 300m then stays pending or has to preempt. With this plugin, the node takes three of them and the collector.

Read `plugin` first. `daemons` reads the DaemonSets, and `observation` holds the nodes that lack their pods. `waits`
limits how long a node keeps room, and `handovers` keeps what a pod has freed. `room` calculates whether another pod
fits beside that room. `reports` tells the operator about DaemonSets whose pods do not come.
"""
