"""`TimeBudget`: limits the share of the scheduler's thread that queries such as ``berth explain`` get together."""

import asyncio
from collections.abc import Callable, Generator
from typing import Final, cast

from berth.kube.clock import SYSTEM_CLOCK, Clock

AT_ONCE_S: Final = 0.05  # saved up between queries, so that a single one need not wait
SHARE: Final = 0.01  # while pods are being scheduled, queries must hardly lower the rate
IDLE_SHARE: Final = 0.25  # with less, the dump of a large cluster would not end in time
SLICE_S: Final = 0.002  # the time between two decisions; one explanation is one step, and may overrun it
REQUEST_S: Final = 0.003  # for the work outside the slices: TLS, HTTP, permissions, and the hand-over between threads
MOST_QUESTIONS: Final = 16  # that may wait at a time; further ones would hardly get their turn in time
_PATIENCE_S: Final = 10.0  # a rejection after this time serves a person better than a longer wait


class OverBudgetError(Exception):
    """A user's query is rejected, because too many queries are waiting or it has waited too long."""


class TimeBudget:
    """Runs the work of queries in turns, in short slices of time.

    If a step overruns its slice, the next slice comes later.

    Args:
        is_busy: True while pods are being scheduled or bound. At other times, queries get `IDLE_SHARE`.
        clock: measures the slices.
    """

    def __init__(self, is_busy: Callable[[], bool], clock: Clock = SYSTEM_CLOCK) -> None:
        self._is_busy = is_busy
        self._clock = clock
        self._left_s = AT_ONCE_S
        self._filled_at_s = clock.monotonic()
        self._turn = asyncio.Lock()
        self._dry_runs = 0

    async def run[T](self, steps: Generator[object, None, T], patience_s: float = _PATIENCE_S) -> T:
        """Run *steps* in slices, and return their value. The core handles events between the slices.

        Raises:
            OverBudgetError: too many queries are waiting, or this query has waited too long.
        """
        if self._dry_runs >= MOST_QUESTIONS:
            raise OverBudgetError(f"{MOST_QUESTIONS} questions are waiting already")
        self._dry_runs += 1
        try:
            async with asyncio.timeout(patience_s):
                while True:
                    async with self._turn:
                        await self._wait_for_time()
                        self._slice(steps)
        except StopIteration as end:
            return cast("T", end.value)
        except TimeoutError:
            raise OverBudgetError(f"the time for questions did not suffice within {patience_s:g} s") from None
        finally:
            self._dry_runs -= 1
            self._charge(REQUEST_S)
            steps.close()

    async def _wait_for_time(self) -> None:
        now_s = self._clock.monotonic()
        self._left_s = min(AT_ONCE_S, self._left_s + (now_s - self._filled_at_s) * SHARE)
        self._filled_at_s = now_s
        await self._clock.sleep(max(0.0, -self._left_s / SHARE))

    def _slice(self, steps: Generator[object, None, object]) -> None:
        began_s = self._clock.monotonic()
        try:
            next(steps)
            while self._clock.monotonic() < began_s + SLICE_S:
                next(steps)
        finally:
            self._charge(self._clock.monotonic() - began_s)

    def _charge(self, spent_s: float) -> None:
        self._left_s -= spent_s * (1 if self._is_busy() else SHARE / IDLE_SHARE)
