"""`ExtenderLines`: the attempts that wait for extenders.

An extender gets one question at a time, because it may reserve a device when it answers. While it answers promptly, no
other cycle starts, so pods are decided in upstream's order. If it is slow, other pods go on, and the pods that need it
wait in its line.
"""

import logging
from collections import defaultdict, deque
from collections.abc import Callable, Mapping
from typing import Final, TypeVar

import msgspec

from berth.api.meta import PodUid
from berth.config.redaction import redacted
from berth.config.types import Extender
from berth.framework.status import error
from berth.framework.suspension import Suspension
from berth.framework.unfinished import Progress, Unfinished
from berth.log_lines.few_warnings import FewWarnings
from berth.queueing.entries import QueueEntry
from berth.queueing.heap import KeyedHeap
from berth.queueing.queue import sort_key_of
from berth.scheduling.assembly import Parts
from berth.scheduling.core_events import Answered, WriteResult
from berth.scheduling.extenders.consultation import Consultation, Question, Unanswered, interested
from berth.scheduling.extenders.extender_calls import ExtenderCall
from berth.scheduling.failures import Failure
from berth.scheduling.find_nodes import NodeFinder
from berth.scheduling.tasks import Task

T = TypeVar("T")

_LOG = logging.getLogger(__name__)

PATIENCE_S: Final = 0.1
_FIRST_PAUSE_S: Final = 1.0
_LONGEST_PAUSE_S: Final = 10.0


class _Attempt(msgspec.Struct, frozen=True, eq=False):
    """An attempt between two runs of its cycle. Its answers hold only for this finder and these extenders."""

    entry: QueueEntry
    start_s: float
    consultation: Consultation
    basis: tuple[NodeFinder, tuple[Extender, ...]]


class _Line:
    """The state of one extender.

    Attributes:
        waiting: the attempts that found it busy, in the order of the queue.
        asked_s: the start of the call under way; None if there is none.
        is_prompt: False if the last call took longer than `PATIENCE_S`, or got no answer.
    """

    def __init__(self) -> None:
        self.waiting = KeyedHeap[PodUid, _Attempt]()
        self.asked_s: float | None = None
        self.is_prompt = True
        self._recover()

    def _recover(self) -> None:
        self._suspension = Suspension(_FIRST_PAUSE_S, _LONGEST_PAUSE_S)
        self._has_paused, self._failed_pods = False, set[PodUid]()

    def holds_cycles(self, now_s: float) -> bool:
        return self.asked_s is not None and self.is_prompt and now_s < self.asked_s + PATIENCE_S and not self.waiting

    def refusal(self, now_s: float) -> Answered | None:
        """The last error during a pause, and while one call finds out if the pause can end."""
        is_paused = self._has_paused and (self.asked_s is not None or self._suspension.remaining_s(now_s))
        return Answered(0, WriteResult.FAILED, self._suspension.last) if is_paused else None

    def answered(self, answer: Answered, uid: PodUid, now_s: float) -> None:
        is_silent = answer.result is WriteResult.FAILED
        self.is_prompt = not is_silent and now_s < (self.asked_s or 0.0) + PATIENCE_S
        self.asked_s = None
        if not is_silent:
            self._recover()
        elif self._has_paused:
            self._suspension.failed(now_s, answer.message)
        elif uid not in self._failed_pods:  # one odd pod must not suspend the extender for all
            self._failed_pods.add(uid)
            self._suspension.failed(now_s, answer.message)
            self._has_paused = bool(self._suspension.remaining_s(now_s))


class ExtenderLines:
    """Runs the cycles of a configuration with extenders, and keeps the ones that lack an answer.

    Attributes:
        prioritizing: the number of prioritize calls under way.
    """

    def __init__(self, parts: Parts) -> None:
        self._parts, self._tasks = parts, parts.tasks
        self._warnings = FewWarnings(_LOG, monotonic=parts.tasks.clock)
        self._lines = defaultdict[Extender, _Line](_Line)
        self._ready = deque[_Attempt]()
        self._resumed: _Attempt | None = None
        self._finders, self._sort_key = parts.profiles.finders, sort_key_of(parts.profiles.by_name)
        self.prioritizing = 0

    def holds_cycles(self) -> bool:
        """True if no pod may leave the queue."""
        return any(line.holds_cycles(self._tasks.now_s) for line in self._lines.values())

    def has_work(self) -> bool:
        return bool(self._ready or self._open_line() or self._finders is not self._parts.profiles.finders)

    def resume(self) -> tuple[QueueEntry, float] | None:
        """The next attempt that can go on, with the stopwatch at its start."""
        if self._finders is not self._parts.profiles.finders:
            self._follow_configuration()
        line = self._open_line()
        attempt = self._resumed = self._ready.popleft() if self._ready else line.waiting.pop() if line else None
        if attempt is None:
            return None
        self._parts.queue.resume(attempt.entry.uid)
        return attempt.entry, attempt.start_s

    def run(
        self,
        entry: QueueEntry,
        start_s: float,
        progress: Progress,
        cycle: Callable[[Consultation | None], T],
        kind: type[Consultation] = Consultation,
    ) -> T | Failure | None:
        """The outcome of *cycle*; None if it lacks an answer. `resume` returns the entry later."""
        self._resumed = progress.kept.pop(self, self._resumed)
        attempt = self._attempt(entry, start_s, kind)
        if attempt is None:
            return cycle(None)
        for extender in () if attempt.consultation.answers else attempt.consultation.required_filters():
            if refusal := self._lines[extender].refusal(self._tasks.now_s):
                return Failure(error(refusal.message))  # thousands of futile cycles would delay other pods
        try:
            outcome = cycle(attempt.consultation)
        except Unfinished:
            progress.kept[self] = attempt  # with its answers
            raise
        except Unanswered as unanswered:
            self._ask(attempt, unanswered.calls)
            return None
        attempt.consultation.forget()  # a binding may take long
        return outcome

    def _attempt(self, entry: QueueEntry, start_s: float, kind: type[Consultation]) -> _Attempt | None:
        profiles = self._parts.profiles
        resumed, self._resumed = self._resumed, None
        basis = finder, configured = profiles.finders[entry.profile], profiles.config.extenders
        if resumed is not None and resumed.entry is entry and resumed.basis == basis:
            if not resumed.consultation.answers:
                resumed.consultation.pod = entry.pod
            return resumed
        if not any(extenders := interested(configured, member.pod) for member in entry.members):
            return None
        consultation = kind(extenders, entry.pod, self._parts.cluster.table, finder.steps, self._send_binding)
        return _Attempt(entry, start_s, consultation, basis)

    def _open_line(self) -> _Line | None:
        lines, now_s = self._lines.values(), self._tasks.now_s
        return next((line for line in lines if line.waiting and (line.asked_s is None or line.refusal(now_s))), None)

    def _follow_configuration(self) -> None:
        """Empty the lines of removed extenders, and all lines if the order of the queue has changed."""
        profiles, old_key = self._parts.profiles, self._sort_key
        self._finders, self._sort_key = profiles.finders, sort_key_of(profiles.by_name)
        for extender, line in list(self._lines.items()):
            is_removed = extender not in profiles.config.extenders
            if is_removed or self._sort_key != old_key:
                self._ready.extend(iter(line.waiting.pop, None))
            if is_removed:
                del self._lines[extender]

    def _ask(self, attempt: _Attempt, calls: Mapping[Question, ExtenderCall]) -> None:
        tasks, started, busy = self._tasks, [], None
        for question, call in calls.items():
            line = self._lines[call.extender]
            if refusal := line.refusal(tasks.now_s):
                attempt.consultation.answers[question] = refusal
            elif line.asked_s is None:
                line.asked_s = tasks.now_s
                line.is_prompt &= not attempt.entry.is_group  # other pods must not wait for a call per member
                tasks.sleep_until(tasks.now_s + PATIENCE_S)  # its `Tick` lets other cycles start
                started.append(tasks.start(self._answer(attempt, line, question, call)))
            else:
                busy = line
        if started or busy is None:
            tasks.start(self._resume_after(attempt, started))
            return
        entry = attempt.entry
        if not attempt.consultation.answers:  # thousands may wait, so they keep neither nodes nor events
            attempt.consultation.forget()
            self._parts.queue.pause(entry.uid)
        busy.waiting.put(entry.uid, attempt, self._sort_key(entry.info, entry.timestamp_s))

    async def _resume_after(self, attempt: _Attempt, calls: list[Task[None]]) -> None:
        for call in calls:
            await call
        self._ready.appendleft(attempt)

    async def _answer(self, attempt: _Attempt, line: _Line, question: Question, call: ExtenderCall) -> None:
        self.prioritizing += call.verb == "prioritize"
        answer = attempt.consultation.answers[question] = await self._send(call)
        self.prioritizing -= call.verb == "prioritize"
        line.answered(answer, call.pod.uid, self._tasks.now_s)

    def _send_binding(self, call: ExtenderCall) -> Task[Answered]:
        """A task of its own, so that a hanging extender does not use up the limit of parallel bindings."""
        return self._tasks.start(self._send(call))

    async def _send(self, call: ExtenderCall) -> Answered:
        start_s, name = self._tasks.now_s, redacted(call.extender.url_prefix)
        answer = await self._tasks.call_extender(call)
        result = {WriteResult.OK: "success", WriteResult.FAILED: "no_answer"}.get(answer.result, "error")
        self._parts.observer.extender_called(name, call.verb, result, self._tasks.now_s - start_s)
        if answer.result is not WriteResult.OK and (call.extender.ignorable or call.verb == "prioritize"):
            text = "pod %s: extender %s is skipped at %s: %.300s"
            self._warnings.warn(text, call.pod.key, name, call.verb, answer.message)
        return answer
