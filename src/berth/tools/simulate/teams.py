"""Sums up a simulation's device hours, waits and evictions by team.

A pod's team is its tenant queue, which is a quota object such as a Volcano Queue. Without one, the team is the pod's
queue annotation, or else its namespace.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby, pairwise
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.quotas import CLASS_RESOURCE_SUFFIX, is_by_model
from berth.api.volcano import QUEUE_ANNOTATION
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.batch.quotas.summary import summarize
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.formatting import natural
from berth.tools.simulate.device_time import Submitter, UsedTime
from berth.tools.simulate.job_statistics import ends_of, waits_of, waits_of_sizes
from berth.tools.simulate.job_times import WholeJob
from berth.tools.simulate.owners import Owners
from berth.tools.simulate.results import DIGITS, TeamDevices, TeamResult

_HOUR_S: Final = 3600


class Period(NamedTuple):
    """The reporting period. If a run ends earlier, its pods count as running or pending until the period ends."""

    start_s: float
    length_s: float


class _Team(NamedTuple):
    times: list[UsedTime]
    whole: list[WholeJob]


class Teams:
    """Assigns simulated pods to teams by tenant queue, queue annotation or namespace, and aggregates their results.

    Attributes:
        queues: the tenant queue of each workload that has one.
    """

    def __init__(self, world: SimulatedCluster, driver_of: Callable[[str], str]) -> None:
        self.queues: dict[str, str] = {}
        self._world = world
        self._quotas = quotas_of(world.cluster)
        self._driver_of = driver_of

    def submitter_of(self, pod: Pod) -> Submitter:
        workload = Owners(self._world).workload(pod)
        if queue := self._quotas.charged_queue_of(pod):
            self.queues[workload] = queue.name
            return Submitter(queue.name)
        return Submitter(pod.metadata.annotations.get(QUEUE_ANNOTATION) or pod.metadata.namespace, workload)

    def results(
        self,
        times: Mapping[Submitter, UsedTime],
        whole: Iterable[WholeJob],
        period: Period,
        queues: Mapping[str, str],
    ) -> Iterator[TeamResult]:
        """Yield the device usage and wait statistics of each team, for the reporting *period*.

        *times* has the device usage, and *whole* has each job's times including evictions. A team is listed if it has
        jobs, device usage or evictions, or if it is a leaf queue with guaranteed devices.

        *queues* maps workloads to their tenant queues under other scheduler configurations. A workload without a queue
        in this run is reported under that queue, so that the runs can be compared.
        """
        guarantees = self._guarantees()
        teams = defaultdict[str, _Team](lambda: _Team([], []), {name: _Team([], []) for name in guarantees})

        def team_of(submitter: Submitter) -> _Team:
            return teams[queues.get(submitter.workload, submitter.team)]

        for submitter, time in times.items():
            if time.changes or time.evicted:
                team_of(submitter).times.append(time)
        for whole_job in whole:
            team_of(whole_job.submitter).whole.append(whole_job)
        for name in sorted(teams, key=natural):
            yield _result(name, teams[name], guarantees.get(name, {}), period)

    def _guarantees(self) -> dict[str, Counter[str]]:
        """Return each leaf queue's guaranteed devices. A DeviceClass's guarantee is also added under its driver."""
        summaries = summarize(self._quotas) if self._quotas.is_on else []
        parents = {each.parent for each in summaries}
        guarantees = defaultdict[str, Counter[str]](Counter)
        for queue in (each for each in summaries if each.name not in parents):
            for name in (each for each in queue.resources if "/" in each and each in queue.guarantee):
                guarantees[queue.name][name] = queue.guarantee[name]
                if name.endswith(CLASS_RESOURCE_SUFFIX):
                    driver = self._driver_of(name.removesuffix(CLASS_RESOURCE_SUFFIX))
                    guarantees[queue.name][driver] += queue.guarantee[name]
        return guarantees


def is_quota_alias(resource: str) -> bool:
    """Return True if *resource* is a name that quotas use for the devices of one DeviceClass or one GPU model.

    The same devices also count under their driver or extended resource, so totals must skip such names.
    """
    return resource.endswith(CLASS_RESOURCE_SUFFIX) or is_by_model(resource)


def _result(name: str, team: _Team, guarantee: Mapping[str, int], period: Period) -> TeamResult:
    used = (kind for time in team.times for kind in time.changes if not is_quota_alias(kind))
    return TeamResult(
        team=name,
        devices=[_devices(kind, team.times, guarantee.get(kind), period) for kind in sorted({*used, *guarantee})],
        evicted_pods=sum(time.evicted for time in team.times),
        total_waits=waits_of(team.whole),
        total_waits_by_size=waits_of_sizes(team.whole),
        ends=ends_of(team.whole),
    )


def _devices(name: str, times: Sequence[UsedTime], guaranteed: int | None, period: Period) -> TeamDevices:
    steps = list(_steps(sorted(change for time in times for change in time.changes.get(name, ())), period.start_s))
    without_period = TeamDevices(
        resource=name,
        used_hours=0,
        destroyed_hours=round(sum(time.destroyed_s.get(name, 0) for time in times) / _HOUR_S, DIGITS),
        guaranteed=guaranteed,
        guaranteed_hours=None,
        steps=steps,
    )
    return over_period(without_period, period.length_s)


def over_period(use: TeamDevices, length_s: float) -> TeamDevices:
    """Return *use* with the used and guaranteed hours of a period of *length_s*, which includes all its steps."""
    used_s = sum(used * (end_s - at_s) for (at_s, used), (end_s, _) in pairwise((*use.steps, (length_s, 0.0))))
    guaranteed_hours = None if use.guaranteed is None else round(use.guaranteed * length_s / _HOUR_S, DIGITS)
    return replace(use, used_hours=round(used_s / _HOUR_S, DIGITS), guaranteed_hours=guaranteed_hours)


def _steps(changes: Iterable[tuple[float, float]], start_s: float) -> Iterator[tuple[float, float]]:
    used = 0.0
    for at_s, together in groupby(changes, key=lambda change: change[0]):
        used += sum(amount for _, amount in together)
        yield round(at_s - start_s, DIGITS), abs(round(used, DIGITS))  # shares may add up to a negative zero
