"""Searches for the fewest moves of running pods that make room for a pending pod or gang.

Example: a pod needs 3 CPUs, and two nodes have 2 CPUs free each. The first candidate plan taints node-1, and evicts a
pod of 1 CPU from it. In the simulation, the replacement goes to node-2 and the pending pod to node-1, so the plan is
accepted. If the replacement found no node, the next candidate would be tried.

The first candidates are built greedily. In a small cluster, an exhaustive search for shorter plans follows.

A plan never swaps two pods, and never moves a pod to make room for another moved pod.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from functools import partial
from math import inf
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, merge_patch, section
from berth.api.pod import Pod
from berth.api.requests import CPU, MEMORY
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import Preemptor
from berth.core.cluster.table.slots import free_amounts
from berth.core.cluster.topology.tree import by_domain
from berth.core.framework.preemption.victim_units import evictable
from berth.core.plugins.taint_toleration import has_untolerated_taint
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.batch.network_facts import hard_limits, topology_scores
from berth.tools.remedies.edits import in_custom_group, with_spec, with_toleration
from berth.tools.remedies.moves.eviction_sets import SMALL_CLUSTER, EvictionSet, EvictionSetFinder, kind_of, node_of
from berth.tools.remedies.moves.exhaustive_search import ExhaustiveMoveSearch
from berth.tools.remedies.moves.move_plan import MovePlan, PlannedPod
from berth.tools.remedies.moves.plan_dry_run import (
    PlanError,
    PreemptingPlanError,
    copies_of,
    dry_run_plan,
    stored,
    taint_node,
    with_moves,
)
from berth.tools.remedies.moves.relaxed_max_skew import counted_by_spread, extra_skews, with_extra_skew
from berth.tools.remedies.moves.unmovable_pods import manifest_in

_MOST_DRY_RUNS: Final = 64  # failed plans that end the greedy search; each is a whole simulation
_MOST_ORDERS: Final = 128  # simulations in the exhaustive search; n moves have n! orders
_FEW_PODS: Final = 8  # up to this many pods get several greedy runs, as one may take a node that a replacement needs
_MOST_DOMAINS: Final = 16  # topology domains, by most free resources; each gets its own candidate plans
_MARK: Final = "domain-of-this-draft"  # a simulation-only label; the nodes of a HyperNode may have none in common
_STARTS: Final = 3  # greedy runs for few pods; each builds a whole candidate plan


class _CandidatePlan(NamedTuple):
    nodes: tuple[str, ...]
    eviction_sets: tuple[EvictionSet, ...]
    places_all: bool = True


class _Domain(NamedTuple):
    """A topology domain, such as one rack, in which the search tries to make room for a gang.

    *selector* is a node selector for the domain. If the domain's nodes may have no label in common, *nodes* lists them,
    and the simulation gives them the selector's labels first.
    """

    selector: dict[str, str]
    nodes: tuple[str, ...] = ()


class DefragmentationSearch:
    """Searches for moves of running pods that make room for pending pods, and leaves the simulated cluster unchanged.

    Attributes:
        is_cut_short: True if the last search reached a time or size limit without a plan.
        staying: by pod, the reason why the last search could not move it.
        failure: the reason why the last simulated plan failed.
        met_preemption: True if a plan of the last search failed because it caused a preemption.
    """

    def __init__(self, world: SimulatedCluster, is_late: Callable[[], bool]) -> None:
        self._world = world
        self._is_late = is_late
        self.is_cut_short = False
        self.staying = dict[str, str]()
        self.failure = ""
        self.met_preemption = False

    def plan_for(self, pod: Pod, count: int = 1, most_moves: float = inf) -> MovePlan | None:
        """Return a verified plan of pod moves that makes room for the pod's gang, or for *count* pods like *pod*.

        The plan has at most *most_moves* moves, and none if the pods fit already. Returns None if no plan is found, or
        if the pod has scheduling gates or an unknown scheduler.
        """
        world = self._world
        self.is_cut_short = False
        self.failure = ""
        self.met_preemption = False
        if pod.spec.scheduler_name not in world.scheduler.profiles or pod.spec.scheduling_gates:
            return None
        pods = [
            PlannedPod(member.metadata.namespace, member.metadata.name, member.uid)
            for member in self._with_others(pod, count)
        ]
        goal = MovePlan(pods=tuple(pods), copies=max(count - len(pods), 0))
        finder = EvictionSetFinder(world, goal, self._is_late)
        best = None
        self.staying = finder.staying
        for extra_skew in extra_skews(pod):
            if extra_skew <= most_moves and (plan := self._first_plan(pod, goal, finder, extra_skew, most_moves)):
                best = plan
                most_moves = len(plan.moves) - 1
        may_have_shorter_plan = most_moves > 0 and count == 1 and not pod.spec.node_name
        if may_have_shorter_plan and len(world.cluster.table) <= SMALL_CLUSTER:
            best = self._shortest_of_all(pod, goal, finder, most_moves) or best
        self.is_cut_short = best is None and (self.is_cut_short or self._is_late())
        return best

    def fits_in_sum(self, pod: Pod, count: int) -> bool:
        """Return True if the total free CPU and memory of the usable nodes cover the pod's gang, or *count* such pods.

        This is a cheap precondition for `plan_for`: moves only redistribute free resources.
        """
        pods = self._with_others(pod, count)
        pods += [pod] * (count - len(pods))
        cluster = self._world.cluster
        rows = _open_rows(cluster, pods)
        lacking = Counter[str]()
        for waiting in (each for each in pods if not each.spec.node_name):
            lacking.update(cluster.info(waiting).asked)
        for placed in (each.info for each in cluster.placed_pods() if each.info.pod.metadata.deletion_timestamp):
            lacking.subtract(placed.taken)
        return all(lacking[name] <= free_amounts(cluster.table, name, rows).sum() for name in (CPU, MEMORY))

    def _shortest_of_all(
        self, pod: Pod, goal: MovePlan, finder: EvictionSetFinder, most_moves: float
    ) -> MovePlan | None:
        candidates = ExhaustiveMoveSearch(self._world, pod, goal.size, finder, self._is_late)
        tried = 0
        dead_ends = defaultdict[Hashable, set[Hashable]](set)  # by tainted nodes: the first moves of failed plans
        for tainted, moved in candidates.up_to(most_moves):
            for order in _orders(moved, dead_ends[tainted]):
                if tried == _MOST_ORDERS or self._is_late():
                    self.is_cut_short = True
                    return None
                tried += 1
                plan = with_moves(replace(goal, nodes=tainted), order)
                try:
                    verified = dry_run_plan(self._world, plan, with_budgets=True)
                except PlanError as error:
                    self._note(error)
                    if error.move:
                        dead_ends[tainted].add(kind_of(order[: plan.moves.index(error.move) + 1]))
                    continue
                if all(each.to in tainted for each in verified.pods):
                    return verified
        self.is_cut_short |= candidates.is_cut_short
        return None

    def _note(self, error: PlanError) -> None:
        self.failure = str(error)
        self.met_preemption |= isinstance(error, PreemptingPlanError)

    def _first_plan(
        self, pod: Pod, goal: MovePlan, finder: EvictionSetFinder, extra_skew: int, most_moves: float
    ) -> MovePlan | None:
        failed = set[Hashable]()
        for tried, candidate in enumerate(self._candidates(pod, goal, finder, failed, extra_skew)):
            if tried == _MOST_DRY_RUNS or self._is_late():
                self.is_cut_short = True
                return None
            moved = sorted((info for each in candidate.eviction_sets for info in each), key=finder.size, reverse=True)
            blamed = candidate.eviction_sets
            try:
                is_worth_simulating = len(moved) <= most_moves and (
                    not extra_skew or counted_by_spread(pod, moved) >= extra_skew
                )
                if is_worth_simulating:
                    return self._dry_run_plan(replace(goal, nodes=candidate.nodes if moved else ()), moved, pod)
            except PlanError as error:
                self._note(error)
                blamed = (
                    tuple(evicted for evicted in blamed if error.move and node_of(evicted) == error.move.source)
                    or blamed
                )
            failed.update(map(kind_of, blamed[-1:]))
        return None

    def _dry_run_plan(self, plan: MovePlan, moved: Sequence[PodInfo], waiting: Pod) -> MovePlan:
        """Simulate the *plan* with the pods *moved*, and return the plan with the resulting nodes.

        If the moves cause a preemption, retry in another order: first move the pods that the pending pod *waiting*
        could preempt.
        """
        try:
            return dry_run_plan(self._world, with_moves(plan, moved), with_budgets=True)
        except PreemptingPlanError:
            cluster = self._world.cluster
            victims = {each.uid for each in evictable(cluster, Preemptor.of(cluster.info(waiting)), moved)}
            if (reordered := sorted(moved, key=lambda each: each.uid not in victims)) == moved:
                raise
            return dry_run_plan(self._world, with_moves(plan, reordered), with_budgets=True)

    def _with_others(self, pod: Pod, count: int) -> list[Pod]:
        """Return the pods to make room for, starting with *pod*.

        For a member of a pod group, the others are the pending members that the gang needs to reach its minimum.
        Otherwise they are pending pods of the same controller, up to *count* pods in total.
        """
        groups = self._world.cluster.groups
        group = self._world.cluster.group_of(pod)
        owner = pod.metadata.controller_uid
        others = [each for each in self._world.waiting() if each.uid != pod.uid]
        if group is None:
            return [pod, *(each for each in others if owner and each.metadata.controller_uid == owner)][:count]
        top = next((each for each in reversed(groups.ancestry(group)) if each.spec.is_gang), group)
        members = [pod]
        for leaf in groups.leaves(top):
            members += [each for each in others if each.uid in leaf.pending][: max(leaf.missing - (leaf is group), 0)]
        return members

    def _candidates(
        self, pod: Pod, goal: MovePlan, finder: EvictionSetFinder, failed: set[Hashable], extra_skew: int
    ) -> Iterator[_CandidatePlan]:
        """Yield untested move plans, built greedily, that may make room for the pending pods of *goal*.

        *failed* has the keys of eviction sets (pods to move off one node) that did not work. The caller adds to it
        between results, so that later plans for several pods avoid those sets. *extra_skew* is added to each `maxSkew`
        while planning, because a moved pod may even out the spread.
        """
        is_member = self._world.cluster.group_of(pod) is not None
        is_single = goal.size == 1 and not is_member
        is_pending_group = is_member and not goal.copies and not pod.spec.node_name
        if is_single or is_pending_group:
            attempt = None if pod.spec.node_name else self._world.scheduler.dry_runs().attempt(pod)
            needs_no_moves = attempt is None or attempt.node_name or attempt.nominated
            if needs_no_moves:
                yield _CandidatePlan((), ())
                return
        if is_single:
            looser = decoded(with_extra_skew(manifest_in(self._world, pod), extra_skew), Pod) if extra_skew else pod
            yield from (_CandidatePlan((node_of(each),), (each,)) for each in finder.of(looser))
            return
        domains = self._domains(pod)
        while domains:
            candidates = [
                (candidate, domain)
                for domain in domains
                if (candidate := self._shortest(goal, domain, finder, failed, extra_skew))
            ]
            yield from sorted((candidate for candidate, _ in candidates), key=_count_moves)
            domains = [domain for candidate, domain in candidates if candidate.eviction_sets]

    def _domains(self, pod: Pod) -> list[_Domain]:
        """Return the topology domains, such as racks, in which to try to make room for the gang of *pod*.

        Without a required topology, the result is one domain that covers all nodes. The topology requirements of
        subgroups are ignored.
        """
        dry_runs = self._world.scheduler.dry_runs()
        level = hard_limits(dry_runs, pod).of_gang
        if level and (domain_scores := topology_scores(dry_runs, pod)) is not None:
            table = self._world.cluster.table
            allowed = by_domain(level.codes, np.flatnonzero(domain_scores >= 0))
            best = sorted(allowed, key=lambda code: -domain_scores[allowed[code]].max())
            self.is_cut_short |= len(best) > _MOST_DOMAINS
            return [
                _Domain({_MARK: str(code)}, tuple(map(table.name, allowed[code].tolist())))
                for code in best[:_MOST_DOMAINS]
            ]
        groups = self._world.cluster.groups
        group = self._world.cluster.group_of(pod)
        keys = (
            [ancestor.spec.topology_key for ancestor in groups.ancestry(group) if ancestor.spec.topology_key]
            if group
            else []
        )
        if not keys:
            return [_Domain({})]
        values = {section(each["metadata"], "labels").get(keys[-1], "") for each in self._world.all("Node")}
        return [_Domain({keys[-1]: each}) for each in sorted(values) if each]

    def _shortest(
        self, goal: MovePlan, domain: _Domain, finder: EvictionSetFinder, failed: set[Hashable], extra_skew: int
    ) -> _CandidatePlan | None:
        """Return the plan with the fewest moves from a few greedy attempts to fit the pods of *goal* into *domain*.

        Each attempt starts with another eviction set (pods to move off one node): the cheapest set for one pod may be
        worse than a set that makes room for several. The sets in *failed* are avoided, and *extra_skew* is added to
        each `maxSkew`. Returns None if no attempt places all pods.
        """
        candidates = list[_CandidatePlan]()
        avoided = set(failed)
        for _ in range(_STARTS if goal.size <= _FEW_PODS else 1):
            candidates.append(candidate := self._one_by_one(goal, domain, finder, avoided, extra_skew))
            is_final = not candidate.eviction_sets or (candidate.places_all and len(candidate.eviction_sets) == 1)
            if is_final:
                break
            avoided.add(kind_of(candidate.eviction_sets[0]))
        return min((each for each in candidates if each.places_all), key=_count_moves, default=None)

    def _one_by_one(
        self, goal: MovePlan, domain: _Domain, finder: EvictionSetFinder, failed: set[Hashable], extra_skew: int
    ) -> _CandidatePlan:
        """Build an untested move plan: schedule the pods of *goal* one by one, and evict others when one does not fit.

        The pods are confined to the topology *domain*, and *extra_skew* is added to each `maxSkew`. *failed* has the
        keys of sets of pods not to evict. If a pod finds no node or time runs out, the result's `places_all` is False.
        """
        world = self._world
        nodes = dict[str, None]()
        chosen = list[EvictionSet]()
        waiting = [obj for each in goal.pods if not (obj := stored(world, each))["spec"].get("nodeName")]
        with world.trial():
            for name in domain.nodes:
                world.put(merge_patch(world.get("Node", "", name) or {}, {"metadata": {"labels": domain.selector}}))
            for obj in (*waiting, *copies_of(world, goal)):
                if self._is_late():
                    return _CandidatePlan((), (), places_all=False)
                alone = with_extra_skew(self._alone(obj, domain.selector), extra_skew)
                pod, node = self._schedule(with_toleration(alone, goal.hold))
                if not node and (
                    eviction_set := next((option for option in finder.of(pod) if kind_of(option) not in failed), None)
                ):
                    chosen.append(eviction_set)
                    taint_node(world, node_of(eviction_set), goal.hold)
                    for each in eviction_set:
                        world.remove(manifest_in(world, each.pod))
                    node = self._schedule(manifest_in(world, pod))[1] and node_of(eviction_set)
                if not node:
                    return _CandidatePlan(tuple(nodes), tuple(chosen), places_all=False)
                taint_node(world, node, goal.hold)
                nodes[node] = None
        return _CandidatePlan(tuple(nodes), tuple(chosen))

    def _alone(self, obj: JsonObject, selector: dict[str, str]) -> JsonObject:
        group = self._world.cluster.group_of(decoded(obj, Pod))
        if group and group.form.is_custom:
            obj = in_custom_group(obj, group.form, None)
        return with_spec(obj, {"schedulingGroup": None, "preemptionPolicy": "Never", "nodeSelector": selector})

    def _schedule(self, obj: JsonObject) -> tuple[Pod, str]:
        """Store and schedule a pod. Return the pod with its generated claims, and its node or an empty string."""
        pod = decoded(self._world.put(obj), Pod)
        self._world.schedule()
        placed = self._world.cluster.placed(pod.uid)
        return self._world.pod(pod.key) or pod, placed.node_name if placed else ""


def _count_moves(candidate: _CandidatePlan) -> int:
    return sum(map(len, candidate.eviction_sets))


def _orders(left: EvictionSet, dead_ends: set[Hashable], first: EvictionSet = ()) -> Iterator[EvictionSet]:
    """Yield each distinct order in which to evict the pods in *left*, after the already ordered pods in *first*.

    *dead_ends* has the keys of eviction sequences that have failed. Orders that begin with one of them are skipped. The
    caller may add to *dead_ends* between two results.
    """
    if not left:
        yield first
    for each in {kind_of((info,)): info for info in left}.values():
        start = *first, each
        if any(kind_of(start[: length + 1]) in dead_ends for length in range(len(start))):
            continue
        yield from _orders(tuple(info for info in left if info is not each), dead_ends, start)


def _open_rows(cluster: ClusterView, pods: Sequence[Pod]) -> Rows:
    """Return the node table indexes of the nodes whose free resources could help the pending *pods*, going by taints.

    A node counts if one of the *pods* tolerates its taints. It also counts if a pod on a counted node tolerates them,
    because that pod could move there. DaemonSet pods cannot move, and are ignored.
    """
    table = cluster.table
    rows = table.live_rows()
    is_open = np.zeros(len(table.live), dtype=np.bool_)
    seen = set[Hashable]()
    infos = list(map(cluster.info, pods))
    while infos := list(
        {info.pod.spec.tolerations: info for info in infos if info.pod.spec.tolerations not in seen}.values()
    ):
        for each in infos:
            seen.add(each.pod.spec.tolerations)
            rejects = partial(has_untolerated_taint, each.tolerations, comparison_operators=True)
            is_open[rows] |= ~table.taints.mask(rejects, rows)
        there = (pod for row in rows[is_open[rows]].tolist() for pod in table.pods(row).values())
        infos = [] if is_open[rows].all() else [each for each in there if not each.pod.metadata.is_of_daemon_set]
    return rows[is_open[rows]]
