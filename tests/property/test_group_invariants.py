"""The promises of group scheduling, for random gangs of both forms. `GROUP_SEEDS=500` tries more of them."""

import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest
from testkit.drivers.gang_walk import RACKS, ConstrainedGangWalk, Gang, GangWalk, cpus_of, disturbed_walk
from testkit.drivers.group_simulation import REFUSAL
from testkit.live.manifests import a_pod
from testkit.live.pod_stream import names

from berth.core.cluster.reservations.virtual_pods import ReservationKind
from berth.core.messages.core_events import WriteResult

each_seed = pytest.mark.parametrize("seed", range(int(os.environ.get("GROUP_SEEDS", "1"))))

SOON_S = 0.55  # after a failure, a group rests a quarter of a second, and may yield once to a resting one
FOR_A_NEW_GROUP_S = 2  # a deleted gang keeps its room so long, because it may be restarting
STEPS = 30


@pytest.fixture(autouse=True)
def no_exception_is_logged(caplog: pytest.LogCaptureFixture) -> Iterator[None]:
    yield
    assert [record.exc_text for record in caplog.get_records("call") if record.exc_info] == []


def waiting(walk: GangWalk) -> list[Gang]:
    return [gang for gang in walk.gangs if not walk.sim.bound(f"{gang.name}-")]


def gangs_that_fit(walk: GangWalk, purpose: ReservationKind) -> set[str]:
    virtual_pods = [info for info in walk.sim.cluster.nominations.pods() if info.uid.startswith(purpose.value)]
    return {info.pod.metadata.name.partition("-")[0] for info in virtual_pods}


def step_and_rest(walk: GangWalk) -> None:
    walk.step()
    walk.sim.run(SOON_S)
    if gangs_that_fit(walk, ReservationKind.RESTART):
        walk.sim.run(FOR_A_NEW_GROUP_S)


def ordinary_walk(seed: int) -> Iterator[GangWalk]:
    walk = GangWalk(seed)
    for _ in range(STEPS):
        step_and_rest(walk)
        yield walk


@pytest.mark.slow
@each_seed
def test_at_no_event_does_a_gang_hold_resources_below_its_minimum(seed: int) -> None:
    walk = GangWalk(seed)
    cluster = walk.sim.cluster

    def check() -> None:
        holders = {info.uid: info for info in cluster.nominations.pods()}
        holders |= {placed.info.uid: placed.info for placed in cluster.placed_pods()}
        counts = Counter(info.pod.metadata.name.partition("-")[0] for info in holders.values())
        assert [gang.name for gang in walk.gangs if 0 < counts[gang.name] < gang.min_count] == []

    walk.sim.after_event = check
    for _ in range(STEPS):
        walk.step()
        walk.lag()
        assert min(walk.free_cpus()) >= 0


@pytest.mark.slow
@each_seed
def test_whatever_fits_is_bound_at_once_and_no_gang_in_part(seed: int) -> None:
    for walk in ordinary_walk(seed):
        pods = walk.sim.listed("pods")
        nodes = walk.sim.listed("nodes")
        bound = walk.sim.bound()
        alone = {name: RACKS for name in pods if name.startswith("single")}
        for gang in walk.gangs:
            racks = [nodes[node]["metadata"]["labels"]["rack"] for node in walk.sim.bound(f"{gang.name}-").values()]
            if not racks:
                assert not walk.fits(gang), walk.sim.described(gang.name)
                continue
            assert len(racks) >= gang.min_count
            assert len(set(racks)) == 1 or not gang.in_one_rack
            alone |= dict.fromkeys(names(walk.existing(gang)), racks[0] if gang.in_one_rack else RACKS)
        for name in alone.keys() - bound.keys():
            assert cpus_of(pods[name]) > max(walk.free_cpus(alone[name])), name


@pytest.mark.slow
@each_seed
def test_no_gang_sleeps_through_an_event_that_lets_it_fit(seed: int) -> None:
    walk = ConstrainedGangWalk(seed)
    sim = walk.sim
    for _ in range(STEPS):
        step_and_rest(walk)
        before = {gang.name: sim.notes.get(gang.name) for gang in waiting(walk)}
        pods = sim.cluster.unscheduled.values()
        sim.queue.activate([pod for pod in pods if pod.metadata.name.partition("-")[0] in before])
        sim.run(SOON_S)
        assert {name: note for name, note in before.items() if sim.bound(f"{name}-")} == {}


@pytest.mark.slow
@each_seed
def test_after_any_failures_preemption_ends_and_no_gang_waits_beside_free_resources(seed: int) -> None:
    walk = disturbed_walk(seed)
    sim = walk.sim
    sim.failing.clear()
    for _ in range(8):
        walk.end_terminating_pods()
        sim.put(*walk.to_create)
        walk.to_create.clear()
        sim.evicted.clear()
        sim.run(12)
    assert sim.evicted == []
    assert [name for name, pod in sim.listed("pods").items() if pod.get("status", {}).get("nominatedNodeName")] == []
    kept = gangs_that_fit(walk, ReservationKind.LOST_MEMBER)
    held = gangs_that_fit(walk, ReservationKind.STARVED_BORROWER)
    assert all(
        info.uid.startswith((ReservationKind.LOST_MEMBER.value, ReservationKind.STARVED_BORROWER.value))
        for info in sim.cluster.nominations.pods()
    )
    assert all(sim.bound(f"{name}-") for name in kept)  # for lost members
    assert len(held) <= 1
    unhindered = [gang for gang in waiting(walk) if not kept and held <= {gang.name}]
    assert [sim.described(gang.name) for gang in unhindered if walk.fits(gang)] == []


@pytest.mark.slow
@each_seed
def test_waiting_gangs_cost_later_pods_no_cycle(seed: int) -> None:
    *_, walk = ordinary_walk(seed)
    walk.sim.run(2)
    before = walk.sim.cycles
    for number in range(20):
        walk.sim.put(a_pod(f"later-{number}"))
        walk.sim.run()
    assert len(walk.sim.bound("later-")) == walk.sim.cycles - before == 20


@pytest.mark.slow
@each_seed
def test_a_waiting_gang_has_a_sentence_with_numbers_that_time_does_not_change(seed: int) -> None:
    *_, walk = ordinary_walk(seed)
    sim = walk.sim
    sim.run(1)
    gangs = [gang for gang in waiting(walk) if walk.existing(gang) and gang.name in sim.listed("podgroups")]
    for gang in gangs:
        count = len(walk.existing(gang))
        numbers = f"{count} of {gang.min_count}" if count < gang.min_count else rf"\d+ of {gang.min_count}"
        assert re.search(numbers, sim.described(gang.name))
    sim.run(340)  # pods that took room woke no gang, so its numbers may be old until the periodic attempt
    before = [sim.described(gang.name) for gang in gangs]
    sim.run(340)
    assert [sim.described(gang.name) for gang in gangs] == before


@pytest.mark.slow
@each_seed
def test_victims_go_in_one_round_and_only_if_the_gang_then_fits(seed: int) -> None:
    *_, walk = ordinary_walk(seed)
    sim = walk.sim
    running = walk.sim.bound()
    gang = walk.new_gang(priority=100)
    del gang.pods[gang.min_count :]
    sim.put(gang.group, *gang.pods)
    fits_now = walk.fits(gang)
    fits_alone = walk.fits(gang, without=running)
    sim.run(1)
    victims = list(sim.evicted)
    assert bool(victims) == (fits_alone and not fits_now), sim.described(gang.name)
    assert not victims or walk.fits(gang, without=victims)
    for name in walk.chance.sample(victims, len(victims)):
        sim.put(walk.new_pod("single", priority=0))
        sim.run(3)
        sim.delete(a_pod(name))
    sim.run(SOON_S)
    assert sim.evicted == victims
    assert len(sim.bound(f"{gang.name}-")) == (gang.min_count if fits_alone else 0)


@each_seed
def test_a_failing_binding_is_named_and_backs_off_even_while_resources_are_freed(seed: int) -> None:
    walk = GangWalk(seed)
    sim = walk.sim
    gang = walk.new_gang(priority=0)
    del gang.pods[gang.min_count :]
    failing = walk.chance.sample(names(gang.pods), walk.chance.randint(1, gang.min_count))
    sim.failing = dict.fromkeys(failing, walk.chance.choice((WriteResult.REFUSED, WriteResult.FAILED)))
    walk.add_node(cpu=50)
    sim.put(gang.group, *gang.pods)
    for _ in range(30):
        sim.put(pod := walk.new_pod("single", priority=0))
        sim.run(0.1)
        sim.delete(pod)
    sim.run(45)
    per_second = Counter((int(at_s), name) for at_s, name in sim.binding_requests if name in failing)
    assert 1 <= max(per_second.values()) <= 5
    assert REFUSAL in sim.described(gang.name)
    sim.failing.clear()
    sim.run(25)
    assert len(sim.bound(f"{gang.name}-")) == gang.min_count


@pytest.mark.slow
@each_seed
def test_after_any_failures_no_pod_is_lost_and_no_group_stays_in_memory(seed: int) -> None:
    walk = disturbed_walk(seed)
    sim = walk.sim
    sim.failing.clear()
    for rack in RACKS:
        walk.add_node(cpu=200, rack=rack)
    sim.run(5)
    walk.end_terminating_pods()
    walk.lose([pod for pod, node in sim.bound().items() if node not in sim.listed("nodes")])
    sim.put(*walk.to_create)
    sim.run(60)  # less than the five minutes after which every pod is tried anyway
    assert {name: sim.notes.get(name) for name in sim.listed("pods").keys() - sim.bound().keys()} == {}
    assert min(walk.free_cpus()) >= 0
    assert sim.audit() == []
    sim.delete(*sim.listed("pods").values(), *sim.listed("podgroups").values())
    sim.run(5)
    counts = sim.scheduler.counts()
    cluster = sim.cluster
    assert not any([*counts.queue.values(), *counts.running.values(), counts.cache["pods"]])
    assert not list(cluster.nominations.pods())
    assert cluster.groups is not None
    assert not list(cluster.groups)


@pytest.mark.slow
def test_the_same_events_give_the_same_instructions_whatever_the_order_of_sets() -> None:
    program = """
import re, zlib
from testkit.drivers.gang_walk import disturbed_walk
for seed in range(3):
    print(zlib.crc32(re.sub("0x[0-9a-f]+", "", repr(disturbed_walk(seed).sim.trace)).encode()))
"""
    command = [sys.executable, "-c", program]
    root = Path(__file__).parents[2]
    one, other = (subprocess.check_output(command, cwd=root, env=os.environ | {"PYTHONHASHSEED": n}) for n in "12")
    assert one.split() == other.split()
