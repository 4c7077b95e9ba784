"""Searches for the smallest node counts that fit the workloads, by simulating each candidate count.

Example: ten pods of 1500m, on nodes of 4 CPUs. The total requests need four nodes, but each node fits only two pods, so
five are needed, and six to survive a node failure. A count is too small if adding empty nodes to each zone lets a
pending pod be scheduled. Pods that stay pending even then are reported separately.

A count is reported if it is enough and the count below it is not. A still smaller count may be enough by luck. A count
needs no simulation if its nodes have less than the pods request in total, of a resource that the scheduler enforces.
Nor does a count that survives a failure wherever the scheduler puts the pods, which `SpareResources` proves.
"""

import math
from collections.abc import Callable, Iterator
from functools import cache, lru_cache, partial
from typing import Final

from msgspec.structs import replace

from berth.core.config.effective import EffectiveConfig
from berth.simulated.worlds.snapshot import InputError, Snapshot, title_of
from berth.tools.explain.formatting import counted, listed
from berth.tools.explain.kinds import CauseKind
from berth.tools.remedies.edits import pod_spec
from berth.tools.simulate.flag_values import Order
from berth.tools.simulate.missing_pods import suspended_jobs
from berth.tools.simulate.scenario import Scenario
from berth.tools.simulate.scenario_run import ScenarioRun
from berth.tools.simulate.sizing.attempts import Attempt, Outcome, worst_of_each
from berth.tools.simulate.sizing.flag_suggestions import label_flags, unplaceable
from berth.tools.simulate.sizing.initial_estimate import first_guess, least
from berth.tools.simulate.sizing.new_cluster import NodeShape
from berth.tools.simulate.sizing.node_failures import Failure
from berth.tools.simulate.sizing.precreated_pods import Prepared, prepare
from berth.tools.simulate.sizing.results import TWO_PER_ZONE, Sizing, Survival, no_requests_note
from berth.tools.simulate.sizing.search_progress import SearchProgress

_MOST_RUNS: Final = 5  # with few pods, one lucky tie-break can save a node
_PODS_IN_ALL_RUNS: Final = 100  # with many pods, luck evens out, and runs are costly
_CACHED_ATTEMPTS: Final = 6  # enough for all seeds of one node count; each attempt has a whole cluster in memory
_OVERSIZE_FACTOR: Final = 4  # with this many times the nodes, a pod should fit next to its affinity target
# Causes that emptier nodes may fix.
_CROWDED: Final[tuple[CauseKind, ...]] = ("full", "pieces", "combination", "pod-limit", "affinity")
_BY_FORCE: Final = (
    "A StatefulSet replaces a pod of a failed node only after you force-delete the pod, or delete the node. "
    "The counts assume that you do."
)


class SizeSearch:
    """The search for the number of nodes that the workloads of *snapshot* need. The snapshot must have no nodes.

    *on_try* gets the present step, and the estimated share of the work that is done. Without *explains_all*,
    `Survival.one_fewer` is filled only if a failure needs more nodes than it removes, which may save a simulation.
    Raises `InputError` and `ConfigError`.
    """

    def __init__(
        self,
        snapshot: Snapshot,
        effective: EffectiveConfig,
        scenario: Scenario,
        shape: NodeShape,
        *,
        max_nodes: int,
        explains_all: bool,
        on_try: Callable[[str, float], None],
    ) -> None:
        self._snapshot = snapshot
        self._effective = effective
        self._scenario = scenario
        self._shape = shape
        self._max_nodes = max_nodes
        self._explains_all = explains_all
        self._progress = SearchProgress(on_try, has_zones=len(shape.zones) > 1)
        self._attempt = lru_cache(_CACHED_ATTEMPTS)(self._simulate)
        self._outcome = cache(self._evaluate)
        self._is_ample = cache(self._survives_any_placement)
        self._smallest: Attempt | None = None  # the count that is enough without a failure, once it is known
        with_one_node = replace(snapshot, objects=[*shape.nodes(1), *snapshot.objects])
        unscheduled = ScenarioRun(with_one_node, effective, scenario, snapshot.seed).world
        self._prepared = prepare(snapshot, scenario, unscheduled)
        self._before_failure = lru_cache(_CACHED_ATTEMPTS)(partial(self._new_attempt, self._prepared, shape))
        self._guess = first_guess(unscheduled, shape, max_nodes)
        first = self._attempt("created", self._guess, 0)
        if not (first.world.all("Pod") or first.world.not_created):
            notes = "".join(f"\nNote: {each}" for each in first.world.notes)
            raise InputError(f"{snapshot.origin}: want pods, or workloads that create some, but there are none{notes}")
        self._pods = len(first.placed) + len(first.waiting)
        self._runs = max(1, min(_MOST_RUNS, _PODS_IN_ALL_RUNS // max(self._pods, 1)))

    def answers(self) -> Iterator[Sizing]:
        """Yield increasingly complete results: the plain node count, then with a node failure, then a zone failure."""
        in_order = self._fewest("created", None, 1, self._guess)
        nodes = in_order
        order: Order = "created"
        if in_order is None or in_order > self._by_sums(in_order):
            packed = self._fewest("largest-first", None, 1, self._by_sums(in_order or self._max_nodes))
            if packed is not None and packed < (in_order or math.inf):
                nodes = packed
                order = "largest-first"
        found = self._described(order, nodes)
        nothing_fits = found.unplaceable and not found.pods
        if nodes is None or nothing_fits:
            yield found
            return
        yield (found := replace(self._with_limit(found, order, nodes), nodes_in_order=in_order))
        yield from self._with_losses(found, "created" if in_order else order, in_order or nodes)

    def _with_losses(self, found: Sizing, order: Order, nodes: int) -> Iterator[Sizing]:
        """Yield *found* with the node count that survives a node failure, and then also with that for a zone failure.

        *nodes* is the count that is enough without any failure. With only one zone, the second result is omitted.
        """
        zones = len(self._shape.zones)
        self._progress.begin_search("node")
        attempt = self._attempt(order, nodes, 0)
        self._smallest = attempt
        if attempt.has_stateful_pods():
            found = replace(found, notes=[*found.notes, _BY_FORCE])
        low = max(nodes, 2)
        needs_two_per_zone = zones > 1 and low < 2 * zones and attempt.has_zonal_volumes()
        if needs_two_per_zone:
            low = 2 * zones  # with fewer, survival would depend on the zone that a pod happens to get
            in_one_zone = self._node_loss_in_one_zone(order, nodes, low - 1)
            found = replace(found, node_loss_in_one_zone=in_one_zone, notes=[TWO_PER_ZONE, *found.notes])
        node_loss = self._survival(order, "node", low, nodes + 1)
        yield replace(found, node_loss=node_loss)
        if zones == 1:
            return
        self._progress.begin_search("zone")
        zone_loss = self._survival(order, "zone", node_loss.nodes or low, math.ceil(nodes * zones / (zones - 1)))
        if zone_loss.nodes == node_loss.nodes:  # one fewer fails at the loss of a node already
            zone_loss = replace(zone_loss, one_fewer=node_loss.one_fewer)
        yield replace(found, node_loss=node_loss, zone_loss=zone_loss)

    def _node_loss_in_one_zone(self, order: Order, nodes: int, most: int) -> int | None:
        """Return the fewest nodes that survive a node failure if all share one zone, or None if above *most*.

        *nodes* is the count that is enough without a failure, and *order* is the order in which pods are submitted.
        """
        shape = replace(self._shape, zones=self._shape.zones[:1])

        def survives(count: int) -> bool:
            attempts = (self._new_attempt(self._prepared, shape, order, count, run) for run in range(self._runs))
            return all(each.outcome().is_whole and self._after(each, count, "node").is_whole for each in attempts)

        return least(survives, 2, nodes + 1, min(most, self._max_nodes))

    def _simulate(self, order: Order, count: int, run: int) -> Attempt:
        """Simulate *count* nodes with the original snapshot, so that `berth simulate` reproduces the decisions."""
        return self._new_attempt(Prepared(self._snapshot), self._shape, order, count, run)

    def _new_attempt(self, sources: Prepared, shape: NodeShape, order: Order, count: int, run: int) -> Attempt:
        def show_progress(_at_s: float, waiting: int, share_done: float | None) -> None:
            self._progress.show(f"{counted(count, 'node')}: {counted(waiting, 'pod')} left to place", share_done or 0)

        self._progress.show(counted(count, "node"), 0)
        scenario = replace(self._scenario, order=order)
        attempt = Attempt(sources, self._effective, scenario, shape, count, self._snapshot.seed + run, show_progress)
        self._progress.end_step()
        return attempt

    def _after(self, attempt: Attempt, count: int, failure: Failure) -> Outcome:
        step = f"{counted(count, 'node')}, and the failure of a {failure}"
        outcome = attempt.after(failure, partial(self._progress.show, step))
        self._progress.end_step()
        return outcome

    def _evaluate(self, order: Order, count: int, failure: Failure | None) -> Outcome:
        """Simulate *count* nodes with each random seed, and return the worst outcome.

        Pods are submitted in the given *order*. If *failure* is set, the loss of a node or a zone is simulated too.
        """
        if self._is_ample(count, failure):
            return Outcome(False, [])
        outcomes = []
        for run in range(self._runs):
            attempt = (self._before_failure if failure else self._attempt)(order, count, run)
            outcomes.append(attempt.outcome())
            if failure and not outcomes[-1].is_short:
                outcomes[-1] = self._after(attempt, count, failure)
            if outcomes[-1].is_short:
                return outcomes[-1]
        return Outcome(False, worst_of_each(each for outcome in outcomes for each in outcome.waiting))

    def _survives_any_placement(self, count: int, failure: Failure | None) -> bool:
        return bool(failure and self._smallest and self._smallest.spare_resources.cover_any_placement(count, failure))

    def _by_sums(self, count: int) -> int:
        return max(1, *(each.nodes for each in self._attempt("created", count, 0).demands()))

    def _is_enough(self, order: Order, failure: Failure | None, count: int) -> bool:
        """Return True if more than *count* nodes would get no more pods scheduled, also after the *failure*, if any.

        So that the search ends, a count of at least 2 * zones * pods is always enough.
        """
        if not self._outcome(order, count, failure).is_short:
            return True
        attempt = (self._before_failure if failure else self._attempt)(order, count, 0)
        pods = max(self._pods, len(attempt.placed) + len(attempt.waiting))
        return count >= 2 * len(self._shape.zones) * pods

    def _lower_bound(self, order: Order, failure: Failure | None, count: int) -> int:
        """Return a node count below which the total requests cannot fit, from a simulation of *count* nodes.

        The requests are a bound only if all pods run, also after the *failure*. Otherwise the result is 1.
        """
        if not self._outcome(order, count, failure).is_whole:
            return 1
        if self._smallest and self._is_ample(count, failure):
            return self._smallest.fewest_by_requests(failure, count)
        return (self._before_failure if failure else self._attempt)(order, count, 0).fewest_by_requests(failure, count)

    def _fewest(self, order: Order, failure: Failure | None, low: int, guess: int) -> int | None:
        """Return the smallest node count from *low* on that fits the workloads, or None if it exceeds the maximum.

        The search starts at *guess*, and submits pods in the given *order*. If *failure* is set, the workloads must
        also fit after the loss of a node or a zone.

        An empty node does not help a pod whose affinity ties it to a full one. If such pods wait, larger counts are
        tried too, because they leave more free resources on each node.
        """

        def crowded(count: int) -> int:
            return sum(each.pods for each in self._outcome(order, count, failure).waiting if each.kind in _CROWDED)

        def is_enough(count: int) -> bool:
            return count >= lower_bound and self._is_enough(order, failure, count)

        lower_bound = self._lower_bound(order, failure, min(max(guess, low), self._max_nodes))
        count = least(is_enough, low, guess, self._max_nodes)
        if count is None or not crowded(count):
            return count
        oversized = min(_OVERSIZE_FACTOR * count, self._max_nodes)
        return (
            least(lambda each: is_enough(each) and crowded(each) <= crowded(oversized), count, count, oversized)
            or count
        )

    def _survival(self, order: Order, failure: Failure, low: int, guess: int) -> Survival:
        count = self._fewest(order, failure, low, guess)
        if count is None:
            return Survival(None)
        needs_cause = count > low and (self._explains_all or count > guess)
        one_fewer = self._outcome(order, count - 1, failure).waiting if needs_cause else []
        outcome = self._outcome(order, count, failure)
        return Survival(count, outcome.is_whole, one_fewer, outcome.waiting)

    def _described(self, order: Order, nodes: int | None) -> Sizing:
        attempt = self._attempt(order, nodes or self._max_nodes, 0)
        outcome = attempt.outcome()
        lacking = unplaceable(attempt, self._shape, outcome.waiting if nodes else [])
        return Sizing(
            kubernetes=self._effective.row.minor,
            seed=self._snapshot.seed,
            runs=self._runs,
            allocatable=self._shape.allocatable,
            zones=list(self._shape.zones),
            max_nodes=self._max_nodes,
            nodes=nodes,
            pods=len(attempt.placed),
            one_fewer=[] if nodes else outcome.waiting,
            demands=attempt.demands(),
            unplaceable=lacking,
            not_played=[each.name for each in self._snapshot.skipped if each.hides_pods],
            notes=[note for note in (*attempt.notes, *self._notes(attempt)) if note not in attempt.world.not_created],
            without_requests=attempt.without_requests(attempt.placed),
        )

    def _with_limit(self, found: Sizing, order: Order, nodes: int) -> Sizing:
        fullest = max(
            found.demands, key=lambda demand: demand.requests / max(demand.allocatable - demand.daemon_sets, 1)
        )
        if nodes == 1 or fullest.nodes >= nodes:
            return replace(found, limited_by=fullest.resource)
        one_fewer = self._outcome(order, nodes - 1, None).waiting
        return replace(found, limited_by=one_fewer[0].kind if one_fewer else "preemption", one_fewer=one_fewer)

    def _notes(self, attempt: Attempt) -> Iterator[str]:
        if workloads := attempt.without_requests(attempt.placed):
            yield no_requests_note(workloads)
        if daemon_sets := attempt.without_requests(attempt.daemons):
            yield f"These DaemonSets request no CPU and no memory, so they only count as pods: {listed(daemon_sets)}."
        if attempt.ownerless:
            names = listed(sorted(attempt.ownerless))
            yield f"These pods have no controller. The counts assume that you recreate them after a failure: {names}."
        yield from suspended_jobs(attempt.world)
        for each in attempt.world.all("DaemonSet"):
            if each.get("status", {}).get("desiredNumberScheduled") == 0:
                flags = " ".join(label_flags(pod_spec(each), self._shape))
                yield f"{title_of(each)} selects none of these nodes{f'; it would with {flags}' if flags else ''}."
