"""Turns a scheduler's events and decisions into the records of a recording, and passes them to a `Journal`.

Encoding is left to the journal. No decision is recorded for a pod group that is invalid or incomplete.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from msgspec.structs import replace

from berth.api.meta import NodeName, PodKey, PodUid
from berth.core.cluster.gpu_model_in_cycle import TriedModels
from berth.core.cluster.kubelet_rejections import KubeletRejections
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.message_formatting import name_of
from berth.core.cluster.stores.kinds import NODE, POD, RESOURCE_SLICE
from berth.core.cluster.stores.objects import Kind
from berth.core.framework.group_interface import GroupPostFilterResult
from berth.core.framework.must_wait import CUT_SHORT, Progress
from berth.core.framework.recorded_rejections import CycleRejections, RecordedRejections
from berth.core.framework.status import Status
from berth.core.messages.core_events import CoreEvent, Difference, ObjectDeleted, ObjectUpdated
from berth.core.scheduling.binding_cycle import AssumedPod, FittingResize
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.pod_cycle import CycleOutcome
from berth.core.scheduling.recording.journal import Journal
from berth.core.scheduling.recording.lines import (
    KINDS,
    DecisionLine,
    ExtenderAnswers,
    GroupInputs,
    ObjectLine,
    PluginRejection,
)
from berth.core.scheduling.recording.unwatched_state import Assumptions, RecordedUsage
from berth.core.search.gangs.cycle import GroupCycle
from berth.core.search.gangs.cycle_types import RootDecision
from berth.core.search.gangs.group_search import GroupSearch
from berth.core.search.gangs.member_extenders import GroupExtenderQueries
from berth.core.search.nodes.extender_queries import ExtenderQueries
from berth.core.search.nodes.find_nodes import Found, NodeFinder

_OBJECT_EVENTS = frozenset((ObjectUpdated, ObjectDeleted, Difference))
_NAMES = {kind.name: name for name, kind in KINDS.items()}


class Recorder:
    """Writes each watch event and each cycle's inputs and outcome to a `Journal`, without affecting any decision."""

    def __init__(self, core: CoreState, usage: RecordedUsage, journal: Journal) -> None:
        self._cluster = core.cluster
        self._tasks = core.tasks
        self._kubelet_rejections = core.cluster.attached(KubeletRejections)
        self._rejections = core.cluster.attached(RecordedRejections)
        self._profiles = core.profiles
        self._finders = core.profiles.finders  # each new configuration replaces this mapping
        self._journal = journal
        self._write = journal.write
        self._assumptions = Assumptions(core.cluster, usage)
        # The state of the current cycle:
        self._sample_start = 0
        self._num_timeouts = 0
        self._found: Found | None = None
        self._group_inputs: GroupInputs | None = None
        self._group_name = ""

    def close(self) -> None:
        self.catch_up()
        self._assumptions.close()
        self._rejections.noted = None

    def catch_up(self) -> None:
        """Record the changes that no watch reports, such as assumed pods and nominations, since the last call.

        Do not call this while a search has tentatively placed pods in the cache (`Trial`), because those placements
        would be recorded as real.
        """
        self._assumptions.report(self._tasks.now_s, self._write)

    def event_begins(self, event: CoreEvent, now_s: float) -> None:
        self._rejections.noted = None  # a suspended cycle has ended without a decision
        self._assumptions.report(self._tasks.now_s, self._write)
        if self._finders is not self._profiles.finders:
            self._finders = self._profiles.finders
            self._journal.configuration_changed()
        if type(event) in _OBJECT_EVENTS:  # `isinstance` is slow for structs that do not match
            self._write_object(event, now_s)

    def _write_object(self, event: Any, now_s: float) -> None:
        obj = event.object
        if (name := _NAMES.get(event.kind.name)) is None:
            return
        if isinstance(event, ObjectUpdated):
            self._write(ObjectLine(t=now_s, kind=name, before=self._known_version(event.kind, obj), now=obj))
        elif isinstance(event, ObjectDeleted):
            self._write(ObjectLine(t=now_s, kind=name, gone=obj))
        else:
            self._write(ObjectLine(t=now_s, kind=name, now=obj, audit=event.label))

    def cycle_begins(self, finder: NodeFinder) -> None:
        """Prepare to record the scheduling cycle of a pod or gang: write the pending state changes first.

        Also note the node at which *finder* will start to search, so that a replay can evaluate the same nodes.
        """
        self.catch_up()
        self._sample_start = finder.sampler.start
        self._num_timeouts = self._cluster.device_claims.num_timeouts
        self._found = None
        self._rejections.noted = {}

    def nodes_found(self, found: Found) -> None:
        self._found = found

    def pod_decided(
        self,
        pod: PodInfo,
        attempt: int,
        extenders: ExtenderQueries | None,
        progress: Progress | None,
        outcome: CycleOutcome,
    ) -> None:
        found = self._found
        self._found = None
        line = self._line(pod.key, attempt, (pod,), extenders, progress)
        sampled_before = extenders.sample_start if extenders else None
        line.start = self._sample_start if sampled_before is None else sampled_before
        line.nomination = pod.pod.status.nominated_node_name
        if isinstance(outcome, AssumedPod):
            line.node = outcome.node_name
            line.fits = outcome.feasible_nodes
            line.best = 1
            if found is not None and found.scored is not None and found.best is not None:
                line.best = len(found.best)
                line.score = found.scored.totals.item(found.best.item(0))
        elif isinstance(outcome, FittingResize):
            line.node = pod.pod.spec.node_name
            line.fits = 1
            line.best = 1
        else:
            line.node = outcome.eviction.node_name if outcome.eviction else outcome.nominated_node_name or ""
            self._add_failure(line, outcome.status, outcome.eviction.victims if outcome.eviction else ())
        self._write(line)
        if found is not None and found.scored is not None:
            self._journal.nodes_scored(pod.key, found.node_name, found.scored.rows, found.scored.totals)

    def group_search_begins(self, cycle: GroupCycle) -> None:
        """Note the inputs of a group's search, before the search changes them."""
        self._group_name = name_of(cycle.root)
        self._group_inputs = _group_inputs(cycle)

    def group_decided(
        self,
        search: GroupSearch,
        progress: Progress | None,
        decision: RootDecision,
        result: GroupPostFilterResult | None,
    ) -> None:
        members = search.members
        greedy = search.greedy
        line = self._line(PodKey(self._group_name), greedy.attempt, members, greedy.extenders, progress)
        line.group = self._group_inputs
        line.cut_short |= greedy.ran_out_of_time
        line.nodes = {each.member.key: each.node_name for each in decision.assignments}
        if not decision.status.ok:
            nominations = decision.nominations or {}
            line.nodes = {each.key: nominations[each.uid] for each in members if each.uid in nominations}
            self._add_failure(line, decision.status, result.victims if result and not result.is_ongoing else ())
        self._write(line)

    def _line(
        self,
        key: PodKey,
        attempt: int,
        pods: Sequence[PodInfo],
        extenders: ExtenderQueries | None,
        progress: Progress | None,
    ) -> DecisionLine:
        backoff = self._cluster.preemption_backoff
        now_s = self._tasks.now_s
        claims = self._cluster.device_claims
        rejections = self._rejections.noted or {}
        self._rejections.noted = None
        return DecisionLine(
            t=now_s,
            out="bind",
            pod=key,
            attempt=attempt,
            gets=self._assumptions.reserved(),
            cut_short=progress is not None and CUT_SHORT in progress.kept,
            refused=tuple(each.key for each in pods if backoff.must_wait(each.pod, now_s)) if backoff else (),
            futile=tuple(each.key for each in pods if backoff.is_futile(each.pod, now_s)) if backoff else (),
            paused=tuple(pod.key for pod in pods if backoff.is_paused(pod.uid)) if backoff else (),
            awaiting_reports=tuple(pod.key for pod in pods if pod.uid in backoff.awaiting_reports) if backoff else (),
            may_relocate=self._cluster.preemptions.may_relocate,
            shared_devices=claims.are_shared() and self._cluster.objects.version(RESOURCE_SLICE) > 0,
            collided=tuple(sorted(claims.collided)),
            unwanted=tuple(sorted(claims.unwanted)),
            models=self._cluster.attached(TriedModels).by_pod,
            closed={pod.key: names for pod in pods if (names := self._kubelet_rejections.excluded_nodes_for(pod))},
            rejections=tuple(_by_reason(rejections)),
            extenders=None if extenders is None else _answers_of(extenders),
        )

    def _add_failure(self, line: DecisionLine, status: Status, victims: Iterable[PodInfo]) -> None:
        line.victims = tuple(sorted(each.key for each in victims))
        line.message = status.message
        line.out = "preempt" if line.victims else "wait" if status.rejected else "error"
        line.cut_short |= self._cluster.device_claims.num_timeouts != self._num_timeouts

    def _known_version(self, kind: Kind[Any], obj: Any) -> str:
        cluster = self._cluster
        meta = obj.metadata
        known: Any
        if kind is POD:
            known = cluster.newest(obj) or cluster.placeholders.get(obj.key)
        else:
            known = cluster.node(meta.name) if kind is NODE else cluster.objects.get(kind, meta.name, meta.namespace)
        return known.metadata.resource_version if known else ""


def _group_inputs(cycle: GroupCycle) -> GroupInputs:
    search = cycle.search
    last = cycle.last_round
    cluster = search.cluster
    inputs = GroupInputs(
        root=cycle.root.key,
        members=tuple(each.key for each in search.members),
        minimums={leaf.group.key: leaf.min_count for leaf in cycle.leaves},
        look_ahead=search.look_ahead_steps,
        remembered=dict(cycle.planned),
        may_pause=cycle.chunks_since_s is not None,
    )
    if last is None:
        return inputs
    planned = {uid: "" if last.has_changed(cluster, uid) else node.metadata.name for uid, node in last.nodes.items()}
    return replace(inputs, awaited=tuple(each.uid for each in last.victims_left(cluster)), planned=planned)


def _by_reason(rejections: CycleRejections) -> Iterator[PluginRejection]:
    for (plugin, _), (pod, statuses) in rejections.items():
        nodes: dict[Status, list[tuple[NodeName, int]]] = {}
        for node, status in statuses.items():
            nodes.setdefault(status, []).append(node)
        for status, rejected in nodes.items():
            yield PluginRejection(plugin=plugin, pod=pod.key, status=status, nodes=rejected)


def _answers_of(queries: ExtenderQueries) -> ExtenderAnswers:
    if isinstance(queries, GroupExtenderQueries):
        shared: dict[int, tuple[list[PodUid], Any]] = {}
        for uid, replies in queries.replies.items():
            shared.setdefault(id(replies), ([], replies))[0].append(uid)
        return ExtenderAnswers(replies=list(shared.values()))
    candidates = queries.candidates.items()
    return ExtenderAnswers(
        answers=list(queries.answers.items()),
        offered={key: list(nodes) for key, nodes in queries.offered.items()},
        candidates={name: ([pod.uid for pod in each.pods], each.violations) for name, each in candidates},
        restarts=queries.restarts,
    )
