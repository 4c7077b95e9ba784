"""`PlannedNodes`: says what a hold awaits if it stays where it is.

For example, a gang awaits two pods on n1 and one on n2. One of the two ends, and a small pod passes the hold on n2. On
its nodes, the gang still awaits three pods. So it moves only to a plan that awaits two or fewer.

Plans that await equally many pods are not equal. Room has gathered on the old nodes, and each move wakes other jobs.
"""

from collections.abc import Collection

from berth.api.meta import PodUid
from berth.core.batch.holds.life_cycle import Plan
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pod_ends import may_end
from berth.core.cluster.pods import PodInfo
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.groups.group_entries import GroupEntry


class PlannedNodes:
    """The nodes of a *plan*, as the search for an *entry* has seen them. The rooms that the entry passes are open."""

    def __init__(self, cluster: Cluster, entry: QueueEntry, plan: Plan) -> None:
        self._cluster = cluster
        self._plan = plan
        self._names = list(dict.fromkeys(member.pod.spec.node_name for member in plan.members))
        self._inputs = self._read_inputs(entry)
        self._nominated = self._nominated_uids()
        self._staying = {pod.uid for pod in self._running()} - {pod.uid for pod in plan.awaited}

    def renewed(self, entry: QueueEntry, stuck: Collection[PodUid]) -> Plan | None:
        """Return the plan with the pods that it awaits now. None if their end may not be enough, or may never come."""
        if self._read_inputs(entry) != self._inputs or not self._nominated_uids() <= self._nominated:
            return None
        old = (self._cluster.placed(pod.uid) for pod in self._plan.awaited)
        awaited = {placed.info.uid: placed.info for placed in old if placed}
        awaited.update((pod.uid, pod) for pod in self._running() if pod.uid not in self._staying)
        if not awaited or any(pod.uid in stuck or not may_end(pod.pod) for pod in awaited.values()):
            return None
        return self._plan._replace(awaited=list(awaited.values()))

    def _read_inputs(self, entry: QueueEntry) -> object:
        job = entry.tried if isinstance(entry, GroupEntry) else entry.info.template
        nodes = (self._cluster.node(name) for name in self._names)
        facts = [node and (node.metadata.labels, node.spec, node.status.allocatable) for node in nodes]
        return job, dict(quotas_of(self._cluster).models.tried), facts

    def _nominated_uids(self) -> set[PodUid]:
        return {pod.uid for name in self._names for pod in self._cluster.nominations.pods_on(name)}

    def _running(self) -> list[PodInfo]:
        table = self._cluster.table
        return [pod for row in map(table.row_of, self._names) if row is not None for pod in table.pods(row).values()]
