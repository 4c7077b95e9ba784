"""Diagnoses gangs that can never reach their minimum, because their controller will not create enough pods.

For example, a StatefulSet with `OrderedReady` creates its second pod only once the first is ready. With a gang minimum
of 3, the first pod waits forever.
"""

from typing import NamedTuple

from berth.api.job_operators import OPERATORS
from berth.api.meta import ObjectMeta
from berth.api.owner_groups import owner_group_name
from berth.api.volcano import MIN_MEMBER_ANNOTATION
from berth.api.workloads import Job, StatefulSet
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_kinds import owner_of
from berth.core.cluster.stores.objects import Objects


class DeadEnd(NamedTuple):
    """Two message fragments: why a gang's controller creates no more pods, and how the user can fix that."""

    cause: str
    advice: str


def dead_end_of(objects: Objects, group: Group) -> DeadEnd | None:
    """Return why the controller of a gang without bound pods will never create its minimum, or None if not known."""
    if group.bound or (pod := next(group.waiting(), None)) is None:
        return None
    annotations = pod.metadata.annotations
    if operator := next((each for each in OPERATORS if each.leaders_first in annotations), None):
        advice = "remove that annotation, and keep the gang in one rack with the annotation berth.dev/topology"
        cause = f"with the annotation {operator.leaders_first}, the others are created only once a leader has a node"
        return None if operator.all_at_once in annotations else DeadEnd(cause, advice)
    has_one_owner = group.name == owner_group_name(pod.metadata)
    return _of_owner(objects, pod.metadata, group.spec.min_count) if has_one_owner else None


def _of_owner(objects: Objects, pod: ObjectMeta, minimum: int) -> DeadEnd | None:
    owner = owner_of(objects, pod)
    if not isinstance(owner, Job | StatefulSet):
        return None
    if (most := owner.spec.pods_at_once) < minimum:
        fields = "parallelism and completions" if isinstance(owner, Job) else "replicas"
        cause = f"its {type(owner).__name__} runs at most {most} at once"
        return DeadEnd(cause, f"lower its annotation {MIN_MEMBER_ANNOTATION} to {most}, or raise its {fields}")
    if isinstance(owner, StatefulSet) and owner.spec.pod_management_policy == "OrderedReady":
        cause = "its StatefulSet creates each pod only once the one before is ready"
        return DeadEnd(cause, "create the StatefulSet again with podManagementPolicy: Parallel")
    return None
