"""The list of jobs for a copy of a cluster. Unlike the leader, a copy knows owners, events and Jobs without pods."""

from collections import Counter
from collections.abc import Callable

from msgspec.structs import replace

from berth.api.gpus import gpus_among
from berth.api.json_objects import JsonObject, section
from berth.api.kueue import QUEUE_LABEL
from berth.api.meta import ObjectMeta
from berth.api.pod import Pod
from berth.api.quantity import value
from berth.api.requests import is_extended
from berth.simulated.controllers.job import end_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.brief_causes import BriefCauses
from berth.tools.explain.events import Events
from berth.tools.explain.jobs import JobEntry, Jobs, in_order, list_jobs
from berth.tools.simulate.owners import Owners


def jobs_in_copy(world: SimulatedCluster, now_s: float, is_wanted: Callable[[Pod], bool] = lambda _pod: True) -> Jobs:
    questions = world.scheduler.questions()
    causes = BriefCauses(questions, may_try="nodes" not in world.source.refused, events=Events(world.source.events))
    found = list_jobs(questions, now_s, causes, Owners(world).top, is_wanted)
    listed = {(job.namespace, job.name) for job in found.jobs}
    idle = (job for job in world.all("Job") if section(job, "spec").get("suspend") and _size(job) and not end_of(job))
    suspended = (_suspended(world, job) for job in idle if is_wanted(_first_pod(job)))
    further = (job for job in suspended if (job.namespace, job.name) not in listed)  # its last pods may still run
    return replace(found, jobs=in_order([*found.jobs, *further]))


def _size(job: JsonObject) -> int:
    parallelism: int = job["spec"].get("parallelism", 1)
    return min(parallelism, job["spec"].get("completions", parallelism))


def _first_pod(job: JsonObject) -> Pod:
    template = section(job["spec"], "template")
    meta = {**section(template, "metadata"), "namespace": job["metadata"]["namespace"], "name": job["metadata"]["name"]}
    pod: Pod = decoded({"metadata": meta, "spec": section(template, "spec")}, Pod)
    return pod


def _suspended(world: SimulatedCluster, job: JsonObject) -> JobEntry:
    meta = decoded(job["metadata"], ObjectMeta)
    pod = _first_pod(job)
    count = _size(job)
    devices = Counter[str]()
    for container in pod.spec.containers:  # a template need not repeat these limits as requests
        devices.update(
            {name: count * value(text) for name, text in container.resources.limits.items() if is_extended(name)}
        )
    quotas = world.scheduler.questions().quotas
    queue = quotas.queue_of(pod) if quotas.is_on else None
    return JobEntry(
        namespace=meta.namespace,
        name=f"job/{meta.name}",
        created=meta.creation_timestamp or "",
        running=(),
        waiting=(),
        gpus=gpus_among(devices),
        queue=queue.name if queue else "",
        devices=dict(devices),
        cause="held by Kueue" if QUEUE_LABEL in meta.labels else "suspended",
        suspended=count,
    )
