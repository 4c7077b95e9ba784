"""Measures the duration of single plugins, in a sample of the cycles.

A sampled cycle has a timer in its `CycleState`. Any other cycle only pays one comparison for each call of a plugin.

Source: k8s pkg/scheduler/framework/runtime/framework.go, ``ShouldRecordPluginMetrics``.
"""

from collections.abc import Awaitable, Callable
from typing import Any, Final, Protocol

from berth.core.framework.status import Code, Status

_SUCCESS: Final = Code.SUCCESS.label
_ERROR: Final = Code.ERROR.label


class PluginTimer(Protocol):
    """The receiver of the durations of plugin calls. Its methods must not raise.

    Attributes:
        stopwatch: seconds from an arbitrary start.
    """

    stopwatch: Callable[[], float]

    def plugin_ran(self, plugin: str, point: str, status: str, seconds: float) -> None:
        """Record one call of a plugin at *point*, such as ``Filter``. *status* is the label of the result's code."""


def timed[**A, R](timer: PluginTimer, point: str, plugin: str, call: Callable[A, R]) -> Callable[A, R]:
    """Wrap *call*, which calls *plugin*, so that *timer* receives its duration."""

    def timed_call(*args: A.args, **kwargs: A.kwargs) -> R:
        start_s = timer.stopwatch()
        status = _ERROR
        try:
            answer = call(*args, **kwargs)
            status = _label_of(answer)
            return answer
        finally:
            timer.plugin_ran(plugin, point, status, timer.stopwatch() - start_s)

    return timed_call


def timed_wait[**A, R](
    timer: PluginTimer, point: str, plugin: str, call: Callable[A, Awaitable[R]]
) -> Callable[A, Awaitable[R]]:
    """Like `timed`, for an asynchronous call."""

    async def timed_call(*args: A.args, **kwargs: A.kwargs) -> R:
        start_s = timer.stopwatch()
        status = _ERROR
        try:
            answer = await call(*args, **kwargs)
            status = _label_of(answer)
            return answer
        finally:
            timer.plugin_ran(plugin, point, status, timer.stopwatch() - start_s)

    return timed_call


def _label_of(answer: Any) -> str:
    """The label of the status in an answer. An answer without a status, such as scores, is a success."""
    if isinstance(answer, tuple):  # a status and a result
        answer = answer[0]
    return answer.code.label if isinstance(answer, Status) else _SUCCESS
