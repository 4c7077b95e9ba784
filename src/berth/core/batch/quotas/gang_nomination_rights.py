"""Evaluates a gang's required members together when deciding whether they may ignore other pods' nominations.

For example, a queue is guaranteed 8 GPUs, and its gang has four members of 4 GPUs. Checked one by one, the first two
would be within guarantee, and could take nodes reserved for another queue. But the gang needs 16 GPUs, so none of its
members may do that.
"""

from collections.abc import Sequence
from functools import cached_property
from typing import NamedTuple, Protocol

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.batch.quotas.pod_requests import Choice
from berth.core.batch.quotas.tree import TenantQueue
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.groups import Groups
from berth.core.cluster.jobs.needed_members import needed_of_tree
from berth.core.cluster.pods import PodInfo


class ReclaimEligibility(NamedTuple):
    """The quota facts that decide whether a pending pod or gang may ignore other pods' nominations.

    Attributes:
        guaranteed_levels: the queues, among its own and the ancestors, whose guarantee covers the job.
        may_reclaim: the job is within guarantee, or would be after preempting pods of its own queue. For a gang that
            needs only one more member, it suffices that some pending member is within guarantee.
        has_reclaimed: the job is within guarantee and already has a nominated node.
        excess: the queues, among its own and the ancestors, that have a guarantee which does not cover the job. Each
            is paired with the resources that the job would exceed.
    """

    guaranteed_levels: tuple[TenantQueue, ...]
    may_reclaim: bool
    has_reclaimed: bool
    excess: tuple[tuple[TenantQueue, frozenset[str]], ...] = ()


class _Quotas(Protocol):
    gang: GangMinimum | None


class GangMinimum:
    """A context manager in which quota checks treat the pending *members* of a gang and its subgroups as one job.

    Attributes:
        nominated: the members that were charged as nominated pods beforehand. They are recorded here because the
            scheduler temporarily removes their nominations while it searches for the gang's nodes.
        choice: caches the DRA alternatives chosen for the whole gang.
        eligibility: cached by `QuotaPolicy`. The value stays valid throughout the context, because placing a member
            tentatively only moves its requests from the gang's demand to the queue's usage.
    """

    def __init__(self, quotas: _Quotas, groups: Groups, members: Sequence[PodInfo], nominated: set[PodUid]) -> None:
        self._quotas = quotas
        self._groups = groups
        self.members = members
        self.nominated = nominated
        self._outer: GangMinimum | None = None
        self.choice: Choice | None = None
        self.eligibility: ReclaimEligibility | None = None

    def __enter__(self) -> None:
        self._outer = self._quotas.gang
        self._quotas.gang = self

    def __exit__(self, *exc_info: object) -> None:
        self._quotas.gang = self._outer

    def has(self, pod: Pod) -> bool:
        """Return True if *pod* is a pending member of one of this gang's groups that is still below its minimum."""
        group = self._groups.of(pod)
        return group is not None and group in self._by_group and group.missing > 0 and pod.uid in group.pending

    @cached_property
    def needed(self) -> list[PodInfo]:
        waiting = {
            group: [pod for pod in pods if pod.uid not in group.placed] for group, pods in self._by_group.items()
        }
        return needed_of_tree(waiting)

    @cached_property
    def _by_group(self) -> dict[Group, list[PodInfo]]:
        found: dict[Group, list[PodInfo]] = {}
        for member in self.members:
            if group := self._groups.of(member.pod):
                found.setdefault(group, []).append(member)
        return found
