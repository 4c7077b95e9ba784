"""Runs recorded scheduling cycles again, so that the new decisions can be compared with the recorded ones.

Each replayed cycle is rolled back. The state thus stays as recorded, and one different decision causes no others.
"""

import math
from collections.abc import Mapping, Sequence
from copy import copy
from typing import Any, Final, NoReturn

import msgspec
import numpy as np
from msgspec.structs import replace
from numpy.typing import NDArray

from berth.api.meta import ObjectMeta, PodKey, PodUid
from berth.api.node import Node
from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.gpu_model_in_cycle import TriedModels
from berth.core.cluster.kubelet_rejections import KubeletRejections
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.preemption_backoff import FUTILE_ROUNDS, MOST_ROUNDS, Round, Streak
from berth.core.cluster.stores.kinds import RESOURCE_CLAIM
from berth.core.cluster.table.nodes import NodeTable
from berth.core.framework.group_interface import PreemptionRound
from berth.core.framework.interface import Victims
from berth.core.framework.recorded_rejections import CycleRejections, NodeState, PodRejections, RecordedRejections
from berth.core.messages.extender_calls import FilterReply, PreemptReply, PrioritizeReply
from berth.core.scheduling.binding_cycle import AssumedPod
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.pod_cycle import run_cycle
from berth.core.scheduling.recording.journal import Journal
from berth.core.scheduling.recording.lines import (
    DecisionLine,
    ExtenderAnswers,
    GroupInputs,
    HistoryLine,
)
from berth.core.scheduling.recording.recorder import Recorder
from berth.core.scheduling.recording.unwatched_state import RecordedUsage
from berth.core.search.gangs.cycle import GroupCycle
from berth.core.search.gangs.cycle_types import Leaf
from berth.core.search.gangs.group_search import GroupSearch
from berth.core.search.gangs.member_extenders import GroupExtenderQueries
from berth.core.search.nodes.extender_queries import ExtenderQueries, Unanswered, interested
from berth.core.search.nodes.find_nodes import NodeFinder
from berth.core.search.trial_placement import unreserve

_REPLIES: Final[Mapping[str, Any]] = {"filter": FilterReply, "prioritize": PrioritizeReply, "preempt": PreemptReply}
_TIME_LIMIT = "a search ended at its time limit"
_NO_ANSWER = "the recording lacks the answer of an extender"
_NO_RESIZES = "this configuration does not preempt for resizes"
_OTHER_GROUPS = "this configuration has other forms of pod groups"


class NotReplayableError(Exception):
    """A recorded cycle cannot be run again. The message gives the reason."""


class ReplayedCycle(Journal):
    """Collects the decision and the node scores of a replayed scheduling cycle.

    Attributes:
        decision: the decision of the replay, which may differ from the recorded one.
    """

    decision: DecisionLine

    def __init__(self, table: NodeTable) -> None:
        self._table = table
        self._scored: tuple[NDArray[np.intp], NDArray[np.signedinteger]] | None = None

    def clear(self) -> None:
        self._scored = None

    def write(self, line: HistoryLine) -> None:
        if isinstance(line, DecisionLine):
            self.decision = line

    def nodes_scored(
        self, _pod: PodKey, _chosen: str, rows: NDArray[np.intp], totals: NDArray[np.signedinteger], /
    ) -> None:
        self._scored = rows, totals

    def scores(self) -> dict[str, int]:
        """Return the total score of each node that fits. The result is empty for a group, or if only one node fits."""
        if self._scored is None:
            return {}
        rows, totals = self._scored
        return dict(zip(map(self._table.name, rows.tolist()), totals.tolist(), strict=True))


class Replayer:
    """Runs a recorded scheduling cycle again with its recorded inputs, and returns the new decision for comparison."""

    def __init__(self, core: CoreState, usage: RecordedUsage) -> None:
        self._core = core
        self._cluster = core.cluster
        self._replayed = ReplayedCycle(core.cluster.table)
        self._recorder = Recorder(core, usage, self._replayed)

    def repeat(self, line: DecisionLine) -> ReplayedCycle:
        if line.cut_short:
            raise NotReplayableError(_TIME_LIMIT)
        self._replayed.clear()
        self._cluster.attached(KubeletRejections).replay(line.closed)
        self._cluster.attached(RecordedRejections).replayed = self._rejections(line)
        self._cluster.device_claims.are_shared = lambda: line.shared_devices
        self._cluster.device_claims.collided = set(line.collided)
        claims = self._cluster.objects.list(RESOURCE_CLAIM) if line.unwanted else ()
        self._cluster.device_claims.unwanted = {
            claim.metadata.uid: claim for claim in claims if claim.metadata.uid in line.unwanted
        }
        relocating = self._cluster.preemptions.relocating(is_allowed=line.may_relocate)
        try:
            with self._cluster.attached(TriedModels).trying(line.models), relocating:
                if line.group is None:
                    self._replay_pod(line)
                else:
                    self._replay_group(line, line.group)
        except Unanswered:
            raise NotReplayableError(_NO_ANSWER) from None
        if self._replayed.decision.cut_short:
            raise NotReplayableError(_TIME_LIMIT)
        return copy(self._replayed)

    def _rejections(self, line: DecisionLine) -> CycleRejections:
        found: CycleRejections = {}
        for each in line.rejections:
            pod = self._cluster.info(self._cluster.unscheduled.get(each.pod) or self._bound_pod(each.pod))
            known = found.setdefault((each.plugin, pod.spec_template), PodRejections(pod, {}))
            known.statuses.update((NodeState(*node), each.status) for node in each.nodes)
        return found

    def _replay_pod(self, line: DecisionLine) -> None:
        cluster = self._cluster
        pod = self._pod(line, line.pod)
        pod = pod.next(replace(pod.pod, status=replace(pod.pod.status, nominated_node_name=line.nomination)))
        finder = self._finder(pod).for_pod(pod)
        if pod.pod.spec.node_name and not finder.is_for_resizes:
            raise NotReplayableError(_NO_RESIZES)
        if cluster.group_of(pod.pod) and not finder.is_for_resizes:
            raise NotReplayableError(_OTHER_GROUPS)
        finder.sampler.start = line.start
        extenders = None if finder.is_for_resizes else self._answers(ExtenderQueries, line, [pod])
        self._recorder.cycle_begins(finder)
        outcome = run_cycle(finder, cluster, pod, line.attempt, extenders, on_found=self._recorder.nodes_found)
        self._recorder.pod_decided(pod, line.attempt, extenders, None, outcome)
        if isinstance(outcome, AssumedPod):
            unreserve(outcome.profile, outcome.steps, outcome.state, outcome.info)
            cluster.forget(outcome.info, outcome.node_name)

    def _replay_group(self, line: DecisionLine, inputs: GroupInputs) -> None:
        cluster = self._cluster
        members = [self._pod(line, key) for key in inputs.members]
        finder = self._finder(members[0])
        root = cluster.groups.get(inputs.root)
        groups = cluster.groups.leaves(root) if root else []
        by_group = [tuple(pod for pod in members if pod.uid in group.pending) for group in groups]
        if root is None or sum(map(len, by_group)) != len(members):
            raise NotReplayableError(_OTHER_GROUPS)
        pairs = zip(groups, by_group, strict=True)
        leaves = [Leaf(group, pods, group.scheduled, inputs.minimums[group.key]) for group, pods in pairs]
        last_round = self._round(inputs)
        self._recorder.cycle_begins(finder)
        with GroupSearch(finder, cluster, members, line.attempt) as search:
            search.look_ahead_steps = inputs.look_ahead
            if extenders := self._answers(GroupExtenderQueries, line, members):
                search.consult(extenders, self._core.profiles.config.extenders, leaves)
            since_s = search.finder.steps.now() if inputs.may_pause else None
            cycle = GroupCycle(search, root, leaves, last_round, None, inputs.remembered, chunks_since_s=since_s)
            self._recorder.group_search_begins(cycle)
            decision, result = cycle.preempt(cycle.place())
            self._recorder.group_decided(search, None, decision, result)

    def _pod(self, line: DecisionLine, key: PodKey) -> PodInfo:
        """Return the pod named *key*, after restoring the preemption backoff that *line* has recorded for it."""
        pod = self._cluster.unscheduled.get(key) or self._bound_pod(key)
        backoff = self._cluster.preemption_backoff
        backoff.bound(pod.uid)
        if key in line.paused:
            backoff.streaks[pod.uid] = Streak(self._cluster.info(pod), Round([], has_deleted=True), MOST_ROUNDS)
        if key in line.awaiting_reports:
            backoff.awaiting_reports.add(pod.uid)
        if key in line.refused:
            backoff.evicted_for(pod)
            backoff.refused(pod, self._core.tasks.now_s)
        for _ in range(FUTILE_ROUNDS if key in line.futile else 0):
            backoff.evicted_for(pod)
            backoff.on_resources_taken(pod.uid, self._core.tasks.now_s)
        return self._cluster.info(pod)

    def _bound_pod(self, key: PodKey) -> Pod:
        """Return the bound pod named *key*, to replay its in-place resize. Resizes are too rare to justify an index."""
        return {each.info.key: each.info.pod for each in self._cluster.placed_pods()}[key]

    def _finder(self, pod: PodInfo) -> NodeFinder:
        name = pod.pod.spec.scheduler_name
        if name not in self._core.profiles.finders:
            raise NotReplayableError(f'the configuration has no profile with the schedulerName "{name}"')
        return self._core.profiles.finders[name]

    def _round(self, inputs: GroupInputs) -> PreemptionRound | None:
        if inputs.awaited is None:
            return None
        victims = tuple(placed.info for placed in map(self._cluster.placed, inputs.awaited) if placed)
        nodes = {uid: self._cluster.node(name) or Node() for uid, name in inputs.planned.items()}
        return PreemptionRound(victims, (), nodes, math.inf)

    def _answers[C: ExtenderQueries](self, kind: type[C], line: DecisionLine, pods: Sequence[PodInfo]) -> C | None:
        configured = self._core.profiles.config.extenders
        if not (configured and any(extenders := interested(configured, each.pod) for each in pods)):
            return None
        queries = kind(extenders, pods[0].pod, self._cluster.table, self._finder(pods[0]).steps, _no_call)
        if line.extenders:
            _restore_answers(queries, line.extenders, self._cluster)
        return queries


def _no_call(_call: object) -> NoReturn:
    raise NotReplayableError(_NO_ANSWER)


def _restore_answers(queries: ExtenderQueries, recorded: ExtenderAnswers, cluster: Cluster) -> None:
    """Load the recorded responses of extenders into *queries*, because a replay calls no extender."""
    if isinstance(queries, GroupExtenderQueries):
        queries.replies = {uid: replies for uids, replies in recorded.replies for uid in uids}
    for query, answer in recorded.answers:
        reply = msgspec.convert(answer.object, _REPLIES[query[0]] | None)
        queries.answers[query] = replace(answer, object=reply)
    queries.offered = {key: dict.fromkeys(names, Node()) for key, names in recorded.offered.items()}
    queries.candidates = {
        name: Victims(tuple(_victim(cluster, uid) for uid in uids), violations)
        for name, (uids, violations) in recorded.candidates.items()
    }
    queries.restarts = recorded.restarts


def _victim(cluster: Cluster, uid: PodUid) -> PodInfo:
    """Return the placed pod with this uid, or an empty pod with the uid if it was deleted during the extender call."""
    placed = cluster.placed(uid)
    return placed.info if placed else cluster.info(Pod(metadata=ObjectMeta(uid=uid)))
