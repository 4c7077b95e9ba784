"""`CopiedObjects`: the objects of a cluster's copy, for the step that resolves a pod's names."""

from collections.abc import Iterable
from typing import Any

from berth.core.cluster.stores.objects import Kind
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.references.known_objects import PRIORITY_CLASS, RUNTIME_CLASS


class CopiedObjects:
    """Implements `KnownObjects`. A copy lacks the kinds that the user may not list, or has not exported."""

    def __init__(self, world: SimulatedCluster) -> None:
        self._world = world

    def knows(self, kind: Kind[Any], namespace: str) -> bool:
        source = self._world.source
        # An export has only the kinds asked for. Manifests that were written by hand have all that a workload brings.
        may_be_left_out = self._world.has_existing_pods or kind in (PRIORITY_CLASS, RUNTIME_CLASS)
        if may_be_left_out and source.version is None and kind.name not in self._world.source_kinds:
            return False
        is_unread = source.has_unread_devices and kind.group_version.startswith("resource.k8s.io/")
        return not is_unread and namespace in source.refused.get(kind.plural, [namespace])

    def has(self, kind: Kind[Any], namespace: str, name: str) -> bool:
        return self._world.get(kind.name, namespace, name) is not None

    def names(self, kind: Kind[Any], namespace: str) -> Iterable[str]:
        metas = (each["metadata"] for each in self._world.all(kind.name))
        return (each["name"] for each in metas if each.get("namespace", "") == namespace)
