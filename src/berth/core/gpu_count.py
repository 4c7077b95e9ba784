"""Counts GPUs by state, and the GPUs that pending pods request. The metrics and the web page show these numbers.

Each GPU is counted in the first state that applies, so the states add up to the nodes' allocatable GPUs:

    used          requested by a placed pod of any scheduler, even a terminating one, or (partly) allocated to a claim
    unavailable   on a node that is cordoned or not ready
    kept          reserved for a nominated pod, or for a running job's replacement pods or late members
    held          reserved for a starving job
    free          none of these

Devices from ResourceSlices are counted under the name of their DRA driver.
"""

from collections import Counter, defaultdict
from collections.abc import Generator, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Final

import msgspec

from berth.api.gpus import gpus_among, is_gpu
from berth.api.json_objects import parse_time
from berth.api.quantity import QuantityError
from berth.api.quotas import CLASS_RESOURCE_SUFFIX, class_resource
from berth.core.batch.quotas.quotas import Demand
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.jobs.needed_members import needed_members
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.virtual_pods import is_starvation_reservation
from berth.core.cluster.stores.kinds import RESOURCE_CLAIM, RESOURCE_SLICE
from berth.core.dry_runs import DryRunScheduler

STATES: Final = ("used", "held", "kept", "unavailable", "free")

_NOT_READY: Final = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")


class QueueWaits(msgspec.Struct, rename="camel"):
    """Statistics on the pending pods of a tenant queue and its descendants. Waits are measured from pod creation.

    Attributes:
        gpus: the number of GPUs that these pods request.
        oldest_s: the longest wait.
        oldest_guaranteed_wait_s: the longest wait of a job that fits in the queue's unused guarantee. Jobs of
            descendant queues are excluded, so that each job triggers only one alert.
    """

    gpus: int = 0
    oldest_s: float = 0
    oldest_guaranteed_wait_s: float = 0


class GpuCount(msgspec.Struct):
    """The cluster's GPU supply and demand.

    Attributes:
        states: the number of GPUs, by resource name and state.
        queues: statistics on pending pods, by tenant queue name.
        waiting: the number of GPUs that all pending pods request, including pods without a tenant queue.
    """

    states: dict[str, dict[str, int]] = msgspec.field(default_factory=dict)
    queues: dict[str, QueueWaits] = msgspec.field(default_factory=dict)
    waiting: int = 0


def count_gpus(
    count: GpuCount, dry_runs: DryRunScheduler, now_s: float, recorded: Iterable[PodInfo] = ()
) -> Iterator[None]:
    """Fill the empty *count*, yielding often so that the caller can handle cluster events in between.

    If the cluster was loaded from a dump, *recorded* are the virtual pods that represent the dump's reservations.
    """
    cluster = dry_runs.cluster
    table = cluster.table
    of_drivers = yield from _devices_in_slices(cluster)
    of_dump = defaultdict[str, list[PodInfo]](list)
    for each in recorded:
        of_dump[each.pod.status.nominated_node_name].append(each)
    resources = list(filter(is_gpu, table.resources()))
    for node in {*map(table.name, table.live_rows().tolist() if resources else ()), *of_drivers}:
        yield
        nominated = {each.uid: each for each in (*of_dump[node], *cluster.nominations.pods_on(node))}
        incoming = [each for each in nominated.values() if not cluster.placed(each.uid)]
        _count_node(count, dry_runs, node, of_drivers.get(node, {}), incoming)
    count.states = dict(sorted(count.states.items()))
    count.queues = {queue.name: QueueWaits() for queue in dry_runs.quotas}
    jobs = defaultdict[object, list[PodInfo]](list)
    for pod in list(cluster.unscheduled.values()):
        yield
        if not pod.metadata.deletion_timestamp:
            jobs[cluster.group_of(pod) or pod.uid, dry_runs.quotas.queue_of(pod)].append(dry_runs.info(pod))
    for members in jobs.values():
        yield
        if waiting := [each for each in members if cluster.pending(each.pod) and not cluster.placed(each.uid)]:
            _count_job(count, dry_runs, waiting, now_s)


def _devices_in_slices(cluster: ClusterView) -> Generator[None, None, dict[str, dict[str, list[bool]]]]:
    """Return an "is allocated" flag for each DRA GPU, by node and driver. Node "" has the GPUs of no single node."""
    slices = [each.spec for each in cluster.objects.list(RESOURCE_SLICE) if is_gpu(each.spec.driver)]
    slices.sort(key=lambda spec: -spec.pool.generation)
    claims = cluster.device_claims
    taken = set[tuple[str, str, str]]()
    listed_claims = list(cluster.objects.list(RESOURCE_CLAIM)) if slices else []
    for listed in listed_claims:
        yield
        claim = claims.pending_allocation(listed.metadata.uid) or claims.current(listed)
        results = claim.status.allocation.devices.results if claim and claim.status.allocation else ()
        taken.update((each.driver, each.pool, each.device) for each in results if not each.admin_access)
    newest: dict[tuple[str, str], int] = {}
    found: dict[str, dict[str, list[bool]]] = {}
    for spec in slices:
        yield
        pool = spec.driver, spec.pool.name
        if newest.setdefault(pool, spec.pool.generation) != spec.pool.generation:
            continue
        for device in spec.devices:
            on_node = found.setdefault(spec.node_name or device.node_name or "", {})
            on_node.setdefault(spec.driver, []).append((*pool, device.name) in taken)
    return found


def _count_node(
    count: GpuCount, dry_runs: DryRunScheduler, name: str, drivers: dict[str, list[bool]], incoming: Sequence[PodInfo]
) -> None:
    table = dry_runs.cluster.table
    amounts = {driver: (len(taken), sum(taken)) for driver, taken in drivers.items()}
    is_unavailable = bool(name)  # a ResourceSlice may outlive its node
    if (row := table.row_of(name)) is not None:
        is_unavailable = table.unschedulable.item(row) or any(
            taint.key in _NOT_READY for taint in table.node(row).spec.taints
        )
        for index, resource in enumerate(table.resources()):
            if is_gpu(resource) and (offered := table.allocatable.item(index, row)):
                amounts[resource] = offered, table.requested.item(index, row)
    nominated_requests = _requests_of(dry_runs, [each for each in incoming if not is_starvation_reservation(each.pod)])
    starvation_requests = _requests_of(dry_runs, [each for each in incoming if is_starvation_reservation(each.pod)])
    for resource, (offered, used) in amounts.items():
        wanted = Counter(used=used, unavailable=offered if is_unavailable else 0)
        for state, requests in (("kept", nominated_requests), ("held", starvation_requests)):
            wanted[state] = _of_classes(requests) if resource in drivers else requests.get(resource, 0)
        states = count.states.setdefault(resource, dict.fromkeys(STATES, 0))
        left = offered
        for state, amount in wanted.items():
            states[state] += min(left, amount)
            left -= min(left, amount)
        states["free"] += left


def _count_job(count: GpuCount, dry_runs: DryRunScheduler, pods: Sequence[PodInfo], now_s: float) -> None:
    requests = _requests_of(dry_runs, pods)
    class_for = dry_runs.cluster.device_classes.class_for
    # An extended resource that a DeviceClass provides is listed under both names. Count it once.
    duplicates = {class_resource(class_for(name) or "") for name in requests if is_gpu(name)}
    gpus = gpus_among({name: amount for name, amount in requests.items() if name not in duplicates})
    count.waiting += gpus
    waited_s = 0.0
    with suppress(ValueError):  # a pod from a manifest file has no creation timestamp
        waited_s = now_s - parse_time(min(each.pod.metadata.creation_timestamp or "" for each in pods)).timestamp()
    queue = dry_runs.quotas.queue_of(pods[0].pod)
    if not queue:
        return
    for level in queue.path:
        waits = count.queues.setdefault(level.name, QueueWaits())
        waits.gpus += gpus
        waits.oldest_s = max(waits.oldest_s, waited_s)
        is_longest_own_wait = level is queue and waited_s > waits.oldest_guaranteed_wait_s
        if is_longest_own_wait and requests and _is_within_guarantee(dry_runs, pods):
            waits.oldest_guaranteed_wait_s = waited_s


def _is_within_guarantee(dry_runs: DryRunScheduler, pods: Sequence[PodInfo]) -> bool:
    """Return True if a job is ready for Berth to schedule, and its required pods fit in its queue's guarantee."""
    quotas = dry_runs.quotas
    ours = (each for each in pods if each.pod.spec.scheduler_name in dry_runs.profiles)
    ready = [each for each in ours if not each.pod.spec.scheduling_gates]
    group = dry_runs.cluster.group_of(pods[0].pod)
    if not ready or quotas.refusal(ready[0].pod) or (group and len(ready) < group.missing):
        return False
    with dry_runs.asking():
        unit = quotas.unit_of(needed_members(group, ready) if group else ready)
        return unit is not None and unit.queue in quotas.guarantees.guaranteed_levels(unit)


def _requests_of(dry_runs: DryRunScheduler, pods: Sequence[PodInfo]) -> Demand:
    try:
        return dry_runs.quotas.requests_of(pods) if pods else {}
    except QuantityError:  # the pod's scheduling attempt reports the invalid request
        return {}


def _of_classes(requests: Demand) -> int:
    return gpus_among({name: amount for name, amount in requests.items() if name.endswith(CLASS_RESOURCE_SUFFIX)})
