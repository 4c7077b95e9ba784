"""Lists the jobs in a simulated copy of a cluster, with their positions in the queue and the reasons why they wait.

Unlike the running scheduler, the copy has all owners, Events and pod templates, so suspended Jobs are listed too.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, section
from berth.api.pod import Pod
from berth.api.quantity import value
from berth.api.requests import is_extended
from berth.api.workloads import Job
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.batch.brief_causes import BriefCauses
from berth.tools.explain.batch.jobs import (
    JobEntry,
    Jobs,
    is_suspended,
    list_jobs,
    suspended_entry,
    with_suspended,
)
from berth.tools.explain.facts.job_names import JobNames
from berth.tools.explain.formatting import listed
from berth.tools.explain.messages.events import Events
from berth.tools.explain.workloads.restarting_jobs import RestartingJobs
from berth.tools.simulate.owners import Owners

# The order in a queue depends on these kinds, in all namespaces: they give gangs, submission times and priorities.
_KINDS_FOR_ORDER: Final = ("pods", "podgroups", "jobs", "priorityclasses")


def jobs_in_copy(
    world: SimulatedCluster,
    now_s: float,
    is_wanted: Callable[[Pod], bool] = lambda _pod: True,
    names: JobNames | None = None,
) -> Jobs:
    dry_runs = world.scheduler.dry_runs()
    may_try = "nodes" not in world.source.refused
    causes = BriefCauses(dry_runs, may_try=may_try, events=Events(world.source.events), names=names)
    unread = [plural for plural in _KINDS_FOR_ORDER if plural in world.source.refused]
    positions = {} if unread else dry_runs.positions()
    found = list_jobs(dry_runs, now_s, causes, positions, Owners(world).top, is_wanted)
    if unread and dry_runs.quotas.is_on:
        note = f"Positions are unknown, because you may not list {listed(unread)} in the whole cluster."
        found = replace(found, notes=(*found.notes, note))
    return with_suspended(_with_restarts(world, found), _suspended_jobs(world, is_wanted))


def restarting_jobs_in(world: SimulatedCluster, now_s: float) -> RestartingJobs:
    return RestartingJobs(lambda: (each.info.pod for each in world.cluster.placed_pods()), world.get, now_s)


def _with_restarts(world: SimulatedCluster, found: Jobs) -> Jobs:
    container_of = restarting_jobs_in(world, found.now_s).container_of
    bound = {str(each.info.key): each.info.pod for each in world.cluster.placed_pods()}

    def with_restarts(job: JobEntry) -> JobEntry:
        pods = (bound[f"{job.namespace}/{name}"] for name in job.running)
        return replace(job, restarting=tuple(filter(None, map(container_of, pods))))

    return replace(found, jobs=tuple(map(with_restarts, found.jobs)))


def _suspended_jobs(world: SimulatedCluster, is_wanted: Callable[[Pod], bool]) -> Iterator[JobEntry]:
    quotas = world.scheduler.dry_runs().quotas
    for manifest in world.all("Job"):
        job = decoded(manifest, Job)
        if is_suspended(job) and is_wanted(pod := _first_pod(manifest)):
            queue = quotas.queue_of(pod) if quotas.is_on else None
            yield suspended_entry(job, queue.name if queue else "", _devices(pod, job.spec.pods_at_once))


def _first_pod(job: JsonObject) -> Pod:
    template = section(job["spec"], "template")
    meta = {**section(template, "metadata"), "namespace": job["metadata"]["namespace"], "name": job["metadata"]["name"]}
    pod: Pod = decoded({"metadata": meta, "spec": section(template, "spec")}, Pod)
    return pod


def _devices(pod: Pod, count: int) -> dict[str, int]:
    devices = Counter[str]()
    for container in pod.spec.containers:  # a template need not repeat these limits as requests
        devices.update(
            {name: count * value(text) for name, text in container.resources.limits.items() if is_extended(name)}
        )
    return dict(devices)
