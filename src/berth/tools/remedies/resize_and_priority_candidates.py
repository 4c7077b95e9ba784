"""Candidate remedies that shrink running pods, or raise the pending pod's priority."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.api.requests import CPU, MEMORY, quantity_text
from berth.core.cluster.pods import PodInfo
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.preemption.eligibility import NEVER
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.facts.measured_usage import MeasuredUsage
from berth.tools.explain.facts.placed_pod_summary import PlacedPodSummary
from berth.tools.explain.formatting import resource_text, workload_of
from berth.tools.remedies.changes import (
    YOU,
    Candidate,
    Change,
    costs_of_lower_request,
    is_system_critical,
    lowered,
    units_in,
)
from berth.tools.remedies.closest_nodes import Rejection, nearest_rejections
from berth.tools.remedies.device_candidates import device_candidates
from berth.tools.remedies.edits import (
    amount_in,
    as_granted,
    exact_text_like,
    with_priority,
    with_request,
)
from berth.tools.remedies.pod_candidates import lowers_memory_limit
from berth.tools.remedies.usage_floor import above_usage

_RESIZABLE: Final = (CPU, MEMORY)
_MOST_WORKLOADS: Final = 3  # to resize, for each node and resource; those with the largest unused requests
_HIGHEST_USER_PRIORITY: Final = 1_000_000_000  # Kubernetes reserves higher values for system classes


def _resizes(world: SimulatedCluster, use: MeasuredUsage, rejection: Rejection) -> Iterator[Candidate]:
    if rejection.is_barred:  # a resize helps only after another change has dealt with the taint or label
        return
    node = rejection.node.metadata.name
    for resource in (each for each in _RESIZABLE if each in rejection.short):
        workloads = defaultdict[tuple[str, int], list[Pod]](list)
        for other in world.cluster.table.pods(rejection.row).values():
            if _is_resizable(other) and not world.cluster.is_assumed(other.uid):
                asked = other.asked.get(resource, 0) - amount_in(other.pod.spec.overhead, resource)
                workloads[other.pod.metadata.controller_uid or other.uid, asked].append(other.pod)
        spare = {
            key: (key[1] - sum(use.busiest(pods[0], resource).values())) * len(pods) for key, pods in workloads.items()
        }
        for key in sorted(spare, key=lambda each: (-spare[each], each))[:_MOST_WORKLOADS]:
            asked = key[1]
            pods = workloads[key]
            least = sum(amount_in(container.resources.requests, resource) for container in pods[0].spec.init_containers)
            if (most := units_in(resource, asked) - units_in(resource, least + len(pods[0].spec.containers))) > 0:
                found = [
                    obj for name in sorted(each.key for each in pods) if (obj := world.get("Pod", *name.split("/", 1)))
                ]
                at = partial(_resize, pods[0], found, resource, asked)
                yield from above_usage(Candidate("resize", resource, at, most, node), pods[0], use)


def resizes_for_victims(
    world: SimulatedCluster, use: MeasuredUsage, dry_runs: DryRunScheduler, victims: Sequence[Pod]
) -> list[Candidate]:
    """Return candidate remedies that shrink running pods, so that the replacements of preemption victims find nodes.

    Both CPU and memory are tried: a node that has enough for each victim alone may lack it for all together.
    """
    pending = [replace(each, spec=replace(each.spec, node_name="")) for each in victims]
    rejections = (replace(rejection, short=_RESIZABLE) for rejection in nearest_rejections(dry_runs, pending)[0])
    return [candidate for rejection in rejections for candidate in _resizes(world, use, rejection)]


def _is_resizable(pod: PodInfo) -> bool:
    meta = pod.pod.metadata
    is_static = any(each.kind == "Node" for each in meta.owner_references)
    has_fixed_size = is_static or meta.deletion_timestamp or pod.pod.spec.resources
    return not (has_fixed_size or is_system_critical(pod.pod)) and pod.asked == pod.taken


def _resize(like: Pod, pods: Sequence[JsonObject], resource: str, asked: int, size: int) -> Change:
    def resized(pod: JsonObject) -> JsonObject:
        return as_granted(with_request(pod, resource, wanted))

    workload = workload_of(like)
    wanted = lowered(resource, asked, size)
    names = ["{namespace}/{name}".format_map(obj["metadata"]) for obj in pods]
    where = f"the {len(pods)} pods of one node" if len(pods) > 1 else f"its pod on {pods[0]['spec']['nodeName']}"
    where += ", which lowers the limit too" * lowers_memory_limit(like, resource)
    amounts = f"from {quantity_text(resource, asked)} to {exact_text_like(resource, wanted, asked)}"
    return Change(
        f"lower {workload}'s {resource_text(resource)} request {amounts}, in {where}",
        f"owner of {workload}",
        {"resize": len(pods), **costs_of_lower_request(asked, wanted)},
        {"pods": names, "resource": resource, "from": asked, "to": wanted},
        edits=tuple((pod, resized) for pod in pods),
        fails=lowered(resource, asked, size - 1),
    )


def candidates_of_cluster(world: SimulatedCluster, use: MeasuredUsage, rejection: Rejection) -> Iterator[Candidate]:
    for plugin in rejection.plugins:
        if plugin == "NodeResourcesFit":
            yield from _resizes(world, use, rejection)
        elif plugin in ("CapacityScheduling", "DynamicResources"):
            yield from device_candidates(world, rejection)


def priority_candidates(world: SimulatedCluster, members: Sequence[Pod]) -> Iterator[Candidate]:
    """Yield candidate remedies that raise a pending pod's priority, so that it can preempt other pods.

    *members* are the pod and the other pending pods of its group. For each priority of a running pod that the pod does
    not exceed yet, a candidate uses the lowest PriorityClass above that priority, or creates one.

    Nothing is yielded if preemption is disabled, or the pod has `preemptionPolicy: Never`. A built-in PodGroup must be
    recreated with its members to change its priority. So it gets no candidate if it has a parent group, or if a member
    has a node or a controller.
    """
    pod = members[0]
    group = world.cluster.group_of(members[0])
    pod_group = None
    if pod.spec.preemption_policy == NEVER or not world.cluster.preemptions.is_enabled:
        return
    if group and not group.form.is_custom:
        pod_group = world.get("PodGroup", group.namespace, group.name)
        cannot_recreate = group.placed or group.spec.parent or any(each.metadata.controller_uid for each in members)
        if cannot_recreate:
            return
    classes = sorted(
        (each.get("value", 0), each["metadata"]["name"])
        for each in world.all("PriorityClass")
        if each.get("preemptionPolicy") != NEVER and each.get("value", 0) <= _HIGHEST_USER_PRIORITY
    )
    placed = world.cluster.attached(PlacedPodSummary).priorities()
    levels = (each for each in placed if pod.priority <= each < _HIGHEST_USER_PRIORITY)
    for value, name in sorted(
        {
            next((priority_class for priority_class in classes if priority_class[0] > level), (level + 1, ""))
            for level in levels
        }
    ):
        yield Candidate("priority", "priority", partial(_priority, pod.priority, value, name, pod_group), rank=value)


def _priority(old: int, value: int, existing: str, pod_group: JsonObject | None, _size: int) -> Change:
    name = existing or f"priority-{value}"
    new = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, "value": value}
    edit = partial(with_priority, value=value, class_name=name)
    return Change(
        f"use the priority class {name}" if existing else f"raise the priority above {value - 1}",
        YOU,
        {"priority": 1},
        {"priorityClassName": name, "from": old, "to": value},
        edit,
        ((pod_group, edit),) if pod_group else (),
        () if existing else (new,),
    )
