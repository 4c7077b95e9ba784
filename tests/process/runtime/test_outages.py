"""After an interruption, the process decides only on kinds that it has proven fresh; in virtual time."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from testkit.drivers.running_process import running
from testkit.fakes.cluster_api import BINDING, LEASES, NODES, ClusterApi, refusing
from testkit.fakes.virtual_time import in_virtual_time

from berth.kube.errors import ForbiddenError, ServerError, TransportError
from berth.testing.builders import a_node, a_pod

REFUSED = TransportError("connection refused", may_be_applied=False)
NO_BACKEND = ServerError(503, "ServiceUnavailable")
FORBIDDEN = ForbiddenError(403, "Forbidden")


@asynccontextmanager
async def a_cluster(**options):
    api = ClusterApi()
    api.add(a_node(cpu="4"))
    async with running(api, **options):
        await asyncio.sleep(2)
        yield api


def fail_all(api, error=REFUSED):
    api.fault = lambda _method, _path: error
    api.lose_connection(is_outage=True)


def break_watch(api, error=NO_BACKEND):
    api.fault = refusing(error, ("WATCH", NODES))
    api.end_watches(NODES)


def repair(api):
    api.fault = lambda _method, _path: None


async def put_pods_in_backoff(api):
    api.fault = lambda _method, path: FORBIDDEN if path.endswith(BINDING) else None
    for number in range(3):
        api.add(a_pod(f"old-{number}", cpu="100m"))
        await asyncio.sleep(0.2)


def cordon(api):
    api.add(a_node(cpu="4", unschedulable=True))


def fill(api):
    api.add(a_pod("foreign", cpu="4", on="n1"))


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("error", [REFUSED, NO_BACKEND], ids=["refused", "no-backend"])
@pytest.mark.parametrize("change", [cordon, fill])
@pytest.mark.parametrize("outage_s", [5, 8, 60])
@in_virtual_time
async def test_a_busy_cluster_sees_the_missed_changes_before_it_binds(outage_s, change, error):
    async with a_cluster() as api:
        await put_pods_in_backoff(api)
        fail_all(api, error)
        api.add(a_pod("new", cpu="100m"), a_node("n2", cpu="1"))
        change(api)
        await asyncio.sleep(outage_s)
        repair(api)
        if change is cordon:
            api.hangs = lambda _method, path: 2.0 if path == NODES else 0.0
        await asyncio.sleep(10)
        nodes = [node for name, node in api.placements().items() if name != "foreign"]
        assert nodes == ["n2"] * 4


@pytest.mark.parametrize(("error", "wait_s"), [(REFUSED, 5), (NO_BACKEND, 30)], ids=["refused", "no-backend"])
@in_virtual_time
async def test_a_binding_in_flight_does_not_go_to_a_node_that_was_cordoned_during_the_outage(error, wait_s):
    async with a_cluster() as api:
        api.takes_s = 0.1
        api.add(a_pod())
        await asyncio.sleep(0.05)
        fail_all(api, error)
        api.add(a_node("n2"))
        cordon(api)
        await asyncio.sleep(6)
        repair(api)
        await asyncio.sleep(wait_s)
        assert api.placements() == {"web": "n2"}


@pytest.mark.parametrize(
    "phases",
    [
        pytest.param([(break_watch, 2), (fail_all, 8)], id="graceful-shutdown"),
        pytest.param([(fail_all, 8), (lambda api: break_watch(api, FORBIDDEN), 2)], id="starting-server"),
    ],
)
@in_virtual_time
async def test_the_pause_covers_a_whole_restart(phases):
    async with a_cluster() as api:
        for number, (begin, seconds) in enumerate(phases):
            begin(api)
            await asyncio.sleep(0.1)
            cordon(api)
            api.add(a_pod(f"web-{number}"))
            await asyncio.sleep(seconds)
        repair(api)
        await asyncio.sleep(10)
        assert api.notes("FailedScheduling")
        assert not api.placements()


@in_virtual_time
async def test_the_5xx_of_a_load_balancer_does_not_end_the_pause():
    async with a_cluster() as api:
        await put_pods_in_backoff(api)
        fail_all(api, NO_BACKEND)
        cordon(api)
        await asyncio.sleep(8)
        repair(api)
        api.hangs = lambda _method, path: 2.0 if path == NODES else 0.0
        await asyncio.sleep(20)
        assert not api.placements()


@in_virtual_time
async def test_a_second_outage_gets_its_own_pause():
    async with a_cluster() as api:
        fail_all(api)
        await asyncio.sleep(5)
        repair(api)
        await asyncio.sleep(7)
        fail_all(api)
        api.add(a_pod(cpu="1"))
        fill(api)
        await asyncio.sleep(5)
        repair(api)
        await asyncio.sleep(10)
        assert api.notes("FailedScheduling")
        assert api.placements() == {"foreign": "n1"}


@pytest.mark.parametrize("error", [REFUSED, NO_BACKEND], ids=["refused", "no-backend"])
@in_virtual_time
async def test_no_time_limit_ends_in_a_decision_on_stale_nodes(error):
    async with a_cluster() as api:
        break_watch(api, error)
        api.add(a_node("n2"), a_pod())
        cordon(api)
        await asyncio.sleep(200)
        assert not api.placements()
        repair(api)
        await asyncio.sleep(4)
        assert api.placements() == {"web": "n2"}


@in_virtual_time
async def test_a_flapping_watch_holds_pods_each_time():
    async with a_cluster() as api:
        for number in range(4):
            break_watch(api)
            api.add(a_pod(f"web-{number}"))
            await asyncio.sleep(1)
            assert f"web-{number}" not in api.placements()
            repair(api)
            await asyncio.sleep(4)
            assert f"web-{number}" in api.placements()


@in_virtual_time
async def test_the_leader_renews_its_lease_during_the_pause():
    async with a_cluster(election={"leaderElect": True}) as api:
        break_watch(api)
        await asyncio.sleep(0.5)
        api.asked.clear()
        api.add(a_pod())
        await asyncio.sleep(4)
        assert api.was_asked("PUT", f"{LEASES}/kube-scheduler")
        assert not api.placements()


@in_virtual_time
async def test_a_standby_follows_a_restore_in_which_versions_repeat():
    api = ClusterApi()
    api.add(a_node("n2", cpu="1"), a_node(cpu="2"))
    api.hold_lease("other")
    async with running(api, election={"leaderElect": True}):
        await asyncio.sleep(1)
        restore = api.snapshot()
        api.add(a_node(cpu="64"))
        await asyncio.sleep(1)
        restore()
        api.lose_connection(is_outage=True)
        api.add(a_node(cpu="64", unschedulable=True), a_pod(cpu="500m"))
        api.hold_lease("")
        await asyncio.sleep(5)
        assert api.placements() == {"web": "n2"}
