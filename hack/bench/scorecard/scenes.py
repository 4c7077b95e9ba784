"""Workloads without random input. Each adds one ordinary actor, such as a spot node or an outage, to a busy cluster."""

import math
from typing import Final

from hack.bench.scorecard.workload import HOUR_S, Job, NodeFailure, Outage, Team, Workload

_FOREVER_S: Final = 1000 * HOUR_S
_LENDER_AND_BORROWER: Final = {"a": Team(32), "b": Team(32)}
_ONE_TEAM: Final = {"a": Team(32)}
_STUCK_POD: Final = Job("a", 1700, HOUR_S, gpus=1, lacks_volume=True)


def _gang(arrival_s: float, pods: int = 4, **fields: float) -> Job:
    return Job("a", arrival_s, _FOREVER_S, pods, checkpoint_s=HOUR_S, **fields)


def _backlog(team: str, count: int, since_s: float = 5) -> list[Job]:
    """Return jobs of one node that run for 1 to 12 hours, in a fixed but irregular order."""
    return [
        Job(team, since_s + number, HOUR_S * (1 + number * 7.13 % 11), checkpoint_s=HOUR_S, resume_s=300)
        for number in range(count)
    ]


def _without_checkpoints(jobs: list[Job]) -> list[Job]:
    return [job._replace(checkpoint_s=math.inf, resume_s=0) for job in jobs]


def _endless_borrowers() -> list[Job]:
    return [Job("b", 5 + number, _FOREVER_S, checkpoint_s=HOUR_S) for number in range(12)]


def spot_nodes() -> Workload:
    """A guaranteed gang loses a spot node every 90 minutes. Another team borrows whatever is free."""
    losses = [NodeFailure(5400 * number, 300, "shut_down") for number in range(1, 16)]
    return Workload(8, 24, _LENDER_AND_BORROWER, [_gang(0), *_endless_borrowers()], losses)


def vanishing_nodes() -> Workload:
    """Every 90 minutes, a spot node of a guaranteed JobSet stops while it is ready. Another team wants to borrow."""
    on_spot_nodes = _gang(0)._replace(owner="job-set", checkpoint_s=300)
    others = (_gang(arrival_s, 2)._replace(team="b") for arrival_s in (5, 6, 7))
    losses = [NodeFailure(5400 * number, 120, "vanish") for number in range(1, 16)]
    return Workload(8, 24, _LENDER_AND_BORROWER, [on_spot_nodes, *others], losses)


def outage_at_startup(minutes: int) -> Workload:
    """A new guaranteed gang cannot read its data. Another team borrows whatever is free."""
    outage = Outage(1800, 60 * minutes, "a")
    return Workload(8, 12, _LENDER_AND_BORROWER, [_gang(1800), *_endless_borrowers()], [outage])


def fixed_beside_stuck_pod() -> Workload:
    """A new gang is fixed after ten minutes. A colleague's pod waits for a volume that does not exist."""
    workload = outage_at_startup(10)
    return workload._replace(jobs=[*workload.jobs, _STUCK_POD])


def outage_without_quotas() -> Workload:
    """A new gang of high priority cannot read its data for five minutes. Jobs of low priority wait for its nodes."""
    workload = outage_at_startup(5)
    return workload._replace(jobs=[_gang(1800, priority=1000), *workload.jobs[1:]], has_quotas=False)


def outage_with_backlog() -> Workload:
    """The storage of a team with a running gang and a backlog is down for 45 minutes."""
    return Workload(6, 12, {"a": Team(48)}, [_gang(0), *_backlog("a", 12)], [Outage(2400, 2700, "a")])


def late_crashes() -> Workload:
    """A gang has all of its team's GPUs, and crashes 70 minutes after each start. Four colleagues wait."""
    colleagues = [Job("a", 10 + number, 6 * HOUR_S, 2) for number in range(4)]
    return Workload(4, 24, _ONE_TEAM, [_gang(0, crashes_after_s=4200), *colleagues])


def sweep_with_typo() -> Workload:
    """Five gangs that each need all of their team's GPUs crash a minute after each start. Two colleagues wait."""
    sweep = [_gang(number, crashes_after_s=60) for number in range(5)]
    return Workload(4, 12, _ONE_TEAM, [*sweep, *(Job("a", 60 + number, 6 * HOUR_S, 2) for number in range(2))])


def typo_with_priority() -> Workload:
    """A gang of high priority needs all GPUs, and crashes a minute after each start. Its victims lack checkpoints."""
    broken = _gang(1800, priority=1000, crashes_after_s=60)
    return Workload(4, 24, _ONE_TEAM, [broken, *_without_checkpoints(_backlog("a", 30))])


def _beside_borrowers_without_checkpoints(*jobs: Job) -> Workload:
    """The two days include the first of a broken gang's daily retries."""
    return Workload(8, 48, _LENDER_AND_BORROWER, [*jobs, *_without_checkpoints(_backlog("b", 64))])


def typo_beside_stuck_pod() -> Workload:
    """A guaranteed gang has a typo. A colleague's pod waits for a volume that does not exist."""
    return _beside_borrowers_without_checkpoints(_gang(1800, crashes_after_s=60), _STUCK_POD)


def typo_with_late_image() -> Workload:
    """A guaranteed gang waits on its nodes for two hours until its image is pushed, and then has a typo."""
    return _beside_borrowers_without_checkpoints(_gang(1800, crashes_after_s=60, image_wait_s=2 * HOUR_S + 60))


def idle_node() -> Workload:
    """Team a wants a second whole node. On each other node, team b has a pod of three days among its short pods."""
    days_s = 72 * HOUR_S
    jobs = [Job("a", 0, days_s)]
    for node in range(3):
        jobs.append(Job("b", 5 + 10 * node, days_s, gpus=1))
        jobs += (Job("b", 10 + 10 * node, 600 + 60 * number, gpus=1) for number in range(7))
    for user in range(24):
        first_s, *later_s = (int(HOUR_S * (1 + (user + 24 * number) * 0.613 % 1)) for number in range(48))
        jobs.append(Job("b", 35, first_s, gpus=1, later_runs_s=later_s))
    return Workload(4, 48, {"a": Team(), "b": Team()}, [*jobs, Job("a", 35, days_s)])


def scattered_pods() -> Workload:
    """Team b fills all nodes with pods of three days, and one per node ends. Team a then wants its own node."""
    small = (Job("b", number, HOUR_S if number % 8 == 7 else 72 * HOUR_S, gpus=1) for number in range(32))
    return Workload(4, 80, {"a": Team(8), "b": Team(24)}, [*small, Job("a", 2 * HOUR_S, 2 * HOUR_S)])


def _beside_chains(owner: str, chains: int) -> Workload:
    jobs = [Job("a", 0, 900 * (1 + n % 4), later_runs_s=[HOUR_S] * 12, owner=owner) for n in range(chains)]
    return Workload(4, 12, _ONE_TEAM, [*jobs, Job("a", 60, 4 * HOUR_S, 2)])


def workflows() -> Workload:
    """Four workflows each run a chain of one-hour steps, and fill the cluster. A colleague then submits a gang."""
    return _beside_chains("workflow", 4)


def array() -> Workload:
    """A Job with many completions of one hour asks for twice the cluster. A colleague then submits a gang."""
    return _beside_chains("array", 8)


def drains() -> Workload:
    """All nodes of a full cluster with a large gang are drained in turn, for ten minutes each."""
    incidents = [NodeFailure(2400 + 601 * node, 600, "drain", node) for node in range(16)]
    jobs = [_gang(0, 8, resume_s=300), *_backlog("a", 16), *_backlog("b", 8)]
    return Workload(16, 12, {"a": Team(96), "b": Team(32)}, jobs, incidents)
