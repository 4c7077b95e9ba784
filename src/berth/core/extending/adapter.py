"""`Adapter`: makes a plugin of `berth.core.framework` from a plugin of `berth.v1`."""

import math
from collections.abc import Coroutine, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from inspect import iscoroutinefunction
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.objects import Follow, Kind
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.nodes import NodeTable
from berth.core.extending import plugin_results
from berth.core.extending.guard import MOST_READS, Guard
from berth.core.extending.node_arrays import Nodes
from berth.core.extending.node_results import AnswerCache, NodeFilter
from berth.core.extending.placement_results import PlacementAnswers
from berth.core.extending.plugin_base import PluginLink
from berth.core.extending.plugin_results import (
    Evict,
    Only,
    Reason,
    WaitFor,
    as_scores,
    as_sort_key,
    as_status,
    is_skip,
    wrong_answer,
)
from berth.core.extending.pod_field_cache import digest_of
from berth.core.extending.requeue_events import RequeueEvents
from berth.core.extending.timers import Timers
from berth.core.extending.views import Pod, info_of, reads_of
from berth.core.framework.cycle_state import CycleState, StateKey
from berth.core.framework.events import Registration
from berth.core.framework.group_interface import Assignments, GroupPlacement, PodGroupInfo
from berth.core.framework.interface import (
    SKIP_FILTER,
    Eviction,
    NodeStatuses,
    PermitResult,
    PostFilterResult,
    PreFilterResult,
    Rejections,
    Scope,
    Scores,
    StaleRule,
)
from berth.core.framework.preemption.eligibility import DISABLED, UNDELETABLE, block_if_undeletable
from berth.core.framework.preemption.victim_units import whole_units
from berth.core.framework.recorded_rejections import RecordedRejections
from berth.core.framework.status import SKIP, SUCCESS, Code, PluginError, Status, unschedulable
from berth.core.framework.traits import Traits
from berth.core.framework.user_plugin_messages import (
    FAULT_IN_PRE_ENQUEUE,
    BackgroundCall,
    Deferred,
    Limits,
    PreEnqueueFailed,
)

LOST_SCORES: Final = "its scores differ only below 1, so all round down to 0: want scores from 0 to 100"
_NOT_WOKEN: Final = (
    "it has refused a pod after reading the time, and nothing retries that pod before five minutes have passed: "
    "want not_before(time, reason)"
)
_LAST: Final = 3  # sorts after all keys of `as_sort_key`
_FIRST_RESTART_S: Final = 1.0  # doubles after each error, so that a broken `run` does not flood the log
_LONGEST_RESTART_S: Final = 60.0  # so `run` is back within a minute after the cause has gone


class Adapter:
    """A user's plugin in the form that the framework calls.

    It has the methods of all extension points, but a profile uses it only at `Traits.points`.

    Attributes:
        plugin: the user's object.
        has_lost_scores: see `LOST_SCORES`.
    """

    def __init__(self, plugin: Any, link: PluginLink, points: Sequence[str], limits: Limits) -> None:
        self.plugin = plugin
        self.name = link.name
        self.methods = link.methods
        self.traits = Traits(
            is_users=True,
            is_bundled=type(plugin).__module__.startswith("berth."),
            points=tuple(points),
            idle_points=plugin.idle_points,
            needs_raw_json=plugin.whole,
            reads_node_reports=bool(link.by_node),
            skips_what_ifs=bool(plugin.skips_what_ifs),
            caches_scores=True,
            after_preferences=bool(plugin.after_preferences),
            preempts=self.methods.protect,
        )
        self._link = link
        self._limits = limits
        self._guard = Guard(type(plugin), link, limits)
        self._is_cached = plugin.looks_at != "anything"
        self.scope = Scope.ROW if self._is_cached and "filter" in points else Scope.CLUSTER
        self._view_key = StateKey[Pod](f"{link.name}/pod")
        self._relative_key = StateKey[bool](f"{link.name}/relative")  # set if `pre_score` has read the feasible nodes
        self._filter = NodeFilter(plugin, link)
        # A user's plugin is asked again, because it may have been edited, and its other methods may need `pre_filter`.
        self._is_recorded = self.traits.only_delays
        self._recording = link.handle.cluster.attached(RecordedRejections)
        self._has_rejected_by_time = False
        self._has_refused_pods = False  # in `pre_filter`
        self._uncached_results = 0
        self._rejections = AnswerCache(link, np.int16)
        self._scores = AnswerCache(link, np.float64)
        self._timers = Timers(plugin, link, self._guard, limits)
        self._may_score_fractions = True
        self.has_lost_scores = False
        requeue_events = RequeueEvents(plugin, link, self._guard, self._filter)
        self._registrations = requeue_events.registrations()
        self._kinds = requeue_events.kinds

    def kinds(self) -> Sequence[Kind[Any]]:
        inventory = self._link.views.inventory
        return [*self._kinds, *inventory.kinds()] if inventory else self._kinds

    def stale_rules(self) -> Mapping[Kind[Any], StaleRule]:
        if not self.methods.decide_placement:
            return dict.fromkeys(self.kinds(), lambda _pod: False)
        inventory = None if self.traits.is_bundled else self._link.views.inventory
        # A user's plugin can read the devices for a pod that asks for none.
        return dict.fromkeys(inventory.kinds() if inventory else (), lambda _pod: True)

    def follows(self) -> Sequence[Follow]:
        followers = self._link.views.inventory, self._link.demand
        by_node = [Follow(kind, self._link.views.object_of_node_changed) for kind in self._link.by_node]
        return by_node + [follow for each in followers if each for follow in each.follows()]

    def events_to_register(self) -> Sequence[Registration]:
        return self._registrations

    @property
    def is_suspended(self) -> bool:
        return self._guard.is_suspended

    @property
    def awaits_data(self) -> bool:
        return bool(self._timers.awaited)

    @property
    def depends_on_run(self) -> bool:
        return self.methods.run and not self.plugin.run_only_reports

    @property
    def has_outside_data(self) -> bool:
        """True if the plugin's results may depend on the time or on external data, and not only on API objects."""
        return bool(self.depends_on_run or self._timers or (self._link.timed_points and not self.traits.only_delays))

    @property
    def changes_with_time(self) -> bool:
        """True if advancing the clock of a simulated cluster may be enough to make the plugin accept a rejected pod."""
        return self._has_rejected_by_time or self._link.names_times or self._timers.has_data

    @property
    def knows_the_date(self) -> bool:
        has_read_clock = bool(self._link.timed_points - {""})  # the empty point is `__init__`
        return (has_read_clock and not self.traits.only_delays) or self._timers.has_data

    def timers_without_data(self) -> list[str]:
        return self._timers.without_data()

    def skipped_timers(self) -> list[str]:
        return sorted(self._timers.skipped)

    def waiting_methods(self) -> list[str]:
        """Return the names of the plugin's per-pod methods that run in the background, such as `pre_bind`."""
        always = (name for name in ("pre_bind", "bind") if getattr(self.methods, name))
        informed = (name for name in ("unreserve", "post_bind") if getattr(self.methods, name))
        return [*always, *(name for name in informed if iscoroutinefunction(getattr(self.plugin, name)))]

    @property
    def warnings(self) -> Sequence[str]:
        return self._guard.warnings

    @property
    def faults(self) -> Mapping[str, tuple[int, str]]:
        return self._guard.faults

    def tasks(self) -> Iterable[Coroutine[Any, Any, None]]:
        return self._keep_running(), *self._timers.tasks()

    async def _keep_running(self) -> None:
        """Call the plugin's `run`, and restart it after each error."""
        calls = self._link.calls
        pause_s = _FIRST_RESTART_S
        while self.methods.run:
            start_s = self._link.clock()
            result = await calls.call(BackgroundCall(self.plugin.run, None, self._limits))
            if not isinstance(result, BaseException):
                return
            self._guard.report("Run", result)
            if self._link.clock() - start_s > _LONGEST_RESTART_S:
                pause_s = _FIRST_RESTART_S
            await calls.sleep(pause_s)
            pause_s = min(2 * pause_s, _LONGEST_RESTART_S)

    def _view(self, state: CycleState, pod: PodInfo) -> Pod:
        view = state.get(self._view_key)
        if view is None:
            state.write(self._view_key, view := Pod(pod, set()))
        return view

    def _status(self, point: str, answer: object, pod: PodInfo, *, evictions_help: bool = True) -> Status:
        """Convert the plugin's result for a pod to a `Status`. For `not_before`, also schedule the pod's requeue."""
        answer = self._link.present(answer)
        if isinstance(answer, Reason) and answer.until_s < math.inf:
            self._link.calls.notify(Deferred(pod.pod, answer.until_s))
        elif answer is not None:
            self._check_timed_rejection()
        return as_status(point, answer, evictions_help=evictions_help)

    def _check_timed_rejection(self) -> None:
        """Warn if the plugin rejects a pod after reading the clock, but has no way to requeue the pod later."""
        link = self._link
        if link.point in link.timed_points:
            self._has_rejected_by_time = True
            if not (self.depends_on_run or self._timers or link.names_times or link.changes):
                self._guard.warn(_NOT_WOKEN)

    # -- the queue ------------------------------------------------------------------------------------------------

    def sort_key(self, pod: PodInfo, timestamp_s: float) -> Any:
        view = Pod(pod, set())
        last = (_LAST, -pod.priority, timestamp_s)
        key = self._guard.call("QueueSort", view, lambda: as_sort_key(self.plugin.sort_key(view, timestamp_s)), last)
        if not self.has_steady_keys and len(self._link.reads) < MOST_READS:
            self._link.reads |= reads_of(view)
        return key

    @property
    def has_steady_keys(self) -> bool:
        has_state = self.methods.reserve or self.methods.post_bind or self._link.changes
        return not (has_state or self.has_outside_data or self._link.watched or self._link.cluster_points)

    @property
    def has_limit(self) -> bool:
        return self._filters_by_cluster and not (self._is_cached or self.traits.is_bundled)

    @property
    def _filters_by_cluster(self) -> bool:
        return not self._link.cluster_points.isdisjoint(("PreFilter", "Filter"))

    @property
    def reach(self) -> Scope:
        if not self._is_cached or self._filters_by_cluster or self._has_refused_pods:
            return Scope.CLUSTER
        is_fixed = self.plugin.looks_at == "node" and not (self._link.timed_points - {""} or self.methods.protect)
        return Scope.NODE if is_fixed else Scope.ROW

    def likeness(self, pod: PodInfo) -> bytes | None:
        methods = self.methods
        rejects_elsewhere = methods.reserve or methods.permit or methods.post_filter or methods.generate_placements
        return None if rejects_elsewhere or len(self._link.reads) >= MOST_READS else digest_of(pod, self._link.reads)

    def pre_enqueue(self, pod: PodInfo) -> Status:
        view = Pod(pod, set())
        try:
            return self._guard.call(
                "PreEnqueue", view, lambda: self._status("pre_enqueue", self.plugin.pre_enqueue(view), pod), SUCCESS
            )
        except PluginError as fault:
            message = f'{FAULT_IN_PRE_ENQUEUE} "{self.name}": {fault}'
            self._link.calls.notify(PreEnqueueFailed(pod.pod, message))
            return unschedulable(message)

    # -- filters --------------------------------------------------------------------------------------------------

    def pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        link = self._link
        if link.skipped_inputs == link.skip_inputs() and not self._recording.replayed:
            return SKIP_FILTER
        return self._ask_pre_filter(state, pod)

    def _ask_pre_filter(self, state: CycleState, pod: PodInfo) -> PreFilterResult:
        def ask() -> PreFilterResult:
            answer = self.plugin.pre_filter(view)
            self._has_refused_pods |= answer is not None and answer is not plugin_results.SKIP
            if isinstance(answer, Only):
                return PreFilterResult(SUCCESS, answer.node_names)
            if answer is plugin_results.SKIP:
                return SKIP_FILTER
            # Preemption does not run PreFilter again. Without `remove_pod`, it would evict pods in vain.
            return PreFilterResult(self._status("pre_filter", answer, pod, evictions_help=self.methods.remove_pod))

        if self.traits.skips_what_ifs and self._link.handle.cluster.is_what_if:
            return SKIP_FILTER
        if self._is_replayed:
            return PreFilterResult(SUCCESS)
        view = self._view(state, pod)
        return self._guard.call("PreFilter", view, ask, SKIP_FILTER)

    @property
    def _is_replayed(self) -> bool:
        return self._is_recorded and self._recording.is_replaying(self.name)

    def sign(self, pod: PodInfo) -> Hashable:
        return pod.spec_template if self._is_replayed else self._rejections.signature(pod)

    def epoch(self) -> Hashable:
        self._filter.trim_codes()
        self._link.views.update()
        return self._link.epoch(), self._link.views.detail_changes, self._uncached_results

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        if not len(nodes.rows):
            return np.zeros(0, dtype=np.int16)
        if self.traits.skips_what_ifs and self._link.handle.cluster.is_what_if:
            self._uncached_results += 1  # a real attempt must not get this result from a cache
            return np.zeros(len(nodes.rows), dtype=np.int16)
        codes = self._filter_codes(state, pod, nodes)
        if codes is None:
            self._uncached_results += 1  # the core must not cache the result of an error
            return np.zeros(len(nodes.rows), dtype=np.int16)
        if self._is_recorded and len(rejected := np.flatnonzero(codes)):
            self._uncached_results += 1  # each cycle must get its rejections here, to record them
            self._recording.note(self.name, pod, nodes.at(rejected), map(self.rejection, codes[rejected]))
        until_s = self._filter.until_s
        if until_s and (ends_s := [until_s[code] for code in set(codes.tolist()) if code in until_s]):
            self._uncached_results += 1  # or an equal pod would not be requeued
            self._link.calls.notify(Deferred(pod.pod, min(ends_s)))
        elif self._link.timed_points and codes.any():
            self._check_timed_rejection()
        return codes

    def _filter_codes(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections | None:
        """Return the results from a recording, the cache or the plugin. Return None if the plugin is left out."""

        def ask(some: NodeView) -> Rejections | None:
            return self._guard.call("Filter", view, partial(self._filter.ask, view, some), None)

        if self._is_replayed:
            self._uncached_results += 1  # the next cycle has other recorded rejections
            return self._filter.codes_of(self._recording.recall(self.name, pod, nodes))
        view = self._view(state, pod)
        views = self._link.views
        views.update()
        if not self._is_cached:
            if not nodes.is_what_if:
                self._filter.trim_codes()
            return ask(nodes)
        if nodes.is_what_if and views.with_pods:
            codes = ask(nodes)
            self._rejections.note_reads(view)
            return codes
        return self._rejections.answers(view, nodes.rows, lambda rows: ask(NodeView(rows)))

    def rejection(self, code: int) -> Status:
        return self._filter.statuses[code]

    def post_filter(self, state: CycleState, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult:
        def ask() -> PostFilterResult:
            answer = self.plugin.post_filter(view, _Reasons(self._link.views.table, statuses))
            if isinstance(answer, Evict):
                if not self._link.handle.cluster.preemptions.is_enabled_for(pod.pod):
                    return PostFilterResult(unschedulable(f"preemption: {DISABLED}"))
                eviction = self._eviction(pod, answer)
                if block_if_undeletable(self._link.handle.cluster, [pod], eviction.victims):
                    return PostFilterResult(unschedulable(f"preemption: {UNDELETABLE}"), "")
                return PostFilterResult(SUCCESS, answer.node_name, eviction)
            status = self._status("post_filter", answer, pod)
            return no_help if status.ok else PostFilterResult(status)

        view = self._view(state, pod)
        no_help = PostFilterResult(unschedulable())
        try:
            return self._guard.call("PostFilter", view, ask, no_help)
        except PluginError as fault:
            raise PluginError(f'running PostFilter plugin "{self.name}": {fault}') from fault

    def _eviction(self, pod: PodInfo, answer: Evict) -> Eviction:
        table = self._link.views.table
        row = table.row_of(answer.node_name)
        if row is None:
            raise wrong_answer("post_filter", answer.node_name, "the name of a node")
        there = table.pods(row)
        for victim in answer.pods:
            if type(victim) is not Pod or info_of(victim).uid not in there:
                raise wrong_answer("post_filter", victim, f"only pods of node {answer.node_name}")
        victims = dict.fromkeys(there[info_of(each).uid] for each in answer.pods)
        ordered = whole_units(self._link.handle.cluster, tuple(sorted(victims, key=lambda each: -each.priority)))
        return Eviction(preemptor=pod, node_name=answer.node_name, victims=ordered, plugin=self.name)

    # -- scores ---------------------------------------------------------------------------------------------------

    def pre_score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Status:
        def feasible() -> NodeView:
            state.write(self._relative_key, True)
            return NodeView(rows)

        view = self._view(state, pod)
        nodes = Nodes(self._link.views, feasible)
        self._link.views.update()
        skips = self._guard.call(
            "PreScore", view, lambda: is_skip("pre_score", self.plugin.pre_score(view, nodes)), True
        )
        return SKIP if skips else SUCCESS

    def score(self, state: CycleState, pod: PodInfo, rows: Rows) -> Scores:
        """Return the final scores. They are normalized here, because a user's raw scores need not be integers."""

        def ask(some: Rows) -> NDArray[np.float64] | None:
            return self._guard.call("Score", view, partial(self._raw_scores, view, NodeView(some)), None)

        def normalize() -> NDArray[np.float64] | None:
            return as_scores("normalize_score", self.plugin.normalize_score(view, scores), len(rows), is_final=True)

        view = self._view(state, pod)
        self._link.views.update()
        is_cached = self._is_cached and self.methods.score and not state.get(self._relative_key)
        scores = self._scores.answers(view, rows, ask) if is_cached else ask(rows)
        if scores is not None and self.methods.normalize_score:
            scores = self._guard.call("ScoreExtensionNormalize", view, normalize, None)
        if scores is None:
            return np.zeros(len(rows), dtype=np.int64)
        if self._may_score_fractions and len(rows):
            self._check_range(scores)
        return scores.astype(np.int64)

    def _check_range(self, scores: NDArray[np.float64]) -> None:
        """Warn once if the scores differ but are all below 1, which suggests a scale of 0 to 1 instead of 0 to 100."""
        best = float(scores.max())
        are_lost = scores.min() < best < 1
        self._may_score_fractions = best <= 1 and not are_lost
        if are_lost:
            self.has_lost_scores = True
            self._guard.warn(LOST_SCORES)

    def _raw_scores(self, pod: Pod, nodes: NodeView) -> NDArray[np.float64]:
        plugin = self.plugin
        if self.methods.score:
            method = "score"
            answer = [plugin.score(pod, node) for node in self._link.views.each(nodes)]
        else:
            method = "score_nodes"
            answer = plugin.score_nodes(pod, self._link.nodes(nodes))
        return as_scores(method, answer, len(nodes.rows), is_final=not self.methods.normalize_score)

    # -- groups ---------------------------------------------------------------------------------------------------

    def generate_placements(self, group: PodGroupInfo, parent: GroupPlacement) -> Sequence[GroupPlacement]:
        return self._about(group).generate(parent)

    def score_placements(self, group: PodGroupInfo, candidates: Sequence[Assignments]) -> Scores:
        return self._about(group).score(candidates)

    def _about(self, group: PodGroupInfo) -> PlacementAnswers:
        return PlacementAnswers(self.plugin, self._link, self._guard, group)

    # -- from Reserve to PostBind ---------------------------------------------------------------------------------

    def reserve(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        if not self.methods.reserve:
            return SUCCESS
        view = self._view(state, pod)
        return self._guard.call(
            "Reserve", view, lambda: self._status("reserve", self.plugin.reserve(view, node_name), pod), SUCCESS
        )

    def unreserve(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        if self.methods.unreserve:
            self._inform("Unreserve", self.plugin.unreserve, self._view(state, pod), node_name)

    def permit(self, state: CycleState, pod: PodInfo, node_name: str) -> PermitResult:
        def ask() -> PermitResult:
            answer = self.plugin.permit(view, node_name)
            if isinstance(answer, WaitFor):
                return PermitResult(Status(Code.WAIT), answer.seconds)
            return PermitResult(self._status("permit", answer, pod))

        view = self._view(state, pod)
        return self._guard.call("Permit", view, ask, PermitResult(SUCCESS))

    def pre_bind_pre_flight(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        def ask() -> Status:
            return SKIP if is_skip("pre_bind_pre_flight", self.plugin.pre_bind_pre_flight(view, node_name)) else SUCCESS

        if not self.methods.pre_bind_pre_flight:
            return SUCCESS
        view = self._view(state, pod)
        return self._guard.call("PreBindPreFlight", view, ask, SKIP)

    async def pre_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        view = self._view(state, pod)
        work = partial(self.plugin.pre_bind, view, node_name)
        return await self._guard.call_in_background(
            "PreBind", view, work, partial(self._status, "pre_bind", pod=pod), SUCCESS
        )

    async def bind(self, state: CycleState, pod: PodInfo, node_name: str) -> Status:
        def check(answer: object) -> Status:
            return SKIP if answer is plugin_results.SKIP else self._status("bind", answer, pod)

        view = self._view(state, pod)
        work = partial(self.plugin.bind, view, node_name)
        return await self._guard.call_in_background("Bind", view, work, check, SKIP)

    def post_bind(self, state: CycleState, pod: PodInfo, node_name: str) -> None:
        self._inform("PostBind", self.plugin.post_bind, self._view(state, pod), node_name)

    def _inform(self, point: str, method: Any, pod: Pod, node_name: str) -> None:
        work = partial(method, pod, node_name)
        if iscoroutinefunction(method):
            self._link.calls.start(self._guard.call_in_background(point, pod, work, lambda _: None, None))
        else:
            self._guard.call(point, pod, work, None)


class _Reasons(Mapping[str, str]):
    """A map from each node's name to the reason for its rejection. The texts are built on demand."""

    def __init__(self, table: NodeTable, statuses: NodeStatuses) -> None:
        self._table = table
        self._statuses = statuses

    def __getitem__(self, name: str) -> str:
        if self._table.row_of(name) is None:
            raise KeyError(name)
        return self._statuses.get(name).message

    def __iter__(self) -> Iterator[str]:
        return map(self._table.name, self._table.live_rows().tolist())

    def __len__(self) -> int:
        return len(self._table)
