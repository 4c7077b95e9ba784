"""The check of `berth doctor` for queues that protect no namespace or forbid reclaim, and for unlimited devices."""

from collections.abc import AsyncIterator, Collection, Iterator, Sequence
from typing import Any

from berth.api.dra import DeviceClass, ResourceClaim
from berth.api.quotas import class_resource, plain_resource
from berth.core.batch.quotas.queue_readers import READERS
from berth.core.batch.quotas.quotas import QueueSpec
from berth.core.cluster.cache import Cluster
from berth.core.cluster.stores.kinds import DEVICE_CLASS, RESOURCE_CLAIM
from berth.core.config.types import LeaderElection
from berth.kube.discovery import discover
from berth.kube.session import Api
from berth.tools.doctor.doctor_report import Finding, Level
from berth.tools.doctor.namespace_list_check import namespace_list_finding
from berth.tools.doctor.paged_lists import Page, list_objects
from berth.tools.explain.formatting import listed, plural


async def queue_findings(session: Api, queues_from: str, election: LeaderElection) -> AsyncIterator[Finding]:
    """Yield a finding for each way in which the queues do not protect a team. Raises `KubeError` and `InputError`."""
    reader = READERS[queues_from]
    page_type: type[Page[Any]] = Page[reader.kind.type]  # type: ignore[name-defined]  # only the reader knows the type
    objects = list_objects(session, reader.kind.path, page_type)
    queues = [spec async for each in objects if (spec := reader.read(each, strict=False))]
    if namespaces := {name for each in queues for name in reader.namespaces_named_by(each)}:
        yield await namespace_list_finding(session, election, namespaces)
    named = {plain_resource(name) for each in queues for name in (*each.guarantee, *each.limit, *each.reserved)}
    if not named:  # Volcano creates the Queue "default" even where nobody uses quotas
        return
    for finding in _unreclaimable(queues):
        yield finding
    for name in await _unnamed_classes(session, named):
        fact = f"devices of the DeviceClass {name} are allocated, but no queue names that class"
        advice = f"add {class_resource(name)} to the queues' guarantees and limits"
        yield Level.PROTECTION_OFF, f"{fact}, so no quota applies to them; {advice}"


def _unreclaimable(queues: Sequence[QueueSpec]) -> Iterator[Finding]:
    """Report the queues that forbid reclaim, unless their limits keep them from borrowing any guaranteed resource."""
    guaranteed = sorted({name for each in queues for name in (*each.guarantee, *each.reserved)})
    harm = "other queues may wait below their guarantees"
    stopped = []
    for queue in (each for each in queues if not each.is_reclaimable):
        limits = {name: queue.limit.get(name, queue.limit.get(plain_resource(name))) for name in guaranteed}
        if unlimited := [name for name, limit in limits.items() if limit is None]:
            fact = f"reclaim is stopped for the queue {queue.name}, which has no limit of {listed(unlimited)}"
            advice = "give it a limit in spec.capability, such as 0, or set spec.reclaimable to true"
            yield Level.PROTECTION_OFF, f"{fact}, so {harm}; {advice}"
        elif any(limit and limit > queue.guarantee.get(name, 0) for name, limit in limits.items()):
            stopped.append(queue.name)
    if stopped:
        fact = f"reclaim is stopped for the {plural(len(stopped), 'queue')} {listed(stopped)}"
        yield Level.PROTECTION_OFF, f"{fact}, so {harm}; to resume it, set spec.reclaimable to true"


async def _unnamed_classes(session: Api, named: Collection[str]) -> list[str]:
    """Return the allocated DeviceClasses for which *named* has neither the class nor its extended resource."""
    version = RESOURCE_CLAIM.group_version
    if not (await discover(session, [version])).serves(version, RESOURCE_CLAIM.plural):
        return []
    cluster = Cluster()  # decides as the scheduler does if two classes provide one extended resource
    async for device_class in list_objects(session, DEVICE_CLASS.watched_path, Page[DeviceClass]):
        cluster.objects.put(DEVICE_CLASS, device_class)
    providers = {cluster.device_classes.class_for(resource) for resource in named}
    claims = list_objects(session, RESOURCE_CLAIM.watched_path, Page[ResourceClaim])
    allocated = {name async for claim in claims for name in _classes_of_devices(claim)}
    return sorted(name for name in allocated if name not in providers and class_resource(name) not in named)


def _classes_of_devices(claim: ResourceClaim) -> Iterator[str]:
    """Yield the classes of a claim's allocated devices. Quotas ignore devices with `adminAccess`."""
    results = claim.status.allocation.devices.results if claim.status.allocation else ()
    served = {result.request for result in results if not result.admin_access}
    for request in claim.spec.devices.requests:
        if request.exactly and request.name in served:
            yield request.exactly.device_class_name
        for alternative in request.first_available:
            if f"{request.name}/{alternative.name}" in served:
                yield alternative.device_class_name
