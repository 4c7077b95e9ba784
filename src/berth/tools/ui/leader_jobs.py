"""Builds the list of jobs for the running scheduler's web page, from the cache and without scheduling dry runs."""

from functools import partial
from typing import Final

from msgspec.structs import replace

from berth.api.meta import ObjectMeta, OwnerReference
from berth.api.owner_groups import owner_group_name
from berth.api.pod import Pod
from berth.api.workloads import Job
from berth.core.cluster.jobs.group_kinds import JOB, owner_of
from berth.core.cluster.stores.objects import Objects
from berth.core.dry_runs import DryRunScheduler
from berth.tools.explain.batch.brief_causes import BriefCauses
from berth.tools.explain.batch.jobs import (
    JOBS_VERSION,
    Jobs,
    direct_owner,
    is_suspended,
    list_jobs,
    suspended_entry,
    with_suspended,
)
from berth.tools.explain.facts.job_names import JobNames, Owner

_MAX_LISTED: Final = 2000  # pods, or suspended Jobs; scheduling pauses while the list is built
_TOO_MANY: Final = f'This page lists no jobs in a cluster of over {_MAX_LISTED} pods. Run "berth jobs -A".'
_TOO_MANY_SUSPENDED: Final = f'Over {_MAX_LISTED} Jobs are suspended, so this page omits them. Run "berth jobs -A".'
_NO_TEMPLATES: Final = 'For the GPUs and the queue of every suspended Job, run "berth jobs -A".'


def jobs_in_leader(dry_runs: DryRunScheduler, now_s: float) -> Jobs:
    """List the jobs in the scheduler's cache. Above 2000 pods, return only a note, to avoid delaying scheduling."""
    cluster = dry_runs.cluster
    if len(cluster.placed_pods()) + len(cluster.unscheduled) > _MAX_LISTED:
        return Jobs(JOBS_VERSION, now_s, (), (_TOO_MANY,))
    causes = BriefCauses(dry_runs, may_try=False, names=names_in_leader(dry_runs))
    found = list_jobs(dry_runs, now_s, causes, dry_runs.positions(), partial(_top_owner, cluster.objects))
    suspended = list(filter(is_suspended, cluster.objects.list(JOB)))
    if not suspended:
        return found
    if len(suspended) > _MAX_LISTED:
        return replace(found, notes=(*found.notes, _TOO_MANY_SUSPENDED))
    entries = (suspended_entry(job, _queue_name(dry_runs, job), devices={}) for job in suspended)
    return replace(with_suspended(found, entries), notes=(*found.notes, _NO_TEMPLATES))


def names_in_leader(dry_runs: DryRunScheduler) -> JobNames:
    return JobNames(dry_runs.cluster, partial(_top_owner, dry_runs.cluster.objects))


def _top_owner(objects: Objects, pod: Pod) -> Owner:
    """Return the kind and name of the object that the page lists as a pod's job.

    That is the controller of the pod's controller, such as the CronJob of its Job. If none is known, it is the pod's
    workload, or the pod itself if it has no controller.
    """
    workload = owner_of(objects, pod.metadata)
    references = workload.metadata.owner_references if workload else ()
    return next(((each.kind, each.name) for each in references if each.controller), None) or direct_owner(pod)


def _queue_name(dry_runs: DryRunScheduler, job: Job) -> str:
    """Return a suspended Job's tenant queue if its namespace or PodGroup determines the queue, or else "".

    A queue named in the pod template is unknown, because the cache does not store templates.
    """
    owner = OwnerReference(JOB.group_version, JOB.name, job.metadata.name, job.metadata.uid, controller=True)
    pod = Pod(metadata=ObjectMeta(namespace=job.metadata.namespace, owner_references=(owner,)))
    reader = dry_runs.quotas.reader
    if reader is None:
        return ""
    group_name = owner_group_name(pod.metadata)
    if reader.link_kind and not dry_runs.cluster.objects.get(reader.link_kind, group_name, job.metadata.namespace):
        return ""
    queue = dry_runs.quotas.queue_of(pod)
    return queue.name if queue else ""
