"""Cluster events, and the registrations by which plugins wait for them.

Source: k8s staging/src/k8s.io/kube-scheduler/framework/types.go, ``ClusterEvent``; KEP-4247.
"""

import enum
import logging
from collections.abc import Callable, Collection, Hashable
from typing import Any, Final

import msgspec

from berth.core.cluster.pods import PodInfo

_LOG = logging.getLogger(__name__)


class Action(enum.IntFlag):
    """The kind of change to an object.

    The order of the bits matters: an event with a greater number than a registration does not match it.
    The changes that came with 1.37 have the highest bits, so that the others keep their numbers.
    """

    ADD = 1
    DELETE = 2
    UPDATE_NODE_ALLOCATABLE = 4
    UPDATE_NODE_LABEL = 8
    UPDATE_NODE_TAINT = 16
    UPDATE_NODE_CONDITION = 32
    UPDATE_NODE_ANNOTATION = 64
    UPDATE_NODE_DECLARED_FEATURE = 128
    UPDATE_POD_LABEL = 256
    UPDATE_POD_SCALE_DOWN = 512
    UPDATE_POD_TOLERATION = 1024
    UPDATE_POD_SCHEDULING_GATES_ELIMINATED = 2048
    UPDATE_POD_GENERATED_RESOURCE_CLAIM = 4096
    UPDATE_POD_SCALE_UP = 8192
    UPDATE_NODE_PREEMPTION_POLICY = 16384
    UPDATE = 32764
    ALL = 32767


ACTION_LABELS: Final = {
    Action.ADD: "Add",
    Action.DELETE: "Delete",
    Action.UPDATE_NODE_ALLOCATABLE: "UpdateNodeAllocatable",
    Action.UPDATE_NODE_LABEL: "UpdateNodeLabel",
    Action.UPDATE_NODE_TAINT: "UpdateNodeTaint",
    Action.UPDATE_NODE_CONDITION: "UpdateNodeCondition",
    Action.UPDATE_NODE_ANNOTATION: "UpdateNodeAnnotation",
    Action.UPDATE_NODE_DECLARED_FEATURE: "UpdateNodeDeclaredFeature",
    Action.UPDATE_NODE_PREEMPTION_POLICY: "UpdateNodePreemptionPolicy",
    Action.UPDATE_POD_LABEL: "UpdatePodLabel",
    Action.UPDATE_POD_SCALE_DOWN: "UpdatePodScaleDown",
    Action.UPDATE_POD_TOLERATION: "UpdatePodToleration",
    Action.UPDATE_POD_SCHEDULING_GATES_ELIMINATED: "UpdatePodSchedulingGatesEliminated",
    Action.UPDATE_POD_GENERATED_RESOURCE_CLAIM: "UpdatePodGeneratedResourceClaim",
    Action.UPDATE_POD_SCALE_UP: "UpdatePodScaleUp",
    Action.UPDATE: "Update",
    Action.ALL: "All",
}


class Resource(enum.StrEnum):
    """The kind of the changed object. The values are upstream's."""

    POD = "Pod"
    ASSIGNED_POD = "AssignedPod"
    UNSCHEDULABLE_POD = "UnschedulablePod"  # up to 1.36: a pod without a node
    UNSCHEDULED_POD = "UnscheduledPod"  # from 1.37: the same
    TARGET_POD = "TargetPod"  # from 1.37: the queued pod itself
    NODE = "Node"
    PERSISTENT_VOLUME = "PersistentVolume"
    PERSISTENT_VOLUME_CLAIM = "PersistentVolumeClaim"
    CSI_NODE = "storage.k8s.io/CSINode"
    CSI_DRIVER = "storage.k8s.io/CSIDriver"
    VOLUME_ATTACHMENT = "storage.k8s.io/VolumeAttachment"
    CSI_STORAGE_CAPACITY = "storage.k8s.io/CSIStorageCapacity"
    STORAGE_CLASS = "storage.k8s.io/StorageClass"
    RESOURCE_CLAIM = "resource.k8s.io/ResourceClaim"
    RESOURCE_SLICE = "resource.k8s.io/ResourceSlice"
    DEVICE_CLASS = "resource.k8s.io/DeviceClass"
    POD_GROUP = "scheduling.k8s.io/PodGroup"
    WILDCARD = "*"


DEFAULT_RESOURCES: Final = (
    Resource.POD,
    Resource.NODE,
    Resource.PERSISTENT_VOLUME,
    Resource.PERSISTENT_VOLUME_CLAIM,
    Resource.CSI_NODE,
    Resource.CSI_DRIVER,
    Resource.CSI_STORAGE_CAPACITY,
    Resource.STORAGE_CLASS,
    Resource.RESOURCE_CLAIM,
    Resource.DEVICE_CLASS,
)
"""If a plugin registers no events, any change to these resources requeues the pods that it rejected."""

POD_RESOURCES: Final = frozenset(
    (Resource.ASSIGNED_POD, Resource.UNSCHEDULABLE_POD, Resource.UNSCHEDULED_POD, Resource.TARGET_POD)
)


OF_WATCH: Final = "/*/*"
"""The resource suffix for events of a plugin's `Watch`. Built-in hints expect another type, so must not match."""


class ClusterEvent(msgspec.Struct, frozen=True):
    """A change in the cluster. In a registration, *action* may join several changes.

    *resource* is a string for kinds that upstream does not know. *custom_label* names an event that stands for no
    single change.
    """

    resource: Resource | str
    action: Action
    custom_label: str = ""

    @property
    def label(self) -> str:
        """The name in metrics and logs."""
        return self.custom_label or f"{self.resource.removesuffix(OF_WATCH)}{ACTION_LABELS.get(self.action, '')}"

    @property
    def is_wildcard(self) -> bool:
        return self.resource == Resource.WILDCARD and self.action == Action.ALL

    def matches(self, incoming: ClusterEvent) -> bool:
        """Return whether this registered event covers *incoming*. Upstream calls this ``MatchClusterEvents``."""
        if self.is_wildcard:
            return True
        same = self.resource in (Resource.WILDCARD, incoming.resource) or (
            self.resource == Resource.POD and incoming.resource in POD_RESOURCES
        )
        return same and bool(self.action & incoming.action) and incoming.action <= self.action


UNSCHEDULABLE_TIMEOUT: Final = ClusterEvent(Resource.WILDCARD, Action.ALL, "UnschedulableTimeout")
FORCE_ACTIVATE: Final = ClusterEvent(Resource.WILDCARD, Action.ALL, "ForceActivate")
NODE_ADD: Final = ClusterEvent(Resource.NODE, Action.ADD)
NODE_DELETE: Final = ClusterEvent(Resource.NODE, Action.DELETE)
ASSIGNED_POD_ADD: Final = ClusterEvent(Resource.ASSIGNED_POD, Action.ADD)
ASSIGNED_POD_DELETE: Final = ClusterEvent(Resource.ASSIGNED_POD, Action.DELETE)


class Hint(enum.Enum):
    """The answer of a queueing hint. The values are the labels of the metric."""

    QUEUE = "Queue"
    SKIP = "QueueSkip"


class HintError(Exception):
    """A queueing hint could not decide. The pod is then retried."""


HintFn = Callable[[PodInfo, Any, Any], Hint]
"""Takes the queued pod, the old object (None after an add) and the new one (None after a delete)."""


Keys = Collection[Hashable] | None
"""Keys of a `Topic`. None stands for all keys."""

KeyTest = Callable[[Any], bool]
"""A predicate that selects the keys of a `Topic`, for events whose keys cannot be enumerated."""


class Topic(msgspec.Struct, frozen=True, eq=False):
    """An index for a queueing hint: the hint runs only for the pods that have a key in common with the event.

    For example, the keys of a pod are its host ports, and those of an event are the ports of the deleted pod. Too many
    keys only cost time. With too few, a pod misses its event. An event always reaches the pod that it is about.

    Attributes:
        of_event: takes the old and the new object.
        of_pod: may read only the pod, because it is called once, when the pod begins to wait.
        is_by_full_nodes: the key of a pod is instead the `RowSet` of the nodes on which it lacked only resources.
    """

    of_event: Callable[[Any, Any], Keys | KeyTest]
    of_pod: Callable[[PodInfo], Keys] = lambda _pod: ()
    is_by_full_nodes: bool = False

    def keys_of_event(self, old: Any, new: Any) -> Keys | KeyTest:
        return _or_all_keys(self.of_event, old, new)

    def keys_of_pod(self, pod: PodInfo) -> Keys:
        return _or_all_keys(self.of_pod, pod)


def _or_all_keys[T](find_keys: Callable[..., T], *arguments: Any) -> T | None:
    try:
        return find_keys(*arguments)
    except HintError:  # the hint hits the same error, and reports it
        return None
    except Exception:  # noqa: BLE001 - a plugin's bug must not lose its pods
        _LOG.exception("The keys for a queueing hint could not be found, so the hint decides alone")
        return None


class Registration(msgspec.Struct, frozen=True):
    """An event that may help the pods that a plugin rejected.

    Attributes:
        event: the event.
        hint: decides for one pod. Without it, each such event requeues the pod.
        topic: an index that skips the pods that an event cannot help.
        by_template: True if the hint reads only the pod's namespace, labels, owners and spec without volumes, unless
            the event is about that pod. Pods that are equal in these share one answer.
        by_spec: True if it reads only the spec without volumes. Then the pods of a StatefulSet share one answer too.
        has_read_template: like *by_template*, for a hint that knows it only after it has answered.
    """

    event: ClusterEvent
    hint: HintFn | None = None
    topic: Topic | None = None
    by_template: bool = False
    by_spec: bool = False
    has_read_template: Callable[[], bool] = lambda: False
