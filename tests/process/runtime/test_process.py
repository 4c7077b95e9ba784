"""The running scheduler in virtual time: its start, its leadership, and how it ends."""

import asyncio
import logging
from typing import Any

import pytest
from msgspec.structs import replace
from testkit.builders.config import names
from testkit.drivers.running_process import a_process, running
from testkit.fakes.cluster_api import LEASE_EVENTS, LEASES, NODES, PODS, ClusterApi, refusing
from testkit.fakes.virtual_time import in_virtual_time, loop_clock, run_in_virtual_time

from berth.api.pod import Pod
from berth.core.config.field_errors import ConfigError
from berth.kube.errors import ApiError, ForbiddenError, KubeError, ServerError, TransportError, UnauthorizedError
from berth.kube.leases import LeadershipLostError
from berth.testing.builders import a_node, a_pod

LEASE = f"{LEASES}/kube-scheduler"

OUTAGE = TransportError("no route", may_be_applied=False)
BINDING = "/api/v1/namespaces/default/pods/web/binding"


def with_node() -> ClusterApi:
    api = ClusterApi()
    api.add(a_node())
    return api


# -- at work ----------------------------------------------------------------------------------------------------------


@in_virtual_time
async def test_existing_and_new_pods_are_bound_and_get_events(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.INFO)
    api = with_node()
    api.add(a_pod("first"))
    async with running(api) as it:
        await asyncio.sleep(1)
        assert it.process.informers.synced
        api.add(a_pod("second"))
        await asyncio.sleep(1)
    assert api.placements() == {"first": "n1", "second": "n1"}
    assert api.notes("Scheduled") == [f"Successfully assigned default/{name} to n1" for name in ("first", "second")]
    assert "synced: 1 nodes, 1 pods" in caplog.messages


@in_virtual_time
async def test_no_pod_is_scheduled_before_the_caches_have_synced() -> None:
    api = with_node()
    api.add(a_pod())
    api.fault = refusing(ServerError(503, "ServiceUnavailable"), ("GET", NODES))
    async with running(api) as it:
        await asyncio.sleep(60)
        assert (it.process.informers.synced, it.is_running) == (False, True)
        assert api.notes("FailedScheduling") == []
        api.fault = lambda _method, _path: None
        await asyncio.sleep(30)
        assert it.process.informers.synced
    assert api.placements() == {"web": "n1"}


@in_virtual_time
async def test_an_unusable_configuration_fails_the_start() -> None:
    profile = {"plugins": {"filter": {"enabled": names("NoSuch")}}}
    with pytest.raises(ConfigError, match=r"^profiles\[0\]: .* FilterPlugin \"NoSuch\" does not exist$"):
        a_process(ClusterApi(), profiles=[profile])


# -- refusals ---------------------------------------------------------------------------------------------------------


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    "error", [ForbiddenError(403, "Forbidden", "no"), UnauthorizedError(401, "Unauthorized", "no")]
)
@pytest.mark.parametrize("path", [PODS, NODES, "/apis"])
def test_rights_that_come_later_are_waited_for(path: str, error: ApiError, caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> None:
        api = with_node()
        api.add(a_pod())
        api.fault = refusing(error, ("GET", path))
        async with running(api) as it:
            await asyncio.sleep(300)
            assert (it.is_running, it.process.informers.synced) == (True, False)
            warnings = [message for message in caplog.messages if str(error) in message]
            assert 2 <= len(warnings) <= 6, "at once, then once a minute"
            api.fault = lambda _method, _path: None
            await asyncio.sleep(25)
            assert it.process.informers.synced
        assert api.placements() == {"web": "n1"}

    run_in_virtual_time(main())


@in_virtual_time
async def test_a_later_refusal_is_a_warning_and_its_end_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    api = with_node()
    async with running(api) as it:
        await asyncio.sleep(1)
        api.fault = refusing(ForbiddenError(403, "Forbidden", "not now"), ("WATCH", PODS))
        api.end_watches(PODS)
        await asyncio.sleep(45)
        assert it.is_running
        api.fault = lambda _method, _path: None
        await asyncio.sleep(30)
        api.add(a_pod())
        await asyncio.sleep(1)
    warnings = [message for message in caplog.messages if message.startswith(f"watch {PODS}")]
    assert warnings[0] == f"watch {PODS}: 403 Forbidden: not now"
    assert warnings[1].startswith(f"watch {PODS}: works again after ")
    assert len(warnings) == 2
    assert api.placements() == {"web": "n1"}


CLASSES = "/apis/storage.k8s.io/v1/storageclasses"


class StartingApi(ClusterApi):
    """An API server that is starting: for 20 seconds it is not ready and does not serve storage classes."""

    def __init__(self) -> None:
        super().__init__()
        self._objects[CLASSES] = {}
        self._watches[CLASSES] = []
        self.fault = lambda _, path: ServerError(500, "", "not yet") if path == "/readyz" and self.is_starting else None

    @property
    def is_starting(self) -> bool:
        return asyncio.get_running_loop().time() < 20

    def _answer(self, method: str, path: str, content: Any) -> Any:
        if path == "/apis" and not self.is_starting:
            return {"groups": [{"versions": [{"groupVersion": "storage.k8s.io/v1"}]}]}
        if path == "/apis/storage.k8s.io/v1":
            return {"resources": [{"name": "storageclasses"}]}
        return super()._answer(method, path, content)


@in_virtual_time
async def test_resources_that_a_starting_api_server_lacks_are_waited_for() -> None:
    api = StartingApi()
    api.add(a_node(), a_pod())
    async with running(api):
        await asyncio.sleep(19)
        assert api.placements() == {}
        await asyncio.sleep(10)
    assert api.placements() == {"web": "n1"}
    assert api.was_asked("WATCH", CLASSES)


@in_virtual_time
async def test_an_api_server_that_never_gets_ready_is_used_after_a_minute() -> None:
    api = with_node()
    api.add(a_pod())
    api.fault = refusing(ServerError(500, "", "for ever"), ("GET", "/readyz"))
    async with running(api):
        await asyncio.sleep(70)
    assert api.placements() == {"web": "n1"}


# -- the end ----------------------------------------------------------------------------------------------------------


@in_virtual_time
async def test_shutdown_finishes_running_work_and_starts_no_more() -> None:
    api = with_node()
    api.takes_s = 3
    it = a_process(api).start()
    await asyncio.sleep(1)
    api.add(a_pod("begun"))
    await asyncio.sleep(1)
    it.stop.set()
    await asyncio.sleep(1)
    api.add(a_pod("late"))
    assert await it.ended() == pytest.approx(4, abs=0.1)
    assert api.placements() == {"begun": "n1"}
    assert not api.was_asked("POST", "/api/v1/namespaces/default/pods/late/binding")
    assert api.notes("Scheduled") == ["Successfully assigned default/begun to n1"]
    assert asyncio.all_tasks() == {asyncio.current_task()}


@in_virtual_time
async def test_shutdown_has_a_time_limit() -> None:
    api = with_node()
    api.takes_s = 1000
    it = a_process(api).start()
    api.add(a_pod())
    await asyncio.sleep(1)
    it.stop.set()
    assert await it.ended() == pytest.approx(6, abs=0.1)
    assert api.placements() == {}


@in_virtual_time
async def test_shutdown_works_before_the_scheduler_is_ready() -> None:
    api = ClusterApi()
    api.fault = lambda _method, _path: OUTAGE
    it = a_process(api).start()
    await asyncio.sleep(1)
    it.stop.set()
    assert await it.ended() == pytest.approx(1, abs=0.1)


@in_virtual_time
async def test_a_failing_background_task_ends_the_process() -> None:
    async def breaks() -> None:
        await asyncio.sleep(5)
        raise RuntimeError("a bug")

    it = a_process(with_node()).start(breaks())
    with pytest.raises(RuntimeError, match="a bug"):
        await it.ended()
    assert asyncio.all_tasks() == {asyncio.current_task()}


@in_virtual_time
async def test_a_background_task_that_returns_early_ends_the_process() -> None:
    it = a_process(with_node()).start(asyncio.sleep(5))
    with pytest.raises(RuntimeError, match="ended by itself"):
        await it.ended()


@in_virtual_time
async def test_a_bug_in_a_handler_costs_one_object(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    api = with_node()
    api.add(a_pod())
    it = a_process(api)
    added = it.process.scheduler._handlers._pod_updated

    def broken(pod: Pod) -> None:
        if pod.metadata.name == "odd":
            raise RuntimeError("a bug")
        added(pod)

    api.add(a_pod("odd"))
    monkeypatch.setattr(it.process.scheduler._handlers, "_pod_updated", broken)
    it.start()
    await asyncio.sleep(5)
    it.stop.set()
    await it.ended()
    assert api.placements() == {"web": "n1"}
    assert "pods default/odd is left out: RuntimeError: a bug (test_process.py:" in caplog.text
    assert it.value("berth_objects_left_out_total") == 1


# -- leadership -------------------------------------------------------------------------------------------------------


@in_virtual_time
async def test_the_leader_says_so_and_gives_the_lease_up_when_it_stops() -> None:
    api = with_node()
    api.add(a_pod())
    it = a_process(api, election={}).start()
    assert it.leading() == 0
    await asyncio.sleep(5)
    assert it.leading() == 1
    assert api.placements() == {"web": "n1"}
    assert api.lease is not None
    identity = api.lease["spec"]["holderIdentity"]
    it.stop.set()
    await it.ended()
    assert it.leading() == 0
    assert api.lease["spec"]["holderIdentity"] == ""
    events = api.bodies["POST", LEASE_EVENTS]
    assert [event["message"] for event in events] == [f"{identity} became leader", f"{identity} stopped leading"]
    assert {(event["reason"], event["source"]["component"]) for event in events} == {
        ("LeaderElection", "default-scheduler")
    }
    assert events[0]["involvedObject"] == {
        "kind": "Lease",
        "namespace": "kube-system",
        "name": "kube-scheduler",
        "apiVersion": "coordination.k8s.io/v1",
    }


@in_virtual_time
async def test_a_standby_syncs_its_caches_and_schedules_nothing_until_it_leads() -> None:
    api = with_node()
    api.hold_lease("somebody")
    api.add(a_pod())
    async with running(api, election={}) as it:
        await asyncio.sleep(10)
        assert (it.process.informers.synced, it.leading()) == (True, 0)
        assert api.placements() == {}
        await asyncio.sleep(15)  # the other holder does not renew
        assert it.leading() == 1
        assert api.placements() == {"web": "n1"}


@in_virtual_time
async def test_a_standby_that_stops_leaves_the_lease_alone_and_has_nothing_to_say() -> None:
    api = with_node()
    api.hold_lease("somebody")
    it = a_process(api, election={}).start()
    await asyncio.sleep(5)
    it.stop.set()
    await it.ended()
    assert api.lease is not None
    assert api.lease["spec"]["holderIdentity"] == "somebody"
    assert api.bodies["POST", LEASE_EVENTS] == []


@in_virtual_time
async def test_with_a_delayed_cache_a_standby_reads_nothing_before_it_leads() -> None:
    api = with_node()
    api.hold_lease("somebody")
    api.add(a_pod())
    async with running(api, election={}, delayCacheUntilActive=True) as it:
        await asyncio.sleep(10)
        assert (it.process.informers.synced, {path for _, path in api.asked}) == (False, {LEASE})
        await asyncio.sleep(15)
        assert it.process.informers.synced
        assert api.placements() == {"web": "n1"}


@in_virtual_time
async def test_without_an_election_the_cache_is_not_delayed() -> None:
    async with running(with_node(), delayCacheUntilActive=True) as it:
        await asyncio.sleep(1)
        assert it.process.informers.synced


@in_virtual_time
async def test_without_an_election_there_is_no_lease_and_nothing_to_show_of_one() -> None:
    api = with_node()
    async with running(api) as it:
        await asyncio.sleep(5)
        assert it.leading() is None
        assert it.process.leadership.health_fault() is None
    assert not any(path.startswith(LEASES) for _, path in api.asked)


def losing_the_lease(method: str, path: str) -> KubeError | None:
    del method
    return OUTAGE if path.startswith(LEASES) else None


@in_virtual_time
async def test_losing_the_lease_stops_the_process_at_once_with_the_reason() -> None:
    api = with_node()
    it = a_process(api, election={}).start()
    await asyncio.sleep(5)
    api.takes_s = 1000
    api.add(a_pod())
    api.fault = losing_the_lease
    with pytest.raises(LeadershipLostError, match=r"lease kube-system/kube-scheduler could not be renewed within 10"):
        await it.ended()
    assert asyncio.get_running_loop().time() < 5 + 15 + 2
    assert it.leading() == 0
    assert api.placements() == {}
    assert asyncio.all_tasks() == {asyncio.current_task()}


@in_virtual_time
async def test_losing_the_lease_while_it_stops_is_no_fault() -> None:
    api = with_node()
    it = a_process(api, election={}).start()
    await asyncio.sleep(5)
    api.takes_s = 1000
    api.add(a_pod())
    api.fault = losing_the_lease
    await asyncio.sleep(8)
    assert it.is_running
    it.stop.set()
    await it.ended()
    assert it.leading() == 0


@in_virtual_time
async def test_after_a_freeze_longer_than_the_lease_bindings_wait_for_a_renewal() -> None:
    clock = loop_clock()
    asleep_s = [0.0]
    loop = asyncio.get_running_loop()
    api = with_node()
    async with running(api, election={}, clock=replace(clock, monotonic=lambda: loop.time() + asleep_s[0])) as it:
        await asyncio.sleep(4.5)
        assert it.process.leadership.health_fault() is None
        asleep_s[0] = 60
        assert it.process.leadership.health_fault() == "failed election to renew leadership on lease"
        api.add(a_pod())
        await asyncio.sleep(0.1)
        assert not api.was_asked("POST", BINDING)
        await asyncio.sleep(10)
        assert it.process.leadership.health_fault() is None
        assert api.placements() == {"web": "n1"}
        assert api.notes("FailedScheduling") == []
