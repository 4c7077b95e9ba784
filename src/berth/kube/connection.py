"""The connection of a session: judges it by a heartbeat, replaces it, and counts outages.

A connection can freeze, and its server can lose etcd. Watches then fall silent without an error. The *heartbeat* is a
regular request that needs etcd. With leader election, the requests for the lease are heartbeats. After three seconds
without one, a *probe* is sent: a GET of the lease, or of ``/readyz`` if there is no election.

A late or failed heartbeat proves nothing, because a webhook or the whole server may be slow. It starts a *check*, which
sends a probe on the present connection. If that is late too, probes follow on new connections. The present connection
is given up only if a new one has answered, and the present one stays silent for a while longer. Any status below 500 is
an answer, so a 429 does not replace the connection.

For example, a connection freezes at second 0. The lease is renewed at second 2 at the latest, and is late at 2.5. The
probe is late at 3, a new connection answers at 3.1, and it takes over at 3.6.

An *outage* means that the connection was lost, and no new one worked for at least two seconds. etcd may have been
restored meanwhile. The time that a slow server takes for its answer does not count.
"""

import asyncio
import logging
import math
from collections.abc import Callable, Coroutine
from http import HTTPStatus
from typing import Final

from berth.api.log_record import V2
from berth.kube.clock import Backoff
from berth.kube.curl_transport import CurlTransport, Supervisor
from berth.kube.errors import TransportError
from berth.kube.transport import CONNECT_TIMEOUT_S, JSON, LONGEST_REQUEST_S

_LOG = logging.getLogger(__name__)

PROBE_PATH: Final = "/readyz?timeout=10s"  # needs etcd, each account may read it, and it is never throttled
HEARTBEAT_EVERY_S: Final = 3.0  # longer than the lease's usual period, so that an election needs no probes
_PATIENCE_S: Final = 0.5  # a heartbeat or probe is late after this, or after twice the last latency if that is longer
_LONGEST_PATIENCE_S: Final = 2.0  # so that a change of connection fits into the lease's renew deadline
_PAUSE_FACTOR: Final = 1.3  # from one probe to the next
_OUTAGE_S: Final = 2.0  # no restore of etcd is faster
_SLOWEST_ANSWER_S: Final = 5.0  # a request that took longer may have waited for the end of an outage
# A replaced transport stays open this long. No request takes longer, and neither does a DNS lookup.
_RETIRE_AFTER_S: Final = LONGEST_REQUEST_S
_NO_SERVER: Final = (HTTPStatus.BAD_GATEWAY, HTTPStatus.SERVICE_UNAVAILABLE)  # from a proxy that terminates TLS


class Connection:
    """Owns the transport that all requests and streams of a session use. *connect* makes another one.

    Attributes:
        listeners: called when the connection is lost or given up, before a write with `may_send` can use another one.
        lease_path: if set, the requests for this path are heartbeats, and probes read it.
        is_down: True from a failure of the connection until `note_answer` sees that one works.
    """

    def __init__(self, connect: Callable[[Supervisor], CurlTransport], heartbeat_every_s: float) -> None:
        self._connect = connect
        self._heartbeat_every_s = heartbeat_every_s
        self.transport = connect(self)
        self.listeners: list[Callable[[], None]] = []
        self.lease_path = ""
        self.outages = 0
        self.is_down = False
        self._down_since_s = 0.0
        self._silent_since_s = math.inf  # when the running check began to try new connections
        self._patience_s = _PATIENCE_S
        self._timer: asyncio.TimerHandle | None = None
        self._check: asyncio.Task[None] | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._unclosed = {self.transport}
        self._is_closed = False

    @property
    def _is_watching(self) -> bool:
        return bool(self.listeners or self.transport.streams)

    async def close(self) -> None:
        self._is_closed = True
        self._stop_timer()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        for transport in self._unclosed:
            await transport.close()

    def authorize(self, authorization: str) -> None:
        for transport in self._unclosed:
            transport.authorize(authorization)

    def renew(self, transport: CurlTransport) -> None:
        """Use *transport*, which has new certificates. Running requests and lists end on the old one."""
        self._unclosed.add(transport)
        self._use(transport).move_watches()

    # -- what the session and the transports report -------------------------------------------------------------

    def note_stream(self) -> None:
        """Make sure that there is a heartbeat."""
        if self._timer is None and self._check is None:
            self._check_after(self._heartbeat_every_s)

    def note_answer(self, transport: CurlTransport, status: int, began_s: float) -> None:
        """End `is_down` if the answer shows that the connection works. Call this before the answer is delivered."""
        if self.is_down and transport is self.transport and status < HTTPStatus.INTERNAL_SERVER_ERROR:
            self.is_down = False
            if max(began_s, _now_s() - _SLOWEST_ANSWER_S) - self._down_since_s >= _OUTAGE_S:
                self.outages += 1

    def heartbeat_began(self) -> None:
        self._check_after(self._patience_s)

    def heartbeat_ended(self, transport: CurlTransport, status: int | None, began_s: float) -> None:
        """Judge the connection by a request for the lease. *status* is None if no answer came."""
        if transport is not self.transport:
            return
        if status is not None and status < HTTPStatus.INTERNAL_SERVER_ERROR:
            self._trust(began_s)
        else:
            self.check()

    def request_lost(self, transport: CurlTransport, *, is_heartbeat: bool) -> None:
        """React to a request that was sent, and got no answer."""
        if transport is not self.transport or self._is_closed:
            return
        if is_heartbeat and not transport.may_multiplex:  # a probe would take another connection, and show nothing
            self._give_up(self._new_transport())
        self.check()

    def connection_failed(self, transport: CurlTransport) -> None:
        if transport is self.transport and self._is_watching:
            self._note_down()
            self.check()

    def connection_lost(self, transport: CurlTransport) -> None:
        if transport is self.transport:
            self.connection_failed(transport)
            self._tell_listeners()

    # -- checks -------------------------------------------------------------------------------------------------

    def check(self) -> None:
        """Start a check, unless one is running."""
        if self._check is None and not self._is_closed:
            self._stop_timer()
            self._check = self._start(self._run_check())

    def _check_after(self, delay_s: float) -> None:
        self._stop_timer()
        if not self._is_closed:
            self._timer = asyncio.get_running_loop().call_later(delay_s, self._check_if_needed)

    def _check_if_needed(self) -> None:
        self._timer = None
        if self._is_watching:
            self.check()

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    async def _run_check(self) -> None:
        """Send probes until `_end_check` cancels this."""
        pauses = _pauses(self._patience_s)
        async with asyncio.TaskGroup() as probes:
            probes.create_task(self._probe_present())
            while True:
                await pauses.wait()
                self._silent_since_s = min(self._silent_since_s, _now_s())
                probes.create_task(self._probe_new())

    async def _probe_present(self) -> None:
        check = self._check
        pauses = _pauses(_PATIENCE_S)
        while True:
            began_s = _now_s()
            status = await self._probe(self.transport)
            if check is not self._check:
                return
            if status is not None and status < HTTPStatus.INTERNAL_SERVER_ERROR:
                self.note_answer(self.transport, status, began_s)
                self._trust(began_s)
                return
            if status in _NO_SERVER:
                self.connection_failed(self.transport)
            await pauses.wait()

    async def _probe_new(self) -> None:
        check = self._check
        candidate = self._new_transport()
        began_s = _now_s()
        try:
            status = await self._probe(candidate)
            if status is None or status >= HTTPStatus.INTERNAL_SERVER_ERROR:
                return
            # If the whole server has hung, the present connection is about to answer too.
            await asyncio.sleep(_patience_for_s(_now_s() - began_s))
            if check is self._check:
                self._give_up(candidate)
                self.note_answer(candidate, status, began_s)
        finally:
            if candidate is not self.transport:
                self._retire(candidate)

    async def _probe(self, transport: CurlTransport) -> int | None:
        """Return the status of a probe, or None if no answer came."""
        path = self.lease_path or PROBE_PATH
        try:
            answer = await transport.exchange(
                "GET", path, None, content_type=JSON, accept="", timeout_s=CONNECT_TIMEOUT_S
            )
        except TransportError as error:
            _LOG.log(V2, "a probe of the API server failed: %s", error)
            return None
        return answer.status

    def _trust(self, heartbeat_began_s: float) -> None:
        self._patience_s = _patience_for_s(_now_s() - heartbeat_began_s)
        self._end_check()

    def _end_check(self) -> None:
        if self._check is not None:
            self._check.cancel()
            self._check = None
        self._silent_since_s = math.inf
        self._check_after(self._heartbeat_every_s)

    # -- replacing the transport --------------------------------------------------------------------------------

    def _give_up(self, successor: CurlTransport) -> None:
        _LOG.warning("the connection to the API server does not work; going on with a new one")
        self._note_down()
        self._tell_listeners()
        self._use(successor).abort("the connection does not work, and was replaced")

    def _use(self, successor: CurlTransport) -> CurlTransport:
        """Replace the transport, and return the old one."""
        old = self.transport
        self.transport = successor
        self._retire(old)
        self._end_check()
        return old

    def _note_down(self) -> None:
        if not self.is_down:
            self.is_down = True
            self._down_since_s = min(self._silent_since_s, _now_s())

    def _tell_listeners(self) -> None:
        for listener in tuple(self.listeners):
            listener()

    def _new_transport(self) -> CurlTransport:
        transport = self._connect(self)
        self._unclosed.add(transport)
        return transport

    def _retire(self, transport: CurlTransport) -> None:
        if not self._is_closed:
            self._start(self._close_later(transport))

    async def _close_later(self, transport: CurlTransport) -> None:
        await asyncio.sleep(_RETIRE_AFTER_S)
        while transport.is_busy:  # noqa: ASYNC110 - only with a very long `--request-timeout`
            await asyncio.sleep(_RETIRE_AFTER_S)
        self._unclosed.remove(transport)
        await transport.close()

    def _start(self, work: Coroutine[None, None, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task


def _now_s() -> float:
    return asyncio.get_running_loop().time()


def _patience_for_s(answer_took_s: float) -> float:
    return min(max(_PATIENCE_S, 2 * answer_took_s), _LONGEST_PATIENCE_S)


def _pauses(first_s: float) -> Backoff:
    return Backoff(initial_s=first_s, cap_s=_LONGEST_PATIENCE_S, factor=_PAUSE_FACTOR, jitter=0.0)
