"""When a session keeps or replaces its connection, and what it counts as an outage; in virtual time."""

import asyncio
import math
from contextlib import asynccontextmanager, suppress

import pytest
from testkit.fakes.virtual_time import in_virtual_time

from berth.kube.connection import HEARTBEAT_EVERY_S, PROBE_PATH, Connection
from berth.kube.errors import TransportError
from berth.kube.transport import HttpResponse

LEASE = "/lease"
FINE = (200, 0.01)
SILENT = (200, math.inf)
REFUSED = (None, 0.01)


def now_s():
    return asyncio.get_running_loop().time()


class Transport:
    def __init__(self, network):
        self.network = network
        self.streams = set()
        self.may_multiplex = True
        self.is_busy = False
        self.is_closed = False
        self.aborted_s = None

    async def exchange(self, method, path, body, *, timeout_s, **_):
        self.network.sent.append((method, path, body))
        status, takes_s = self.network.answer(self.network.transports.index(self), method)
        await asyncio.sleep(min(takes_s, timeout_s))
        if status is None or takes_s > timeout_s:
            raise TransportError("no answer", may_be_applied=status is not None)
        return HttpResponse(status, b"", None)

    def abort(self, _reason):
        assert self.network.losses, "the listeners come first"
        self.aborted_s = now_s()

    async def close(self):
        self.is_closed = True


class Network:
    """`answer` gives the status and the duration of a request, from the number of its transport and its method."""

    def __init__(self, answer):
        self.answer = answer
        self.transports = []
        self.sent = []
        self.losses = []
        self.connection = Connection(self._connect, HEARTBEAT_EVERY_S)
        self.connection.listeners.append(lambda: self.losses.append(now_s()))

    def _connect(self, _supervisor):
        self.transports.append(Transport(self))
        return self.transports[-1]

    async def renew_lease(self):
        self.connection.lease_path = LEASE
        while True:
            transport, began_s, status = self.connection.transport, now_s(), None
            self.connection.heartbeat_began()
            with suppress(TransportError):
                status = (await transport.exchange("PUT", LEASE, b"", timeout_s=5)).status
                self.connection.note_answer(transport, status, began_s)
            self.connection.heartbeat_ended(transport, status, began_s)
            await asyncio.sleep(2)


@asynccontextmanager
async def running(answer, *, has_lease=True):
    network = Network(answer)
    network.connection.note_stream()
    renewals = asyncio.create_task(network.renew_lease() if has_lease else asyncio.sleep(0))
    yield network
    renewals.cancel()
    await network.connection.close()
    assert all(each.is_closed for each in network.transports)


@in_virtual_time
async def test_an_election_needs_no_probes():
    async with running(lambda *_: FINE) as network:
        await asyncio.sleep(60)
    assert set(network.sent) == {("PUT", LEASE, b"")}


@in_virtual_time
async def test_without_an_election_probes_are_the_heartbeat_while_something_is_watched():
    async with running(lambda *_: FINE, has_lease=False) as network:
        await asyncio.sleep(61)
        network.connection.listeners.clear()
        await asyncio.sleep(60)
    assert network.sent == [("GET", PROBE_PATH, None)] * 20


@pytest.mark.parametrize("has_lease", [True, False])
@pytest.mark.parametrize("fault", [SILENT, (500, 0.01)], ids=["frozen", "without etcd"])
@pytest.mark.parametrize("status", [200, 403, 404])
@in_virtual_time
async def test_a_bad_connection_is_left_within_seconds_without_an_outage(has_lease, fault, status):
    def answer(number, _method):
        return (status, 0.01) if number or now_s() < 6.1 else fault

    async with running(answer, has_lease=has_lease) as network:
        await asyncio.sleep(60)
    (left_s,) = network.losses
    assert network.transports[0].aborted_s == left_s < 6.1 + 4.1
    assert network.connection.outages == 0


HARMLESS = {
    "a slow webhook for leases": lambda _, method: (200, 4.0) if method == "PUT" else FINE,
    "a broken webhook for leases": lambda _, method: (500, 0.01) if method == "PUT" else FINE,
    "a slow server": lambda *_: (200, 4.0),
    "a server that hangs for a while": lambda *_: (200, 14 - now_s()) if 7 < now_s() < 14 else FINE,
    "a server that throttles this connection": lambda number, _: FINE if number else (429, 0.01),
    "new connections that fail": lambda number, _: REFUSED if number else (200, 3.0),
}


@pytest.mark.parametrize("answer", HARMLESS.values(), ids=HARMLESS)
@in_virtual_time
async def test_the_connection_is_kept_despite(answer):
    async with running(answer) as network:
        await asyncio.sleep(120)
    assert (network.losses, network.connection.outages) == ([], 0)


LOSSES = {
    "a single reset": (lambda *_: FINE, 0),
    "a reset at a slow server": (lambda *_: (200, 3.0), 0),
    "a reset at a throttling server": (lambda *_: (429, 0.01), 0),
    "a reset, and a dead machine next": (lambda number, _: FINE if number > 1 else SILENT, 0),
    "no server for a second": (lambda *_: REFUSED if now_s() < 1 else FINE, 0),
    "no server for three seconds": (lambda *_: REFUSED if now_s() < 3 else FINE, 1),
    "a request that waits for the server's return": (lambda *_: (200, max(0.01, 9 - now_s())), 1),
}


@pytest.mark.parametrize(("answer", "outages"), LOSSES.values(), ids=LOSSES)
@in_virtual_time
async def test_the_outages_after(answer, outages):
    async with running(answer, has_lease=False) as network:
        network.connection.connection_lost(network.transports[0])
        assert network.losses == [0.0]
        await asyncio.sleep(60)
    assert (network.connection.outages, network.connection.is_down) == (outages, False)


UNNOTICED_OUTAGES = {
    "a frozen connection": lambda number, _: FINE if number and now_s() > 10 else SILENT,
    "a proxy that answers for the server": lambda *_: FINE if now_s() > 10 else (503, 0.01),
}


@pytest.mark.parametrize("answer", UNNOTICED_OUTAGES.values(), ids=UNNOTICED_OUTAGES)
@in_virtual_time
async def test_an_outage_is_counted_behind(answer):
    async with running(answer) as network:
        await asyncio.sleep(60)
    assert network.connection.outages == 1


@in_virtual_time
async def test_an_outage_that_never_ends_uses_few_transports():
    async with running(lambda *_: REFUSED) as network:
        await asyncio.sleep(600)
        assert sum(not each.is_closed for each in network.transports) < 40


@pytest.mark.parametrize(("may_multiplex", "is_heartbeat"), [(False, True), (False, False), (True, True)])
@in_virtual_time
async def test_only_over_http1_a_lost_heartbeat_ends_the_watches(may_multiplex, is_heartbeat):
    async with running(lambda *_: FINE) as network:
        network.transports[0].may_multiplex = may_multiplex
        network.connection.request_lost(network.transports[0], is_heartbeat=is_heartbeat)
        await asyncio.sleep(10)
    assert len(network.losses) == (is_heartbeat and not may_multiplex)
