"""The initial objects of a cluster: system namespaces and system priority classes."""

from typing import Final

from berth.simulated.apiserver.kinds.kind_defaults import SYSTEM_PRIORITIES
from berth.simulated.apiserver.storage.object_registry import ObjectRegistry

_NAMESPACES: Final = ("default", "kube-system", "kube-public", "kube-node-lease")
_DESCRIPTIONS: Final = {
    "system-cluster-critical": (
        "Used for system critical pods that must run in the cluster, but can be moved to another node if necessary."
    ),
    "system-node-critical": ("Used for system critical pods that must not be moved from their current node."),
}


def create_system_objects(registry: ObjectRegistry) -> None:
    """Create the initial objects in an empty registry.

    Raises:
        StatusError: they are there already.
    """
    namespaces = registry.table.served("", "v1", "namespaces")
    for name in _NAMESPACES:
        registry.create(namespaces, "", {"metadata": {"name": name}})
    classes = registry.table.served("scheduling.k8s.io", "v1", "priorityclasses")
    for name, value in SYSTEM_PRIORITIES.items():
        registry.create(classes, "", {"metadata": {"name": name}, "value": value, "description": _DESCRIPTIONS[name]})
