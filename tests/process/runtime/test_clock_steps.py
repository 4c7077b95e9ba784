"""The core's time follows the machine's clock: gradually after a small step, and by a restart after a large one."""

import pytest

from berth.kube.clock import Clock
from berth.process.runtime.clock_steps import SteadyClock, StepHistory

HOUR_S = 3600
DAY_S = 24 * HOUR_S


class Machine:
    """A clock that can be set, and a scheduler that checks it and restarts."""

    def __init__(self):
        self.now_s = 0.0
        self.wrong_s = 0.0
        self.restarts_s = []
        self.clock = Clock(
            monotonic=lambda: self.now_s, wall_ns=lambda: round((10**6 + self.now_s + self.wrong_s) * 1e9)
        )
        self.steady = SteadyClock(self.clock)
        self.history = StepHistory()

    @property
    def behind_s(self):
        return round((self.clock.wall_ns() - self.steady.clock.wall_ns()) / 1e9, 3)

    def run(self, duration_s, step_s=0.0):
        self.wrong_s += step_s
        for _ in range(duration_s // 10):
            self.now_s += 10
            self.steady.check(self.history)
            if self.steady.needs_restart:
                self.restarts_s.append(self.now_s)
                self.steady = SteadyClock(self.clock)


@pytest.mark.parametrize("step_s", [0.2, -0.2, 7, -7, 60, -60])
def test_small_steps_cause_no_restart_however_many_add_up(step_s, caplog):
    machine = Machine()
    for _ in range(100):
        machine.run(620, step_s)
        assert machine.behind_s == 0
    assert (machine.restarts_s, caplog.messages) == ([], [])


@pytest.mark.parametrize(("step_s", "second_s"), [(60, 1.1), (-60, 0.9), (HOUR_S, 1), (-HOUR_S, 1)])
def test_the_time_never_jumps_and_changes_its_pace_by_a_tenth_at_most(step_s, second_s):
    machine = Machine()
    machine.run(10, step_s)
    for second in range(1, 31):
        before_ns = machine.steady.clock.wall_ns()
        machine.now_s += 1
        if second % 10 == 0:
            machine.steady.check(machine.history)
        assert machine.steady.clock.wall_ns() - before_ns == pytest.approx(second_s * 1e9)


def test_a_late_check_does_not_overshoot():
    machine = Machine()
    machine.run(10, 1)
    machine.now_s += HOUR_S
    assert machine.behind_s == 0


@pytest.mark.parametrize(("step_s", "logged"), [(61, "61 s behind it"), (-HOUR_S, "3600 s ahead of it")])
def test_a_large_step_causes_one_restart(step_s, logged, caplog):
    machine = Machine()
    machine.run(HOUR_S, step_s)
    assert (machine.restarts_s, machine.behind_s) == ([20], 0)
    (warning,) = caplog.messages
    assert logged in warning


def test_a_step_that_is_undone_at_once_causes_no_restart():
    machine = Machine()
    machine.run(10, DAY_S)
    machine.run(100, -DAY_S)
    assert (machine.restarts_s, machine.behind_s) == ([], 0)


def test_a_machine_that_is_suspended_every_night_has_the_right_time_every_morning():
    machine = Machine()
    for _ in range(5):
        machine.run(20, 15 * HOUR_S)  # the monotonic clock stands still in a suspended machine
        assert machine.behind_s == 0
        machine.run(9 * HOUR_S)


JUMPS = {
    "back and forth every half minute": (30, [HOUR_S, -HOUR_S]),
    "back and forth every half hour": (1800, [HOUR_S, -HOUR_S]),
    "ever further": (60, [300]),
    "small steps that come faster than their correction": (60, [30]),
}


@pytest.mark.parametrize(("period_s", "steps_s"), JUMPS.values(), ids=JUMPS)
def test_a_clock_that_keeps_jumping_causes_three_restarts_and_one_more_when_it_has_settled(period_s, steps_s):
    machine = Machine()
    while machine.now_s < 1.2 * DAY_S:
        for step_s in steps_s:
            machine.run(period_s, step_s)
    assert len(machine.restarts_s) == 3
    machine.run(HOUR_S + 10, 5 * HOUR_S)
    assert (len(machine.restarts_s), machine.behind_s) == (4, 0)
