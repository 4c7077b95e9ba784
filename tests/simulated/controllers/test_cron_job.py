"""CronJobs: schedules, and the history of Jobs."""

from datetime import datetime
from typing import Any

import pytest
from testkit.drivers.workload_controllers import ControlledObjects, workload

from berth.simulated.controllers.cron_job import is_due

DUE: dict[str, tuple[str, str, bool]] = {
    "every minute": ("* * * * *", "2026-01-01T00:07", True),
    "a minute of each hour": ("7 * * * *", "2026-01-01T05:07", True),
    "another minute": ("7 * * * *", "2026-01-01T05:08", False),
    "a step": ("*/15 * * * *", "2026-01-01T05:45", True),
    "a step from a value on": ("10/20 * * * *", "2026-01-01T05:50", True),
    "before the value": ("10/20 * * * *", "2026-01-01T05:00", False),
    "a list of ranges": ("0 1-3,9 * * *", "2026-01-01T09:00", True),
    "a named month": ("0 0 1 Jan *", "2026-01-01T00:00", True),
    "a named range of days": ("0 0 * * mon-fri", "2026-01-02T00:00", True),
    "the weekend is no weekday": ("0 0 * * mon-fri", "2026-01-03T00:00", False),
    "Sunday as 7": ("0 0 * * 7", "2026-01-04T00:00", True),
    "Sunday as 0": ("0 0 * * 0", "2026-01-04T00:00", True),
    "one of day and weekday is enough": ("0 0 13 * fri", "2026-01-02T00:00", True),
    "a word": ("@daily", "2026-01-02T00:00", True),
}


@pytest.mark.parametrize(("schedule", "moment", "expected"), DUE.values(), ids=DUE)
def test_due(schedule: str, moment: str, expected: bool) -> None:
    assert is_due(schedule, datetime.fromisoformat(moment + "+00:00")) is expected


@pytest.mark.parametrize("schedule", ["", "* * * *", "60 * * * *", "5-1 * * * *", "x * * * *", "*/0 * * * *"])
def test_a_schedule_that_cannot_be_read(schedule: str) -> None:
    with pytest.raises(ValueError, match=r"want|invalid literal|must not be zero"):
        is_due(schedule, datetime.fromisoformat("2026-01-01T00:00+00:00"))


def made(**spec: Any) -> ControlledObjects:
    world = ControlledObjects()
    world.pass_time(30)
    job = workload("x", completions=1, parallelism=1, backoffLimit=6)["spec"]
    spec = {"schedule": "*/10 * * * *", "jobTemplate": {"spec": job}, **spec}
    world.create("CronJob", {"metadata": {"name": "tick"}, "spec": spec})
    world.settle()
    return world


def pass_minutes(world: ControlledObjects, minutes: int) -> None:
    for _ in range(minutes):
        world.pass_time(60)


def test_a_job_is_made_when_it_is_due() -> None:
    world = made()
    assert len(world.names("Job")) == 1, "it is due in the minute in which it is made"
    pass_minutes(world, 9)
    assert len(world.names("Job")) == 1
    pass_minutes(world, 1)
    first, second = world.names("Job")
    assert int(second.removeprefix("tick-")) == int(first.removeprefix("tick-")) + 10
    assert [each["name"] for each in world.get("CronJob", "tick")["status"]["active"]] == [first, second]


@pytest.mark.parametrize(("policy", "jobs"), [("Allow", 3), ("Forbid", 1), ("Replace", 1)])
def test_a_job_that_still_runs(policy: str, jobs: int) -> None:
    world = made(concurrencyPolicy=policy)
    first = world.names("Job")
    pass_minutes(world, 20)
    assert len(world.names("Job")) == jobs
    assert (world.names("Job") == first) is (policy == "Forbid")


def test_ended_jobs_are_forgotten_beyond_the_limit() -> None:
    world = made(successfulJobsHistoryLimit=2)
    for _ in range(5):
        world.run(phase="Succeeded")
        pass_minutes(world, 10)
    assert len(world.names("Job")) == 3, "two that have ended and one that runs"


def test_a_suspended_cron_job_creates_no_jobs() -> None:
    assert made(suspend=True).names("Job") == []
