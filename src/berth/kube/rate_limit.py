"""The rate limit of writes: a token bucket for `clientConnection.qps` and `burst`."""

import asyncio
from collections.abc import Callable

from berth.kube.clock import SYSTEM_CLOCK, Clock

_DEFAULT_QPS = 5.0  # client-go's default
_DEFAULT_BURST = 10

Waited = Callable[[str, float], object]
"""Called with a request's method and the seconds that the rate limit held it back, for metrics."""


class TokenBucket:
    """Lets *burst* calls through at once and *qps* per second in the long run, first come, first served.

    A negative *qps* sets no limit; zeros mean the client's defaults of 5 and 10.

    Source: k8s client-go rest/config.go, RESTClientForConfigAndClient; util/flowcontrol/throttle.go.
    """

    def __init__(
        self, qps: float, burst: int, *, clock: Clock = SYSTEM_CLOCK, waited: Waited = lambda _method, _seconds: None
    ) -> None:
        self._clock = clock
        self._waited = waited
        self.set_rate(qps, burst)
        self._tokens: float = self._burst  # below zero: that many callers are waiting for their turn
        self._filled_at_s = clock.monotonic()
        self._aside = asyncio.Lock()

    def set_rate(self, qps: float, burst: int) -> None:
        """Change the rate limit. Callers that are waiting already keep their turns."""
        self._qps = qps or _DEFAULT_QPS
        self._burst = float(burst or _DEFAULT_BURST)

    async def acquire(self, method: str = "POST", *, aside: bool = False) -> None:
        """Wait for a token and take it. If the caller is cancelled, the token is given back.

        Callers with *aside* queue separately, one behind the other. At most one of them is ahead of other callers.
        """
        if self._qps < 0:
            return
        began_s = self._clock.monotonic()
        if aside:
            async with self._aside:
                await self._take()
        else:
            await self._take()
        self._waited(method, self._clock.monotonic() - began_s)

    async def _take(self) -> None:
        if self._qps < 0:  # the limit was lifted while this caller queued
            return
        now_s = self._clock.monotonic()
        self._tokens = min(self._burst, self._tokens + (now_s - self._filled_at_s) * self._qps)
        self._filled_at_s = now_s
        self._tokens -= 1.0
        if self._tokens >= 0:
            return
        try:
            await self._clock.sleep(-self._tokens / self._qps)
        except BaseException:
            self._tokens += 1.0
            raise
