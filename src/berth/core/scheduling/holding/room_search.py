"""`RoomSearch`: finds the nodes on which a gang or a pod lacks least, if running pods end by themselves.

For example, a gang needs two whole nodes. n1 runs three pods of Jobs, n2 one, n3 two, and n4 one pod of a Deployment.
That one never ends, so the gang gets n2 and n3, and awaits three pods.

This is the search of preemption, with the pods that may end as its victims. So it follows all filters and topology
domains, and has the same limits. It runs as a question: nothing is evicted, and no later decision depends on it.

A hold asks again and again. While nothing changes, the earlier plan is the answer. A costly search for a gang is
followed by a pause, in which its plan is only checked. The pause ends early if the plan fails, or if a member could
start on another node.
"""

import math
from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from berth.api.log_record import muted
from berth.api.meta import PodUid
from berth.api.policy import PodDisruptionBudget
from berth.core.cluster.columns import Amounts, Indices
from berth.core.cluster.node_view import MovablePods
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.preemption_policy import VictimRanks
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.preemption.dry_run import Budgets
from berth.core.framework.preemption.group_reprieve import Removal, VictimUnit, reprieve
from berth.core.framework.preemption.group_victims import VictimPlan, VictimSearch
from berth.core.framework.preemption.pick_node import pick_candidate
from berth.core.framework.preemption.ranking import Ranking
from berth.core.framework.preemption.victim_units import dry_run_by_node, victim_units
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.groups.group_entries import GroupEntry
from berth.core.scheduling.asking.verdicts import QuestionFinders
from berth.core.scheduling.assembly import Parts
from berth.core.scheduling.groups.decision import Leaf
from berth.core.scheduling.groups.group_cycle import leaves_of
from berth.core.scheduling.groups.group_search import GroupSearch
from berth.core.scheduling.groups.group_tree import subtree_of
from berth.core.scheduling.groups.post_filter import GroupWhatIf
from berth.core.scheduling.holding.fillers import fillers
from berth.core.scheduling.holding.life_cycle import Plan
from berth.core.scheduling.nodes.diagnosis import FitError
from berth.core.scheduling.nodes.find_nodes import NodeFinder

# Other pods wait, so a search has a time limit. It is three times that of an attempt, because searches are rare, and
# one for a gang of the cluster's size takes all pods off their nodes.
_LONGEST_SEARCH_S: Final = 3.0
_CHEAP_STEPS: Final = 30  # a check of its plan would cost nearly as much as so short a search
_PAUSE_S_PER_STEP: Final = 10.0  # beyond these; the searches of a hundred holds then take less than 1% of a core
_LONGEST_PAUSE_S: Final = 600.0  # a better plan is found well before a hold without progress is given up


class _Victims(NamedTuple):
    """A gang's plan.

    Attributes:
        beside: the other pods on the nodes of the *units*. If one of them ends, fewer units may suffice.
        slots_elsewhere: the members that fitted on other nodes when the plan was found.
        search_at_s: the end of the pause.
    """

    members: Sequence[PodInfo]
    units: Sequence[VictimUnit]
    beside: set[PodUid]
    slots_elsewhere: int
    search_at_s: float


class _Last(NamedTuple):
    """The last plan of an entry. It *is_searched* for these *inputs*, or else was only checked."""

    plan: Plan
    victims: _Victims | None = None
    is_searched: bool = True
    inputs: object = None

    @property
    def valid_until_s(self) -> float:
        """Until then, a search with the same inputs returns this plan."""
        if self.inputs is None:
            return 0.0
        return math.inf if self.is_searched or self.victims is None else self.victims.search_at_s


class _NoBudgets(Budgets):
    """Covers no pod, because a pod that ends by itself is not disrupted."""

    def __init__(self) -> None:
        pass

    def covering(self, pods: MovablePods, ranks: Amounts) -> Iterator[tuple[PodDisruptionBudget, Indices]]:
        del pods, ranks
        return iter(())


class RoomSearch:
    """Searches for all profiles. The *ranking* is that of `LifeCycle`."""

    def __init__(self, parts: Parts, ranking: Ranking) -> None:
        self._parts = parts
        self._cluster = parts.cluster
        self._finders = QuestionFinders(parts)
        self._ranking = ranking
        self._last: dict[str, _Last] = {}  # by entry

    def search(
        self, entry: QueueEntry, stuck: Collection[PodUid], preferred: Collection[str], *, may_keep: bool
    ) -> Plan | None:
        """Return a plan for an entry that has just failed, or None if the end of pods cannot help.

        The plan awaits none of the *stuck* pods. The *preferred* nodes are searched in any case. With *may_keep*, the
        entry has a hold, whose plan may only be checked.

        Raises:
            CycleError, PluginError: a plugin failed.
        """
        last = self._last.pop(entry.key, None)
        held = self._parts.queue.held_room
        self._last = {key: each for key, each in self._last.items() if held.of(key)}
        inputs = self._inputs(entry, stuck)
        if last is None or not may_keep:
            found = self._search(entry, stuck, preferred, None)
        elif self._parts.tasks.now_s < last.valid_until_s and inputs == last.inputs:
            found = last
        else:
            found = self._search(entry, stuck, preferred, last.victims)
        if found is None:
            return None
        self._last[entry.key] = found._replace(inputs=inputs)
        return found.plan

    def valid_until_s(self, entry: QueueEntry) -> float:
        """Return the time until which the plan that was just found stays the answer, if nothing changes."""
        return self._last[entry.key].valid_until_s

    def _inputs(self, entry: QueueEntry, stuck: Collection[PodUid]) -> object:
        """Return all that a search reads, or None if time alone may change its result.

        A binding may time out, and so may a claim's devices. Held quota goes by past use, `minResources` by minimum run
        times, and a user's plugin by anything. One that only scores cannot make a plan fail.
        """
        cluster = self._cluster
        profile = self._parts.profiles.by_name[entry.profile]
        groups = cluster.groups.leaves(entry.root) if isinstance(entry, GroupEntry) else ()
        if (
            cluster.has_assumed_pods
            or cluster.held_quota.by_queue
            or any(profile.traits[it.name].is_users for it in (*profile.pre_filter, *profile.filter, *profile.reserve))
            or any(group.spec.min_resources for group in groups)
            or any(member.pod.spec.resource_claims for member in entry.members)
        ):
            return None
        nominations = cluster.nominations
        nominated = {each.uid: (each.pod, nominations.node_of(each.uid)) for each in nominations.pods()}
        return cluster.objects_seen, self._finders.of(entry.profile), _own_inputs(entry), nominated, set(stuck)

    def _is_time(self, victims: _Victims | None) -> bool:
        return victims is None or self._parts.tasks.now_s >= victims.search_at_s

    def _search(
        self, entry: QueueEntry, stuck: Collection[PodUid], preferred: Collection[str], earlier: _Victims | None
    ) -> _Last | None:
        finder = self._finders.of(entry.profile)
        finder.steps.now = self._parts.observer.stopwatch
        with self._cluster.question(), self._cluster.device_claims.freeing(), muted():
            if isinstance(entry, GroupEntry):
                return self._for_group(finder, entry, stuck, preferred, None if self._is_time(earlier) else earlier)
            plan = self._for_pod(finder, entry.info, stuck)
            return plan and _Last(plan)

    def _for_pod(self, finder: NodeFinder, pod: PodInfo, stuck: Collection[PodUid]) -> Plan | None:
        state = CycleState()
        outcome = finder.schedule(state, pod, 0)
        if not isinstance(outcome, FitError):
            return None
        statuses = finder.statuses(state, pod, outcome)
        rows = statuses.unschedulable_rows()
        found = dry_run_by_node(self._cluster, self._ranking, self._ending(), statuses, _NoBudgets(), rows, stuck)
        if not len(found.candidates):
            return None
        node = pick_candidate(found, found.candidates)
        return Plan((pod.on(self._cluster.table.name(found.ranked.rows.item(node))),), found.victims(node))

    def _for_group(
        self,
        finder: NodeFinder,
        entry: GroupEntry,
        stuck: Collection[PodUid],
        preferred: Collection[str],
        earlier: _Victims | None,
    ) -> _Last | None:
        cluster = self._cluster
        leaves = {leaf.group.key: leaf for leaf in _needed_leaves(self._parts, entry)}
        tree = subtree_of(cluster.groups, entry.root, leaves)
        with GroupSearch(finder, cluster, tree.whole.members, 0) as search:
            search.greedy.renew_time(_LONGEST_SEARCH_S)
            what_if = GroupWhatIf(search, cluster.groups, entry.root, tree.untried(), None, None)
            kept = earlier and self._checked(what_if, earlier, stuck)
            victims = kept or self._best(what_if, stuck, preferred)
        if victims is None:
            return None
        awaited = [pod for unit in victims.units for pod in unit.pods]
        members = [*victims.members, *fillers(cluster, entry.root, victims.members, awaited)]
        return _Last(Plan(members, awaited), victims, is_searched=kept is None)

    def _best(self, what_if: GroupWhatIf, stuck: Collection[PodUid], preferred: Collection[str]) -> _Victims | None:
        cluster = self._cluster
        own = frozenset(what_if.leaves)  # their running members wait for the others
        units = victim_units(cluster, self._ranking, self._ending(), own, protected=stuck)
        if not len(units.ranked.pods):
            return None
        rows = [row for row in map(cluster.table.row_of, preferred) if row is not None]
        plan = VictimSearch(cluster, what_if, units, _NoBudgets(), rows).search(like_upstream=False)
        if not isinstance(plan, VictimPlan) or not plan.units:
            return None
        pause_s = min((what_if.steps - _CHEAP_STEPS) * _PAUSE_S_PER_STEP, _LONGEST_PAUSE_S)
        elsewhere = self._slots_elsewhere(what_if, plan.members) if pause_s > 0 else 0
        return _Victims(
            plan.members, plan.units, self._beside(plan.units), elsewhere, self._parts.tasks.now_s + pause_s
        )

    def _checked(self, what_if: GroupWhatIf, earlier: _Victims, stuck: Collection[PodUid]) -> _Victims | None:
        """Return an earlier plan without the pods that have ended. None if it fails, or room elsewhere is free."""
        cluster = self._cluster
        units = []
        for unit in earlier.units:
            placed = filter(None, (cluster.placed(each.uid) for each in unit.pods if each.uid not in stuck))
            if pods := [each.info for each in placed]:
                units.append(replace(unit, pods=pods))
        if not units or self._slots_elsewhere(what_if, earlier.members) > earlier.slots_elsewhere:
            return None
        greedy = what_if.search.greedy
        greedy.planned = {each.uid: each.pod.spec.node_name for each in earlier.members}
        with Removal(cluster, what_if) as removal:
            removal.take(units)
            fit = what_if.place(cluster.table.live_rows())
            is_as_before = fit.status.ok and {it.uid: it.pod.spec.node_name for it in fit.members} == greedy.planned
            if not is_as_before:
                needed = None
            elif all(map(cluster.placed, earlier.beside)):
                needed = units
            else:
                needed = reprieve(removal, what_if, units, fit)
        greedy.planned = {}
        return earlier._replace(members=fit.members, units=needed, beside=self._beside(needed)) if needed else None

    def _beside(self, units: Sequence[VictimUnit]) -> set[PodUid]:
        table = self._cluster.table
        awaited = {pod.uid: table.row_of(pod.pod.spec.node_name) for unit in units for pod in unit.pods}
        return {uid for row in set(awaited.values()) if row is not None for uid in table.pods(row)} - awaited.keys()

    def _slots_elsewhere(self, what_if: GroupWhatIf, members: Sequence[PodInfo]) -> int:
        table = self._cluster.table
        is_other = table.live.copy()
        is_other[[row for each in members if (row := table.row_of(each.pod.spec.node_name)) is not None]] = False
        return what_if.most(np.flatnonzero(is_other)) if is_other.any() else 0

    def _ending(self) -> VictimRanks:
        """Offer the pods that may end as victims, all of one rank."""
        pods = self._ranking.placed_pods()
        return VictimRanks(may_evict=~np.isnan(pods.facts[0]), ranks=np.zeros_like(pods.priorities))


def _own_inputs(entry: QueueEntry) -> object:
    if isinstance(entry, GroupEntry):
        return entry.tried
    return entry.uid, entry.pod.spec, entry.pod.metadata.labels, entry.pod.metadata.annotations


def _needed_leaves(parts: Parts, entry: GroupEntry) -> list[Leaf]:
    """Return the PodGroups of an entry, each with only its needed members."""
    needed = {pod.uid for pod in parts.queue.needed_pods(entry)}
    return [
        replace(it, members=tuple(pod for pod in it.members if pod.uid in needed)) for it in leaves_of(parts, entry)
    ]


def is_waiting_gang(parts: Parts, entry: GroupEntry) -> bool:
    """Return True if the entry is or has a gang that lacks its minimum. Other members wait like single pods."""
    short = (it for it in leaves_of(parts, entry) if it.members and it.missing)
    return any(entry.root.spec.is_gang or each.group.spec.is_gang for each in short)
