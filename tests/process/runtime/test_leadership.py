"""A standby takes the lease only with current watches; in virtual time."""

import asyncio
import json
from contextlib import asynccontextmanager

import pytest
from testkit.drivers.running_process import running
from testkit.fakes.cluster_api import NODES, PODS, ClusterApi, refusing
from testkit.fakes.http_api import status_body
from testkit.fakes.virtual_time import in_virtual_time

from berth.kube.errors import ForbiddenError, NotFoundError, ServerError, TransportError
from berth.testing.builders import a_node, a_pod

FORBIDDEN = ForbiddenError(403, "Forbidden")
BROKEN = ServerError(500, "InternalError")
CHECK_S = 1.1  # a standby reads the lease every second


class RestartedApi(ClusterApi):
    """If it has forgotten its past, it accepts the next watch of pods, and sends the 410 a moment later."""

    has_forgotten = False

    @asynccontextmanager
    async def stream(self, path, **options):
        async with super().stream(path, **options) as chunks:
            yield self._expired() if self.has_forgotten and path.startswith(f"{PODS}?watch") else chunks

    async def _expired(self):
        self.has_forgotten = False
        await asyncio.sleep(0.1)
        yield json.dumps({"type": "ERROR", "object": status_body(410, "Expired")}).encode() + b"\n"


async def another_leads(api, seconds):
    for second in range(seconds):
        api.hold_lease(f"other-{second}")
        await asyncio.sleep(1)


@asynccontextmanager
async def standby(api, path, error):
    """A standby whose watch of *path* has long failed with *error*. The lease has just been released."""
    api.add(a_node())
    async with running(api, election={"leaderElect": True}) as it:
        await another_leads(api, 5)
        api.fault = refusing(error, ("WATCH", path))
        api.end_watches(path)
        await another_leads(api, 60)
        api.hold_lease("")
        yield it.process.leadership


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    "error",
    [None, FORBIDDEN, NotFoundError(404, "NotFound")],
    ids=["all watches work", "a kind is forbidden", "a kind is gone"],
)
@in_virtual_time
async def test_a_takeover_does_not_wait_if(error):
    async with standby(ClusterApi(), NODES, error) as leadership:
        await asyncio.sleep(CHECK_S)
        assert leadership.is_leader()


@pytest.mark.slow
@pytest.mark.parametrize(
    "error",
    [TransportError("no route", may_be_applied=False), FORBIDDEN],
    ids=["the server was away", "a starting server did not know our rights"],
)
@in_virtual_time
async def test_a_standby_ends_its_backoff_and_lists_before_it_leads(error):
    api = RestartedApi()
    async with standby(api, PODS, error) as leadership:
        api.add(a_pod())
        api.has_forgotten = True
        api.fault = lambda _method, _path: None
        api.hangs = lambda method, path: 2.0 if (method, path) == ("GET", PODS) else 0.0
        await asyncio.sleep(4)
        assert not leadership.is_leader()
        await asyncio.sleep(3)
        assert api.placements() == {"web": "n1"}


@pytest.mark.slow
@in_virtual_time
async def test_a_watch_that_resumes_without_events_is_current():
    api = ClusterApi()
    async with standby(api, NODES, BROKEN) as leadership:
        api.fault = lambda _method, _path: None
        await asyncio.sleep(CHECK_S + 1.5)
        assert leadership.is_leader()


@pytest.mark.slow
@pytest.mark.parametrize("has_rival", [False, True], ids=["it leads in the end", "another replica goes first"])
@in_virtual_time
async def test_a_standby_whose_watch_keeps_failing_lets_others_go_first_and_never_binds(has_rival):
    api = ClusterApi()
    async with standby(api, NODES, BROKEN) as leadership:
        api.add(a_pod())
        await asyncio.sleep(4)
        assert not leadership.is_leader()
        await (another_leads(api, 60) if has_rival else asyncio.sleep(60))
        assert leadership.is_leader() != has_rival
        assert not api.placements()
