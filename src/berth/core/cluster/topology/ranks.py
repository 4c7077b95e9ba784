"""Reads the pod properties that topology-aware placement needs: rank (such as worker 3), devices and spreading."""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from berth.api.job_operators import OPERATORS, REPLICA_TYPE
from berth.api.meta import ObjectMeta
from berth.api.requests import is_extended
from berth.api.topology import SEGMENT_SIZE_ANNOTATION
from berth.core.cluster.pods import PodInfo

HOSTNAME: Final = "kubernetes.io/hostname"
# The labels that give a rank, each with the label that gives the role. The first one that a pod has counts.
_ROLE_BY_RANK: Final = {
    "batch.kubernetes.io/job-completion-index": "batch.kubernetes.io/job-name",
    **{rank: role for each in OPERATORS if each.outranks_pod_index for rank, role in each.role_by_rank.items()},
    "apps.kubernetes.io/pod-index": "",  # the pod's name has the role
    **{rank: role for each in OPERATORS if not each.outranks_pod_index for rank, role in each.role_by_rank.items()},
}
_NUMBERED: Final = re.compile(r"(.*)-([0-9]{1,9})")
_MAX_DIGITS: Final = 9


class Rank(NamedTuple):
    """A pod's role and index (*number*) in its job, such as worker 3. *number* is -1 if the pod has no index.

    A numeric suffix of the role is split off into *role_number* for sorting, which is -1 if there is none.
    """

    role: str
    role_number: int  # so that the Job workers-10 of a JobSet follows workers-9
    number: int


def rank_of(meta: ObjectMeta) -> Rank:
    labels = meta.labels
    for key, role_key in _ROLE_BY_RANK.items():
        if (text := labels.get(key, "")).isdecimal() and len(text) <= _MAX_DIGITS:
            return Rank(*_split(labels.get(role_key, "") if role_key else _split(meta.name)[0]), int(text))
    role, number = _split(meta.name)
    return Rank(*_split(role), number)


def ranks_of(pods: Sequence[PodInfo]) -> list[Rank]:
    """Return the role and index of each of a group's *pods*.

    A Kubeflow master with the same device count and segment size as the workers counts as worker 0, and shifts the
    workers' indexes up by one.
    """
    ranks = [rank_of(each.pod.metadata) for each in pods]
    by_type = {each.pod.metadata.labels.get(REPLICA_TYPE): each for each in pods}
    master = by_type.get("master")
    worker = by_type.get("worker")
    if master is None or worker is None or _devices_and_segment_size(master) != _devices_and_segment_size(worker):
        return ranks
    offsets = {"master": 0, "worker": 1}
    return [Rank("worker", -1, rank.number + offsets[rank.role]) if rank.role in offsets else rank for rank in ranks]


def _devices_and_segment_size(pod: PodInfo) -> object:
    return pod.asked.get(device_resource(pod)), pod.pod.metadata.annotations.get(SEGMENT_SIZE_ANNOTATION)


def device_resource(pod: PodInfo) -> str:
    """Return the name of the first extended resource that a pod requests, or an empty string."""
    return next((name for name, amount in pod.asked.items() if amount > 0 and "/" in name and is_extended(name)), "")


def has_devices(pod: PodInfo) -> bool:
    return bool(pod.pod.spec.resource_claims or device_resource(pod))


def spread_keys(pod: PodInfo) -> set[str]:
    """Return the topology keys of a pod's `ScheduleAnyway` spread constraints and preferred anti-affinity terms."""
    soft = (each for each in pod.pod.spec.topology_spread_constraints if each.when_unsatisfiable == "ScheduleAnyway")
    return {each.topology_key for each in soft} | {term.topology_key for _, term in pod.affinity_terms.preferred_anti}


def _split(name: str) -> tuple[str, int]:
    found = _NUMBERED.fullmatch(name)
    return (found[1], int(found[2])) if found else (name, -1)
