"""`Shares`: the rule that busy sibling queues share the spare room by their weights.

Weights never cause an eviction. So the rule applies only while all pods are equal pods of streams, and only after the
pods have ended that ran at the start. Nor does it apply if a team has no waiting pod, or a queue a limit or a reserve.
Past use counts too: a queue may differ from its share until that has made up for an earlier difference.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from testkit.stories.judge.snapshot import GPU, Snapshot, total
from testkit.stories.judge.violation import Violation

_LOOKS: Final = 5  # for one mean; in that time each pod is replaced at least twice


class Shares:
    def __init__(self) -> None:
        self._first: set[str] | None = None  # the uids of the pods that ran at the start
        self._excess = Counter[str]()  # the GPUs beyond its share, by queue, as a sum over the looks
        self._past = Counter[str]()  # the same since the start
        self._looks = 0

    def look(self, snapshot: Snapshot) -> Iterator[Violation]:
        if not _applies(snapshot):
            self._first = None
            self._end_mean()
            return
        if self._first is None:
            self._first = {pod.uid for pod in snapshot.bound}
            self._past.clear()
        self._past.update(_excess(snapshot))
        if self._first.isdisjoint(snapshot.pods):
            self._excess.update(_excess(snapshot))
            self._looks += 1
        if self._looks == _LOOKS:
            one_pod = max(pod.demand[GPU] for pod in snapshot.pods.values())
            for queue, excess in self._excess.items():
                if abs(mean := excess / _LOOKS) > one_pod and mean * self._past[queue] > 0:
                    yield Violation("shares", f"{queue} differs from the share of its weight by {mean:+.1f} GPUs")
            self._end_mean()

    def _end_mean(self) -> None:
        self._excess.clear()
        self._looks = 0


def _applies(snapshot: Snapshot) -> bool:
    pods = snapshot.pods.values()
    return (
        all(pod.run_s for pod in pods)
        and len({(pod.priority, *pod.demand.items()) for pod in pods}) == 1
        and {pod.queue for pod in pods} == {pod.queue for pod in pods if not pod.node}
        and not any(queue.limit or queue.reserved for queue in snapshot.queues.values())
    )


def _excess(snapshot: Snapshot) -> dict[str, float]:
    busy = [queue for queue in snapshot.queues.values() if snapshot.below(queue, snapshot.pods.values())]
    borrowed = {
        queue: total(snapshot.below(queue, snapshot.bound))[GPU] - queue.guarantee.get(GPU, 0) for queue in busy
    }
    excess = {}
    for queue in busy:
        siblings = [other for other in busy if other.parent == queue.parent]
        spare = sum(borrowed[other] for other in siblings)
        excess[queue.name] = borrowed[queue] - spare * queue.weight / sum(other.weight for other in siblings)
    return excess
