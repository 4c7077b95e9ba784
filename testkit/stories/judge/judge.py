"""`Judge`: the test oracle of the stories. It sees objects, writes and reservations, and shares no code with the core.

Terms, in addition to the manual's glossary:

- A *unit* is a single pod, or the members of a gang that start or are evicted together.
- A queue's *guarantee* is like Kueue's nominal quota. A pending unit is *within the guarantee* if the queue's usage
  plus the unit's requests do not exceed it. Running units that the guarantee does not *cover* are *borrowing*.
- A *starvation reservation* sets node resources or quota aside for a job that has waited long.
- A unit *fits* if nodes and quota suffice after subtracting the nominations and reservations of other units. The
  placement must also satisfy the unit's required topology.
- The cluster is *at rest* when nothing has changed for a while.

Each rule begins with the names that a `Violation` and the stored stories use for it. A prefix such as `Q2` only groups
related rules. `Excuses` counts the violations that a known exception suppresses.

**Safety rules** must never fail.

Bindings:

- `overfilled`, `taint`, `volume`, `plugin`: A pod is bound only to a node that has the resources and accepts the pod.
- `Q1 access`, `Q1 limit`: A pod is bound only in a queue that it may use, and takes no queue over its limit.
- `Q1 reserve`: No pod borrows resources that another queue never lends (Volcano's `guarantee.resource`).
- `gang broken`, `segment broken`: A gang's minimum starts completely or not at all, and so does a segment.
- `hard limit`: No binding violates the required topology of a gang or a segment.
- `held room`, `held quota`: No pod uses the node resources or the quota of a starvation reservation, unless it may
  bypass the reservation. The job with the reservation also gets its queue's guarantee first. For example, if that job
  needs the last 4 guaranteed GPUs, a younger pod of the queue cannot count on them to bypass the reservation.
- `hold too small`: A new starvation reservation is large enough for the job's whole minimum.

Preemptions:

- `Q2 not due`: Only a unit within its guarantee reclaims. For example, a queue that uses 6 of its 8 guaranteed GPUs may
  reclaim for a pod of 2 GPUs, but not for a pod of 4.
- `Q2 owned`: Reclaim evicts no unit that its queue's guarantee covers, unless other running units take its place in the
  guarantee; see `guarantees.py`.
- `Q2 no queue`: Pods with a queue and pods without one do not evict each other, except that a system-critical pod
  without a queue evicts by priority.
- `Q5 priority`: Inside a queue, a unit evicts only pods of lower priority. `interruptions.py` has the exception.
- `Q5 crash loop`: A gang in a crash loop evicts no pod during its backoff, so Q3 does not apply to that gang.
- `Q5 loop`: Evictions end. Between two external changes, there are at most three times as many evictions as pods.
- `gang victim`, `segment victim`: A segment is evicted as a whole. So is a gang, if it would fall below its minimum.
- `needless eviction`, `put back`: A pod preempts only if it does not fit without victims, and no victim could keep
  running next to it on its chosen nodes. Node resources in a starvation reservation justify no victim in another queue.
- `budget`: No preemption violates a PodDisruptionBudget if other victims would avoid that.
- `eviction unfinished`: A pod that is marked as a victim gets deleted.

At rest:

- `Q3`, `Q3 parent`, `Q3 owned pods`: No unit within its guarantee is pending if it would fit after reclaiming.
- `Q4`: No unit is pending if it fits on the nodes and within the limits of its queues.
- `priority`: No unit is pending if it would fit after preempting pods of lower priority in its queue.
- `Q8`: The usage in a queue's status is the sum of the requests of its bound pods.

Other safety rules. The modules state their conditions and exceptions:

- `void promise`: No reservation or nomination outlives its reason.
- `late guarantee`, `starved`: A unit gets its guarantee in time, and small jobs do not starve it (`deadlines.py`).
- `shares`: Sibling queues borrow in proportion to their weights (`shares.py`).
- `kept room`: A gang keeps the resources of its lost members (`recovery_reservations.py`).
- `stalled`, `no head`, `late room`: The rules for jobs that create members after their start (`late_members.py`).
- `mixed models`: All members of a gang get the same GPU model (`models.py`).
- `brake`: Berth pauses a unit's preemptions only for a known cause (`rounds.py`).
- `missed turn`: A job that could start or preempt is requeued (`../missed_turns.py`). This rule queries the core.

**Quality rules** say that no better order or plan exists. They may fail at a low rate.

- `Q6`: A unit that fits is attempted after at most one turn of each other queue. A turn is one failed attempt if that
  queue's pending units are equal, and up to 64 otherwise. For example, 100 equal unschedulable pods in queue a delay a
  pod of queue b by at most one attempt.
- `age`: The gangs and Jobs of one queue start in the order of priority, interruption, the user's sort key, and
  submission time; see `order.py` and `submission.py`.
- `fair order`: No pod borrows the free resources that a pending pod within its guarantee needs.
- `kept out`: A starvation reservation blocks no pod that fits into the resources that the pod may use.
- `victim priority`: Of a queue's pods, those of lower priority are evicted first.
- `better plan`: No other placement of the preemptor would spare a victim. Also, a gang within its guarantee reclaims if
  it would fit after evicting covered pods in place of borrowing ones.
- `parts`: A gang that starts when it is placed at once also starts when it is placed in chunks (`chunks.py`).
"""

import math
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Final, NamedTuple

from testkit.stories.judge.bindings import judge_node, judge_quota
from testkit.stories.judge.chunks import Act, Chapter
from testkit.stories.judge.deadlines import Deadlines
from testkit.stories.judge.evictions import Preemption, judge_preemption
from testkit.stories.judge.excuses import Excuses
from testkit.stories.judge.free_resources import Waiting, is_surely_within_guarantee, waiting_units
from testkit.stories.judge.insight import Insight
from testkit.stories.judge.interruptions import Interruptions
from testkit.stories.judge.late_members import LateMembers, judge_stalled
from testkit.stories.judge.models import count_models, judge_model
from testkit.stories.judge.nominations import Nominations, placed_ahead
from testkit.stories.judge.order import Failure, GangStarts, judge_guarantee_first, judge_turn
from testkit.stories.judge.racks import SegmentStarts, judge_topology
from testkit.stories.judge.recovery_reservations import RecoveryReservations
from testkit.stories.judge.rest import judge_reported_use, judge_waiting
from testkit.stories.judge.rounds import Rounds
from testkit.stories.judge.shares import Shares
from testkit.stories.judge.short_gangs import ShortGangs, concerns, lost_members
from testkit.stories.judge.snapshot import GPU, REFUSED, Amounts, Pod, Snapshot, names, total
from testkit.stories.judge.starvation_reservations import judge_blocked_by_reservation, judge_reservation, judge_size
from testkit.stories.judge.victims import Choice
from testkit.stories.judge.violation import Violation

from berth.api.json_objects import JsonObject

_PREEMPTOR: Final = re.compile(r"Preempted by \S+ (\S+) on node")
_WITHOUT_QUEUE: Final = "short gang: a pod without a queue evicted a member"
_PACE_S: Final = 0.3  # a group that fails is tried about four times a second at most
_LONGEST_WAIT_S: Final = 2.0  # for an extender or a placeholder; the attempt then resumes with its old nodes
_CHECK_EVERY_S: Final = 5.0  # for the rules that depend on time; a quarter of the shortest deadline
_MOST_EVICTIONS_PER_POD: Final = 3  # between two external changes; a pod may be both preempted and reclaimed


class EndlessEvictionsError(Exception):
    """The rule `Q5 loop` is violated, so the story would never come to rest."""


class _Decision(NamedTuple):
    """A snapshot for each GPU model, from when victims were chosen. The cluster may change before they are marked.

    Attributes:
        placed: the node of each assumed pod, by the pod's uid.
    """

    by_model: Mapping[str, Snapshot]
    placed: Mapping[str, str]

    def on_model_of(self, victims: Iterable[str], preemptor: str) -> Snapshot:
        """Return the snapshot for the GPU model of the victims.

        A preemptor without a GPU, such as a driver, reclaims for its `minResources` on that model. If the victims have
        no GPU either, the snapshot is that of a model on which the preemptor is within its guarantee.
        """
        first = next(iter(self.by_model.values()))
        models = (first.pods[uid].model for uid in victims if uid in first.pods)
        guaranteed = (
            model for model, snapshot in self.by_model.items() if model and _is_guaranteed_driver(snapshot, preemptor)
        )
        return self.by_model.get(next(filter(None, models), "") or next(guaranteed, ""), first)


def _is_guaranteed_driver(snapshot: Snapshot, owner: str) -> bool:
    units = (unit for unit in waiting_units(snapshot) if unit.first.owner == owner and not total(unit.pods)[GPU])
    return any(
        is_surely_within_guarantee(snapshot, unit, at) for unit in units for at in snapshot.path(unit.first.queue)
    )


class Judge:
    """Checks one story. The caller reports each write before it applies the write.

    Attributes:
        lag_s: a binding this soon after an external change may have been decided before the change.
        judges_turns: False if attempts or bindings are delayed, so that the writes do not show the scheduling order.
        has_late_report: True while the last report of some NUMA zones may be outdated.
        chapters: what has happened before the first step of the story, and in each step.
    """

    def __init__(
        self,
        objects: Collection[JsonObject],
        clock: Callable[[], float],
        insight: Insight,
        *,
        lag_s: float,
        judges_turns: bool,
        has_reservations: bool,
        has_extender: bool,
        interrupted_preempt: bool = False,
        models: Sequence[str] = ("",),
    ) -> None:
        self._models = models
        self.violations: list[Violation] = []
        self.excuses = Excuses()
        self.chapters = [Chapter()]
        self.lag_s = lag_s
        self.judges_turns = judges_turns
        self._objects = objects
        self._clock = clock
        self.insight = insight
        self.has_late_report = False
        self._has_extender = has_extender
        self._checked_s = -math.inf
        self._decisions: dict[str, _Decision] = {}  # by victim; only those under quotas are seen
        self._chosen: list[str] = []
        self._admitted: dict[str, str] = {}  # the queue of each bound pod
        self._former: dict[str, str] = {}  # the queue of each pod before the last external change
        self._before_marks: _Decision | None = None
        self._preemptions: dict[str, Preemption] = {}  # those under way, by the uid of the preemptor
        self._marked: set[str] = set()  # by the preemptions under way
        self._stale_marks: set[str] = set()  # by a leader that has died
        self._just_bound: set[str] = set()  # since the writes last ended
        self._foreign_since: dict[str, set[str]] = {}  # by assumed pod: what another scheduler has bound since
        self._cancelled: dict[str, list[str]] = {}  # the victims that were not bound, by preemptor
        self._evictions = 0
        self._changed_s = -math.inf
        self._failures: list[Failure] = []  # since anything else happened
        self._failed_s: dict[str, float] = {}  # the last failure of each pod
        self._nominations = Nominations(clock)
        self._starts = GangStarts(self._nominations)
        self._segments = SegmentStarts()
        self._short_gangs = ShortGangs()
        self._recovery_reservations = RecoveryReservations()
        self._late_members = LateMembers(clock)
        self._interruptions = Interruptions(clock, insight, preempts=interrupted_preempt)
        self._failing: set[str] = set()  # the members that terminate on failed nodes
        self._rounds = Rounds()
        self._deadlines = Deadlines(self._nominations, has_reservations=has_reservations)
        self._shares = Shares()

    def note(self, violations: Iterable[Violation]) -> None:
        self.violations += [each._replace(text=f"{each.text} (at {self._clock():.1f} s)") for each in violations]

    def _note_unless(self, excuse: str, violations: Iterable[Violation]) -> None:
        if not excuse:
            self.note(violations)
        elif list(violations):
            self.excuses.of_writes[excuse] += 1

    def snapshot(self, model: str = "", nodes: Mapping[str, str] | None = None) -> Snapshot:
        """Take a snapshot. A pending pod that accepts any GPU model counts for *model*, or for its node in *nodes*."""
        snapshot = Snapshot(self._objects, self._admitted, self._stale_marks)
        for pod in snapshot.bound:
            if pod.overdue_s <= self._clock():
                pod.queue = ""
        self._interruptions.describe(snapshot)
        if any(self._models):
            nodes = {**self.insight.nominated(), **self.insight.placed(), **(nodes or {})}
            count_models(snapshot, model or self._models[0], nodes, self.insight.reserved_models())
        return snapshot

    # -- the scheduler's writes -----------------------------------------------------------------------------------

    def binding(self, uid: str, node: str) -> None:
        self._end_preemptions()
        snapshot = self.snapshot(nodes={uid: node})
        pod = snapshot.pods[uid]
        self.note(judge_model(pod))
        may_be_late = self._clock() < self._changed_s + self.lag_s
        self._admitted[uid] = self._former.get(uid, pod.queue) if may_be_late and pod.queue == REFUSED else pod.queue
        self.note(judge_topology(snapshot, pod, node))
        self._segments.binding(pod)
        self.note(judge_node(snapshot, pod, node))
        self._note_unless("a binding was decided before a change" * may_be_late, judge_quota(snapshot, pod))
        self._judge_reservations(snapshot, pod, node)
        self._judge_order(snapshot, pod, node)
        self._failures.clear()
        self.note(self._recovery_reservations.binding(snapshot, pod, node, self._clock()))
        self.note(self._late_members.binding(pod))
        self._just_bound.add(uid)
        self._rounds.binding(pod, node)
        self._deadlines.binding(pod)
        self.has_late_report = True
        self.chapters[-1].acts.append(Act(pod.owner, pod.name, node))
        if group := pod.group:
            self._short_gangs.binding(group)
            if len(group.running) + 1 == group.minimum:
                self._interruptions.gang_is_whole(group)
                self._nominations.gang_is_whole(group.key)
                self.chapters[-1].started[group.uid] = group.key

    def foreign_binding(self, uid: str) -> None:
        self._foreign_since = {own: {uid, *self._foreign_since.get(own, ())} for own in self.insight.placed()}

    def _judge_reservations(self, snapshot: Snapshot, pod: Pod, node: str) -> None:
        if self._nominations.is_reserved_for(snapshot, pod):  # a recovery reservation takes precedence
            return
        for reservation in self._nominations.reservations(snapshot):
            may_be_late = self._clock() < reservation.since_s + self.lag_s
            self._note_unless(
                "a binding was decided before a hold" * may_be_late,
                judge_reservation(
                    snapshot, reservation, pod, node, self._just_bound, self._foreign_since.get(pod.uid, ())
                ),
            )

    def _judge_order(self, snapshot: Snapshot, pod: Pod, node: str) -> None:
        unordered = "" if self.judges_turns else "order: attempts or bindings wait"
        is_paced = pod.group is not None and self._clock() < self._failed_s.get(pod.uid, -math.inf) + _PACE_S
        paced = "order: the group has just failed" * is_paced
        self._note_unless(unordered or paced, judge_turn(snapshot, pod, self._failures))
        self._note_unless(unordered, judge_guarantee_first(snapshot, pod, node, self._nominations))
        self._note_unless(unordered, self._starts.binding(snapshot, pod, node))

    def preemption_begins(self) -> None:
        """Without quotas, a preemption is judged by the state before its first write, which may end a nomination."""
        self._before_marks = self._before_marks or self._decision()

    def _decision(self) -> _Decision:
        by_model = {model: self.snapshot(model) for model in self._models}
        for pod in (pod for snapshot in by_model.values() for pod in snapshot.bound):
            pod.is_leaving |= pod.uid in self._chosen
        return _Decision(by_model, self.insight.placed())

    def marking(self, uid: str) -> None:
        """A pod gets the condition DisruptionTarget."""
        self.preemption_begins()
        self._marked.add(uid)
        self._stale_marks.discard(uid)

    def deletion(self, uid: str) -> None:
        snapshot = self.snapshot()
        self._failures.clear()
        if group := snapshot.pods[uid].group:
            self._short_gangs.eviction(group)
            self._interruptions.member_preempted(group)
            if len(group.running) >= group.minimum:
                self._interruptions.gang_is_whole(group)
        self._recovery_reservations.end(snapshot.pods[uid])
        self._evictions += 1
        if self._evictions > _MOST_EVICTIONS_PER_POD * len(snapshot.pods):
            raise EndlessEvictionsError(f"evictions do not end; number {self._evictions} is {snapshot.pods[uid].name}")

    def event(self, uid: str, reason: str, note: str) -> None:
        """An event about a pod."""
        if reason in ("RoomHeld", "RoomGivenUp"):
            self._judge_reported_reservation(uid, is_quota=note.startswith("Quota"), has_ended=reason == "RoomGivenUp")
        elif reason == "PreemptionPaused":
            self._end_preemptions()
            snapshot = self.snapshot()
            self.note(self._rounds.paused(snapshot, snapshot.pods[uid]))
        elif reason == "FailedScheduling":
            self._end_preemptions()
            self._failed_s[uid] = self._clock()
            self._failures.append(Failure(uid, "nodes are available" in note, frozenset(self.insight.placed())))
            if self.judges_turns and "Resources are reserved for the waiting" in note:
                snapshot = self.snapshot()
                self.note(
                    judge_blocked_by_reservation(snapshot, snapshot.pods[uid], self._nominations, self.insight.placed())
                )
        elif reason == "Preempted" and (found := _PREEMPTOR.match(note)):
            if uid in self._marked:
                self._add_victim(uid, found[1])
            elif "memory" in note:
                self._cancelled.setdefault(found[1], []).append(uid)

    def _judge_reported_reservation(self, uid: str, *, is_quota: bool, has_ended: bool) -> None:
        snapshot = self.snapshot()
        if uid in snapshot.pods:
            self._late_members.is_given_resources(snapshot.pods[uid].owner)
        for reservation in self._nominations.reservations(snapshot):
            if bool(reservation.at) == is_quota and uid in reservation.uids:
                stays = Violation("void promise", f"the hold of {names(reservation.unit.pods)} was given up, and stays")
                is_old = reservation.since_s < self._clock()  # otherwise another member has got a new reservation
                self.note([stays] if has_ended and is_old else judge_size(reservation))

    def event_handled(self) -> None:
        self._nominations.see(self.insight.reservations(), (obj["metadata"]["uid"] for obj in self._objects))
        self._nominations.late_member_reservations = self.insight.late_member_reservations()
        chosen = self.insight.chosen()
        if new := [uid for uid in chosen if uid not in self._chosen]:
            self._decisions |= dict.fromkeys(new, self._decision())
        self._chosen = chosen
        if self._foreign_since:  # a pod that is placed again has seen them
            placed = self.insight.placed()
            self._foreign_since = {uid: later for uid, later in self._foreign_since.items() if uid in placed}

    def time_passes(self) -> None:
        """Check the rules that depend on time. The caller ensures that the leader has no work left."""
        now_s = self._clock()
        if now_s >= max(self._checked_s, self._changed_s) + _CHECK_EVERY_S and not self._has_extender:
            self._checked_s = now_s
            snapshot = self.snapshot()
            self.note((*self._deadlines.check(snapshot, now_s), *self._shares.check(snapshot)))

    def leader_began(self) -> None:
        self._interruptions.leader_began(self.snapshot())
        self._nominations.leader_began(self.snapshot())
        self._recovery_reservations.end()
        self._deadlines.restart()

    def leader_died(self) -> None:
        """Forget the leader's reservations, and excuse its last evictions, because no event names their preemptor."""
        self._interruptions.leader_died()
        self._nominations.leader_died()
        self._stale_marks |= self._marked
        for pod in (each for each in self.snapshot().pods.values() if each.uid in self._marked):
            if pod.group and not pod.queue:  # only a pod without a queue can have chosen it
                self._short_gangs.excuse(pod.group, _WITHOUT_QUEUE)
        for it in self._preemptions.values():
            self._excuse_single_members(it)
        self.excuses.of_writes["half a segment: the leader died"] += self._segments.excuse()
        self.excuses.of_writes["preemption: the leader died"] += len(self._preemptions)
        self._preemptions.clear()
        self.writes_ended()

    def writes_ended(self) -> None:
        if self.judges_turns:
            self.note(self._segments.unfinished())
            self._segments.excuse()
        self._end_preemptions()
        self._just_bound.clear()
        self._cancelled.clear()
        self._starts.writes_ended()
        self._failures.clear()

    def _add_victim(self, uid: str, preemptor: str) -> None:
        if preemptor in self._preemptions:
            before = self._preemptions[preemptor].before
        else:
            decision = self._decisions[uid] if uid in self._chosen else self._before_marks
            before = decision.on_model_of((uid, *sorted(self._marked)), preemptor)
            self._preemptions[preemptor] = Preemption(
                before,
                [pod for pod in before.pods.values() if not pod.node and preemptor in (pod.uid, pod.owner)],
                [],
                [pod for pod in before.bound if pod.is_leaving],
                decision.placed,
                self.insight.nominated(),
                self._cancelled.setdefault(preemptor, []),
            )
        self._preemptions[preemptor].victims.append(before.pods[uid])
        self.chapters[-1].acts.append(Act(preemptor, before.pods[uid].name))

    def _end_preemptions(self) -> None:
        all_victims = {victim.uid for it in self._preemptions.values() for victim in it.victims}
        for it in self._preemptions.values():
            if not it.preemptor_pods or any(victim.is_leaving for victim in it.victims):
                self.excuses.of_writes["preemption: its preemptor is gone, or a victim was leaving"] += 1
                continue
            self.note(judge_preemption(it, [pod for pod in it.before.pods.values() if pod.uid in all_victims]))
            self._judge_choice(it)
            self._excuse_single_members(it)
            self._rounds.add(it)
            self._late_members.is_given_resources(it.preemptor_pods[0].owner)
        self._preemptions.clear()
        self._before_marks = None
        self._marked.clear()

    def _excuse_single_members(self, it: Preemption) -> None:
        """Excuse the victims' gangs if the preemptor has no queue: as in kube-scheduler, it evicts single members."""
        if it.preemptor_pods and not it.preemptor_pods[0].queue:
            for group in (victim.group for victim in it.victims if victim.group):
                self._short_gangs.excuse(group, _WITHOUT_QUEUE)

    def _judge_choice(self, it: Preemption) -> None:
        least = next((each for each in waiting_units(it.before) if each.first in it.preemptor_pods), None)
        min_resources = least.min_resources if least else Amounts()
        unit = Waiting(list(it.preemptor_pods), total(it.preemptor_pods) | min_resources, min_resources)
        unit = self._nominations.behind_reservation(it.before, unit)
        set_aside = self._nominations.against(it.before, unit) + placed_ahead(it.before, unit, it.placed)
        if unit.first.queue and any(victim.queue != unit.first.queue for victim in it.victims):
            set_aside = [each for each in set_aside if each.kind != "held room"]
        found = list(Choice(it, unit, set_aside).violations())
        for violation in found:
            self._note_unless(self._doubt_about(it, violation), [violation])
        if set_aside and not found:
            self._note_unless("victims: other room was promised", Choice(it, unit, ()).violations())

    def _doubt_about(self, it: Preemption, violation: Violation) -> str:
        """Return why Berth may not have known what other victims would free, or an empty string."""
        if not self.judges_turns and self._clock() < self._changed_s + _LONGEST_WAIT_S:
            return "victims: the attempt began before a change"
        if violation.rule == "needless eviction" and self._rounds.has_evicted(it.preemptor_pods[0]):
            return ""  # the preemptor must await the report of the resources that it has freed
        is_late = self.has_late_report and any(node.has_zones for node in it.before.nodes.values())
        return "victims: reports of NUMA zones are late" if is_late and total(it.preemptor_pods)[GPU] else ""

    # -- external changes, and the cluster at rest ----------------------------------------------------------------

    def mark_cleared(self, uid: str) -> None:
        """A victim was not deleted for two minutes. That is allowed only if the leader that marked it has died."""
        if uid not in self._stale_marks:
            self.note([_unfinished([self.snapshot().pods[uid]])])

    def group_ends(self, key: str) -> None:
        """A job deletes its pods and its PodGroup. For a moment, that looks like a restart."""
        if group := self.snapshot().groups.get(key):
            for pod in group.running:
                self._nominations.member_lost(pod)
            self._nominations.group_deleted(key)

    @contextmanager
    def outside_change(self) -> Iterator[None]:
        """Wrap an external change: a user or a failure changes objects."""
        before = self.snapshot()
        self._former |= {uid: pod.queue for uid, pod in before.pods.items() if pod.queue != REFUSED}
        yield
        self._evictions = 0
        self._changed_s = self._clock()
        after = self.snapshot()
        lost = lost_members(before, after)
        self._recovery_reservations.changed(after, lost, self._clock())
        self._failing |= {pod.uid for pod in lost if pod.uid in after.pods and after.pods[pod.uid].is_leaving}
        lost += [pod for pod in before.bound if pod.group and pod.uid in self._failing and pod.uid not in after.pods]
        self._interruptions.changed(after, lost)
        self._deadlines.restart()
        self._shares = Shares()
        for pod in lost:
            self._nominations.member_lost(pod)
            self._short_gangs.excuse(pod.group, "short gang: it lost a member")
        for group in (each for each in after.groups.values() if concerns(before, after, each)):
            self._short_gangs.disturbed(group)
            self.excuses.of_writes["half a segment: a change concerned it"] += self._segments.excuse(group.key)

    def at_rest(self, excuses: Excuses | None = None) -> Iterator[Violation]:
        """Yield the violations of a cluster at rest. The caller decides whether the added *excuses* count."""
        excuses = excuses or Excuses()
        snapshot = self.snapshot()
        if marked := [pod for pod in snapshot.bound if pod.is_leaving]:
            yield _unfinished(marked)
        yield from self._short_gangs.at_rest(snapshot, excuses)
        yield from self._segments.unfinished()
        yield from judge_reported_use(snapshot)
        yield from self._late_members.judge_late_member_reservations(
            snapshot, self._nominations.late_member_reservations
        )
        yield from judge_stalled(snapshot, excuses)
        for assumed in (snapshot, *map(self.snapshot, self._models[1:])):
            yield from judge_waiting(assumed, self._nominations, excuses)


def _unfinished(marked: Iterable[Pod]) -> Violation:
    return Violation("eviction unfinished", f"{names(marked)} is marked as a victim, and stays")
