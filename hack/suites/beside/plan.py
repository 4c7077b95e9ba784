"""The plan of a mixed load: what is to run on either side, and when. It follows from a seed alone."""

import itertools
import math
import random
from collections.abc import Iterator

import msgspec
from testkit.live.shared_nodes import SLOTS

NUM_NODES = 50
CAPACITY_MILLI = NUM_NODES * SLOTS * 1000
RANKS = ("high", "mid", "low")

_RANK_WEIGHTS = (2, 3, 5)  # most pods can be victims
_SIZES_MILLI = (500, 1000, 1000, 2000)  # a large pod often needs several victims
_SERVICE_SHARE = 0.6  # of the CPUs; Jobs take the rest, and free a few slots each second
# Jobs come while the demand is below a wave, which leaves out all waits. Its crests cause backlogs and evictions.
_MEAN_DEMAND = 0.92
_WAVE_HEIGHT = 0.06
_WAVE_S = 33.0  # three crests in a play of the default length
_TICK_S = 0.25  # far shorter than any pod's life
_RUN_S = (8.0, 30.0)  # several generations of Jobs in a play
_STOP_S = (2, 6)  # long enough for a replacement to be tried while its victim ends
_VOLUME_SHARE = 0.15  # of the workloads; some tens of pods in a play
_VOLUME_S = (2.0, 5.0)  # as a cloud disk
_ROLLOUT_EVERY_S = 6.0  # a rollout takes longer, so that they overlap


class Workload(msgspec.Struct, frozen=True):
    """A Deployment or a Job.

    Attributes:
        is_ours: it is on Berth's side.
        stop_s: the time that one of its pods needs to end.
        volume_s: the time that the new volume of each pod takes. Zero if it has none.
        run_s: for each pod, how long it runs. A Deployment's pods run for ever.
        nodes: for the workloads that run from the start, the node of each pod.
    """

    name: str
    is_ours: bool
    rank: str
    cpu_milli: int
    stop_s: int
    volume_s: float
    run_s: tuple[float, ...]
    nodes: tuple[str, ...] = ()

    @property
    def is_job(self) -> bool:
        return self.run_s[0] < math.inf


class Plan(msgspec.Struct, frozen=True):
    """The workloads at the start, and the later steps with their times: a Job is created, a Deployment rolled out."""

    seconds: float
    initial: list[Workload]
    steps: list[tuple[float, Workload]]


def node_names() -> list[str]:
    return [f"node-{i}" for i in range(NUM_NODES)]


def plan_of(seed: int, seconds: float) -> Plan:
    chance = random.Random(seed)
    deployments = _workloads(chance, are_jobs=False)
    jobs = _workloads(chance, are_jobs=True)
    free_milli = dict.fromkeys(node_names(), SLOTS * 1000)
    services = list(_placed(chance, deployments, free_milli, _SERVICE_SHARE))
    first_jobs = [
        msgspec.structs.replace(job, run_s=tuple(chance.uniform(1, each) for each in job.run_s))  # they are under way
        for job in _placed(chance, jobs, free_milli, _MEAN_DEMAND)
    ]
    ends = [(run_s, each.cpu_milli) for each in services + first_jobs for run_s in each.run_s]
    rollouts = itertools.cycle(chance.sample(services, len(services)))
    steps = []
    for tick in range(1, int(seconds / _TICK_S)):
        now_s = tick * _TICK_S
        if now_s % _ROLLOUT_EVERY_S == 0:
            steps.append((now_s, next(rollouts)))
        demand = _MEAN_DEMAND + _WAVE_HEIGHT * math.sin(math.tau * now_s / _WAVE_S)
        if sum(cpu_milli for end_s, cpu_milli in ends if end_s > now_s) < demand * CAPACITY_MILLI:
            job = next(jobs)
            steps.append((now_s, job))
            ends += [(now_s + run_s, job.cpu_milli) for run_s in job.run_s]
    return Plan(seconds, services + first_jobs, steps)


def _workloads(chance: random.Random, *, are_jobs: bool) -> Iterator[Workload]:
    for number in itertools.count():
        count = chance.randint(1, 3) if are_jobs else chance.randint(3, 7)
        yield Workload(
            name=f"{'job' if are_jobs else 'service'}-{number}",
            is_ours=number % 2 == 0,
            rank=chance.choices(RANKS, _RANK_WEIGHTS)[0],
            cpu_milli=chance.choice(_SIZES_MILLI),
            stop_s=chance.randint(*_STOP_S),
            volume_s=chance.uniform(*_VOLUME_S) if chance.random() < _VOLUME_SHARE else 0.0,
            run_s=tuple(chance.uniform(*_RUN_S) if are_jobs else math.inf for _ in range(count)),
        )


def _placed(
    chance: random.Random, workloads: Iterator[Workload], free_milli: dict[str, int], share: float
) -> Iterator[Workload]:
    """Yield workloads on random nodes, until a *share* of all CPUs is used. Each has only the pods that fit."""
    while sum(free_milli.values()) > (1 - share) * CAPACITY_MILLI:
        workload = next(workloads)
        nodes = []
        for _ in workload.run_s:
            if fitting := [name for name, milli in free_milli.items() if milli >= workload.cpu_milli]:
                nodes.append(chance.choice(fitting))
                free_milli[nodes[-1]] -= workload.cpu_milli
        if nodes:
            yield msgspec.structs.replace(workload, nodes=tuple(nodes), run_s=workload.run_s[: len(nodes)])
