"""`Seniority`: the sort key that orders the pending jobs within a tenant queue.

The active queue, parked jobs, starvation reservations and reserved guarantees all use this key, so they agree on which
job is next. A user plugin's `sort_key` receives the same priority and age, and may reorder the jobs of a namespace.
`BypassPolicy` limits how long that can delay a job.
"""

import math
from collections.abc import Iterable
from typing import Final, NamedTuple

from berth.api.pod import Pod
from berth.core.cluster.jobs.groups import Groups
from berth.core.cluster.jobs.submission_time import submitted_at_s
from berth.core.cluster.pod_deadlines import seconds_of
from berth.core.cluster.pods import PodInfo

_TIE_BREAK_S: Final = 0.001  # puts a replacement before the pods that arrived exactly at the start of a second


class Seniority(NamedTuple):
    """The sort key of a pending job within its tenant queue. The job with the lower key is scheduled first.

    Attributes:
        rank: the job's priority, negated.
        first_start_s: the submission or first start of a gang that a failure has interrupted. Infinity for other jobs.
        since_s: when the job began to wait: the earlier of `waits_since_s` and `job_queued_at_s`.
    """

    rank: int
    first_start_s: float
    since_s: float

    def differs_only_in_age(self, other: Seniority) -> bool:
        return self.rank == other.rank and self.first_start_s == other.first_start_s


def seniority_of(groups: Groups, pod: Pod, since_s: float) -> Seniority:
    """Return the key that orders a pod's job among the pending jobs of its tenant queue. Lower keys go first.

    *since_s* is when the pod began to wait. The job's submission time replaces it if that is earlier. A PodGroup's
    PriorityClass overrides the pod's priority. Within a priority, the gangs that a failure has interrupted come first.
    """
    group = groups.of(pod)
    of_class = group.spec.order_priority if group else None
    interruption = groups.failures.interruption_of(group)
    first_start_s = interruption.first_start_s if interruption else math.inf
    since_s = min(since_s, job_queued_at_s(groups, pod))
    return Seniority(-(pod.priority if of_class is None else of_class), first_start_s, since_s)


def job_queued_at_s(groups: Groups, pod: Pod) -> float:
    """Return the time by which a pod is ordered in its queue, based on its job's submission, or infinity if none.

    Timestamps have a resolution of one second, and one `kubectl apply` submits many jobs in the same second. A job's
    original pods get the end of that second, so that their order of arrival breaks the tie. A replacement pod precedes
    that whole second, because its job was already scheduled ahead of the jobs that still wait.
    """
    submitted_s = submitted_at_s(groups, pod)
    return submitted_s - _TIE_BREAK_S if _is_created_after(pod, submitted_s) else submitted_s + 1


def is_replacement(groups: Groups, pod: Pod) -> bool:
    """Return True if a pod was created more than 1 s after its job's submission, for example to replace a lost pod.

    Such a pod inherits its position in the scheduling queue from the submission time; see `job_queued_at_s`. The result
    is False if the job has no usable submission time.
    """
    return _is_created_after(pod, submitted_at_s(groups, pod))


def _is_created_after(pod: Pod, submitted_s: float) -> bool:
    return submitted_s < math.inf and seconds_of(pod.metadata.creation_timestamp, submitted_s) > submitted_s + 1


def waits_since_s(pods: Iterable[PodInfo], latest_s: float = math.inf) -> float:
    """Return when *pods* that start together began to wait: the newest pod's creation time, capped at *latest_s*."""
    newest = max(pod.pod.metadata.creation_timestamp or "" for pod in pods)
    return min(seconds_of(newest, latest_s), latest_s)
