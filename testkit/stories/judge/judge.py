"""`Judge`: watches the API server of a story. It sees objects, writes and events, and shares no code with the core.

Q1  No binding takes a queue over its limit, or takes room that is never lent.
Q2  No owned unit is evicted for another queue, and only a due unit reclaims.
Q3  At rest, no due unit waits for room that borrowed units hold.
Q4  At rest, no unit within its limits waits while nodes without promises fit it.
Q5  Evictions end. Inside a queue, only a more important unit evicts.
Q6  A unit that fits is tried after at most one turn of each other queue. With equal units, that is one attempt.
Q8  At rest, the use in a queue's status is the sum of its pods.

Besides, no node is overfilled, spare members go first, priority counts inside a queue, and gangs are whole at rest.
On racks, no hard limit is broken, a segment starts whole, and "fits" means within the limits.
"""

import math
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from testkit.stories.judge.bindings import judge_node, judge_quota
from testkit.stories.judge.evictions import Preemption, judge_preemption
from testkit.stories.judge.racks import SegmentStarts, judge_limits
from testkit.stories.judge.rest import judge_reported_use, judge_waiting
from testkit.stories.judge.snapshot import REFUSED, Pod, Snapshot, names
from testkit.stories.judge.violation import Violation

from berth.api.json_objects import JsonObject

_PREEMPTOR: Final = re.compile(r"Preempted by \S+ (\S+) on node")
_FAILURES_PER_TURN: Final = 64  # a queue keeps its turn for woken units that differ from those that have failed
_PACE_S: Final = 0.3  # a group that fails is tried about four times a second at most
_MOST_EVICTIONS_PER_POD: Final = 3  # between two changes from outside; a pod may go for priority, and as a borrower


class EndlessEvictionsError(Exception):
    """Q5 is broken, so the story would never come to rest."""


class Judge:
    """The methods for a write are called before it is applied.

    Attributes:
        lag_s: a binding this soon after a change from outside may have been decided before it.
        judges_turns: False if attempts or bindings wait, so that the writes do not show their order.
    """

    def __init__(
        self, objects: Collection[JsonObject], clock: Callable[[], float], *, lag_s: float, judges_turns: bool
    ) -> None:
        self.violations: list[Violation] = []
        self.lag_s = lag_s
        self.judges_turns = judges_turns
        self._objects = objects
        self._clock = clock
        self._admitted: dict[str, str] = {}  # the queue of each bound pod
        self._former: dict[str, str] = {}  # the queue of each pod before the last change from outside
        self._before_marks: Snapshot | None = None
        self._preemptions: dict[str, Preemption] = {}  # those under way, by the uid of the preemptor
        self._marked: set[str] = set()  # by the preemptions under way
        self._stale_marks: set[str] = set()  # by a leader that has died; Kubernetes' disruption controller clears these
        self._evictions = 0
        self._changed_s = -math.inf
        self._failed: list[str] = []  # the pods that have failed since anything else happened
        self._failed_s: dict[str, float] = {}  # the last failure of each pod
        self._holders: set[str] = set()
        self._segments = SegmentStarts()
        self._hurt: set[str] = set()  # the groups that are below their minimum through no fault of Berth
        self._evicted_groups: set[str] = set()  # those whose eviction has begun, until they are gone or whole

    def note(self, violations: Iterable[Violation]) -> None:
        self.violations += [each._replace(text=f"{each.text} (at {self._clock():.1f} s)") for each in violations]

    def snapshot(self) -> Snapshot:
        return Snapshot(self._objects, self._admitted)

    # -- the scheduler's writes -----------------------------------------------------------------------------------

    def binding(self, uid: str, node: str) -> None:
        self._end_preemptions()
        snapshot = self.snapshot()
        pod = snapshot.pods[uid]
        may_be_late = self._clock() < self._changed_s + self.lag_s
        self._admitted[uid] = self._former.get(uid, pod.queue) if may_be_late and pod.queue == REFUSED else pod.queue
        self.note(judge_limits(snapshot, pod, node))
        self._segments.binding(pod)
        self.note(judge_node(snapshot, pod, node))
        if not may_be_late:
            self.note(judge_quota(snapshot, pod))
        if self.judges_turns and not (pod.group and self._clock() < self._failed_s.get(uid, -math.inf) + _PACE_S):
            self.note(
                _judge_turn(snapshot, pod, [snapshot.pods[each] for each in self._failed if each in snapshot.pods])
            )
        self._failed.clear()
        if group := pod.group:
            self._holders -= {member.uid for member in group.members}
            if not group.running or len(group.running) + 1 >= group.minimum:
                self._hurt.discard(group.key)
                self._evicted_groups.discard(group.key)

    def marking(self, uid: str) -> None:
        """A pod gets the condition DisruptionTarget."""
        self._before_marks = self._before_marks or self.snapshot()
        self._marked.add(uid)
        self._stale_marks.discard(uid)

    def deletion(self, uid: str) -> None:
        snapshot = self.snapshot()
        self._failed.clear()
        if group := snapshot.pods[uid].group:
            self._evicted_groups.add(group.key)
        self._evictions += 1
        if self._evictions > _MOST_EVICTIONS_PER_POD * len(snapshot.pods):
            raise EndlessEvictionsError(f"evictions do not end; number {self._evictions} is {snapshot.pods[uid].name}")

    def event(self, uid: str, reason: str, note: str) -> None:
        """An event about a pod."""
        if reason == "RoomHeld":
            self._holders.add(uid)
        elif reason == "RoomGivenUp":
            self._holders.discard(uid)
        elif reason == "FailedScheduling":
            self._end_preemptions()
            self._failed_s[uid] = self._clock()
            self._failed += [uid] if "nodes are available" in note else []
        elif reason == "Preempted" and uid in self._marked and (found := _PREEMPTOR.match(note)):
            self._add_victim(uid, found[1])

    def leader_died(self) -> None:
        """Its holds are lost, and no event says for whom it evicted the last victims."""
        self._holders.clear()
        self._stale_marks |= self._marked
        self._segments.excuse()
        self._preemptions.clear()
        self.writes_ended()

    def writes_ended(self) -> None:
        if self.judges_turns:
            self.note(self._segments.unfinished())
            self._segments.excuse()
        self._end_preemptions()
        self._failed.clear()

    def _add_victim(self, uid: str, preemptor: str) -> None:
        before = self._before_marks
        if preemptor not in self._preemptions:
            waiting = [pod for pod in before.pods.values() if not pod.node]
            takers = [pod for pod in waiting if preemptor in (pod.uid, pod.group and pod.group.uid)]
            self._preemptions[preemptor] = Preemption(before, takers, [])
        self._preemptions[preemptor].victims.append(before.pods[uid])

    def _end_preemptions(self) -> None:
        for it in self._preemptions.values():
            if not it.takers or any(victim.is_leaving for victim in it.victims):
                continue
            others = [pod for pod in self._promised(it.before) if pod not in it.takers]
            self.note(judge_preemption(it, is_room_promised=bool(others)))
            if not it.takers[0].queue:  # as in kube-scheduler, it takes only the members in its way
                self._hurt |= {victim.group.key for victim in it.victims if victim.group}
        self._preemptions.clear()
        self._before_marks = None
        self._marked.clear()

    # -- the others -----------------------------------------------------------------------------------------------

    @contextmanager
    def outside_change(self) -> Iterator[None]:
        """A user or an accident changes objects."""
        snapshot = self.snapshot()
        self._former |= {uid: pod.queue for uid, pod in snapshot.pods.items() if pod.queue != REFUSED}
        before = snapshot.groups
        yield
        self._evictions = 0
        self._changed_s = self._clock()
        self._segments.excuse()
        for key, group in self.snapshot().groups.items():
            has_lost = key in before and len(group.running) < len(before[key].running)
            if has_lost or (group.is_short and key not in self._evicted_groups):
                self._hurt.add(key)

    def at_rest(self) -> Iterator[Violation]:
        """Yield what is wrong if nothing moves any more."""
        snapshot = self.snapshot()
        if marked := [pod for pod in snapshot.bound if pod.is_leaving and pod.uid not in self._stale_marks]:
            yield Violation("eviction unfinished", f"{names(marked)} is marked as a victim, and stays")
        for group in snapshot.groups.values():
            if group.is_short and group.key not in self._hurt:
                yield Violation("gang broken", f"{group.key} needs {group.minimum}, and runs {names(group.running)}")
        yield from self._segments.unfinished()
        yield from judge_reported_use(snapshot)
        yield from judge_waiting(snapshot, self._promised(snapshot, with_nominated=False))

    def _promised(self, snapshot: Snapshot, *, with_nominated: bool = True) -> list[Pod]:
        """Return the pods for which room is set aside: by a hold, for a short gang, or by a claim's allocation."""
        waiting = [pod for pod in snapshot.pods.values() if not pod.node]
        promised = [it for it in waiting if it.uid in self._holders or it.devices or (with_nominated and it.nominated)]
        return promised + [group.running[0] for group in snapshot.groups.values() if group.is_short]


def _judge_turn(snapshot: Snapshot, bound: Pod, failed: Iterable[Pod]) -> Iterator[Violation]:
    """Each failure of its own queue gives the others one more turn."""
    counts = Counter(queue for queue, _ in {(pod.queue, pod.group or pod) for pod in failed})
    for queue, count in counts.items():
        kinds = {
            (pod.group or pod.job, pod.task) for pod in snapshot.pods.values() if pod.queue == queue and not pod.node
        }
        per_turn = 1 if len(kinds) == 1 else _FAILURES_PER_TURN
        if queue and bound.queue and count > (counts[bound.queue] + 1) * per_turn:
            yield Violation("Q6", f"{bound.name} fits, and has waited for {count} failed attempts of {queue}")
