"""Names jobs as the list of jobs does.

One job can have several names: its row says ``job/train``, the scheduler's messages ``PodGroup team/train``, and the
scheduling queue ``podgroup:team/train``. The JSON documents keep these names. The web page shows the documents side by
side, so it has their texts built with `JobNames`.
"""

from collections.abc import Callable
from functools import cached_property

from berth.api.pod import Pod
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.jobs.group import Group

Owner = tuple[str, str]
"""Kind and name."""


def job_name(job: Group | Owner, member: Pod, owner_of: Callable[[Pod], Owner]) -> str:
    """Return a job's display name, such as ``job/train``. A pod group is named after its owner.

    A group that a pod owns, such as one replica of a LeaderWorkerSet, is shown as ``podgroup/NAME``.
    """
    if isinstance(job, Group):
        owners = job.object.metadata.owner_references if job.object else ()
        kind, name = next(((each.kind, each.name) for each in owners if each.controller), None) or owner_of(member)
        return f"podgroup/{job.name}" if kind == "Pod" else f"{kind.lower()}/{name}"
    return f"{job[0].lower()}/{job[1]}"


class JobNames:
    """Finds the names of pod groups in the list of jobs. An instance describes one state of the cluster."""

    def __init__(self, cluster: ClusterView, owner_of: Callable[[Pod], Owner]) -> None:
        self._groups = cluster.groups
        self._owner_of = owner_of

    def of_group(self, group: Group) -> str:
        root = self._groups.root(group)
        for leaf in self._groups.leaves(root):
            placed = (each.info.pod for each in leaf.placed.values())
            if member := next(leaf.waiting(), None) or next(placed, None):
                return job_name(root, member, self._owner_of)
        return f"podgroup/{root.name}"

    def of_argument(self, namespace: str, argument: str) -> str:
        """Return ``job/train`` for the `kubectl why` argument ``podgroup/train``. Other arguments are unchanged."""
        group = self._by_argument.get((namespace, argument))
        return self.of_group(group) if group else argument

    @cached_property
    def _by_argument(self) -> dict[tuple[str, str], Group]:
        return {(group.namespace, f"podgroup/{group.name}"): group for group in self._groups}
