"""`KnownObjects`: the names of the objects that exist, as far as the source of an answer shows them."""

from collections.abc import Iterable
from typing import Any, Final, Protocol

from berth.core.cluster.stores.kinds import (
    DEVICE_CLASS,
    NODE,
    PERSISTENT_VOLUME,
    PERSISTENT_VOLUME_CLAIM,
    RESOURCE_CLAIM,
    STORAGE_CLASS,
)
from berth.core.cluster.stores.objects import Kind
from berth.core.dry_runs import DryRunScheduler
from berth.tools.explain.facts.claim_facts import is_enabled

# No scheduler watches these kinds, so only a copy of the cluster has them.
CLAIM_TEMPLATE: Final = Kind[Any]("ResourceClaimTemplate", dict, "resource.k8s.io/v1", "resourceclaimtemplates")
PRIORITY_CLASS: Final = Kind[Any]("PriorityClass", dict, "scheduling.k8s.io/v1", "priorityclasses")
RUNTIME_CLASS: Final = Kind[Any]("RuntimeClass", dict, "node.k8s.io/v1", "runtimeclasses")

_READERS: Final = {
    PERSISTENT_VOLUME_CLAIM.name: ("VolumeBinding", "VolumeRestrictions"),
    PERSISTENT_VOLUME.name: ("VolumeBinding",),
    STORAGE_CLASS.name: ("VolumeBinding",),
    RESOURCE_CLAIM.name: ("DynamicResources",),
    DEVICE_CLASS.name: ("DynamicResources",),
}


class KnownObjects(Protocol):
    """The objects of a source. *namespace* is empty for a cluster-scoped kind."""

    def knows(self, kind: Kind[Any], namespace: str) -> bool:
        """Return True if the source has all objects of the kind, so that any other name is missing in the cluster."""

    def has(self, kind: Kind[Any], namespace: str, name: str) -> bool: ...

    def names(self, kind: Kind[Any], namespace: str) -> Iterable[str]: ...


class CachedObjects:
    """The objects in a scheduler's cache, which has only the kinds that an enabled plugin reads."""

    def __init__(self, dry_runs: DryRunScheduler) -> None:
        self._dry_runs = dry_runs
        self._objects = dry_runs.cluster.objects

    def knows(self, kind: Kind[Any], namespace: str) -> bool:
        del namespace
        return kind is NODE or is_read(self._dry_runs, kind)

    def has(self, kind: Kind[Any], namespace: str, name: str) -> bool:
        return self._objects.get(kind, name, namespace) is not None

    def names(self, kind: Kind[Any], namespace: str) -> Iterable[str]:
        return (each.metadata.name for each in self._objects.list(kind, namespace or None))


def is_read(dry_runs: DryRunScheduler, kind: Kind[Any]) -> bool:
    """Return True if an enabled plugin looks up the objects of a kind, and rejects a pod that names a missing one."""
    return any(is_enabled(dry_runs, plugin) for plugin in _READERS.get(kind.name, ()))
