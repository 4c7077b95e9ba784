"""Makes bindings, evictions and suspended attempts wait for stale kinds, and tells the user about a long wait.

`StaleKinds` decides which pods are *held*, and the scheduling queue itself holds the queued ones.

Most interruptions of a watch end within seconds, so nothing is written at first. Once a kind has been stale for 30 s,
the pods that it holds get a condition that names it. The reason is never ``Unschedulable``, because that would make an
autoscaler add a node, which would not help.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any, Final

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.objects import Kind
from berth.core.framework.status import unschedulable
from berth.core.messages.core_events import WriteResult
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.coroutine_runner import Future, Task
from berth.core.scheduling.failures import failed_scheduling
from berth.core.search.condition_reasons import WAITING_FOR_WATCH
from berth.core.search.failure import Failure

_REPORT_AFTER_S: Final = 30.0  # longer than the restart of an API server
_REPORT_EVERY_S: Final = 5.0  # for the pods that are held later; each round reads all held pods
_PATCHES_AT_ONCE: Final = 50  # so that an outage does not leave thousands of outdated patches to send


async def wait_until_fresh(core: CoreState, pods: Sequence[PodInfo], victims: Sequence[PodInfo] = ()) -> bool:
    """Wait until no stale kind keeps *pods* from binding or from evicting *victims*. Return True after a wait."""
    has_waited = False
    while core.queue.stale.needed_by(pods, victims):
        has_waited = True
        changed: Future[None] = Future()
        core.held_tasks[changed] = pods, victims
        try:
            await changed
        finally:
            del core.held_tasks[changed]
    return has_waited


class HeldPods:
    """Applies each change of the stale kinds, and reports the pods that are held for long."""

    def __init__(self, core: CoreState) -> None:
        self._core = core
        self._tasks = core.tasks
        self._stale = core.queue.stale
        self._reporting: Task[None] | None = None

    def set_stale(self, kinds: frozenset[Kind[Any]]) -> None:
        core = self._core
        core.queue.set_stale(kinds)
        for changed in core.held_tasks:  # each task checks its own pods again
            self._tasks.resolve(changed, None)
        if kinds and self._reporting is None:
            self._reporting = self._tasks.start(self._report_while_stale())

    def counts(self) -> Counter[str]:
        """Return the number of held pods, by the resource that they wait for.

        Unlike the reports, this includes the pods that may be gated for an unseen object, such as their ResourceClaim.
        If that object does not exist, nothing would replace a condition that names the watch.
        """
        if not self._stale.since_s:
            return Counter()
        held = {pod.uid: kind for pod, kind in self._held()}
        for entry in self._core.queue.entries():
            reasons = [condition.reason for condition in entry.pod.status.conditions]
            may_be_held = WAITING_FOR_WATCH.name in reasons or (entry.gated and not reasons)
            if may_be_held and (kind := self._stale.needed_by(entry.members)):
                held.setdefault(entry.uid, kind)
        return Counter(kind.plural for kind in held.values())

    async def _report_while_stale(self) -> None:
        """Report the held pods periodically. A standby replica gets no timer events, and so writes nothing."""
        reported: dict[PodUid, Kind[Any]] = {}
        try:
            while self._stale.since_s:
                due_s = min(self._stale.since_s.values()) + _REPORT_AFTER_S
                await self._tasks.sleep_until(max(due_s, self._tasks.now_s + _REPORT_EVERY_S))
                self._core.queue.review_held()  # a kind can stay stale for days, while pods come and go
                held = {pod.uid: (pod, kind) for pod, kind in self._held() if self._is_long_stale(kind)}
                reported = {uid: kind for uid, kind in reported.items() if uid in held}
                new = [(pod, kind) for pod, kind in held.values() if reported.get(pod.uid) != kind]
                for start in range(0, len(new), _PATCHES_AT_ONCE):
                    reported |= await self._report(new[start : start + _PATCHES_AT_ONCE])
        finally:
            self._reporting = None

    def _is_long_stale(self, kind: Kind[Any]) -> bool:
        return kind in self._stale.since_s and self._tasks.now_s >= self._stale.since_s[kind] + _REPORT_AFTER_S

    def _held(self) -> Iterator[tuple[Pod, Kind[Any]]]:
        for pods, victims in chain(self._core.queue.held_pods(), self._core.held_tasks.values()):
            if kind := self._stale.needed_by(pods, victims):
                yield from ((pod.pod, kind) for pod in pods)

    async def _report(self, held: Sequence[tuple[Pod, Kind[Any]]]) -> dict[PodUid, Kind[Any]]:
        """Write the condition and an event for each pod that still waits, and return the kinds that were reported."""
        writes = []
        for old, kind in held:
            pod = self._core.cluster.newest(old)
            if pod is not None and not pod.spec.node_name and self._is_long_stale(kind):
                failure = Failure(unschedulable(_message(kind)), nominated_node_name=None, rejection=WAITING_FOR_WATCH)
                self._core.queue.activate([pod])  # the next attempt must not be skipped: it replaces this condition
                writes.append((pod, kind, self._tasks.write(failure.patch(pod))))
        reported = {}
        for pod, kind, write in writes:
            result = (await write).result
            if result is not WriteResult.FAILED:
                reported[pod.uid] = kind
            if result is WriteResult.OK:
                self._tasks.emit(failed_scheduling(pod, _message(kind)))
        return reported


def _message(kind: Kind[Any]) -> str:
    return f"the scheduler's view of {kind.name} objects may be outdated, so the pod waits for that watch to catch up"
