"""Measures utilization, job waits, work lost to evictions and stranded devices during a simulation.

Free devices are *stranded* while a pod that requests such devices is pending. For example, if two nodes have 4 free
GPUs each and a pod waits for 8, then 8 GPUs are stranded. A pod that was dropped for waiting too long still counts as
pending until the usage of that device falls, since it could not have fit earlier.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from types import MappingProxyType

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.api.requests import CPU, MEMORY, is_extended
from berth.core.batch.quotas.quotas import quotas_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_cluster import PodEvent, SimulatedCluster
from berth.tools.simulate.device_time import Devices, DeviceTime
from berth.tools.simulate.device_use import DeviceUse
from berth.tools.simulate.job_statistics import ends_of, waits_of, waits_of_sizes
from berth.tools.simulate.job_times import JobTimes
from berth.tools.simulate.results import DIGITS, MeanUse, OverTime, Refusal, Sample
from berth.tools.simulate.teams import Period, Teams, is_quota_alias


class TimeMeter:
    """Builds time series and job statistics from the pod events of a simulated cluster.

    Call `look` after each simulation step, and at the end. *has_end_time* means that ``--until`` ends the run, so a job
    that is still pending might yet have started.
    """

    def __init__(self, world: SimulatedCluster, *, has_end_time: bool) -> None:
        self._world = world
        self._start_s = world.now_s
        self._devices = DeviceUse(world)
        self._read = len(world.history)
        self._nodes = 0
        self._waiting: dict[str, list[str]] = {}  # by pod, the kinds of devices that it asks for
        self._wanted = Counter[str]()  # waiting pods, by kind of device
        self._wanted_by_dropped = set[str]()
        self._samples: list[Sample] = []
        self._first_rejection: Refusal | None = None
        self._time = DeviceTime(self._with_models)
        self._job_times = JobTimes(has_end_time=has_end_time)
        self.teams = Teams(world, self._devices.driver_of)
        for each in world.cluster.placed_pods():
            if (obj := world.get("Pod", *each.info.key.split("/", 1))) is not None:
                event = PodEvent(world.now_s, "bound", each.info.key, each.node_name)
                self._note_pod(event, each.info.pod, obj)
                self._time.take(event)
        for pod in world.waiting():
            self._created(PodEvent(world.now_s, "created", pod.key))

    def look(self) -> None:
        """Process the new pod events, and record a sample if there are any or if the number of nodes has changed."""
        events = self._world.history[self._read :]
        self._read += len(events)
        nodes = len(self._world.cluster.table.live_rows())
        is_unchanged = not events and nodes == self._nodes
        if self._samples and is_unchanged:
            return
        self._nodes = nodes
        capacity, used = self._amounts()
        before = self._samples[-1].used if self._samples else {}
        self._wanted_by_dropped = {name for name in self._wanted_by_dropped if used.get(name, 0) >= before.get(name, 0)}
        at_s = round(self._world.now_s - self._start_s, DIGITS)
        for event in events:
            self._take(event)
            if self._first_rejection is None and event.what in ("unschedulable", "dropped"):
                self._first_rejection = Refusal(at_s, event.pod, used, capacity)
        stranded = {
            name: round(max(amount - used[name], 0), DIGITS)
            if self._wanted[name] or name in self._wanted_by_dropped
            else 0
            for name, amount in capacity.items()
            if name not in (CPU, MEMORY)
        }
        if self._samples and self._samples[-1].at_s == at_s:
            self._samples.pop()
        self._samples.append(Sample(at_s, len(self._waiting), capacity, used, stranded))

    def result(self, elapsed_s: float, queues: Mapping[str, str] = MappingProxyType({})) -> OverTime:
        """Return the statistics for a period of *elapsed_s*. If the run was shorter, its final state is extended.

        *queues* maps workloads to their tenant queues under other scheduler configurations. A workload without a queue
        in this run is reported under that queue, so that the runs can be compared by team.
        """
        samples = self._samples
        spans_s = [end - start for start, end in pairwise((*(each.at_s for each in samples), elapsed_s))]
        names = dict.fromkeys(name for each in samples for name in each.capacity)
        end_s = self._start_s + elapsed_s
        resources = [_mean_use(name, samples, spans_s if elapsed_s else [1.0], self._time, end_s) for name in names]
        whole = list(self._job_times.jobs(end_s, self._world.failures))
        period = Period(self._start_s, elapsed_s)
        return OverTime(
            resources=resources,
            samples=samples,
            first_refusal=self._first_rejection,
            teams=list(self.teams.results(self._time.by_submitter, whole, period, queues)),
            total_waits=waits_of(whole),
            total_waits_by_size=waits_of_sizes(whole),
            ends=ends_of(whole),
            period_s=elapsed_s,
        )

    def _with_models(self, node: str, requests: Mapping[str, int]) -> Mapping[str, int]:
        cluster = self._world.cluster
        models = quotas_of(cluster).models
        return models.demand_on(models.of_node(cluster.node(node)), requests)

    def _amounts(self) -> tuple[dict[str, float], dict[str, float]]:
        """Return the capacity and the use of CPU, memory and all devices."""
        table = self._world.cluster.table
        rows = table.live_rows()
        offered = table.allocatable[:, rows].sum(axis=1, dtype=float).tolist()
        requested = table.requested[:, rows].sum(axis=1, dtype=float).tolist()
        capacity = {}
        used = {}
        for index, name in enumerate(table.resources()):
            is_reported = offered[index] and (name in (CPU, MEMORY) or is_extended(name))
            if is_reported:
                capacity[name] = offered[index]
                used[name] = requested[index]
        for driver, count in (+self._devices.offered).items():
            capacity[driver] = count
            used[driver] = round(float(self._devices.used[driver]), DIGITS)
        return capacity, used

    def _take(self, event: PodEvent) -> None:
        self._time.take(event)
        self._job_times.take(event)
        if event.what == "created" and not event.node:
            self._created(event)
        elif event.what in ("bound", "dropped", "gone") and event.pod in self._waiting:
            devices = self._waiting.pop(event.pod)
            self._wanted.subtract(devices)
            if event.what == "dropped":
                self._wanted_by_dropped.update(devices)

    def _created(self, event: PodEvent) -> None:
        obj = self._world.get("Pod", *event.pod.split("/", 1))
        if obj is None or event.pod in self._waiting:
            return
        pod: Pod = decoded(obj, Pod)
        demand, claimed = self._note_pod(event, pod, obj)
        kinds = {*demand, *(driver for each in claimed.values() for driver in each)} - {CPU}
        self._waiting[event.pod] = list(kinds)
        self._wanted.update(kinds)

    def _note_pod(self, event: PodEvent, pod: Pod, obj: JsonObject) -> tuple[Devices, dict[str, Devices]]:
        """Start tracking a pod. Return its CPU and extended resource requests, and its DRA devices."""
        submitter = self.teams.submitter_of(pod)
        requests = self._world.cluster.info(pod).asked
        devices = _devices_in(requests)
        claimed = self._devices.claimed_by(obj)
        self._time.note_pod(event.pod, submitter, devices, claimed)
        demand = {CPU: requests.get(CPU, 0), **devices}
        by_driver = {name: _without_quota_aliases(each) for name, each in claimed.items()}
        self._job_times.note_pod(event, pod, submitter, demand, by_driver)
        return demand, by_driver


def _without_quota_aliases(devices: Devices) -> Devices:
    return {name: amount for name, amount in devices.items() if not is_quota_alias(name)}


def _devices_in(requests: Mapping[str, int]) -> dict[str, int]:
    return {name: amount for name, amount in requests.items() if amount and is_extended(name)}


def _mean_use(
    name: str, samples: Sequence[Sample], spans_s: Sequence[float], time: DeviceTime, end_s: float
) -> MeanUse:
    def total_s(series: Iterator[dict[str, float]]) -> float:
        return sum(each.get(name, 0) * span_s for each, span_s in zip(series, spans_s, strict=True))

    def mean(series: Iterator[dict[str, float]]) -> float:
        return round(total_s(series) / sum(spans_s), DIGITS)

    mean_used = mean(each.used for each in samples)
    destroyed_s = time.destroyed_s(name)
    useless_s = destroyed_s + time.idle_s(name, end_s)
    productive_s = total_s(each.used for each in samples) - useless_s - time.leaving_s(name, end_s)
    is_device = name not in (CPU, MEMORY)
    return MeanUse(
        resource=name,
        capacity=mean(each.capacity for each in samples),
        mean_used=mean_used,
        peak_used=max(each.used.get(name, 0) for each in samples),
        mean_stranded=mean(each.stranded for each in samples) if is_device else None,
        mean_useful=round(max(0.0, mean_used - useless_s / sum(spans_s)), DIGITS) if is_device else None,
        destroyed_hours=round(destroyed_s / 3600, DIGITS) if is_device else None,
        mean_kept=round(max(0.0, productive_s) / sum(spans_s), DIGITS) if is_device else None,
    )
