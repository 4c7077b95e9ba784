"""Moves requests to new connections if the old ones may lead to a bad server, but only once a new one works.

The server may have lost its etcd, or the connection may be frozen, which blocks all requests over HTTP/2. But the cause
can also be one slow webhook. So a probe asks for the server's version over a new connection, until it gets an answer.
Requests wait a moment for that, and otherwise go on over the old connections.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from typing import Final

from berth.api.log_record import V2
from berth.kube.clock import Backoff
from berth.kube.errors import TransportError
from berth.kube.transport import CONNECT_TIMEOUT_S, JSON, Transport

_LOG = logging.getLogger(__name__)

PROBE_PATH: Final = "/version?timeout=10s"  # each account may read it
_PROBE_S: Final = 1.0  # the first probe's time, so that a dead machine costs little; it doubles, for a slow server
_PROBE_PAUSE_S: Final = 0.5  # after a failed probe
_HEAD_START_S: Final = 0.5  # of the probe; ample for a TLS handshake within a continent
_PATIENCE_S: Final = 1.0  # requests move if none is answered for this long; doubles while the server is slow
_LONGEST_PATIENCE_S: Final = 32.0  # a server that is merely slow then gets few new connections


class RequestPool:
    """The transport for requests. *connect* makes another one, and *retire* gets each that is not used any more."""

    def __init__(self, connect: Callable[[], Transport], retire: Callable[[Transport], None]) -> None:
        self.transport = connect()
        self._connect = connect
        self._retire = retire
        self._move: asyncio.Task[None] | None = None
        self._head_start_ends_s = 0.0
        self._waiting = 0  # requests that `transport` has not answered
        self._silent_since_s = 0.0
        self._patience_s = _PATIENCE_S
        self._check: asyncio.TimerHandle | None = None

    async def acquire(self) -> Transport:
        """Return the transport for one request. `release` must follow."""
        now_s = time.monotonic()
        if now_s < self._head_start_ends_s and self._move is not None and not self._move.done():
            await asyncio.wait([self._move], timeout=self._head_start_ends_s - now_s)
        if not self._waiting:
            self._silent_since_s = time.monotonic()
        self._waiting += 1
        if self._check is None:
            self._check_silence()
        return self.transport

    def release(self, transport: Transport, *, is_answered: bool) -> None:
        if transport is self.transport:
            self._waiting -= 1
            if is_answered:
                silence_s = time.monotonic() - self._silent_since_s
                self._silent_since_s += silence_s
                self._patience_s = max(_PATIENCE_S, min(self._patience_s, 2 * silence_s))

    def move(self) -> asyncio.Task[None]:
        """Look for new connections. The returned task ends when they are in use."""
        if self._move is None or self._move.done():
            self._head_start_ends_s = time.monotonic() + _HEAD_START_S
            self._move = asyncio.create_task(self._probe())
        return self._move

    def replace(self, transport: Transport) -> None:
        """Use *transport* at once."""
        if self._move is not None:
            self._move.cancel()
        self._use(transport)

    async def stop(self) -> None:
        """End the probes. The transports stay open."""
        if self._check is not None:
            self._check.cancel()
        if self._move is not None:
            self._move.cancel()
            await asyncio.wait([self._move])

    def _use(self, transport: Transport) -> None:
        self._retire(self.transport)
        self.transport = transport
        self._waiting = 0

    def _check_silence(self) -> None:
        self._check = None
        if not self._waiting:
            return
        left_s = self._silent_since_s + self._patience_s - time.monotonic()
        if left_s > 0:
            self._check = asyncio.get_running_loop().call_later(min(left_s, _PATIENCE_S), self._check_silence)
        else:
            self._silent_since_s = time.monotonic()
            self._patience_s = min(2 * self._patience_s, _LONGEST_PATIENCE_S)
            self.move()

    async def _probe(self) -> None:
        successor = self._connect()
        timeouts = Backoff(initial_s=_PROBE_S, cap_s=CONNECT_TIMEOUT_S, jitter=0.0)
        try:
            while not await _answers(successor, timeouts.next_delay_s()):  # noqa: ASYNC110 - only a request can tell
                await asyncio.sleep(_PROBE_PAUSE_S)
        except BaseException:
            self._retire(successor)
            raise
        self._use(successor)


async def _answers(transport: Transport, timeout_s: float) -> bool:
    try:
        await transport.exchange("GET", PROBE_PATH, None, content_type=JSON, accept="", timeout_s=timeout_s)
    except TransportError as error:
        _LOG.log(V2, "requests stay on their connections, because a new one fails: %s", error)
        return False
    return True
