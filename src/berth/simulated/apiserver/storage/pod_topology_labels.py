"""The topology labels that a pod inherits from its node.

Source: k8s plugin/pkg/admission/podtopologylabels/admission.go.
"""

from typing import Final

from berth.api.json_objects import section
from berth.simulated.apiserver.kinds.disabled_features import is_on
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.storage.store import Store

_LABELS: Final = ("topology.kubernetes.io/zone", "topology.kubernetes.io/region")


def topology_labels(store: Store, nodes: ServedResource, node_name: str) -> dict[str, str]:
    """The zone and region labels of a node; empty for an unknown node, and where pods inherit none."""
    node = store.collection(nodes).get(("", node_name))
    if node is None or not is_on(nodes.minor, "PodTopologyLabelsAdmission"):
        return {}
    labels = section(node.obj["metadata"], "labels")
    return {name: labels[name] for name in _LABELS if name in labels}
