"""`ScenarioRun`: simulates one scenario with one configuration and one seed.

``--set``, ``--remove`` and ``--add-nodes`` are applied first. Then the pending pods are scheduled, and only then do
``--drain`` and ``--until-full`` follow.
"""

import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.core.config.effective import EffectiveConfig
from berth.core.scheduling.exports_for_tools import draw
from berth.simulated.controllers.pods import belongs_to_node, is_active
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.pod_lifecycle import PodChange
from berth.simulated.worlds.simulated_api_server import key_in_store
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, Snapshot, title_of
from berth.simulated.worlds.workload_sizes import check_completions
from berth.tools.explain.formatting import counted, listed
from berth.tools.remedies.edits import with_cordon
from berth.tools.simulate.delayed_arrivals import Arrival, split_arrivals
from berth.tools.simulate.flag_values import Order
from berth.tools.simulate.owners import Owners
from berth.tools.simulate.pod_autoscalers import minimums_in, scaled_up
from berth.tools.simulate.rack_use import RackMeter
from berth.tools.simulate.results import DrainedNode, FailedJob, Moment, PodStep
from berth.tools.simulate.scenario import Scenario, ScenarioEdits
from berth.tools.simulate.utilization_and_waits import TimeMeter

Progress = Callable[[float, int, float | None], None]
"""Gets the elapsed virtual time, the number of waiting pods, and the share of the run that is done, if known."""

_LONGEST_DEFERRAL_S: Final = 25 * 3600.0  # retry this long after the last pod event, to cover daily schedules
_MAX_NOT_BEFORE_S: Final = 32 * 86400.0  # a `not_before` that keeps being postponed must not keep a run alive
_STILL_REJECTED: Final = "A time-dependent plugin still rejects pods. To simulate longer, give --until."


class ScenarioRun:
    """One simulation of a what-if scenario, such as draining a node, with one scheduler configuration and one seed.

    The constructor builds the simulated cluster `world` from *snapshot*, and schedules nothing. `to_end` runs the
    simulation. Both may raise `InputError` and `ConfigError`.
    """

    def __init__(
        self,
        snapshot: Snapshot,
        effective: EffectiveConfig,
        scenario: Scenario,
        seed: int,
        progress: Progress | None = None,
    ) -> None:
        self._progress = progress
        self._scenario = scenario
        self._seed = seed
        self._until_s = math.inf if scenario.until_s is None else scenario.until_s
        self._edits = ScenarioEdits(scenario)
        if scenario.timing.pods_end and scenario.until_s is None:
            check_completions(snapshot, all_jobs_end=scenario.timing.job_takes_s is not None)
        minor = effective.row.minor
        snapshot, arrivals = split_arrivals(snapshot) if scenario.timing.is_annotated else (snapshot, [])
        self._arrivals = [Arrival(at_s, self._edits.of_arrivals(each, snapshot, minor)) for at_s, each in arrivals]
        snapshot = self._edits.of_manifests(snapshot, minor)
        snapshot = replace(snapshot, now_s=math.ceil(snapshot.now_s))  # grace periods end on whole seconds
        self.world = SimulatedCluster(snapshot, effective, seed=seed, timing=scenario.timing)
        self.meter = (
            TimeMeter(self.world, has_end_time=scenario.until_s is not None) if scenario.timing.pods_end else None
        )
        self.racks = RackMeter(self.world)
        self.timeline: list[Moment] = []
        self.notes = self._edits.notes
        self._start_s = self.world.now_s
        self._all_arrivals = sum(len(each.manifests) for each in self._arrivals if each.at_s <= self._until_s)
        self._arrived = 0
        # The number of pod events and the time at which only user plugins could still cause a change.
        self._quiescent_at = -1, 0.0
        self._to_evict: dict[str, list[JsonObject]] = {}  # by drained node
        self._workload_of: dict[str, str] = {}  # by pod of a drained node
        self.waiting_before_drain: list[str] = []
        self._minimums = list(minimums_in(snapshot.objects, snapshot))
        self._autoscale()

    @property
    def elapsed_s(self) -> float:
        """The simulated seconds since the start of the run.

        A run may end by waiting in vain for a time-dependent custom plugin to accept a pod. That wait does not count.
        """
        events, quiescent_s = self._quiescent_at
        return round((quiescent_s if events == len(self.world.history) else self.world.now_s) - self._start_s, 3)

    def to_end(self, pod_order: Sequence[str] = ()) -> SimulatedCluster:
        """Apply the scenario, simulate until the cluster settles or ``--until`` is reached, and return the cluster.

        *pod_order* lists pods as ``namespace/name``. It breaks ties in the order in which pending pods are submitted,
        and remaining ties are broken by age.
        """
        world = self.world
        has_topology = any(profile.topology_plugin for profile in world.scheduler.profiles.values())
        world.on_delivery = self.racks.look if has_topology else None
        scenario = self._scenario
        edits = self._edits
        new_nodes = edits.new_nodes(world)
        failing = edits.nodes(world, scenario.removals)
        drained = [each["metadata"]["name"] for each in edits.nodes(world, scenario.drains)]
        edits.set_in(world)
        edits.remove_workloads(world)
        edits.check_all_used()
        self._arrivals = edits.set_in_groups(world, self._arrivals)
        ownerless = [each for each in world.all("Pod") if is_active(each) and controller_of(each) is None]
        if not scenario.nodes_after_s:
            self._add(new_nodes)
        self._let_pods_arrive(failing, pod_order)
        self._begin_drains(drained)
        until_s = self._until_s
        changes = [(at_s, partial(self._apply, manifests)) for at_s, manifests in self._arrivals]
        if scenario.nodes_after_s:
            changes.append((scenario.nodes_after_s, partial(self._add, new_nodes)))
        for at_s, change in sorted(changes, key=lambda each: each[0]):
            if at_s <= until_s:
                self._run_until(at_s)
                change()
        self._run_until(until_s)
        world.on_delivery = None
        self._observe()
        if late := sum(len(manifests) for at_s, manifests in self._arrivals if at_s > until_s):
            self.notes.append(f"--until ends the run before the arrival of {counted(late, 'object')}.")
        ended = {each.pod for each in world.history if each.what in ("finished", "dropped")}
        if lost := [_name(each) for each in ownerless if not self._is_active(each) and _name(each) not in ended]:
            self.notes.append(f"These pods are gone, because no controller recreates them: {listed(lost)}.")
        return world

    def steps(self, what: PodChange) -> list[PodStep]:
        events = (each for each in self.world.history if each.what == what)
        return [PodStep(round(each.at_s - self._start_s, 3), each.pod, each.node) for each in events]

    def failed(self) -> list[FailedJob]:
        return [
            FailedJob(round(failure.at_s - self._start_s, 3), failure.job, failure.reason)
            for failure in self.world.failures
        ]

    def drained(self) -> list[DrainedNode]:
        evictions = self.steps("evicted")
        drained = []
        for node, remaining in self._to_evict.items():
            pods = [each.pod for each in evictions if each.node == node]
            workloads = sorted({self._workload_of.get(pod, pod) for pod in pods})
            drained.append(DrainedNode(node, len(pods), list(map(_name, remaining)), workloads))
        return drained

    def _add(self, nodes: dict[str, JsonObject]) -> None:
        for name, model in nodes.items():
            self.world.add_node(model, name)

    def _apply(self, manifests: Sequence[JsonObject]) -> None:
        for manifest in manifests:
            try:
                self.world.apply(manifest)
            except InputError as error:
                place = self.world.source.places.get(title_of(manifest))
                raise InputError(f"{place}: {error}" if place else str(error)) from error
        self._arrived += len(manifests)
        self._minimums += minimums_in(manifests, self.world.source)
        self._autoscale()

    def _autoscale(self) -> None:
        for workload, note in scaled_up(self.world, self._minimums):
            if not self._edits.sets_replicas_of(workload):
                self.world.put(workload)
                self.world.reconcile()
                self.notes.append(note)

    def _observe(self, unsubmitted: int = 0) -> None:
        if self.meter:
            self.meter.look()
        if self._progress:
            waiting = len(self.world.cluster.unscheduled) + unsubmitted
            self._progress(self.elapsed_s, waiting, self._share_done(waiting))

    def _share_done(self, waiting: int) -> float | None:
        """Estimate the progress from what has yet to arrive or start, since that takes most of the computing time."""
        total = self.timeline[0].waiting + self._all_arrivals
        if not total:
            return None
        left = waiting + self._all_arrivals - self._arrived
        return min(max(1 - left / total, self.elapsed_s / (self._until_s or math.inf)), 1.0)

    def _let_pods_arrive(self, failing: Sequence[JsonObject], pod_order: Sequence[str]) -> None:
        """Remove the *failing* nodes, and submit the pending pods to the scheduler in the scenario's order.

        *pod_order* lists pod names that break ties in that order. To reorder the pods, this removes them temporarily.
        No controller may run meanwhile, as it would replace them.
        """
        world = self.world
        scenario = self._scenario
        order = scenario.order or ("created" if scenario.anew else None)
        if not scenario.anew:
            for node in failing:
                world.remove(node)
        world.reconcile()
        must_resubmit = order or scenario.settings or scenario.new_nodes
        withdrawn = self._withdraw_pods() if must_resubmit else []
        ranks = {name: rank for rank, name in enumerate(pod_order)}
        withdrawn.sort(key=lambda pod: ranks.get(_name(pod), len(ranks)))
        if scenario.anew:
            for node in failing:
                world.remove(node)
        self.timeline.append(Moment(0.0, len(withdrawn) + len(world.cluster.unscheduled)))
        world.schedule()
        if order:
            withdrawn.sort(key=self._sort_key(order))
        for submitted, pod in enumerate(withdrawn, 1):
            world.put(pod)
            if order:
                world.schedule()
                self._observe(len(withdrawn) - submitted)
        world.run(0)

    def _withdraw_pods(self) -> list[JsonObject]:
        pods = [each for each in self.world.all("Pod") if is_active(each) and not belongs_to_node(each)]
        pending = [each for each in pods if not each["spec"].get("nodeName")]
        if not self._scenario.anew:
            for pod in pending:
                self.world.remove(pod)
            return pending
        profiles = self.world.scheduler.profiles
        own = [each for each in pods if decoded(each, Pod).spec.scheduler_name in profiles]
        if len(own) < len(pods):
            self.notes.append(f"--anew left out {counted(len(pods) - len(own), 'pod')} of other schedulers.")
        return list(map(self.world.take_off, own))

    def _sort_key(self, order: Order) -> Callable[[JsonObject], Any]:
        """Return the sort key of pods for this *order*. A pod's size is its largest share of any resource."""
        if order == "created":
            return lambda pod: pod["metadata"]["creationTimestamp"]
        if order == "shuffled":
            return lambda pod: draw(self._seed, _name(pod), 0)
        cluster = self.world.cluster
        table = self.world.cluster.table
        sums = table.allocatable[:, table.live_rows()].sum(axis=1, dtype=float)
        totals = {name: float(sums[table.resource_index(name)]) for name in table.resources()}

        def size(pod: JsonObject) -> float:
            asked = cluster.info(decoded(pod, Pod)).asked
            return max((amount / (totals.get(name) or 1) for name, amount in asked.items()), default=0.0)

        return size if order == "smallest-first" else lambda pod: -size(pod)

    def _begin_drains(self, names: Sequence[str]) -> None:
        if not names:
            return
        # A nominated pod was about to start, so the drain may be the reason why it waits at the end.
        self.waiting_before_drain = [pod.key for pod in self.world.waiting() if not pod.status.nominated_node_name]
        owners = Owners(self.world)
        for name in names:
            if node := self.world.get("Node", "", name):
                self.world.put(with_cordon(node, True))
                self._to_evict[name] = []
        for pod in self.world.all("Pod"):
            if pod["spec"].get("nodeName") in self._to_evict and not belongs_to_node(pod):
                self._to_evict[pod["spec"]["nodeName"]].append(pod)
                self._workload_of[_name(pod)] = owners.workload(decoded(pod, Pod))

    def _run_until(self, until_s: float) -> None:
        world = self.world
        end_s = self._start_s + until_s
        world.run(0)
        while True:
            while self._evict():
                world.run(0)
            self._observe()
            if (waiting := len(world.cluster.unscheduled)) != self.timeline[-1].waiting:
                self.timeline.append(Moment(self.elapsed_s, waiting))
            plugins_s = self._next_for_plugins_s()
            if not world.step(min(end_s, plugins_s)):
                # `step` does not wait for delayed preemptions, or every remedy would seem to help. So wait here.
                dry_runs = world.scheduler.dry_runs()
                delay_s = dry_runs.next_eviction_delay_end_s
                retry_s = min(world.cluster.preemptions.retry_at_s, delay_s) if waiting else math.inf
                # A quiescent cluster creates no late members, such as Spark executors. So the driver throttle
                # that waits for them may expire only if the run has an end time.
                throttle_expiries_s = dry_runs.throttle_expiries_s() if waiting and end_s < math.inf else ()
                own_s = min((end_s, retry_s, *(at_s for at_s in throttle_expiries_s if at_s > world.now_s)))
                if own_s == math.inf and self._quiescent_at[0] != len(world.history):
                    self._quiescent_at = len(world.history), world.now_s
                next_s = min(own_s, plugins_s)
                if not world.now_s < next_s < math.inf:
                    return
                world.run(next_s - world.now_s)

    def _next_for_plugins_s(self) -> float:
        """Return the next time at which a time-dependent user plugin may accept a rejected pod, or infinity.

        A plugin's explicit `not_before` counts in any run. Timers and periodic retries count only if the user asked to
        simulate time, as with ``--until``. Otherwise a CI check would pass for a pod that waits until the evening.
        """
        world = self.world
        scenario = self._scenario
        if not (scenario.waits_for_plugins and world.has_timed_rejections()):
            return math.inf
        last_s = world.history[-1].at_s if world.history else self._start_s
        is_timed = scenario.timing.pods_end or scenario.timing.call_timer is not None
        keeps_retrying = scenario.until_s is not None or (is_timed and world.now_s < last_s + _LONGEST_DEFERRAL_S)
        if keeps_retrying:
            return max(world.scheduler.wake_at_s, math.floor(world.now_s) + 1)
        if (deferred_s := world.scheduler.next_deferred_s) < last_s + _MAX_NOT_BEFORE_S:
            return max(math.ceil(deferred_s), math.floor(world.now_s) + 1)
        if _STILL_REJECTED not in self.notes:
            self.notes.append(_STILL_REJECTED)
        return math.inf

    def _evict(self) -> bool:
        """Evict the pods of the drained nodes, as far as their budgets allow. Return True if any pod has left."""
        before = sum(map(len, self._to_evict.values()))
        for pods in self._to_evict.values():
            pods[:] = [each for each in pods if self._is_active(each) and self.world.evict(each)]
        return sum(map(len, self._to_evict.values())) < before

    def _is_active(self, pod: JsonObject) -> bool:
        newest = self.world.get("Pod", *key_in_store(pod))
        return newest is not None and newest["metadata"]["uid"] == pod["metadata"]["uid"] and is_active(newest)


def _name(pod: JsonObject) -> str:
    return "/".join(key_in_store(pod))
