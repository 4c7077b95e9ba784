"""Optional plugins that ship with Berth. Most have the names of plugins in kubernetes-sigs/scheduler-plugins.

These plugins use only the public API `berth.v1`, so they also serve as examples for plugin authors. `PLUGINS` maps each
plugin's name to its module.

- `pod_state`, `qos_sort`, `node_resources_allocatable` and `preemption_toleration` are short. Read them first.
- `target_load_packing`, `load_variation_risk_balancing` and `low_risk_over_commitment` score nodes by measured load.
  They share the base class in `load_plugin`.
- `device_packing` reduces the fragmentation of GPUs and other devices, with `device_room` and `device_effects`.
- `daemon_set_room` keeps room on nodes for DaemonSet pods that have not arrived yet.
- `numa` predicts whether the kubelet can align a pod to NUMA zones.
"""

from typing import Final

PLUGINS: Final = {
    "DaemonSetRoom": "berth.contrib.daemon_set_room.plugin",
    "DevicePacking": "berth.contrib.device_packing",
    "LoadVariationRiskBalancing": "berth.contrib.load_variation_risk_balancing",
    "LowRiskOverCommitment": "berth.contrib.low_risk_over_commitment",
    "NodeResourceTopologyMatch": "berth.contrib.numa.plugin",
    "NodeResourcesAllocatable": "berth.contrib.node_resources_allocatable",
    "PodState": "berth.contrib.pod_state",
    "PreemptionToleration": "berth.contrib.preemption_toleration",
    "QOSSort": "berth.contrib.qos_sort",
    "TargetLoadPacking": "berth.contrib.target_load_packing",
}
"""The module of each plugin. It is imported only if a profile enables the plugin."""
