"""Pods, bindings and evictions wait for the stale kinds that they need; in virtual time."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from testkit.builders.groups import a_group, a_member
from testkit.drivers.group_preemption import GangAndVictims, loose, nodes_of
from testkit.drivers.scheduler_runtime import BindingCyclePlugin, SchedulerInLoop
from testkit.fakes.plugins import Permit
from testkit.fakes.virtual_time import in_virtual_time

from berth.api.pod import PersistentVolumeClaimVolumeSource, Volume
from berth.core.cluster.jobs.group_kinds import POD_GROUP
from berth.core.cluster.stores.kinds import NODE, PERSISTENT_VOLUME, POD, POD_DISRUPTION_BUDGET
from berth.core.messages.core_events import KindsStale
from berth.process.runtime.asyncio_tasks import end
from berth.testing.builders import a_node, a_pod

VOLUME = {"volumes": (Volume(persistent_volume_claim=PersistentVolumeClaimVolumeSource(claim_name="c")),)}


class WatchesVolumes(Permit):
    def kinds(self):
        return (PERSISTENT_VOLUME,)


@asynccontextmanager
async def running(*plugins, stale=None, **options):
    world = SchedulerInLoop("NodeResourcesFit", WatchesVolumes("Volumes"), *plugins, **options)
    world.set_node(a_node("n1", cpu="4"))
    await set_stale(world, *filter(None, [stale]))
    task = asyncio.create_task(world.loop.run())
    try:
        yield world
    finally:
        await end(task)


async def set_stale(world, *kinds):
    world.loop.set_stale(frozenset(kinds))
    await asyncio.sleep(0.2)


async def add(world, *pods):
    for pod in pods:
        world.add(pod)
        await asyncio.sleep(0.01)


def conditions(world):
    patches = (sent.body["status"] for sent in world.api.sent if sent.method == "PATCH")
    return [condition for patch in patches for condition in patch.get("conditions", ())]


def deletions(world):
    return [sent.path.rpartition("/")[2] for sent in world.api.sent if sent.method == "DELETE"]


@in_virtual_time
async def test_held_pods_let_others_pass_and_go_on_at_once_in_their_order():
    async with running(stale=PERSISTENT_VOLUME) as world:
        await add(world, a_pod("first", spec=VOLUME), a_pod("second", spec=VOLUME), a_pod("plain"))
        await asyncio.sleep(29)
        assert (world.scheduled(), conditions(world), len(world.recorder.heard)) == (["default/plain"], [], 1)
        world.add(a_pod("new"))
        await set_stale(world)
        assert [sent.path.split("/")[-2] for sent in world.api.sent] == ["plain", "first", "second", "new"]
        await asyncio.sleep(60)
        assert conditions(world) == []


@in_virtual_time
async def test_cluster_events_do_not_requeue_a_held_pod():
    async with running(stale=PERSISTENT_VOLUME) as world:
        await add(world, a_pod(spec=VOLUME))
        world.set_node(a_node("n2"))
        assert not world.scheduler.has_work


@pytest.mark.parametrize("kind", [PERSISTENT_VOLUME, NODE, POD], ids=lambda kind: kind.name)
@in_virtual_time
async def test_a_long_hold_is_reported_once_and_keeps_the_nomination(kind):
    async with running(stale=kind) as world:
        await add(world, a_pod(spec=VOLUME, nominated="n1"))
        await asyncio.sleep(31)
        (condition,) = conditions(world)
        assert condition["reason"] == "WaitingForWatch"
        assert f" {kind.name} objects" in condition["message"]
        await asyncio.sleep(600)
        assert [list(patch).count("nominatedNodeName") for patch in await world.patches()] == [0]
        await set_stale(world)
        assert world.scheduled() == ["default/web"]


@in_virtual_time
async def test_a_deleted_pod_is_neither_reported_nor_released():
    async with running(stale=PERSISTENT_VOLUME) as world:
        await add(world, pod := a_pod(spec=VOLUME))
        world.delete(pod)
        await asyncio.sleep(40)
        await set_stale(world)
        assert world.api.sent == []


@in_virtual_time
async def test_one_member_holds_its_whole_gang():
    async with running("GangScheduling", stale=PERSISTENT_VOLUME, gates={"GenericWorkload": True}) as world:
        world.put(POD_GROUP, a_group("g", 2))
        await add(world, a_member("a"), a_member("b", spec=VOLUME))
        await asyncio.sleep(31)
        assert (world.scheduled(), conditions(world)[-1]["reason"]) == ([], "WaitingForWatch")
        await set_stale(world)
        assert set(world.scheduled()) >= {"default/a", "default/b"}


@in_virtual_time
async def test_a_bind_plugin_is_not_called_on_a_stale_view():
    step = BindingCyclePlugin(takes_s=1)
    async with running(step) as world:
        await add(world, a_pod("db", spec=VOLUME), a_pod("plain"))
        await set_stale(world, PERSISTENT_VOLUME)
        await asyncio.sleep(5)
        assert world.scheduled() == ["default/plain"]
        await set_stale(world)
        assert world.scheduled() == ["default/plain", "default/db"]


@in_virtual_time
async def test_held_requests_take_no_binding_slots_from_other_pods():
    async with running() as world:
        for number in range(32):
            world.attempt(a_pod(f"db-{number}", spec=VOLUME))
        await set_stale(world, PERSISTENT_VOLUME)
        await add(world, a_pod("plain"))
        await asyncio.sleep(0.2)
        assert world.scheduled() == ["default/plain"]


@in_virtual_time
async def test_stale_budgets_hold_only_the_preemption():
    async with running("DefaultPreemption", stale=POD_DISRUPTION_BUDGET) as world:
        await add(world, a_pod("victim", cpu="4", on="n1"), a_pod("urgent", cpu="4", priority=9), a_pod("small"))
        await asyncio.sleep(20)
        assert (world.scheduled(), deletions(world), conditions(world)) == (["default/small"], [], [])
        await asyncio.sleep(11)
        assert [each["reason"] for each in conditions(world)] == ["WaitingForWatch"]
        await set_stale(world)
        assert deletions(world) == ["victim"]


@in_virtual_time
async def test_a_held_preemptor_takes_resources_that_become_free():
    async with running("DefaultPreemption", stale=POD_DISRUPTION_BUDGET) as world:
        await add(world, victim := a_pod("victim", cpu="4", on="n1"), a_pod("urgent", cpu="4", priority=9))
        world.delete(victim)
        await asyncio.sleep(2)
        assert world.scheduled() == ["default/urgent"]


@in_virtual_time
async def test_victims_that_were_chosen_before_an_interruption_are_chosen_again():
    async with running("DefaultPreemption") as world:
        world.attempt(a_pod("victim", cpu="4", on="n1"), a_pod("urgent", cpu="4", priority=9))
        await set_stale(world, NODE)
        world.set_node(a_node("n2", cpu="4"))
        await set_stale(world)
        assert (world.scheduled(), deletions(world)) == (["default/urgent"], [])


def test_stale_budgets_hold_the_preemption_of_a_gang():
    world = GangAndVictims(nodes_of(1, 1), loose("x0", "n0", 0), loose("x1", "n1", 0))
    world.send(KindsStale(frozenset([POD_DISRUPTION_BUDGET])))
    world.arrives(1, 1, min_count=2)
    assert (world.run(), world.nominated()) == ([], [])
    world.send(KindsStale(frozenset()))
    assert world.run(0) == ["x0", "x1"]


@in_virtual_time
async def test_a_suspended_attempt_resumes_only_when_its_kinds_are_fresh():
    async with running() as world:
        volumes = VOLUME["volumes"] * 5000
        world.attempt(pod := a_pod(spec={"volumes": volumes}))
        assert pod.uid in world.parts.queue.in_flight.paused
        await set_stale(world, PERSISTENT_VOLUME)
        assert not world.cluster.is_assumed(pod.uid)
        await set_stale(world)
        assert world.scheduled() == ["default/web"]
