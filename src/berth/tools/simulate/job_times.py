"""Measures each simulated job's total wait, turnaround time and lost time, across evictions.

A job waits while any of its pods is pending, or is evicted and has no bound replacement. Its *lost* time also includes
the run time of evicted pods since their last checkpoint. A job without checkpoints that waits 10 minutes, runs 30, is
evicted and waits 5 more has waited 15 minutes and lost 45. A Job that fails permanently loses all its time. An evicted
pod without a controller waits until the simulation ends, and a job that already runs at the start counts only if it
waits later.

A job is the pods of one PodGroup, or of one Job, or else a single pod, plus their replacements and the pods that they
own. This grouping ignores the scheduler's configuration, so that runs are comparable.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

import msgspec

from berth.api.pod import Pod
from berth.core.cluster.jobs.custom_group_apis import custom_names
from berth.simulated.worlds.simulated_cluster import JobFailure, PodEvent
from berth.tools.simulate.device_time import Devices, Submitter
from berth.tools.simulate.results import DIGITS

_Span = tuple[float, float]


class WholeJob(NamedTuple):
    """The times of one simulated job, measured until it finishes or the reporting period ends.

    *wait_s* is the total time in which any of its pods had no node, also after evictions. *to_end_s* is the turnaround
    time from submission. *lost_s* is the wait plus the run time that evictions wasted. *is_dropped* means that the job
    timed out while pending.
    """

    submitter: Submitter
    demand: Mapping[str, float]
    has_started: bool
    is_dropped: bool
    never_starts: bool
    has_ended: bool
    has_failed: bool
    wait_s: float
    to_end_s: float
    lost_s: float


class _Job(msgspec.Struct, eq=False):
    """The tracked state of a job. *pending*, *running* and *evicted* map pods to the time they entered that state.

    Attributes:
        running: a checkpoint moves the pod's time forward, because an eviction cannot destroy the earlier work.
        parts: the requests of the job's initial pods and their claims, keyed by ("pod" or "claim", name).
    """

    submitter: Submitter
    since_s: float
    parts: dict[tuple[str, str], Devices] = {}
    pending: dict[str, float] = {}
    running: dict[str, float] = {}
    evicted: dict[str, float] = {}
    waits: list[_Span] = []
    destroyed: list[_Span] = []
    has_placed: bool = False
    has_started: bool = False
    is_dropped: bool = False
    end_s: float | None = None


class JobTimes:
    """Computes job times from pod events. Register each pod with `note_pod`, then pass its events to `take`.

    *has_end_time* means that ``--until`` ends the run, so a job that is still pending might yet have started.
    """

    def __init__(self, *, has_end_time: bool) -> None:
        self._has_end_time = has_end_time
        self._jobs: dict[str, _Job] = {}
        self._job_of: dict[str, _Job] = {}  # by pod
        self._by_owner: dict[str, _Job] = {}  # by the uid of a pod's owner

    def note_pod(
        self, event: PodEvent, pod: Pod, submitter: Submitter, requests: Devices, claims: Mapping[str, Devices]
    ) -> None:
        """Add a newly created pod, or a pod that is already bound at the start, to its job."""
        owner = next((each for each in pod.metadata.owner_references if each.controller and each.kind == "Pod"), None)
        job = self._job_of.get(f"{pod.metadata.namespace}/{owner.name}" if owner else event.replaces)
        job = job or self._jobs.setdefault(_job_key(pod), _Job(submitter, event.at_s))
        self._job_of[event.pod] = job
        self._by_owner.update((each.uid, job) for each in pod.metadata.owner_references)
        job.end_s = None
        if not job.has_placed or event.what == "bound":
            job.parts["pod", event.pod] = requests
            job.parts |= {("claim", name): devices for name, devices in claims.items()}
        if event.what == "bound":
            job.running[event.pod] = event.at_s
            job.has_placed = True
            job.has_started = True
        else:
            job.pending[event.pod] = job.evicted.pop(event.replaces, event.at_s)

    def take(self, event: PodEvent) -> None:
        job = self._job_of.get(event.pod)
        if not job:
            return
        if event.checkpoint_s is not None and event.pod in job.running:
            job.running[event.pod] = max(job.running[event.pod], event.checkpoint_s)
        if event.pod in job.pending and event.what in ("bound", "dropped", "gone"):
            _end_wait(job, event)
        elif event.pod in job.running and event.what in ("preempted", "evicted", "finished", "gone"):
            _end_run(job, event)

    def jobs(self, end_s: float, failures: Iterable[JobFailure]) -> Iterator[WholeJob]:
        """Yield each job's wait, turnaround and lost time, measured up to the simulated time *end_s*.

        *failures* lists the Jobs that failed permanently, whose whole time until the failure counts as lost. A job that
        was already running when the simulation started is omitted, unless the job later waited or failed.
        """
        failed_at_s = {self._by_owner.get(failure.uid): failure.at_s for failure in failures}
        for job in self._jobs.values():
            has_failed = job in failed_at_s
            until_s = end_s if job.end_s is None or has_failed else job.end_s
            unplaced = () if has_failed else (*job.pending.values(), *job.evicted.values())
            waits = [*job.waits, *((since_s, until_s) for since_s in unplaced)]
            destroyed = [(job.since_s, failed_at_s[job])] if has_failed else job.destroyed
            if waits or has_failed:
                yield WholeJob(
                    job.submitter,
                    _total(job.parts.values()),
                    has_started=job.has_started,
                    is_dropped=job.is_dropped,
                    never_starts=job.is_dropped or not (job.has_started or self._has_end_time or has_failed),
                    has_ended=job.end_s is not None and not has_failed,
                    has_failed=has_failed,
                    wait_s=_length_s(waits),
                    to_end_s=round(until_s - job.since_s, DIGITS),
                    lost_s=_length_s([*waits, *destroyed]),
                )


def _job_key(pod: Pod) -> str:
    meta = pod.metadata
    built_in = pod.spec.scheduling_group.pod_group_name if pod.spec.scheduling_group else ""
    if group := built_in or next((name for _, name in custom_names(meta)), ""):
        return f"{meta.namespace}/{group}"
    return next((each.uid for each in meta.owner_references if each.controller and each.kind == "Job"), pod.uid)


def _end_wait(job: _Job, event: PodEvent) -> None:
    since_s = job.pending.pop(event.pod)
    is_withdrawn = event.what == "gone" and not (job.has_placed or job.is_dropped)
    if is_withdrawn:  # deleted, or removed temporarily to be resubmitted
        job.parts.pop(("pod", event.pod), None)
        return
    job.waits.append((since_s, event.at_s))
    job.is_dropped |= event.what == "dropped"
    if event.what == "bound":
        job.running[event.pod] = event.at_s
        job.has_placed = True
        job.has_started |= not job.pending


def _end_run(job: _Job, event: PodEvent) -> None:
    since_s = job.running.pop(event.pod)
    if event.what in ("preempted", "evicted"):
        job.destroyed.append((since_s, event.at_s))
        job.evicted[event.pod] = event.at_s
        return
    is_incomplete = job.running or job.pending or job.is_dropped
    # A Job that fails because of an eviction deletes its other pods, which does not count as finishing.
    is_deleted_after_eviction = event.what != "finished" and job.evicted
    if not (is_incomplete or is_deleted_after_eviction):
        job.end_s = event.at_s


def _total(parts: Iterable[Devices]) -> dict[str, float]:
    total = defaultdict[str, float](float)
    for devices in parts:
        for name, amount in devices.items():
            total[name] += float(amount)
    return total


def _length_s(spans: Iterable[_Span]) -> float:
    """Return the length of the union of the time intervals."""
    length_s = 0.0
    reached_s = -math.inf
    for start_s, end_s in sorted(spans):
        length_s += max(0.0, end_s - max(start_s, reached_s))
        reached_s = max(reached_s, end_s)
    return round(length_s, DIGITS)
