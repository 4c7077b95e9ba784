"""Time for the client's loops: a replaceable `Clock`, an exponential `Backoff`, and the API's time formats.

Loops take time, sleep and jitter from a `Clock`, so that tests can run them in virtual time. Timeouts of single
requests use the event loop's time.
"""

import asyncio
import random
import time
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime, timedelta

import msgspec

from berth.api.json_objects import rfc3339, rfc3339_micro

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class Clock(msgspec.Struct, frozen=True, kw_only=True):
    """Sources of time and randomness.

    Attributes:
        monotonic: seconds that never go backwards; only differences mean something.
        wall_ns: nanoseconds since 1970 in UTC, for time stamps that others read.
        sleep: waits that many seconds.
        chance: the next number in [0, 1), for jitter.
    """

    monotonic: Callable[[], float] = time.monotonic
    wall_ns: Callable[[], int] = time.time_ns
    sleep: Callable[[float], Awaitable[None]] = asyncio.sleep
    chance: Callable[[], float] = random.random


SYSTEM_CLOCK = Clock()


def micro_time(wall_ns: int) -> str:
    """Format a time as the API's MicroTime: RFC 3339 in UTC, with six fractional digits.

    Source: k8s apimachinery pkg/apis/meta/v1/micro_time.go.
    """
    return rfc3339_micro(_EPOCH + timedelta(microseconds=wall_ns // 1000))


def second_time(wall_ns: int) -> str:
    """Format a time as the API's Time: RFC 3339 in UTC, in whole seconds.

    Source: k8s apimachinery pkg/apis/meta/v1/time.go.
    """
    return rfc3339(_EPOCH + timedelta(seconds=wall_ns // 1_000_000_000))


class Backoff:
    """Exponentially growing, jittered delays.

    The n-th delay is `initial_s * factor**n`, at most `cap_s`, stretched by up to `jitter` of itself.
    """

    def __init__(
        self, *, initial_s: float, cap_s: float, factor: float = 2.0, jitter: float = 1.0, clock: Clock = SYSTEM_CLOCK
    ) -> None:
        self._initial_s = initial_s
        self._cap_s = cap_s
        self._factor = factor
        self._jitter = jitter
        self._clock = clock
        self._next_s = initial_s

    def reset(self) -> None:
        self._next_s = self._initial_s

    def next_delay_s(self) -> float:
        """The delay to wait now, in seconds; the next one will be longer."""
        delay_s = self._next_s
        self._next_s = min(delay_s * self._factor, self._cap_s)
        return delay_s * (1.0 + self._jitter * self._clock.chance())

    async def wait(self, at_least_s: float | None = None) -> None:
        """Sleep for the next delay, or for *at_least_s* (a Retry-After) if that is longer."""
        delay_s = self.next_delay_s()
        await self._clock.sleep(max(delay_s, at_least_s or 0.0))
