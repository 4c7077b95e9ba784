"""`Guard`: calls a user's plugin, and turns its exceptions and timeouts into scheduling errors of the current pod.

Repeated errors trip a circuit breaker, which suspends the extension point. The suspension applies only to pods that
equal the failed pods in all fields that the plugin has read. Otherwise any user could stop the scheduler with one
unusual pod. For example, a filter that reads only the label ``team``, and fails for team a, is still called for team b.

Some errors have another effect than a scheduling error of the pod:

- `pre_enqueue`: the pod stays gated, and is checked again later.
- `sort_key`: the pod sorts last.
- A queueing hint: the pod is requeued, since a lost requeue would delay it by minutes.
- `post_filter`: the pod stays unschedulable.
- `generate_placements`, `score_placements`: the attempt of the whole group fails.
- `unreserve`, `post_bind`: the error is only counted and logged.
"""

import logging
import math
import traceback
from collections import Counter, defaultdict
from collections.abc import Callable
from pathlib import PurePath
from typing import Any, Final

from berth.api.meta import PodUid
from berth.core.extending.plugin_base import Plugin, PluginLink
from berth.core.extending.plugin_results import printable
from berth.core.extending.pod_field_cache import ByReads
from berth.core.extending.views import Pod, UsageError, info_of, reads_of
from berth.core.framework.circuit_breaker import CircuitBreaker
from berth.core.framework.status import PluginError
from berth.core.framework.user_plugin_messages import BackgroundCall, Limits

_LOG = logging.getLogger(__name__)

_FIRST_PAUSE_S: Final = 10.0  # as the longest default backoff, so a transient error delays a pod by one retry
_LONGEST_PAUSE_S: Final = 300.0  # a fixed plugin is back within the time after which unschedulable pods are retried
_PODS_TO_SUSPEND_OTHERS: Final = 3  # the retries of one or two pods say nothing about the others
_MOST_SERIES: Final = 4096  # per point; bounds the memory if the plugin tells all pods apart
_WEIGHTS: Final = {"timeout": 3, "memory": 3}  # these errors stall all pods, so two trip the circuit breaker
_SCORING: Final = frozenset({"PreScore", "Score", "ScoreExtensionNormalize", "PlacementScore"})
_NOT_FAILING: Final = frozenset({"Unreserve", "PostBind", "QueueSort", "QueueingHint"})
_TRACEBACK_EVERY_S: Final = 60.0  # an error that hits every pod must not flood the log
MOST_READS: Final = 64  # fields by which waiting pods are compared; a plugin may read keys that users choose
_REJECTING_POINTS: Final = frozenset({"PreFilter", "Filter", "PostFilter"})
_SLOW_S: Final = 0.005  # slower calls are not errors; many of them lead to one line in the log
_SLOW_CALLS: Final = 100  # before that log line; a few slow calls may be a stall of the machine


class BrokenOff(BaseException):
    """Raised inside a plugin that exceeds its time limit. A plugin's ``except Exception`` does not catch this class."""


def fault_message(fault: BaseException, module: str) -> str:
    """Return a one-line message for an exception, with the file and line of its innermost frame in *module*."""
    text = printable("".join(traceback.format_exception_only(fault)).strip().removeprefix(f"{type(fault).__module__}."))
    if isinstance(fault, UsageError | BrokenOff):
        text = text.partition(": ")[2]
    places = [
        f" ({PurePath(frame.f_code.co_filename).name}:{line})"
        for frame, line in traceback.walk_tb(fault.__traceback__)
        if frame.f_globals.get("__name__") == module
    ]
    return " ".join(text.split()) + "".join(places[-1:])


class _Series(CircuitBreaker):
    def __init__(self) -> None:
        super().__init__(_FIRST_PAUSE_S, _LONGEST_PAUSE_S)
        self.pods: set[PodUid] = set()


class Guard:
    """Calls one plugin object, and keeps count of its errors. A *point* is named as in metrics: ``PreFilter``.

    Attributes:
        faults: the number of errors at each point, and the last message.
        warnings: messages about results that are valid, but probably unintended.
    """

    def __init__(self, cls: type[Plugin], link: PluginLink, limits: Limits) -> None:
        self._cls = cls
        self._link = link
        self._limits = limits
        self._series: defaultdict[str, ByReads[_Series]] = defaultdict(lambda: ByReads(_MOST_SERIES))
        self._logged_s: dict[tuple[str, str], float] = {}
        self._slow_calls: Counter[str] = Counter()
        self.faults: dict[str, tuple[int, str]] = {}
        self.warnings: list[str] = []

    @property
    def is_suspended(self) -> bool:
        now_s = self._link.clock()
        return any(each.remaining_s(now_s) for series in self._series.values() for each in series.values())

    def call[T](self, point: str, pod: Pod, work: Callable[[], T], neutral: T) -> T:
        """Run *work* and return its result. After an error that does not fail the pod, return *neutral*.

        Raises:
            PluginError: the plugin failed, or is suspended for this pod.
        """
        if self._is_left_out(point, pod):
            return neutral
        link = self._link
        link.point = point
        link.pod_uid = info_of(pod).uid
        try:
            if link.handle.cluster.is_dry_run:
                return self._call_in_dry_run(work, neutral)
            return self._call(point, pod, work, neutral)
        finally:
            if point in _REJECTING_POINTS and len(link.reads) < MOST_READS:
                link.reads |= reads_of(pod)

    def _call[T](self, point: str, pod: Pod, work: Callable[[], T], neutral: T) -> T:
        start_s = self._link.stopwatch()
        try:
            result: T = self._limits.call(work)
        except BaseException as fault:  # noqa: BLE001 - even `sys.exit` in a plugin must fail only one pod
            self._failed(point, pod, fault)
            return neutral
        self._succeeded(point, pod)
        if (duration_s := self._link.stopwatch() - start_s) > _SLOW_S:
            self._was_slow(point, duration_s)
        return result

    def _call_in_dry_run[T](self, work: Callable[[], T], neutral: T) -> T:
        """Run *work* in a dry run, as for `berth explain`. Errors do not count toward suspending the plugin."""
        try:
            result: T = self._limits.call(work)
        except BaseException as fault:  # noqa: BLE001 - as in `call`
            if self._cls.ignorable:
                return neutral
            raise PluginError(fault_message(fault, self._cls.__module__)) from None
        return result

    async def call_in_background[T](
        self, point: str, pod: Pod, work: Callable[[], Any], check: Callable[[Any], T], neutral: T
    ) -> T:
        """Like `call`, for code that may wait. *check* converts its answer."""
        if self._is_left_out(point, pod):
            return neutral
        workload = info_of(pod).pod.metadata.controller_uid or info_of(pod).template
        answer = await self._link.calls.call(BackgroundCall(work, self._cls.timeout_s, self._limits, workload, point))
        if not isinstance(answer, BaseException):
            try:
                result = check(answer)
            except UsageError as fault:
                answer = fault
            else:
                self._succeeded(point, pod)
                return result
        self._failed(point, pod, answer)
        return neutral

    def report(self, point: str, fault: BaseException, subject: str = "") -> str:
        """Count and log an error. Returns its message."""
        name = self._link.name
        now_s = self._link.clock()
        message = fault_message(fault, self._cls.__module__)
        traceback.clear_frames(fault.__traceback__)  # their variables may hold much memory
        self._link.calls.count_fault(name, point, _kind(fault), message)
        self.faults[point] = self.faults.get(point, (0, ""))[0] + 1, message
        key = point, type(fault).__name__
        if now_s >= self._logged_s.get(key, -math.inf) + _TRACEBACK_EVERY_S:
            self._logged_s[key] = now_s
            _LOG.error("plugin %s failed in %s%s: %s", name, point, subject, message, exc_info=fault)
        return message

    def warn(self, clause: str) -> None:
        if clause not in self.warnings:
            self.warnings.append(clause)
            _LOG.warning("plugin %s: %s", self._link.name, clause)

    def _is_left_out(self, point: str, pod: Pod) -> bool:
        info = info_of(pod)
        series = self._series[point].find(info)
        if series is None or not (remaining_s := series.remaining_s(self._link.clock())):
            return False
        if point in _SCORING:
            return True
        if len(series.pods) < _PODS_TO_SUSPEND_OTHERS and info.uid not in series.pods:
            return False
        if self._cls.ignorable or point in _NOT_FAILING:
            return True
        raise PluginError(self._suspension_text(series, remaining_s))

    def _succeeded(self, point: str, pod: Pod) -> None:
        if series := self._series[point].find(info_of(pod)):
            self._series[point].drop(series)

    def _failed(self, point: str, pod: Pod, fault: BaseException) -> None:
        info = info_of(pod)
        now_s = self._link.clock()
        message = self.report(point, fault, f" for pod {info.key}")
        series = self._series[point].find(info) or _Series()
        self._series[point].put(series, info, reads_of(pod).copy())  # a thread may still add to them
        if len(series.pods) < _PODS_TO_SUSPEND_OTHERS:
            series.pods.add(info.uid)
        was_suspended = series.remaining_s(now_s)
        series.failed(now_s, message, _WEIGHTS.get(_kind(fault), 1))
        if (remaining_s := series.remaining_s(now_s)) and not was_suspended:
            _LOG.warning("%s, for pods like %s: %s", point, info.key, self._suspension_text(series, remaining_s))
        if not (self._cls.ignorable or point in _NOT_FAILING or (remaining_s and point in _SCORING)):
            raise PluginError(message) from None

    def _suspension_text(self, series: _Series, remaining_s: float) -> str:
        pause = f"suspended for {math.ceil(remaining_s)}s after {series.faults} faults"
        return f"plugin {self._link.name} is {pause}, the last: {series.last}"

    def _was_slow(self, point: str, duration_s: float) -> None:
        self._slow_calls[point] += 1
        if self._slow_calls[point] == _SLOW_CALLS:
            may_cache = self._cls.looks_at == "anything" and point in ("Filter", "Score")
            advice = '; with looks_at = "node" or "pods", it is asked only about changed nodes' if may_cache else ""
            text = "plugin %s often delays all pods: its last call of %s took %.0f ms%s"
            _LOG.warning(text, self._link.name, point, duration_s * 1000, advice)


def _kind(fault: BaseException) -> str:
    kinds = (BrokenOff, "timeout"), (MemoryError, "memory"), (UsageError, "usage")
    return next((kind for cls, kind in kinds if isinstance(fault, cls)), "exception")
