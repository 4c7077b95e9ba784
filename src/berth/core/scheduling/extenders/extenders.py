"""Sends calls to scheduler extenders, and tracks which extenders are busy, slow or failing.

An extender gets one query at a time, because it may reserve a device when it responds. While it responds within 0.1 s,
no other cycle starts, so pods are decided in the same order as in kube-scheduler. If it is slower, other pods are
scheduled meanwhile, and the pods that need the extender wait in `WaitingAttempts`. A query for a gang never stops
other cycles, and bind calls run in parallel.

If the calls for five different pods in a row get no response, a circuit breaker suspends the extender for 1 s. Each
further failure doubles that time, up to 10 s.
"""

import logging
from collections import defaultdict
from collections.abc import Mapping
from typing import Final

from berth.api.meta import PodUid
from berth.core.config.redaction import redacted
from berth.core.config.types import Extender
from berth.core.framework.circuit_breaker import CircuitBreaker
from berth.core.log_lines.few_warnings import FewWarnings
from berth.core.messages.core_events import Answered, WriteResult
from berth.core.messages.extender_calls import ExtenderCall
from berth.core.messages.instructions import NO_ANSWER
from berth.core.scheduling.attempt import Attempt
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.coroutine_runner import Task
from berth.core.search.nodes.extender_queries import ExtenderQueries, ExtenderQuery, interested

_LOG = logging.getLogger(__name__)

PATIENCE_S: Final = 0.1  # all pods wait this long for an answer; a healthy extender needs a few milliseconds
_FIRST_PAUSE_S: Final = 1.0  # the first suspension of an unresponsive extender; a pod's default initial backoff
_LONGEST_PAUSE_S: Final = 10.0  # a pod's default maximum backoff


class SuspendedError(Exception):
    """Calls to a required extender are suspended, because it did not respond. The message is its last error."""


class _Health:
    """The responsiveness and the circuit breaker of one extender.

    Attributes:
        asked_s: the start time of the call in flight; None if there is none.
        is_prompt: True if other pods should wait for the extender's response. False if the last call took longer than
            `PATIENCE_S` or got no response, and during a call for a gang.
    """

    def __init__(self) -> None:
        self.asked_s: float | None = None
        self.is_prompt = True
        self._recover()

    def _recover(self) -> None:
        self._circuit_breaker = CircuitBreaker(_FIRST_PAUSE_S, _LONGEST_PAUSE_S)
        self._has_paused = False
        self._failed_pods = set[PodUid]()

    def answers_soon(self, now_s: float) -> bool:
        return self.asked_s is not None and self.is_prompt and now_s < self.asked_s + PATIENCE_S

    def suspension_error(self, now_s: float) -> Answered | None:
        """Return the extender's last error while its circuit breaker is open or a probe is in flight, else None."""
        is_paused = self._has_paused and (self.asked_s is not None or self._circuit_breaker.remaining_s(now_s))
        return Answered(NO_ANSWER, WriteResult.FAILED, self._circuit_breaker.last) if is_paused else None

    def answered(self, answer: Answered, uid: PodUid, now_s: float) -> None:
        is_silent = answer.result is WriteResult.FAILED
        self.is_prompt = not is_silent and now_s < (self.asked_s or 0.0) + PATIENCE_S
        self.asked_s = None
        if not is_silent:
            self._recover()
        elif self._has_paused:
            self._circuit_breaker.failed(now_s, answer.message)
        elif uid not in self._failed_pods:  # one odd pod must not suspend the extender for all
            self._failed_pods.add(uid)
            self._circuit_breaker.failed(now_s, answer.message)
            self._has_paused = bool(self._circuit_breaker.remaining_s(now_s))


class Extenders:
    """Sends the calls of scheduling attempts to the configured extenders, and tracks each extender's health.

    Attributes:
        calls_under_way: the number of calls in flight that scheduling cycles wait for.
        prioritizing: the number of prioritize calls among them.
    """

    def __init__(self, core: CoreState) -> None:
        self._core = core
        self._tasks = core.tasks
        self._warnings = FewWarnings(_LOG, monotonic=core.tasks.clock)
        self._health = defaultdict[Extender, _Health](_Health)
        self.calls_under_way = 0
        self._answers = 0
        self.prioritizing = 0

    def answering_soon(self) -> set[Extender]:
        """Return the extenders that have a call in flight, and are expected to respond within 0.1 s of its start."""
        configured = self._core.profiles.config.extenders
        return {each for each in configured if self._health[each].answers_soon(self._tasks.now_s)}

    def is_free(self, extender: Extender) -> bool:
        """Return True if a scheduling attempt need not wait for *extender*, which gets only one query at a time.

        That is so if the extender has no query in flight, or was removed from the configuration. It is also so if its
        circuit breaker is open, because a query then fails immediately.
        """
        health = self._health[extender]
        is_removed = extender not in self._core.profiles.config.extenders
        return is_removed or health.asked_s is None or health.suspension_error(self._tasks.now_s) is not None

    def consult(self, attempt: Attempt, kind: type[ExtenderQueries] = ExtenderQueries) -> ExtenderQueries | None:
        """Return the object through which a scheduling cycle queries the extenders, or None if none handles its pods.

        The object is of the class *kind*. It keeps the responses from earlier runs of the suspended *attempt*, unless
        the configuration has changed since.

        Raises:
            SuspendedError: a filter extender that is not `ignorable` has stopped responding, so the cycle would fail.
                Running thousands of such cycles would delay other pods.
        """
        configured = self._core.profiles.config.extenders
        if not configured:
            return None
        entry = attempt.entry
        finder = self._core.profiles.finders[entry.profile]
        if attempt.consultation is None or attempt.consulted_with != (finder, configured):
            if not any(extenders := interested(configured, member.pod) for member in entry.members):
                return None
            attempt.consultation = kind(extenders, entry.pod, self._core.cluster.table, finder.steps, self._bind)
            attempt.consulted_with = finder, configured
        queries = attempt.consultation
        queries.begin_run(self._tasks.events - self._answers)
        if not queries.answers:
            queries.pod = entry.pod
            for extender in queries.required_filters():
                if last_error := self._health[extender].suspension_error(self._tasks.now_s):
                    raise SuspendedError(last_error.message)
        return queries

    def ask(
        self, attempt: Attempt, calls: Mapping[ExtenderQuery, ExtenderCall]
    ) -> tuple[list[Task[None]], Extender | None]:
        """Send the *calls* whose extenders are idle. Returns their tasks, and one of the busy extenders, if any.

        A call to a suspended extender fails immediately with that extender's last error.
        """
        tasks = self._tasks
        answers = attempt.consultation.answers if attempt.consultation else {}
        started = []
        busy = None
        for query, call in calls.items():
            health = self._health[call.extender]
            if last_error := health.suspension_error(tasks.now_s):
                answers[query] = last_error
            elif health.asked_s is None:
                health.asked_s = tasks.now_s
                health.is_prompt &= not attempt.entry.is_group  # other pods must not wait for a call per member
                tasks.sleep_until(tasks.now_s + PATIENCE_S)  # its `Tick` lets other cycles start
                started.append(tasks.start(self._answer(answers, query, call)))
            else:
                busy = call.extender
        return started, busy

    async def _answer(self, answers: dict[ExtenderQuery, Answered], query: ExtenderQuery, call: ExtenderCall) -> None:
        self.calls_under_way += 1
        self.prioritizing += call.verb == "prioritize"
        answers[query] = await self._send(call)
        self._answers += 1
        self.calls_under_way -= 1
        self.prioritizing -= call.verb == "prioritize"
        self._health[call.extender].answered(answers[query], call.pod.uid, self._tasks.now_s)

    def _bind(self, call: ExtenderCall) -> Task[Answered]:
        """Send a bind call in its own task, so that a hanging extender cannot exhaust the parallel binding limit."""
        return self._tasks.start(self._send(call))

    async def _send(self, call: ExtenderCall) -> Answered:
        start_s = self._tasks.now_s
        name = redacted(call.extender.url_prefix)
        answer = await self._tasks.call_extender(call)
        self._core.observer.extender_called(name, call.verb, result_label(answer.result), self._tasks.now_s - start_s)
        if answer.result is not WriteResult.OK and (call.extender.ignorable or call.verb == "prioritize"):
            text = "pod %s: extender %s is skipped at %s: %.300s"
            self._warnings.warn(text, call.pod.key, name, call.verb, answer.message)
        return answer


def result_label(result: WriteResult) -> str:
    """Return the label `result` of `berth_extender_duration_seconds`."""
    return {WriteResult.OK: "success", WriteResult.FAILED: "no_answer"}.get(result, "error")
