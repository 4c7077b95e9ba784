"""Estimates the members that a job has yet to create, and chooses the nodes to reserve for them.

Only the sum of their requests is known, from `minResources`. The sum is split into equal *pieces*, each of which must
fit on one node: one piece per member if their number is known, and otherwise one per device or CPU.

For example, a LeaderWorkerSet's leader pod runs on n1, and its two workers will need 16 GPUs. n2 has 4 GPUs free, and
n3 to n5 have 8 each. The two pieces of 8 GPUs go to n3 and n5, because those nodes are in the leader's rack.
"""

import math
from collections import Counter
from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np

from berth.api.meta import PodUid
from berth.api.requests import CPU, is_extended
from berth.api.volcano import task_of
from berth.core.batch.reservations.matching_nodes import MatchingNodes
from berth.core.batch.reservations.min_resources_padding import padding_pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Rows
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.min_resources import beyond_members, driver_of, requests_of
from berth.core.cluster.pod_deadlines import seconds_of
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservations
from berth.core.cluster.table.slots import slots_on_nodes
from berth.core.search.nodes.single_node_check import free_on

LATE_MEMBER_TIMEOUT_S: Final = (
    1800.0  # from the start; large images load within this time, and a pod may never get ready
)
_AFTER_READY_S: Final = 300.0  # controllers create late members within seconds, and a driver within minutes
_MILLI: Final = 1000


class LateMembers(NamedTuple):
    """An estimate of the pods that a job will create after its *driver* has started.

    Attributes:
        requests: the sum of their requests.
        number: the number of pods, or 0 if it is unknown. With 0, only the *preferred_nodes* can be reserved.
        preferred_nodes: the names of the nodes on which the job has had a reservation or has preempted pods. Resources
            for the future pods are reserved on these nodes first.
        leaving: running pods whose resources count as free, such as the job's preemption victims.
    """

    driver: PodInfo
    requests: Counter[str]
    number: int
    preferred_nodes: frozenset[str] = frozenset()
    leaving: frozenset[PodUid] = frozenset()

    @property
    def num_pieces(self) -> int:
        devices = (amount for name, amount in self.requests.items() if is_extended(name))
        return self.number or min(devices, default=0) or math.ceil(self.requests[CPU] / _MILLI) or 1

    @property
    def piece(self) -> dict[str, int]:
        """The smallest part of the future pods' total requests that must fit on a single node.

        If `number` is known, that is one pod's requests. Otherwise it is the share of one device or CPU: a total of 4
        GPUs and 8 CPUs gives 1 GPU and 2 CPUs.
        """
        return {name: part for name, amount in self.requests.items() if (part := amount // self.num_pieces)}

    @property
    def have_devices(self) -> bool:
        return any(map(is_extended, self.requests))


def has_known_members(group: Group) -> bool:
    """Return True if a group's workload, such as a RayJob, shows how many pods it will create after it has started."""
    return group.job is not None and bool(group.job.kind.late_task or group.job.size)


def may_have_late_members(group: Group) -> bool:
    """Return True if a group may create more pods after it has started, as a Spark driver creates executors.

    That is assumed if its minimum is one pod, or its kind of workload is known to do so. If any other gang's
    `minResources` exceed its requests, they are assumed to be rounded up.
    """
    return group.written.min_count == 1 or has_known_members(group)


def awaited_until_s(first: Sequence[PodInfo], now_s: float) -> float:
    """Return the time until which a job is expected to create its remaining pods, such as executors.

    That is 5 minutes after its *first* members are all ready, and at most 30 minutes after the earliest was scheduled.
    """
    start_s = min((member.scheduled_at_s for member in first), default=now_s)
    ready_s = max((_ready_at_s(member, now_s) for member in first), default=now_s)
    return min(start_s + LATE_MEMBER_TIMEOUT_S, ready_s + _AFTER_READY_S)


def _ready_at_s(member: PodInfo, now_s: float) -> float:
    for condition in member.pod.status.conditions:
        if condition.type == "Ready" and condition.status == "True":
            return seconds_of(condition.last_transition_time, now_s)
    return math.inf


def late_members(group: Group, present: Sequence[PodInfo]) -> LateMembers | None:
    """Estimate the pods, such as Spark executors, that a job will create in addition to its *present* members.

    The estimate comes from the group's `minResources` and its kind of workload. Returns None if no more pods are
    expected.
    """
    if not may_have_late_members(group):
        return None
    driver = driver_of(group, present)
    requests = Counter(beyond_members(group, requests_of(present)))
    number = 0
    if late_task := group.job_kind.late_task:
        if any(task_of(member.pod.metadata) == late_task for member in present):
            return None
        number = 1
        requests = Counter({name: amount for name, amount in requests.items() if not is_extended(name)})
    elif group.job and group.job.size:
        if (number := group.job.size - len(present)) <= 0:
            return None
        # Workers mostly ask for the same as their leader. That is a guess, so it must not keep a job from starting.
        unnamed = driver.asked.keys() - group.spec.min_resources.keys()
        requests.update({name: number * driver.asked[name] for name in sorted(unnamed)})
    late = LateMembers(driver, +requests, number)
    return late if late.piece else None


def rows_with_free_resources(cluster: Cluster, late: LateMembers, rows: Rows) -> Rows:
    """Filter the node indexes *rows* to the nodes that could host one of the pods that a job has yet to create.

    A node needs free resources for one such pod. If their number is unknown, the pod is assumed to request one device
    or CPU, and a proportional share of the other resources. The node must also match the driver's node constraints,
    unless the future pods need devices and the driver does not. Any schedulable node then qualifies.
    """
    return _allowed(cluster, late, rows[slots_on_nodes(cluster.table, rows, late.piece) > 0])


def padding_for(cluster: Cluster, reservations: NodeReservations, late: LateMembers) -> list[PodInfo]:
    """Choose nodes for the pods that a job has yet to create (*late*), and return one in-memory pod for each node.

    Each returned pod requests the resources to reserve on its node. If too little is free, the pods cover only a part
    of what the job will need. Resources that other *reservations* or nominations deny to the job do not count as free.
    """
    table = cluster.table
    piece = late.piece
    left = late.num_pieces
    padding = []
    for row in _best_rows(cluster, late):
        name = table.name(row)
        pods = table.pods(row).values()
        gone = [pod for pod in pods if pod.uid in late.leaving or pod.pod.metadata.deletion_timestamp]
        nominated = [
            pod for pod in cluster.nominations.pods_on(name) if reservations.counts(pod.pod, against=late.driver.pod)
        ]
        free = free_on(table, row, without=gone, added=nominated)
        if (slots := min(left, *(free.get(resource, 0) // amount for resource, amount in piece.items()))) > 0:
            amounts = {resource: slots * amount for resource, amount in piece.items()}
            padding.append(padding_pod(cluster, late.driver, name, amounts))
            if not (left := left - slots):
                break
    return padding


def _allowed(cluster: Cluster, late: LateMembers, rows: Rows) -> Rows:
    if late.have_devices and not any(map(is_extended, late.driver.asked)):
        return rows[~cluster.table.unschedulable[rows]]  # they tolerate the taints of GPU nodes, unlike their driver
    return np.intersect1d(rows, cluster.attached(MatchingNodes).rows_for(late.driver))


def _best_rows(cluster: Cluster, late: LateMembers) -> list[int]:
    """Return the indexes of the nodes that could be reserved for *late*, best first.

    Preferred nodes come first. Untainted nodes are next, unless the late members need devices. Remaining ties go to the
    node that shares the most labels with the driver's node, and then to the lowest index.
    """
    table = cluster.table
    known = [row for row in map(table.row_of, late.preferred_nodes) if row is not None]
    preferred = set(_allowed(cluster, late, np.array(known, dtype=np.intp)).tolist())
    others = rows_with_free_resources(cluster, late, table.live_rows()).tolist() if late.number else []
    own_node = cluster.node(late.driver.pod.spec.node_name)
    own_labels = own_node.metadata.labels if own_node else {}
    minds_taints = not late.have_devices  # a submitter has no tolerations by default

    def rank(row: int) -> tuple[int, ...]:
        node = table.node(row)
        likeness = len(node.metadata.labels.items() & own_labels.items())  # the same rack, the same GPU model
        return row not in preferred, minds_taints and bool(node.spec.taints), -likeness, row

    return sorted(preferred.union(others), key=rank)
