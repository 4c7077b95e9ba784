"""Chooses the nodes to reserve for a starving job: those on which the fewest running pods must finish.

For example, a gang needs two whole nodes. n1 runs three pods of Jobs, n2 one, n3 two, and n4 one pod of a Deployment.
The Deployment's pod never finishes, so the gang gets n2 and n3, and waits for three pods.

`SlotCountPlanner` finds most plans by counting resources. For constraints that counts cannot express, this module
simulates a preemption in which the pods that can finish are the victims. Both are dry runs and evict nothing.

A reservation repeats its search for hours, so a group's result is cached while the inputs are unchanged. A reservation
moves only to nodes where fewer pods must finish. Otherwise reservations would keep displacing each other.
"""

import enum
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Final

import numpy as np
from msgspec.structs import replace

from berth.api.meta import PodUid
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.batch.reservations.min_resources_padding import padding_pods
from berth.core.batch.reservations.starvation.blocking_pods import COMPARED_DOMAINS
from berth.core.batch.reservations.starvation.lifecycle import Plan
from berth.core.batch.reservations.starvation.slot_count_planner import SlotCountPlanner
from berth.core.batch.reservations.waiting_jobs import WaitingJobs
from berth.core.cluster.columns import Amounts, Mask
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.cluster.reservations.victim_policy import VictimRanks
from berth.core.cluster.reservations.virtual_pods import VirtualPod
from berth.core.cluster.table.node_view import MovablePods
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.preemption.dry_run import Budgets, Coverage
from berth.core.framework.preemption.group_victims import VictimSearch
from berth.core.framework.preemption.pick_node import pick_candidate
from berth.core.framework.preemption.pods_by_priority import Ranking
from berth.core.framework.preemption.victim_plans import VictimPlan
from berth.core.framework.preemption.victim_units import dry_run_by_node, victim_units
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.dry_run_verdicts import DryRunFinders
from berth.core.scheduling.groups.group_cycle import leaves_of
from berth.core.search.gangs.cycle_types import Leaf
from berth.core.search.gangs.group_search import GroupSearch
from berth.core.search.gangs.group_tree import subtree_of
from berth.core.search.gangs.post_filter import GroupWhatIf
from berth.core.search.nodes.diagnosis import FitError
from berth.core.search.nodes.find_nodes import Found, NodeFinder
from berth.core.search.nodes.relaxed_spread import relaxed_if_due

# Other pods wait, so a search has a time limit. It is three times that of an attempt, because searches are rare, and
# one for a gang of the cluster's size takes all pods off their nodes.
_LONGEST_SEARCH_S: Final = 3.0


class _NoPlan(enum.Enum):
    """The reason why no nodes were found to reserve for a pending job."""

    RESOURCES = enum.auto()
    VICTIMS = enum.auto()
    TIME = enum.auto()
    MEMBERS = enum.auto()  # the required members were created after the last attempt began


class _NoBudgets(Budgets):
    """Ignores all PodDisruptionBudgets, because a pod that finishes by itself is not disrupted."""

    def __init__(self) -> None:
        pass

    def covering(self, pods: MovablePods, ranks: Amounts) -> Coverage:
        del pods, ranks
        return iter(())


class ReservationNodeSearch:
    """Finds the nodes to reserve for a long-waiting job. *ranking* indexes the running pods and their finish times."""

    def __init__(self, core: CoreState, ranking: Ranking, waiting: WaitingJobs) -> None:
        self._core = core
        self._cluster = core.cluster
        self._finders = DryRunFinders(core)
        self._ranking = ranking
        self._waiting = waiting

    def search(self, entry: QueueEntry, stuck: Collection[PodUid], own: NodeReservation | None) -> Plan | None:
        """Return the nodes to reserve for a job and the pods that must finish there, or None if waiting cannot help.

        The result is also None if no pod needs to finish. The *stuck* pods are assumed never to finish. *own* is the
        job's current reservation, whose nodes are kept unless fewer pods must finish elsewhere.

        Raises:
            CycleError, PluginError: a plugin failed.
        """
        with self._dry_run(entry) as finder:
            arguments = set(stuck), set(own.node_names if own else ()), set(self._cluster.nominations.pods())
            found = self._cached(entry, arguments, lambda: self._plan(finder, entry, stuck, own))
        return found if isinstance(found, Plan) and found.blocking_pods else None

    def _plan(
        self, finder: NodeFinder, entry: QueueEntry, stuck: Collection[PodUid], own: NodeReservation | None
    ) -> Plan | _NoPlan:
        plan = self._counted(finder, entry, stuck, own) or self._search_or_stay(finder, entry, stuck, own)
        if isinstance(plan, Plan) and isinstance(entry, GroupEntry):
            return Plan(
                [*plan.members, *padding_pods(self._cluster, entry.root, plan.members, plan.blocking_pods)],
                plan.blocking_pods,
            )
        return plan

    def _counted(
        self, finder: NodeFinder, entry: QueueEntry, stuck: Collection[PodUid], own: NodeReservation | None
    ) -> Plan | None:
        offers = [self._ending_in(own), self._ending()] if own else [self._ending()]
        plans = SlotCountPlanner(self._cluster, finder, self._ranking, offers, stuck)
        if not isinstance(entry, GroupEntry):
            return plans.for_pod(entry.info)
        with self._what_if(finder, entry) as what_if:
            return plans.for_group(what_if) if what_if else None

    def _search_or_stay(
        self, finder: NodeFinder, entry: QueueEntry, stuck: Collection[PodUid], own: NodeReservation | None
    ) -> Plan | _NoPlan:
        """Choose nodes to reserve, keeping the job's current ones (*own*) unless fewer pods must finish elsewhere.

        Moving would waste the free resources that the reservation has accumulated. The search simulates a preemption of
        the pods that can finish by themselves, except the *stuck* ones. If it finds no nodes, it returns the reason.
        """
        reserved_nodes = set(own.node_names if own else ())
        best = self._search(finder, entry, self._ending(), stuck, reserved_nodes)
        if own is None or not isinstance(best, Plan):
            return best
        if reserved_nodes == {member.pod.spec.node_name for member in best.members}:
            return best
        staying = self._search(finder, entry, self._ending_in(own), stuck, reserved_nodes)
        return (
            staying if isinstance(staying, Plan) and 0 < len(staying.blocking_pods) <= len(best.blocking_pods) else best
        )

    def is_hopeless(self, entry: QueueEntry) -> bool:
        """Return True if a job fits neither now nor on empty nodes, even ignoring queue limits and reservations."""
        all_pods = np.ones_like(self._ranking.placed_pods().priorities, dtype=np.bool_)
        nominated = {pod for pod in self._cluster.nominations.pods() if not isinstance(pod.pod, VirtualPod)}
        return self._cached(entry, nominated, lambda: self._without(entry, all_pods)) is _NoPlan.RESOURCES

    def fits_without(self, entry: QueueEntry, pods: Iterable[PodInfo]) -> bool:
        """Return True if a job would fit once the running *pods* are gone, ignoring queue limits and reservations."""
        return isinstance(self._without(entry, self._mask_of([pod.uid for pod in pods])), Plan)

    def _cached(self, entry: QueueEntry, arguments: object, search: Callable[[], Plan | _NoPlan]) -> Plan | _NoPlan:
        if not isinstance(entry, GroupEntry):  # the search for one pod is a single dry run
            return search()
        cluster = self._cluster
        inputs = (
            arguments,
            self._finders.of(entry.profile),
            cluster.watch_version,
            cluster.table.pod_count.tobytes(),  # no watch shows assumed pods
            entry.tried,
            [pod.uid for pod in self._core.queue.needed_pods(entry)],
            dict(quotas_of(cluster).models.tried),
        )
        searches: dict[object, tuple[object, Plan | _NoPlan]] = self._waiting.track(entry).last_searches
        last = searches.get(self)
        if last is None or last[0] != inputs or last[1] is _NoPlan.TIME:
            last = searches[self] = inputs, search()
        return last[1]

    def _without(self, entry: QueueEntry, are_gone: Mask) -> Plan | _NoPlan:
        gone = VictimRanks(may_evict=are_gone, ranks=np.zeros_like(are_gone, dtype=np.int64))
        limits = quotas_of(self._cluster).limits
        with self._dry_run(entry, ignoring=self._cluster.reservations) as finder, limits.without_limits():
            return self._search(finder, entry, gone, (), ())

    @contextmanager
    def _dry_run(self, entry: QueueEntry, ignoring: Iterable[NodeReservation] = ()) -> Iterator[NodeFinder]:
        finder = self._finders.of(entry.profile)
        finder.steps.now = self._core.observer.stopwatch
        with self._cluster.suppose(ignoring=ignoring), self._cluster.what_if(), self._cluster.device_claims.freeing():
            yield finder

    def _search(
        self,
        finder: NodeFinder,
        entry: QueueEntry,
        ending: VictimRanks,
        stuck: Collection[PodUid],
        preferred: Collection[str],
    ) -> Plan | _NoPlan:
        if isinstance(entry, GroupEntry):
            return self._for_group(finder, entry, ending, stuck, preferred)
        return self._for_pod(finder, relaxed_if_due(finder.profile, entry.info), ending, stuck)

    def _for_pod(
        self, finder: NodeFinder, pod: PodInfo, ending: VictimRanks, stuck: Collection[PodUid]
    ) -> Plan | _NoPlan:
        state = CycleState()
        outcome = finder.schedule(state, pod, 0)
        if not isinstance(outcome, FitError):
            return Plan((pod,), ()) if isinstance(outcome, Found) else _NoPlan.RESOURCES
        statuses = finder.statuses(state, pod, outcome)
        rows = statuses.unschedulable_rows()
        found = dry_run_by_node(self._cluster, self._ranking, ending, statuses, _NoBudgets(), rows, stuck)
        if not len(found.candidates):
            return _NoPlan.RESOURCES
        node = pick_candidate(found, found.candidates)
        return Plan((pod.on(self._cluster.table.name(found.ranked.rows.item(node))),), found.victims(node))

    def _for_group(
        self,
        finder: NodeFinder,
        entry: GroupEntry,
        ending: VictimRanks,
        stuck: Collection[PodUid],
        preferred: Collection[str],
    ) -> Plan | _NoPlan:
        cluster = self._cluster
        rows = [row for row in map(cluster.table.row_of, preferred) if row is not None]
        with self._what_if(finder, entry) as what_if:
            if what_if is None:
                return _NoPlan.MEMBERS
            own = frozenset(what_if.leaves)  # their running members wait for the others
            units = victim_units(cluster, self._ranking, ending, own, protected=stuck)
            if not len(units.ranked.pods):
                return _NoPlan.VICTIMS
            victims = VictimSearch(cluster, what_if, units, _NoBudgets(), rows)
            plan = victims.search(like_upstream=False, most_domains=COMPARED_DOMAINS)
            if not isinstance(plan, VictimPlan):
                return _NoPlan.TIME if victims.must_stop() else _NoPlan.RESOURCES
        return Plan(plan.members, [pod for unit in plan.units for pod in unit.pods])

    @contextmanager
    def _what_if(self, finder: NodeFinder, entry: GroupEntry) -> Iterator[GroupWhatIf | None]:
        """Yield a placement simulation for the members that a group needs to start, or None if there are none."""
        cluster = self._cluster
        leaves = {leaf.group.key: leaf for leaf in _needed_leaves(self._core, entry)}
        tree = subtree_of(cluster.groups, entry.root, leaves)
        if not tree.whole.members:
            yield None
            return
        with GroupSearch(finder, cluster, tree.whole.members, 0) as search:
            search.greedy.begin_what_ifs(_LONGEST_SEARCH_S)
            yield GroupWhatIf(search, cluster.groups, entry.root, tree.untried(), None, None)

    def _ending(self) -> VictimRanks:
        """Return the running pods that a reservation can wait for, such as those of Jobs but not of Deployments.

        They are marked as victims of equal rank, because the search for nodes simulates a preemption.
        """
        pods = self._ranking.placed_pods()
        return VictimRanks(may_evict=~np.isnan(pods.facts[0]), ranks=np.zeros_like(pods.priorities))

    def _ending_in(self, reservation: NodeReservation) -> VictimRanks:
        """Return the running pods that a job can wait for without moving its *reservation* to other nodes.

        These are the pods that can finish by themselves, and that run on the reserved nodes or are already waited for.
        They are marked as victims, because the search for nodes simulates a preemption.
        """
        table = self._cluster.table
        rows = (row for row in map(table.row_of, set(reservation.node_names)) if row is not None)
        uids = [*(uid for row in rows for uid in table.pods(row)), *(pod.uid for pod in reservation.blocking_pods)]
        ending = self._ending()
        return VictimRanks(may_evict=ending.may_evict & self._mask_of(uids), ranks=ending.ranks)

    def _mask_of(self, uids: Sequence[PodUid]) -> Mask:
        mask = np.zeros_like(self._ranking.placed_pods().priorities, dtype=np.bool_)
        cells = self._ranking.cells_of(uids)
        mask.put(cells[cells >= 0], True)
        return mask


def _needed_leaves(core: CoreState, entry: GroupEntry) -> list[Leaf]:
    """Return the leaf PodGroups of a pending group, each with only the members that must start together."""
    needed = {pod.uid for pod in core.queue.needed_pods(entry)}
    return [
        replace(leaf, members=tuple(pod for pod in leaf.members if pod.uid in needed))
        for leaf in leaves_of(core, entry)
    ]


def is_waiting_gang(core: CoreState, entry: GroupEntry) -> bool:
    """Return True if a pending group is or contains a gang that has fewer scheduled pods than its minimum."""
    short = (leaf for leaf in leaves_of(core, entry) if leaf.members and leaf.missing)
    return any(entry.root.spec.is_gang or leaf.group.spec.is_gang for leaf in short)
