"""The rules for the order of bindings: between queues, and inside one. Each gets the snapshot before a binding."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from testkit.stories.judge.room import Promise, Waiting, could_start, waiting_units
from testkit.stories.judge.snapshot import Pod, Snapshot, names
from testkit.stories.judge.violation import Violation

_FAILURES_PER_TURN: Final = 64  # a queue keeps its turn for woken units that differ from those that have failed


class Failure(NamedTuple):
    """A failed attempt of a pod. Unless it *lacks_nodes*, it may have been refused without an attempt."""

    uid: str
    lacks_nodes: bool


def judge_turn(snapshot: Snapshot, bound: Pod, failures: Sequence[Failure]) -> Iterator[Violation]:
    """Each failure of its own queue gives the others one more turn."""
    failed = [(snapshot.pods[uid], lacks_nodes) for uid, lacks_nodes in failures if uid in snapshot.pods]
    own = {pod.owner for pod, _ in failed if pod.queue == bound.queue}
    counts = Counter(queue for queue, _ in {(pod.queue, pod.owner) for pod, lacks_nodes in failed if lacks_nodes})
    for queue, count in counts.items():
        kinds = {
            (pod.group or pod.job, pod.task) for pod in snapshot.pods.values() if pod.queue == queue and not pod.node
        }
        per_turn = 1 if len(kinds) == 1 else _FAILURES_PER_TURN
        if queue and bound.queue and count > (len(own) + 1) * per_turn:
            yield Violation("Q6", f"{bound.name} fits, and has waited for {count} failed attempts of {queue}")


def judge_age(snapshot: Snapshot, bound: Pod, promised: Callable[[Waiting], Sequence[Promise]]) -> Iterator[Violation]:
    """No gang starts while a gang of its queue fits that is older or more important."""
    if not (bound.queue and bound.group) or bound.group.running or bound.was_promised:
        return
    for unit in waiting_units(snapshot):
        first = unit.first
        if first.queue != bound.queue or first.group in (None, bound.group) or first.runs_with_others:
            continue
        is_older = max(pod.created for pod in first.group.members) < min(pod.created for pod in bound.group.members)
        goes_first = first.priority > bound.priority or (first.priority == bound.priority and is_older)
        if goes_first and could_start(snapshot, unit, promised=promised(unit)):
            yield Violation("age", f"{bound.name} starts before {names(unit.pods)}, which goes first, and fits")
