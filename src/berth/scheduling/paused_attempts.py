"""`PausedAttempts`: the attempts whose cycles raised `Unfinished`. Their work goes on in turns, between other pods.

Namespaces take turns, and so do the first few lines of each. In a line, only the most important attempt works.
"""

import logging
from collections import OrderedDict, deque
from collections.abc import Hashable, Iterator
from typing import Final

import msgspec

from berth.api.meta import PodUid
from berth.framework.unfinished import Progress
from berth.queueing.entries import QueueEntry
from berth.queueing.heap import KeyedHeap
from berth.scheduling.assembly import Parts

_LOG = logging.getLogger(__name__)

_TURN_S: Final = 0.001
_WORKING_LINES: Final = 4  # per namespace; work takes memory once it has begun
_MIN_SWEEP: Final = 16


class PausedAttempt(msgspec.Struct, frozen=True):
    """*start_s* is the stopwatch at the start of the attempt."""

    entry: QueueEntry
    start_s: float
    progress: Progress
    steps: Iterator[None]


class PausedAttempts:
    """Their pods stay in flight. The queue records no events for them, because their cycles start anew."""

    def __init__(self, parts: Parts) -> None:
        self._cluster, self._queue, self._observer = parts.cluster, parts.queue, parts.observer
        self.lines: dict[Hashable, KeyedHeap[PodUid, PausedAttempt]] = {}
        self._turns = OrderedDict[str, deque[Hashable]]()  # the keys of lines, by the namespace that opened them
        self._due_s, self._adds_until_sweep = 0.0, _MIN_SWEEP

    def add(self, key: Hashable, attempt: PausedAttempt) -> None:
        entry = attempt.entry
        self._queue.pause(entry.uid)
        if key not in self.lines:
            self.lines[key] = KeyedHeap()
            self._turns.setdefault(entry.pod.metadata.namespace, deque()).append(key)
        self.lines[key].put(entry.uid, attempt, (-(entry.pod.spec.priority or 0), attempt.start_s))
        self._adds_until_sweep -= 1
        if not self._adds_until_sweep:
            self._sweep()

    def is_due(self) -> bool:
        """True if other pods have had the time of a turn, and at least as much as the last turn took."""
        return self._observer.stopwatch() >= self._due_s

    def rest(self, turn_start_s: float) -> None:
        now_s = self._observer.stopwatch()
        self._due_s = now_s + max(now_s - turn_start_s, _TURN_S)

    def take_turn(self) -> PausedAttempt | None:
        """Work for one attempt. Returns it if its work has ended."""
        namespace, keys = self._turns.popitem(last=False)
        key = keys.popleft()
        line, ended = self.lines[key], None
        first = line.peek()
        if first is not None and (self._is_gone(first) or self._work(first)):
            ended = line.pop()
            self._queue.resume(first.entry.uid)
        if line:
            keys.insert(len(keys) if ended else _WORKING_LINES - 1, key)
        else:
            del self.lines[key]
        if keys:
            self._turns[namespace] = keys
        return ended

    def _work(self, attempt: PausedAttempt) -> bool:
        """Returns True after the last step."""
        stopwatch = self._observer.stopwatch
        end_s = stopwatch() + _TURN_S
        try:
            return all(stopwatch() < end_s for _ in attempt.steps)
        except Exception:  # noqa: BLE001 - the pod must not stay in flight
            _LOG.exception("pod %s: the work of a plugin raised an unexpected exception", attempt.entry.key)
            return True

    def _is_gone(self, attempt: PausedAttempt) -> bool:
        return self._cluster.pending(attempt.entry.pod) is None

    def _sweep(self) -> None:
        """Forget deleted pods, because their turn may be far off. A group may have other members left."""
        for key, line in list(self.lines.items()):
            for uid in [each.entry.uid for each in line if self._is_gone(each) and not each.entry.is_group]:
                line.remove(uid)
                self._queue.resume(uid)
                self._queue.done(uid)
            if not line:
                del self.lines[key]
        left = ((name, deque(key for key in keys if key in self.lines)) for name, keys in self._turns.items())
        self._turns = OrderedDict((name, keys) for name, keys in left if keys)
        self._adds_until_sweep = max(_MIN_SWEEP, sum(map(len, self.lines.values())))
