"""Adjusts the spec of a Volcano PodGroup for requirements that only its KubeRay or LeaderWorkerSet pods reveal.

For example, a RayJob has a head and two workers, and its `minMember` is 3. Once its submitter pod exists, the effective
minimum is 4, and must include the head and the submitter. Placement, quotas, reservations and reclaim all use this
effective spec. `berth.api.job_operators` lists the conventions of each operator.

A LeaderWorkerSet replica with the `LeaderReady` startup policy has a `minMember` of 1. Once a worker exists, the
effective minimum is the replica's size. Its `minResources` omit resources that appear only under `limits`, as GPUs
often do, so Berth remembers the requests of a whole replica. Otherwise a leader would be within its queue's guarantee
although its workers are not, and two tenants could preempt each other forever.
"""

import enum
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.job_operators import MEMBER_ROLES, NO_ROLES, MemberRoles
from berth.api.pod import Pod, PodSpec
from berth.api.quantity import QuantityError, nano_value
from berth.api.requests import amount, exact_quantity, pod_requests
from berth.api.volcano import task_of
from berth.core.cluster.jobs.group_specs import GroupSpec

_MAX_DIGITS: Final = 5  # of a size; no gang may be larger
_MOST_REVISIONS: Final = 4096  # bounds the memory; the requests of the oldest are forgotten

ReplicaRequests = dict[str, dict[str, str]]
"""The total requests of one LeaderWorkerSet replica, by the namespace, name, size and revision of its owner."""


class _Role(enum.Enum):
    FIRST = enum.auto()  # a head or a leader
    WORKER = enum.auto()
    LATE = enum.auto()


class _Member(NamedTuple):
    """The kind of job that a pod belongs to, such as a RayJob, and the pod's role in it, such as head or worker.

    *size*, *name* and *revision* are set only for a pod of a LeaderWorkerSet replica.
    """

    kind: MemberRoles
    role: _Role
    size: int = 0
    name: str = ""
    revision: str = ""


class OperatorMembers:
    """Counts the non-terminating KubeRay or LeaderWorkerSet pods of one PodGroup, to derive its effective spec.

    Attributes:
        name: the name of a LeaderWorkerSet replica, which is stable across PodGroups. Empty for other jobs.
        size: the number of pods in a LeaderWorkerSet replica. 0 for other jobs.
        tasks: the pods per task that the minimum must include. Empty if the PodGroup sets `minTaskMember`.
        is_outdated: the members have changed in a way that requires another call of `complete`.
    """

    def __init__(self) -> None:
        self.kind = NO_ROLES
        self.name = ""
        self.size = 0
        self.tasks: dict[str, int] = {}
        self.is_outdated = False
        self._counts: dict[_Member, int] = {}
        self._samples: dict[_Member, Pod] = {}
        self._scheduled: dict[str, int] = {}  # by task

    def count(self, pod: Pod, group_name: str, delta: int, *, is_scheduled: bool) -> None:
        if (member := _member_of(pod, group_name)) is None:
            return
        self.name = self.name or member.name
        if pod.metadata.deletion_timestamp is not None:
            return
        if is_scheduled and member.role is not _Role.WORKER:
            task = task_of(pod.metadata)
            self._scheduled[task] = self._scheduled.get(task, 0) + delta
        before = self._counts.pop(member, 0)
        if before + delta:
            self._counts[member] = before + delta
            self._samples.setdefault(member, pod)
        else:
            del self._samples[member]
        self.is_outdated |= not (before and before + delta)

    def unplaced_tasks(self) -> list[str]:
        return [task for task in self.tasks if not self._scheduled.get(task)]

    def complete(self, written: GroupSpec, reached_count: int, replicas: ReplicaRequests) -> GroupSpec:
        """Return the spec to schedule by: the PodGroup's *written* spec, plus requirements inferred from its pods.

        A Ray job must include its head, and its submitter once that exists. A PodGroup that a user wrote, and that
        contains only Ray's workers, is left as written.

        A LeaderWorkerSet replica with a `minMember` of 1 needs all its pods once a worker exists, or if it has already
        run at full size. *reached_count* is the last minimum that the group reached. *replicas* remembers the total
        requests of a replica per revision, and this method adds new revisions to it.
        """
        self.is_outdated = False
        member = max(self._samples, key=lambda facts: (facts.size, facts.kind), default=_Member(NO_ROLES, _Role.WORKER))
        pods = {facts.role: pod for facts, pod in self._samples.items() if facts.kind is member.kind}
        has_only_workers = member.kind.needed_task and pods.keys() == {_Role.WORKER}
        # A user may give Ray's workers a PodGroup of their own, which the head never joins.
        self.kind = NO_ROLES if has_only_workers and written.owner_kind not in member.kind.group_owners else member.kind
        self.size = member.size
        self.tasks = {}
        if self.kind.needed_task:
            return self._with_tasks(written, pods)
        if written.min_count == 1 < self.size:
            return self._with_workers(written, pods, reached_count, replicas, member.revision)
        return written

    def _with_tasks(self, written: GroupSpec, pods: Mapping[_Role, Pod]) -> GroupSpec:
        late_tasks = [self.kind.late_task] if _Role.LATE in pods else []
        if not written.task_minimums:
            needed_task = task_of(pods[_Role.FIRST].metadata) if _Role.FIRST in pods else self.kind.needed_task
            self.tasks = dict.fromkeys((needed_task, *late_tasks), 1)
        resources = dict(written.min_resources)
        containers = pods[_Role.FIRST].spec.containers if _Role.FIRST in pods else ()
        added = tuple(container for container in containers if container.name == self.kind.added_container)
        with suppress(QuantityError):  # reported by the group's scheduling attempt
            for name, more in _requests(Pod(spec=PodSpec(containers=added))).items():
                if name in resources:
                    resources[name] = exact_quantity(name, amount(name, nano_value(resources[name])) + more)
        return replace(
            written,
            min_count=written.min_count + len(late_tasks),
            task_minimums=written.task_minimums or self.tasks,
            min_resources=resources,
        )

    def _with_workers(
        self, written: GroupSpec, pods: Mapping[_Role, Pod], reached_count: int, replicas: ReplicaRequests, key: str
    ) -> GroupSpec:
        if key not in replicas and _Role.FIRST in pods and _Role.WORKER in pods:
            with suppress(QuantityError):  # reported by the group's scheduling attempt
                total = _requests(pods[_Role.FIRST])
                total.update({name: each * (self.size - 1) for name, each in _requests(pods[_Role.WORKER]).items()})
                replicas[key] = {name: exact_quantity(name, summed) for name, summed in total.items() if summed}
            if len(replicas) > _MOST_REVISIONS:
                del replicas[next(iter(replicas))]
        has_workers = _Role.WORKER in pods or reached_count == self.size  # the replica may have lost all workers
        return replace(
            written,
            min_count=self.size if has_workers else 1,
            min_resources=replicas.get(key, {}) | written.min_resources,
        )


def _member_of(pod: Pod, group_name: str) -> _Member | None:
    """Return a pod's operator and role, or None if it matches no known convention, as in a handwritten PodGroup."""
    labels = pod.metadata.labels
    task = task_of(pod.metadata)
    for kind in MEMBER_ROLES:
        if task and kind.needed_task:
            role = {kind.needed_task: _Role.FIRST, kind.late_task: _Role.LATE}.get(task)
            if labels.get(kind.label) == kind.needed_value:
                role = _Role.FIRST
            if role or labels.get(kind.label) == kind.worker_value:
                return _Member(kind, role or _Role.WORKER)
        elif kind.index_label and kind.label in labels:
            return _member_of_replica(kind, pod, group_name)
    return None


def _member_of_replica(kind: MemberRoles, pod: Pod, group_name: str) -> _Member | None:
    """Classify a LeaderWorkerSet pod. Return None unless its PodGroup has the generated name OWNER-INDEX-REVISION."""
    meta = pod.metadata
    owner = meta.labels[kind.label]
    replica = f"{owner}-{meta.labels.get(kind.index_label)}"
    size = meta.annotations.get(kind.size_annotation, "")
    if not (group_name.startswith(f"{replica}-") and size.isdecimal() and len(size) <= _MAX_DIGITS):
        return None
    is_leader = meta.labels.get(kind.rank_label) == "0"
    if pod.spec.resource_claims and not is_leader:
        # `minResources` cannot express DRA devices, so only the leader is checked against the guarantee. The worker
        # must therefore stay outside the minimum.
        return None
    return _Member(
        kind,
        _Role.FIRST if is_leader else _Role.WORKER,
        int(size),
        f"replica:{meta.namespace}/{replica}",
        f"{meta.namespace}/{owner}/{size}{group_name.removeprefix(replica)}",
    )


def _requests(pod: Pod) -> Counter[str]:
    return Counter({name: amount(name, nano) for name, nano in pod_requests(pod).items()})
