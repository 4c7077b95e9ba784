"""Keeps a binding that an outage has interrupted from reaching a node that has become unsuitable meanwhile.

A binding is *interrupted* if a kind that its pod needs becomes stale during its binding cycle, or if its POST gets no
answer or a server error. It waits until the kind is fresh, and its node and its queue's limit are checked again before
each POST. If they still pass, the binding continues, so the pod loses only the time of the interruption.

The members of a gang are interrupted together. If one fails its check while none is bound, all are *released*: they
give up their nodes and are requeued. Once a member is bound, only the member that fails is requeued, to get another
node. The core does not know the gangs that a Permit plugin forms, so their pods are checked one by one.
"""

from collections.abc import Sequence

from berth.api.meta import PodUid
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.jobs.group import Group
from berth.core.dry_runs import DryRunScheduler
from berth.core.scheduler import AssumedPod, Scheduler


class _Unit:
    """The interrupted placements of one pod, or of the members of the gang *root*.

    Attributes:
        verdict: why all members are released, or "" if they passed together. None until the gang is checked.
    """

    def __init__(self, root: Group | None, placements: Sequence[AssumedPod]) -> None:
        self.root = root
        self.placements = {each.info.uid: each for each in placements}
        self.verdict: str | None = None


class InterruptedBindings:
    """Tracks the interrupted binding cycles, by the uids of their pods."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._units: dict[PodUid, _Unit] = {}
        self._held: set[PodUid] = set()

    def hold_for_stale_kinds(self) -> None:
        """Mark the binding cycles that need a stale kind as interrupted, and delay only their requests."""
        stale = self._scheduler.stale
        self._held = set()
        if not stale.since_s:
            return
        for unit in self._running_units():
            if stale.needed_by([each.info for each in unit.placements.values()]):
                self._mark(unit)
                self._held.update(unit.placements)

    def add(self, uid: PodUid) -> None:
        """Mark the binding cycle of one pod as interrupted, and those of its gang."""
        for unit in self._running_units():
            if uid in unit.placements:
                self._mark(unit)

    def _running_units(self) -> list[_Unit]:
        cluster = self._scheduler.dry_runs().cluster
        gangs: dict[Group | None, list[AssumedPod]] = {}
        for each in self._scheduler.placements:
            gangs.setdefault(each.gang(cluster), []).append(each)
        singles = [_Unit(None, [each]) for each in gangs.pop(None, ())]
        return singles + [_Unit(root, members) for root, members in gangs.items()]

    def _mark(self, unit: _Unit) -> None:
        for uid, placement in unit.placements.items():
            known = self._units.get(uid)
            is_released = known and known.verdict and known.placements[uid] is placement
            if not is_released:  # a release is final, because other members have given up their nodes already
                self._units[uid] = unit

    def must_wait(self, uid: PodUid) -> bool:
        return uid in self._held

    def recheck_node(self, uid: PodUid) -> str:
        """Return why the pod's interrupted binding must not be sent any more, or "" if it may be sent."""
        unit = self._units.get(uid)
        if unit is None or unit.placements[uid] not in self._scheduler.placements:  # a requeued pod has a new placement
            return ""
        dry_runs = self._scheduler.dry_runs()
        with dry_runs.asking():
            if unit.root is not None and unit.verdict is None:  # once for all members, to avoid quadratic time
                unit.verdict = self._recheck_gang(dry_runs, unit.root, unit)
            return _recheck(dry_runs, unit.placements[uid]) or unit.verdict or ""

    def _recheck_gang(self, dry_runs: DryRunScheduler, root: Group, unit: _Unit) -> str:
        """Return why all members of a gang must be released, or "" if the gang may go on or has a bound member."""
        cluster = dry_runs.cluster
        running = {uid: each for uid, each in unit.placements.items() if each in self._scheduler.placements}
        scheduled = (pod.uid for group in cluster.groups.tree(root) for pod in group.scheduled_members())
        if not all(uid in running and cluster.is_assumed(uid) for uid in scheduled):
            return ""
        for each in sorted(running.values(), key=lambda each: each.info.key):
            if message := _recheck(dry_runs, each):
                return f"released with its pod group, because for {each.info.pod.metadata.name}, {message}"
            if (group := cluster.group_of(each.info.pod)) and group.missing:
                return "released with its pod group, which fell below its minimum while the binding was interrupted"
        return ""

    def forget_finished(self) -> None:
        running = self._scheduler.placements
        self._units = {uid: unit for uid, unit in self._units.items() if unit.placements[uid] in running}


def _recheck(dry_runs: DryRunScheduler, placement: AssumedPod) -> str:
    return dry_runs.recheck_node(placement) or _recheck_quota(dry_runs.cluster, placement)


def _recheck_quota(cluster: ClusterView, placement: AssumedPod) -> str:
    quotas = quotas_of(cluster)
    uid = placement.info.uid
    excess = quotas.limits.exceeded_by_placed(uid) if quotas.is_on and cluster.is_assumed(uid) else None
    return f"a quota became too low while the binding was interrupted: {excess.numbers}" if excess else ""
