"""The check of `berth doctor` for tenant queues that have running pods of another scheduler.

Berth counts such pods against their queue, but does not decide whether they start. So they can exceed the queue's
limit, and their scheduler can preempt the guaranteed jobs of other teams for them. A pod is harmless, and is not
reported, if it requests neither a device nor a limited resource, and outranks none of Berth's pods in the queues.
"""

import math
from collections.abc import Collection
from typing import Any, Final

from berth.api.pod import Pod
from berth.api.requests import DEVICE_CLASS_PREFIX, PODS, is_extended, pod_requests
from berth.core.batch.quotas.queue_readers import READERS
from berth.core.batch.quotas.quotas import Quotas, TenantQueue, quotas_of
from berth.core.cluster.cache import Cluster
from berth.core.cluster.stores.kinds import POD
from berth.core.config.types import KubeSchedulerConfiguration
from berth.kube.session import Api
from berth.tools.doctor.paged_lists import Page, list_objects
from berth.tools.explain.formatting import counted, listed

_MIRROR_ANNOTATION: Final = "kubernetes.io/config.mirror"
_UNFINISHED: Final = "status.phase!=Succeeded,status.phase!=Failed"


async def queues_with_foreign_pods(session: Api, config: KubeSchedulerConfiguration, queues_from: str) -> list[str]:
    """Return a sentence for each such queue. Raises `KubeError` and `InputError`."""
    quotas = await _read_queues(session, queues_from, groups_for_owners=config.groups_for_owners)
    if not quotas.is_on:
        return []
    profiles = {profile.scheduler_name for profile in config.profiles}
    foreign: list[tuple[Pod, TenantQueue]] = []
    lowest_priority = math.inf
    async for pod in list_objects(session, POD.path, Page[Pod], fieldSelector=_UNFINISHED):
        if _bypasses_berth(pod, profiles) and (queue := quotas.queue_of(pod)):
            foreign.append((pod, queue))
        elif pod.spec.scheduler_name in profiles and pod.priority < lowest_priority and quotas.queue_of(pod):
            lowest_priority = pod.priority
    schedulers_by_queue: dict[str, dict[str, str]] = {}  # the inner key is a pod's namespace and name
    for pod, queue in foreign:
        if _requests_devices(pod) or _requests_limited_resource(pod, queue) or pod.priority > lowest_priority:
            schedulers_by_queue.setdefault(queue.name, {})[pod.key] = pod.spec.scheduler_name
    return [_described(queue, schedulers) for queue, schedulers in sorted(schedulers_by_queue.items())]


async def _read_queues(session: Api, queues_from: str, *, groups_for_owners: bool) -> Quotas:
    """Load the queues and the PodGroups that name them, so that pods get the same queue as in the scheduler."""
    reader = READERS[queues_from]
    cluster = Cluster()
    cluster.groups.groups_for_owners = groups_for_owners
    quotas = quotas_of(cluster)
    quotas.switch(reader)
    for kind in filter(None, (reader.kind, reader.link_kind)):
        page_type: type[Page[Any]] = Page[kind.type]  # type: ignore[name-defined]  # only the reader knows the type
        async for obj in list_objects(session, kind.path, page_type):
            cluster.objects.put(kind, obj)
    return quotas


def _bypasses_berth(pod: Pod, profiles: Collection[str]) -> bool:
    """Return whether *pod* runs under another scheduler, although it should be Berth's.

    A placeholder also names another scheduler, but is never bound.
    """
    if not pod.spec.node_name or pod.spec.scheduler_name in profiles:
        return False
    is_node_agent = pod.metadata.is_of_daemon_set and not _requests_devices(pod)
    return not (is_node_agent or _MIRROR_ANNOTATION in pod.metadata.annotations)


def _requests_devices(pod: Pod) -> bool:
    names = (name for name, nano in pod_requests(pod).items() if nano)
    has_device_resource = any(is_extended(name) or name.startswith(DEVICE_CLASS_PREFIX) for name in names)
    return has_device_resource or bool(pod.spec.resource_claims)


def _requests_limited_resource(pod: Pod, queue: TenantQueue) -> bool:
    names = {PODS, *(name for name, nano in pod_requests(pod).items() if nano)}
    return any(names & level.spec.limit.keys() for level in queue.path)


def _described(queue: str, scheduler_by_pod: dict[str, str]) -> str:
    pods = counted(len(scheduler_by_pod), "running pod")
    schedulers = listed(sorted(set(scheduler_by_pod.values())))
    return f"the queue {queue} has {pods} of another scheduler ({schedulers}), such as {min(scheduler_by_pod)}"
