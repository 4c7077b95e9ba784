"""A segment that begins at any event repeats all its decisions. `REPLAY_SEEDS=200` tries more histories."""

import os
import random

import pytest
from testkit.builders.config import decoded, with_profile
from testkit.drivers.core_driver import parts_of
from testkit.drivers.gang_walk import GangWalk, disturbed_walk
from testkit.drivers.random_walk import RandomWalk
from testkit.drivers.recordings import Tape
from testkit.drivers.scheduler_core import DrivenCluster

from berth.core.scheduling.core_state import SchedulerSettings

each_seed = pytest.mark.parametrize("seed", range(int(os.environ.get("REPLAY_SEEDS", "1"))))


def recorded_gangs(seed: int) -> tuple[GangWalk, list[Tape]]:
    """Like `disturbed_walk`. Each restart of the scheduler begins a tape."""
    walk = GangWalk(seed, priorities=(0, 0, 10, 100))
    chance = random.Random(seed)
    tapes = list[Tape]()

    def cut_sometimes() -> None:
        if not tapes or tapes[-1].scheduler is not walk.sim.scheduler:
            tapes.append(Tape(walk.sim.scheduler, walk.sim.built_in.minor))
        elif chance.random() < 0.01:
            tapes[-1].cut()

    walk.sim.after_event = cut_sometimes
    for _ in range(50):
        walk.chance.choice((walk.step, walk.step, walk.disturb))()
        walk.lag()
    return walk, tapes


@each_seed
def test_gangs_with_preemption_failures_and_lagging_watches(seed: int) -> None:
    walk, tapes = recorded_gangs(seed)
    walk.sim.run(100)  # victims get stuck
    assert any(tape.decisions() for tape in tapes)
    for tape in tapes:
        tape.check()


@pytest.mark.slow
@each_seed
def test_pods_with_rules_volumes_and_devices_on_nodes_that_come_and_go(seed: int) -> None:
    config = decoded(with_profile(plugins={"preBind": {"disabled": [{"name": "*"}]}}))
    walk = RandomWalk(seed, DrivenCluster(parts_of(config, settings=SchedulerSettings(seed=seed))))
    tape = Tape(walk.world.scheduler)
    for step in range(1, 150):
        walk.step()
        walk.decide()
        if step % 37 == 0:
            tape.cut()
        if step % 10 == 0:
            walk.carry_out()
            walk.world.tick(3)
    assert tape.decisions()
    tape.check()


@pytest.mark.slow
def test_recording_changes_no_instruction() -> None:
    assert recorded_gangs(1)[0].sim.trace == disturbed_walk(1).sim.trace
