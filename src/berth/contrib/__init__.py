"""The bundled plugins, most of them named as in scheduler-plugins. Of Berth, they import only `berth.v1`."""

from typing import Final

PLUGINS: Final = {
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
