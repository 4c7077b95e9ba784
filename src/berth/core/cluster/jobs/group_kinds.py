"""Defines the API resources that the scheduler watches only if pod groups or quotas are in use."""

from typing import Any, Final

from msgspec.structs import replace

from berth.api import volcano
from berth.api.groups import CompositePodGroup, CustomPodGroup, PodGroup, PriorityClass, SucceededPod
from berth.api.meta import ObjectMeta
from berth.api.workloads import DaemonSet, Job
from berth.core.cluster.stores.kinds import REPLICA_SET, STATEFUL_SET
from berth.core.cluster.stores.objects import Kind, Objects

POD_GROUP: Final = Kind("PodGroup", PodGroup, "scheduling.k8s.io/v1beta1", "podgroups", "scheduling.k8s.io/PodGroup")
POD_GROUP_V1ALPHA2: Final = replace(POD_GROUP, group_version="scheduling.k8s.io/v1alpha2")
COMPOSITE_POD_GROUP: Final = Kind(
    "CompositePodGroup", CompositePodGroup, "scheduling.k8s.io/v1alpha3", "compositepodgroups"
)
CUSTOM_POD_GROUP: Final = Kind(
    "PodGroup.scheduling.x-k8s.io", CustomPodGroup, "scheduling.x-k8s.io/v1alpha1", "podgroups", may_come_later=True
)
VOLCANO_POD_GROUP: Final = Kind(
    "PodGroup.scheduling.volcano.sh", volcano.VolcanoPodGroup, volcano.GROUP_VERSION, "podgroups", may_come_later=True
)
PRIORITY_CLASS: Final = Kind("PriorityClass", PriorityClass, "scheduling.k8s.io/v1", "priorityclasses")
# An RBAC role that a user wrote may not allow reading Jobs and DaemonSets. These messages state the consequences.
_UNSEEN_OWNERS: Final = "their pods do not wait for the PodGroup that they ask for"
_UNSEEN_JOBS: Final = (
    f"{_UNSEEN_OWNERS}, their first pods may choose a rack that is too small, "
    "and an evicted Job loses its position in its queue"
)
JOB: Final = Kind("Job", Job, "batch/v1", "jobs", "batch/Job", if_forbidden=_UNSEEN_JOBS)
DAEMON_SET: Final = Kind("DaemonSet", DaemonSet, "apps/v1", "daemonsets", "apps/DaemonSet", if_forbidden=_UNSEEN_OWNERS)
# The watch of unfinished pods reports a finished pod as deleted, in its last unfinished version.
SUCCEEDED_POD: Final = Kind[Any]("SucceededPod", SucceededPod, "v1", "pods", field_selector="status.phase=Succeeded")
OWNER_KINDS: Final[dict[tuple[str, str], Kind[Any]]] = {
    (kind.group_version, kind.name): kind for kind in (REPLICA_SET, STATEFUL_SET, DAEMON_SET, JOB)
}
"""The controllers that can request a gang by annotation. A ReplicaSet inherits its Deployment's annotations."""


def owner_of(objects: Objects, meta: ObjectMeta) -> Any:
    """Return the Job, StatefulSet, ReplicaSet or DaemonSet that controls the object with the metadata *meta*.

    Return None if the object has no such controller, or if the controller is not in the cache *objects*.
    """
    for reference in meta.owner_references:
        if reference.controller and (kind := OWNER_KINDS.get((reference.api_version, reference.kind))):
            owner = objects.get(kind, reference.name, meta.namespace)
            return owner if owner and owner.metadata.uid == reference.uid else None
    return None


def built_in_kinds(
    group_version: str, *, composite: bool, composite_version: str = COMPOSITE_POD_GROUP.group_version
) -> tuple[Kind[Any], ...]:
    """Return the API resources to watch for Kubernetes' built-in pod groups (feature gate GenericWorkload).

    These are PodGroups in *group_version* and succeeded pods, and with *composite* also CompositePodGroups in
    *composite_version*. All versions of a kind share one store.
    """
    kinds = POD_GROUP if group_version == POD_GROUP.group_version else POD_GROUP_V1ALPHA2, SUCCEEDED_POD
    return (*kinds, replace(COMPOSITE_POD_GROUP, group_version=composite_version)) if composite else kinds
