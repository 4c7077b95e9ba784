"""Decides which of a namespace's waiting PodGroups fit its ResourceQuotas. This module does no I/O.

A ResourceQuota counts pending pods too. If two gangs of 8 GPUs create their pods at once in a quota of 8 GPUs, they may
get 6 and 2 pods, and neither ever starts. So a group is admitted only when its whole minimum fits.

Groups are admitted in the order of their creation. For example, a job uses 4 of 8 GPUs, and a group of 8 waits. A later
group of 2 waits too, because a stream of small groups would otherwise starve the large one. If a service uses those 4
GPUs instead, waiting cannot help the group of 8, and the group of 2 is admitted.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final

import msgspec

MIN_BLOCKING_S: Final = 30 * 60.0  # the default time after which the scheduler gives up a reservation


class Limit(msgspec.Struct, frozen=True):
    """The limit of one ResourceQuota for one resource."""

    quota_name: str
    resource: str
    hard_milli: int
    used_milli: int


class Demand(msgspec.Struct, frozen=True):
    """The quota that one PodGroup needs or uses, by resource.

    Attributes:
        since_s: the creation time of a waiting group, or the admission time of a running job.
    """

    name: str
    since_s: float
    amounts_milli: Mapping[str, int]


def groups_that_must_wait(
    limits: Sequence[Limit],
    *,
    waiting: Sequence[Demand],
    starting: Sequence[Demand],
    jobs: Sequence[Demand],
    now_s: float,
) -> dict[str, Limit]:
    """Return the names of the groups that are not admitted, each with a limit that it would exceed.

    Args:
        limits: the limits of all ResourceQuotas in the namespace.
        waiting: the groups to decide on.
        starting: admitted groups that have not created all their pods, so the quotas do not count them yet.
        jobs: groups whose pods use quota and can finish. All other usage is assumed to be permanent.
        now_s: the current time, in seconds since 1970.
    """
    reserved_milli: Counter[str] = Counter()
    for group in starting:
        reserved_milli.update(group.amounts_milli)
    must_wait = {}
    for group in sorted(waiting, key=lambda group: (group.since_s, group.name)):
        relevant = [limit for limit in limits if group.amounts_milli.get(limit.resource)]
        exceeded = [limit for limit in relevant if not _fits(group, limit, reserved_milli[limit.resource])]
        unreachable = [limit for limit in exceeded if not _fits_after_jobs(group, limit, jobs, now_s)]
        if exceeded:
            must_wait[group.name] = (unreachable or exceeded)[0]
        if not unreachable:
            reserved_milli.update(group.amounts_milli)
    return must_wait


def _fits(group: Demand, limit: Limit, usage_change_milli: int) -> bool:
    return max(0, limit.used_milli + usage_change_milli) + group.amounts_milli[limit.resource] <= limit.hard_milli


def _fits_after_jobs(group: Demand, limit: Limit, jobs: Sequence[Demand], now_s: float) -> bool:
    finishing = (job for job in jobs if now_s < _expected_finish_s(job, group))
    return _fits(group, limit, -sum(job.amounts_milli.get(limit.resource, 0) for job in finishing))


def _expected_finish_s(job: Demand, waiting: Demand) -> float:
    """Return the time at which a waiting group stops expecting a job to finish.

    A job may run or restart forever, so the time is limited. A fixed limit would let longer jobs starve the group, so
    the limit grows: if the group was created at 00:00 and the job was admitted at 05:00, the result is 10:00.
    """
    return max(job.since_s, waiting.since_s) + max(MIN_BLOCKING_S, job.since_s - waiting.since_s)
