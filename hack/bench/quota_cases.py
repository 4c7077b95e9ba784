"""The cases of `hack.bench.quota_peers`: teams with their guarantees, and a trace of jobs."""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final


@dataclass(frozen=True, slots=True, kw_only=True)
class Job:
    """Equal pods with *gpus* each, which run for *run_s* once all are bound. The wait counts if it *is_watched*."""

    team: str
    at_s: float
    run_s: float
    gpus: int = 1
    pods: int = 1
    cpu: str = ""
    is_watched: bool = False

    @property
    def size(self) -> int:
        return self.gpus * self.pods


@dataclass(frozen=True, slots=True, kw_only=True)
class Case:
    """The *guarantees* of GPUs add up to those of the *nodes*. No team has a limit."""

    nodes: Sequence[int] = (4, 4, 4, 4)
    guarantees: Mapping[str, int]
    jobs: Sequence[Job]
    patience_s: float = 45.0  # after the last arrival


_HALVES: Final = {"a": 8, "b": 8}


def owner_returns(_chance: random.Random) -> Case:
    """A borrower fills the cluster, and then the owner asks for its half."""
    borrower = [Job(team="a", at_s=0, run_s=10)] * 16
    return Case(guarantees=_HALVES, jobs=borrower + [Job(team="b", at_s=4, run_s=4, is_watched=True)] * 8)


def victim_returns(_chance: random.Random) -> Case:
    """The victim's team uses nothing once it is evicted, so it seems to be first in line. Source: volcano#4947."""
    first = [Job(team="a", at_s=0, run_s=10, gpus=4), Job(team="b", at_s=0, run_s=10)]
    owner = Job(team="b", at_s=3, run_s=4, gpus=4, is_watched=True)
    return Case(nodes=(8,), guarantees={"a": 3, "b": 5}, jobs=[*first, owner])


def small_victims(_chance: random.Random) -> Case:
    """The owner needs more than one small victim frees, and that is replaced at once. Source: kueue#3779."""
    sizes = (("a", 2), ("a", 2), ("b", 1), ("b", 1))
    borrowers = [Job(team=team, at_s=0, run_s=12, gpus=gpus) for team, gpus in sizes]
    owner = [Job(team="c", at_s=3 * gpus, run_s=5, gpus=gpus, is_watched=True) for gpus in (1, 2)]
    return Case(nodes=(6,), guarantees={"a": 0, "b": 0, "c": 6}, jobs=borrowers + owner)


def only_devices(chance: random.Random) -> Case:
    """The pods also ask for CPU, which no quota names. Source: scheduler-plugins#683."""
    case = owner_returns(chance)
    return replace(case, jobs=[replace(job, cpu="1") for job in case.jobs])


def blocked_queue(_chance: random.Random) -> Case:
    """One team has 1000 pods that fit no node, and the other one that fits. Source: koordinator#2360."""
    unfit = [Job(team="a", at_s=0, run_s=1, gpus=5)] * 1000
    fitting = Job(team="b", at_s=0.1, run_s=1, gpus=4, is_watched=True)  # it is created after all the others
    return Case(guarantees=_HALVES, jobs=[*unfit, fitting], patience_s=180)


def gang_of_owner(chance: random.Random) -> Case:
    """A gang of 8 asks for its team's guarantee, while another team's single pods keep the cluster full."""
    gang = Job(team="b", at_s=4, run_s=3, pods=8, is_watched=True)
    return Case(guarantees=_HALVES, jobs=[*_stream("a", chance), gang])


def gang_among_singles(chance: random.Random) -> Case:
    """A gang of 8 waits among the single pods of its own team, so it may evict no pod."""
    gang = Job(team="a", at_s=4, run_s=3, pods=8, is_watched=True)
    return Case(guarantees={"a": 16}, jobs=[*_stream("a", chance), gang])


def three_teams(chance: random.Random) -> Case:
    """Jobs of several sizes. A job is watched if it would be within its guarantee in a cluster without waits."""
    guarantees = {"a": 8, "b": 4, "c": 4}
    jobs: list[Job] = []
    for at_s in sorted(chance.uniform(0, 20) for _ in range(45)):
        team = chance.choice("abbc")
        gpus, pods = chance.choice([(1, 1), (1, 1), (2, 1), (4, 1), (1, 4)])
        used = sum(each.size for each in jobs if each.team == team and each.at_s + each.run_s > at_s)
        is_due = used + gpus * pods <= guarantees[team]
        jobs.append(Job(team=team, at_s=at_s, run_s=chance.uniform(2, 4), gpus=gpus, pods=pods, is_watched=is_due))
    return Case(guarantees=guarantees, jobs=jobs, patience_s=60)


def _stream(team: str, chance: random.Random) -> list[Job]:
    """Single pods that fill 16 GPUs at once, and then arrive a little faster than they end."""
    times = [0.0] * 16 + [number / 4.5 for number in range(72)]
    return [Job(team=team, at_s=at_s, run_s=chance.uniform(3, 5)) for at_s in times]


CASES: Final[Mapping[str, Callable[[random.Random], Case]]] = {
    each.__name__: each
    for each in (
        *(owner_returns, victim_returns, small_victims, only_devices),
        *(gang_of_owner, gang_among_singles, three_teams, blocked_queue),  # the last is slow to remove
    )
}
