"""Jobs crash, run for days or never end, while kinds become stale and fresh; in virtual time."""

import asyncio
import random
from itertools import count

import pytest
from testkit.builders.groups import a_group, a_member
from testkit.drivers.scheduler_runtime import SchedulerInLoop
from testkit.fakes.plugins import Permit
from testkit.fakes.virtual_time import in_virtual_time

from berth.api.pod import PersistentVolumeClaimVolumeSource, Volume
from berth.core.cluster.jobs.group_kinds import POD_GROUP
from berth.core.cluster.stores.kinds import NODE, PERSISTENT_VOLUME, POD, POD_DISRUPTION_BUDGET
from berth.process.runtime.asyncio_tasks import end
from berth.testing.builders import a_node, a_pod

VOLUME = {"volumes": (Volume(persistent_volume_claim=PersistentVolumeClaimVolumeSource(claim_name="c")),)}
KINDS = (NODE, POD, PERSISTENT_VOLUME, POD_GROUP, POD_DISRUPTION_BUDGET)
NEEDS = {
    "gang": {NODE, POD, PERSISTENT_VOLUME, POD_GROUP},
    "db": {NODE, POD, PERSISTENT_VOLUME},
    "web": {NODE, POD},
    "endless": {NODE, POD},
}
DAY_S = 24 * 3600


class WatchesVolumes(Permit):
    def kinds(self):
        return (PERSISTENT_VOLUME,)


class Jobs:
    """All pods fit the node together. The first part of a pod's name is its job."""

    def __init__(self):
        plugins = ("NodeResourcesFit", "GangScheduling", WatchesVolumes("Volumes"))
        self.world = SchedulerInLoop(*plugins, gates={"GenericWorkload": True})
        self.world.api.takes_s = self._receive
        self.world.set_node(a_node("n1", cpu="100"))
        self.stale = frozenset()
        self.wrongly_bound = []
        self._numbers = count()
        self._group = None

    def _receive(self, sent):
        if sent.path.endswith("/binding"):
            name = sent.path.split("/")[-2]
            exists = f"default/{name}" in self.world.listed  # the server refuses the binding of a deleted pod
            if exists and self.stale & NEEDS[name.partition("-")[0]]:
                self.wrongly_bound.append(name)
            asyncio.get_running_loop().call_later(0.01, self._confirm, name)
        return 0.001

    def _confirm(self, name):
        if pod := self.world.listed.get(f"default/{name}"):
            self.world.bind(pod, "n1")

    def set_stale(self, kinds):
        self.stale = frozenset(kinds)
        self.world.loop.set_stale(self.stale)

    def pods_of(self, job):
        return [pod for pod in self.world.listed.values() if pod.metadata.name.startswith(f"{job}-")]

    def restart(self, job, *, has_new_group=False):
        for pod in self.pods_of(job):
            self.world.delete(pod)
        name = f"{job}-{next(self._numbers)}"
        if job != "gang":
            self.world.add(a_pod(name, cpu="1", spec=VOLUME if job == "db" else {}))
            return
        if has_new_group and self._group:
            self.world.remove(POD_GROUP, self._group)
        if has_new_group or not self._group:
            self._group = a_group(name, 2)
            self.world.put(POD_GROUP, self._group)
        group = self._group.metadata.name
        self.world.add(a_member(f"{name}-a", group, cpu="1", spec=VOLUME), a_member(f"{name}-b", group, cpu="1"))

    def needlessly_pending(self):
        free = [job for job, needs in NEEDS.items() if not needs & self.stale]
        return [pod.metadata.name for job in free for pod in self.pods_of(job) if not pod.spec.node_name]


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "db_runs_s"), [(0, 2 * DAY_S), (1, 60), (2, 60)])
@in_virtual_time
async def test_pods_wait_exactly_while_they_need_a_stale_kind(seed, db_runs_s):
    chance = random.Random(seed)
    jobs = Jobs()
    task = asyncio.create_task(jobs.world.loop.run())
    for job in NEEDS:
        jobs.restart(job)
    for step in range(200):
        jobs.restart(chance.choice(("gang", "gang", "web")), has_new_group=chance.random() < 0.5)
        await asyncio.sleep(chance.choice((0, 0.0005, 0.005, 1)))
        jobs.set_stale(chance.sample(KINDS, chance.choice((0, 1, 1, 2))))
        wait_s = chance.choice((0, 0.001, 2, 40))
        await asyncio.sleep(wait_s)
        assert not jobs.wrongly_bound
        assert wait_s < 2 or not jobs.needlessly_pending()
        if step == 100:
            jobs.set_stale(())
            await asyncio.sleep(db_runs_s)
            jobs.set_stale([PERSISTENT_VOLUME])
            jobs.restart("db")
    jobs.set_stale(())
    await asyncio.sleep(60)
    parts = jobs.world.parts
    assert not jobs.needlessly_pending()
    assert (parts.queue._held, parts.queue._parked, parts.held_tasks) == ({}, set(), {})
    assert not jobs.world.bindings
    await end(task)


@pytest.mark.parametrize(("job", "has_new_group"), [("db", False), ("gang", False), ("gang", True)])
@in_virtual_time
async def test_deleted_pods_are_forgotten_while_the_kind_stays_stale(job, has_new_group):
    jobs = Jobs()
    task = asyncio.create_task(jobs.world.loop.run())
    jobs.set_stale([PERSISTENT_VOLUME])
    for _ in range(50):
        jobs.restart(job, has_new_group=has_new_group)
        await asyncio.sleep(60)
    assert len(jobs.world.parts.queue._held) == 1
    jobs.set_stale(())
    await asyncio.sleep(1)
    assert (jobs.wrongly_bound, jobs.needlessly_pending()) == ([], [])
    await end(task)


@in_virtual_time
async def test_a_gang_goes_on_when_the_member_that_held_it_is_deleted():
    jobs = Jobs()
    task = asyncio.create_task(jobs.world.loop.run())
    jobs.set_stale([PERSISTENT_VOLUME])
    jobs.world.put(POD_GROUP, a_group("g", 2))
    jobs.world.add(holder := a_member("db-0", spec=VOLUME), a_member("web-0"), a_member("web-1"))
    await asyncio.sleep(10)
    assert not jobs.world.scheduled()
    jobs.world.delete(holder)
    await asyncio.sleep(2)
    assert not jobs.needlessly_pending()
    await end(task)
