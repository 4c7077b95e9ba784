"""Summarizes the waits and turnaround times of simulated jobs, for all jobs together and by job size."""

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

import msgspec

from berth.api.requests import CPU
from berth.tools.simulate.job_times import WholeJob
from berth.tools.simulate.results import DIGITS, AllWaits, JobEnds, WaitsOfSize

_LEAST_DEVICES: Final = 0.5  # the smallest job size bucket; each further bucket is twice as large
_LEAST_CPU_MILLI: Final = 1000.0


def waits_of(jobs: Sequence[WholeJob]) -> AllWaits:
    ranked = _percentiles(each.wait_s for each in jobs)
    return AllWaits(len(jobs), sum(each.has_started for each in jobs), sum(each.is_dropped for each in jobs), *ranked)


def waits_of_sizes(jobs: Iterable[WholeJob]) -> list[WaitsOfSize]:
    by_size = defaultdict[tuple[str, float], list[WholeJob]](list)
    for job in jobs:
        by_size[_size(job.demand)].append(job)
    sizes = sorted(by_size, key=lambda each: (each[0] != CPU, each))
    return [WaitsOfSize(*size, *msgspec.structs.astuple(waits_of(by_size[size]))) for size in sizes]


def ends_of(jobs: Sequence[WholeJob]) -> JobEnds:
    lost_s = round(sum(job.lost_s for job in jobs), DIGITS)
    times_s = _percentiles(job.to_end_s for job in jobs)
    failed = sum(job.has_failed for job in jobs)
    return JobEnds(sum(job.has_ended for job in jobs), sum(job.never_starts for job in jobs), *times_s, lost_s, failed)


def _percentiles(times_s: Iterable[float]) -> tuple[float | None, float | None, float | None]:
    """Return the median, the 95th percentile (both by nearest rank) and the maximum, or Nones for no input."""
    ordered = sorted(times_s)
    if not ordered:
        return None, None, None
    median_s, p95_s = (ordered[math.ceil(len(ordered) * percent / 100) - 1] for percent in (50, 95))
    return median_s, p95_s, ordered[-1]


def _size(demand: Mapping[str, float]) -> tuple[str, float]:
    """Return a job's size bucket for the wait statistics, as a resource and an amount.

    The resource is the device that the job requests most, or CPU if it requests none. The amount is rounded up to a
    power of two, so 3 GPUs give 4. The smallest buckets are half a device and one core.
    """
    name = max(sorted(demand.keys() - {CPU}), key=demand.__getitem__, default=CPU)
    amount = _LEAST_CPU_MILLI if name == CPU else _LEAST_DEVICES
    while amount < round(demand[name], DIGITS):
        amount *= 2
    return name, amount
