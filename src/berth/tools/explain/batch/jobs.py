"""`Jobs`: the versioned document that lists running and waiting jobs. `berth jobs` and the web page are views of it.

A job is a pod group, or else the pods of one workload, or else a single pod. DaemonSet pods, static pods and
terminating pods are omitted.
"""

import math
import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.gpus import gpus_among
from berth.api.json_objects import rfc3339_at
from berth.api.kueue import QUEUE_LABEL
from berth.api.meta import PodKey, PodUid
from berth.api.pod import Pod
from berth.api.quantity import QuantityError, nano_value
from berth.api.quotas import plain_resource
from berth.api.workloads import Job
from berth.core.batch.quotas.limits import OVER_LIMIT
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.missing_members import missing_members
from berth.core.cluster.jobs.submission_time import submitted_at_s
from berth.core.cluster.pod_deadlines import seconds_of
from berth.core.dry_runs import DryRunScheduler
from berth.tools.explain.batch.brief_causes import FITS, BriefCauses
from berth.tools.explain.batch.competing_jobs import contested_resources
from berth.tools.explain.document import CreationWarning, Part, RestartingContainer
from berth.tools.explain.facts.job_names import Owner, job_name
from berth.tools.explain.formatting import natural, workload_of

JOBS_VERSION: Final = 1

_COMPETING: Final = "Each competing job fits alone, but not all fit together. berth simulate shows which would start."
_LIMIT_REJECTION: Final = re.compile(rf"{OVER_LIMIT}: \S+ of (?P<limit>\S+) \S+ in use, (?P<asked>\S+) more requested")


class JobEntry(Part, frozen=True):
    """One row of `berth jobs`: a pod group, a workload or a single pod. The lists of strings contain pod names.

    Attributes:
        name: such as ``job/train``, in the form that `kubectl why` accepts.
        created: the creation time of the oldest pod, in RFC 3339.
        minimum: the gang's minimum size, or 0 if the job is not a gang.
        gpus: the sum of those *devices* that are GPUs or GPU slices.
        devices: the total requests of all pods, by extended resource or device class.
        running: the pods that have a node.
        starting: the pods in *running* whose phase is still Pending.
        borrowed: the running pods that exceed their queue's guarantee.
        reclaimable: the pods that another queue could preempt now. This can include a pod within the guarantee, if a
            borrowing pod would take over its share.
        cause: why the first pending pod is pending, in a few words.
        priority: the first pod's priority within its tenant queue.
        suspended: the number of pods that a suspended Job would run. Such a Job has empty lists.
        missing: how many members a partly running gang lacks for its minimum. Succeeded members are not missing.
        position: the best 1-based position of the gang or a pending pod in the tenant queue. 0 if none or unknown.
        exceeds_limit: the gang or the first pending pod alone exceeds the queue's limit, so waiting does not help.
        competes_for: a resource that suffices for the job's first pod or its gang, but not for all pods that fit.
        restarting: a container for each pod in *running* that keeps restarting. Dumps and the leader lack this data.
        submitted: the time from which a job in a queue ages, if that is before *created*, as after an eviction.
    """

    namespace: str
    name: str
    created: str
    running: tuple[str, ...]
    waiting: tuple[str, ...]
    gpus: int
    queue: str = ""
    minimum: int = 0
    devices: dict[str, int] = {}  # noqa: RUF012 - msgspec copies it
    borrowed: tuple[str, ...] = ()
    reclaimable: tuple[str, ...] = ()
    cause: str = ""
    starting: tuple[str, ...] = ()
    priority: int = 0
    suspended: int = 0
    missing: int = 0
    position: int = 0
    exceeds_limit: bool = False
    competes_for: str = ""
    restarting: tuple[RestartingContainer, ...] = ()
    submitted: str = ""


class JobWithoutPods(Part, frozen=True):
    """A job whose controller cannot create its pods. *name* is as in `JobEntry`. *created* is in RFC 3339."""

    namespace: str
    name: str
    created: str
    warning: CreationWarning


class Jobs(Part, frozen=True):
    """The list of jobs at the Unix time *now_s*. Pending and suspended jobs come first, then the oldest.

    The jobs in *without_pods* neither run nor wait for the scheduler, so they are not in *jobs*.
    """

    version: int
    now_s: float
    jobs: tuple[JobEntry, ...]
    notes: tuple[str, ...] = ()
    source: str = ""
    without_pods: tuple[JobWithoutPods, ...] = ()


def direct_owner(pod: Pod) -> Owner:
    """Return the kind and name of the pod's controller, or of the pod itself if it has none, without any lookup.

    A ReplicaSet is reported as its Deployment if the pod has the label `pod-template-hash`.
    """
    kind = next((each.kind for each in pod.metadata.owner_references if each.controller), "Pod")
    is_of_deployment = kind == "ReplicaSet" and "pod-template-hash" in pod.metadata.labels
    return "Deployment" if is_of_deployment else kind, workload_of(pod)


def list_jobs(
    dry_runs: DryRunScheduler,
    now_s: float,
    causes: BriefCauses,
    positions: Mapping[PodKey, int],
    owner_of: Callable[[Pod], Owner],
    is_wanted: Callable[[Pod], bool] = lambda _pod: True,
) -> Jobs:
    cluster = dry_runs.cluster
    pods = {each.uid: each for each in (*dry_runs.waiting(), *(placed.info.pod for placed in cluster.placed_pods()))}
    members: dict[tuple[str, Group | Owner], list[Pod]] = {}
    for pod in filter(is_wanted, filter(_is_of_job, pods.values())):
        group = cluster.group_of(pod)
        job = cluster.groups.root(group) if group else owner_of(pod)
        members.setdefault((pod.metadata.namespace, job), []).append(pod)
    reclaimable = dry_runs.lent(now_s)
    jobs = [
        _entry(dry_runs, job_name(job, own[0], owner_of), own, reclaimable, causes, positions)
        for (_, job), own in members.items()
    ]
    jobs = _with_competition(dry_runs, jobs)
    notes = [*causes.notes(), *[_COMPETING] * any(job.competes_for for job in jobs)]
    return Jobs(JOBS_VERSION, now_s, in_order(jobs), tuple(notes))


def _with_competition(dry_runs: DryRunScheduler, jobs: Sequence[JobEntry]) -> list[JobEntry]:
    """Set `competes_for` in the *jobs* that fit alone, but not together."""
    index_of = {
        f"{job.namespace}/{name}": index for index, job in enumerate(jobs) if job.cause == FITS for name in job.waiting
    }
    pods = [dry_runs.info(pod) for pod in dry_runs.waiting() if pod.key in index_of]
    try:
        contested = contested_resources(dry_runs, pods)
    except QuantityError:  # only a job's first pod was tried; `kubectl why` reports another pod's invalid request
        return list(jobs)
    resources = {index_of[pod.key]: contested[pod.uid] for pod in pods if pod.uid in contested}
    return [replace(job, competes_for=resources.get(index, "")) for index, job in enumerate(jobs)]


def is_suspended(job: Job) -> bool:
    """Return True if a Job is suspended, and would create pods when it is resumed."""
    if not (job.spec.suspend and job.spec.pods_at_once):
        return False
    return not any(each.type in ("Complete", "Failed") and each.status == "True" for each in job.status.conditions)


def suspended_entry(job: Job, queue_name: str, devices: dict[str, int]) -> JobEntry:
    return JobEntry(
        namespace=job.metadata.namespace,
        name=f"job/{job.metadata.name}",
        created=job.metadata.creation_timestamp or "",
        running=(),
        waiting=(),
        gpus=gpus_among(devices),
        queue=queue_name,
        devices=devices,
        cause="held by Kueue" if QUEUE_LABEL in job.metadata.labels else "suspended",
        suspended=job.spec.pods_at_once,
    )


def with_suspended(found: Jobs, suspended: Iterable[JobEntry]) -> Jobs:
    """Add the *suspended* Jobs to the list *found*, except those already listed because their last pods still run."""
    listed = {(job.namespace, job.name) for job in found.jobs}
    further = (job for job in suspended if (job.namespace, job.name) not in listed)
    return replace(found, jobs=in_order([*found.jobs, *further]))


def in_order(jobs: Iterable[JobEntry]) -> tuple[JobEntry, ...]:
    def rank(job: JobEntry) -> tuple[bool, str, str, str]:
        return not (job.waiting or job.suspended), job.submitted or job.created, job.namespace, natural(job.name)

    return tuple(sorted(jobs, key=rank))


def _is_of_job(pod: Pod) -> bool:
    meta = pod.metadata
    is_static = any(each.kind == "Node" for each in meta.owner_references)
    return not (is_static or meta.is_of_daemon_set or meta.deletion_timestamp)


def _entry(
    dry_runs: DryRunScheduler,
    name: str,
    pods: Sequence[Pod],
    reclaimable: Collection[PodUid],
    causes: BriefCauses,
    positions: Mapping[PodKey, int],
) -> JobEntry:
    cluster = dry_runs.cluster
    quotas = dry_runs.quotas
    pods = sorted(pods, key=lambda each: natural(each.metadata.name))
    running = [each for each in pods if cluster.placed(each.uid)]
    waiting = [each for each in pods if not cluster.placed(each.uid)]
    queue = quotas.queue_of(pods[0]) if quotas.is_on else None
    group = cluster.group_of(pods[0])
    devices = _devices(dry_runs, pods)
    first_waiting = _first_waiting(dry_runs, waiting, causes, positions)
    position = _best_position(dry_runs, waiting, positions)
    created = min(each.metadata.creation_timestamp or "" for each in pods)
    submitted_s = submitted_at_s(cluster.groups, pods[0])
    return JobEntry(
        namespace=pods[0].metadata.namespace,
        name=name,
        created=created,
        submitted=rfc3339_at(submitted_s) if submitted_s < seconds_of(created, -math.inf) else "",
        running=_pod_names(running),
        waiting=_pod_names(waiting),
        gpus=gpus_among(devices),
        queue=queue.name if queue else "",
        minimum=_gang_minimum(group),
        devices=devices,
        borrowed=_pod_names(each for each in running if quotas.is_on and quotas.is_borrowing(each.uid)),
        reclaimable=_pod_names(each for each in running if each.uid in reclaimable),
        cause=causes.of(first_waiting) if first_waiting else "",
        starting=_pod_names(each for each in running if each.status.phase == "Pending"),
        priority=quotas.priority_of(pods[0]),
        missing=_missing_in_job(dry_runs, group),
        position=position,
        exceeds_limit=first_waiting is not None and not position and _exceeds_limit(dry_runs, first_waiting, causes),
    )


def _pod_names(pods: Iterable[Pod]) -> tuple[str, ...]:
    return tuple(each.metadata.name for each in pods)


def _first_waiting(
    dry_runs: DryRunScheduler, waiting: Sequence[Pod], causes: BriefCauses, positions: Mapping[PodKey, int]
) -> Pod | None:
    """Return the pending pod whose cause stands for the whole job, or None if the job has no pending pod."""
    if not waiting:
        return None
    by_position = sorted(waiting, key=lambda each: positions.get(dry_runs.key_in_queue(each), math.inf))
    return causes.stated.first_in_line(by_position)


def _best_position(dry_runs: DryRunScheduler, waiting: Sequence[Pod], positions: Mapping[PodKey, int]) -> int:
    """Return the earliest position of the *waiting* pods in their tenant queue, or 0 if none has a position."""
    return min((positions[key] for key in map(dry_runs.key_in_queue, waiting) if key in positions), default=0)


def _gang_minimum(group: Group | None) -> int:
    """Return the minimum size of a gang, or 0 for other jobs. A gang with a parent is only a part of its job."""
    return group.spec.min_count if group and group.spec.is_gang and not group.spec.parent else 0


def _missing_in_job(dry_runs: DryRunScheduler, group: Group | None) -> int:
    """Return how many members all gangs of the job that *group* belongs to lack for their minimums."""
    if group is None:
        return 0
    groups = dry_runs.cluster.groups
    return sum(map(missing_members, groups.leaves(groups.root(group))))


def _exceeds_limit(dry_runs: DryRunScheduler, pod: Pod, causes: BriefCauses) -> bool:
    """Return True if the pod or its gang alone requests more than its queue's limit.

    If the quotas are unknown, as for a tenant who cannot read queues, both numbers come from the scheduling message.
    """
    profile = dry_runs.profiles.get(pod.spec.scheduler_name)
    try:
        knows_quotas = profile and profile.quota_plugin and dry_runs.quotas.is_on
        if knows_quotas:
            return dry_runs.exceeds_whole_limit(pod)
        rejection = _LIMIT_REJECTION.search(causes.stated.message_of(pod))
        return rejection is not None and nano_value(rejection["asked"]) > nano_value(rejection["limit"])
    except QuantityError:  # the job's cause reports an invalid request
        return False


def _devices(dry_runs: DryRunScheduler, pods: Sequence[Pod]) -> dict[str, int]:
    placed = (dry_runs.cluster.placed(each.uid) for each in pods)
    try:
        infos = [found.info if found else dry_runs.info(pod) for pod, found in zip(pods, placed, strict=True)]
        demand = dry_runs.quotas.demand_of(infos)
    except QuantityError:  # the job's cause reports an invalid request
        return {}
    return {name: amount for name, amount in demand.items() if "/" in name and name == plain_resource(name) and amount}
