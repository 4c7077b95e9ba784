"""`timer` marks a plugin's method that Berth calls at an interval, and `Timers` calls these methods.

The mark is a decorator, because older plugins may have a method or an attribute of any name.
"""

import inspect
import math
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, Final, NamedTuple

from berth.core.extending.guard import Guard
from berth.core.extending.plugin_base import PluginLink
from berth.core.extending.views import UsageError
from berth.core.framework.user_plugin_messages import NOT_RUN, TIMER, BackgroundCall, Limits

_MARK: Final = "_berth_timer"
_FIRST_RETRY_S: Final = 1.0  # doubles after each error, up to the interval


class _Mark(NamedTuple):
    interval_s: float | Callable[[Any], float]
    wait_s: float


def timer[F: Callable[..., Any]](
    interval_s: float | Callable[[Any], float], *, wait_s: float = 10.0
) -> Callable[[F], F]:
    """A decorator for a method, plain or async, that Berth calls at once, and again *interval_s* after each call.

    Pods wait up to *wait_s* for its first result. *interval_s* may be a lambda that gets the plugin.
    """
    # Any other function is the method, after a bare `@timer`.
    is_lambda = inspect.isfunction(interval_s) and interval_s.__name__ == "<lambda>"
    if not (is_lambda or _is_seconds(interval_s)):
        raise UsageError(f"timer() got the interval {interval_s!r}: want seconds above 0 as in @timer(60), or a lambda")
    if not (wait_s == 0 or _is_seconds(wait_s)):
        raise UsageError(f"timer() got wait_s={wait_s!r}: want a finite number of seconds, at least 0")

    def mark(method: F) -> F:
        setattr(method, _MARK, _Mark(interval_s, wait_s))
        return method

    return mark


def timer_names(cls: type) -> tuple[str, ...]:
    members = inspect.getmembers(cls, inspect.isfunction)
    return tuple(name for name, member in members if isinstance(getattr(member, _MARK, None), _Mark))


def _is_seconds(value: object) -> bool:
    return isinstance(value, int | float) and 0 < value < math.inf


class Timers:
    """The timers of one plugin object.

    Attributes:
        awaited: the names of the timers for whose first result pods still wait.
        skipped: the names of the timers that have missed a whole interval, as when a simulation skips idle time.
    """

    def __init__(self, plugin: Any, link: PluginLink, guard: Guard, limits: Limits) -> None:
        self._plugin = plugin
        self._link = link
        self._guard = guard
        self._limits = limits
        self._marks: dict[str, _Mark] = {
            name: getattr(getattr(plugin, name), _MARK) for name in timer_names(type(plugin))
        }
        self._intervals_s = {name: self._interval_s(name) for name in self._marks}
        self._with_data: set[str] = set()
        self.awaited = {name for name, mark in self._marks.items() if mark.wait_s}
        self.skipped: set[str] = set()

    def _interval_s(self, name: str) -> float:
        given = self._marks[name].interval_s
        interval_s = given(self._plugin) if callable(given) else given
        if not _is_seconds(interval_s):
            raise UsageError(f"the timer {name} has the interval {interval_s!r}: want a number of seconds above 0")
        return interval_s

    def __bool__(self) -> bool:
        return bool(self._marks)

    @property
    def has_data(self) -> bool:
        return bool(self._with_data)

    def without_data(self) -> list[str]:
        """Return the names of the timers that have had no result."""
        return [name for name in self._marks if name not in self._with_data]

    def tasks(self) -> Iterator[Coroutine[Any, Any, None]]:
        """Yield the coroutines that run for as long as the plugin is in use."""
        for name, mark in self._marks.items():
            yield self._repeat(name)
            if mark.wait_s:
                yield self._end_wait(name, mark.wait_s)

    async def _end_wait(self, name: str, after_s: float) -> None:
        await self._link.calls.sleep(after_s)
        if name in self.awaited:
            self.awaited.discard(name)
            self._guard.warn(f"its timer {name} had no result after {after_s:g}s, so pods were tried without its data")
            self._link.note_change()

    async def _repeat(self, name: str) -> None:
        link = self._link
        call = BackgroundCall(getattr(self._plugin, name), self._plugin.timeout_s, self._limits, point=TIMER)
        retry_s = _FIRST_RETRY_S
        link.calls.note_data(link.name, name)  # the age of the timer's data counts from the start
        while (result := await link.calls.call(call)) is not NOT_RUN:
            pause_s = self._intervals_s[name]
            if isinstance(result, BaseException):
                self._guard.report(TIMER, result, f" {name}")
                pause_s = min(pause_s, retry_s)
                retry_s = 2 * pause_s
            else:
                retry_s = _FIRST_RETRY_S
                self._with_data.add(name)
                self.awaited.discard(name)
                link.calls.note_data(link.name, name)
                link.note_change()
            due_s = link.clock() + pause_s
            await link.calls.sleep(pause_s)
            if link.clock() >= due_s + self._intervals_s[name]:
                self.skipped.add(name)
        self.awaited.discard(name)
        link.note_change()
