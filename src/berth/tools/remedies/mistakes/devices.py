"""Checks for mistakes with extended resources, such as devices that are not allocatable or have another name."""

import re
from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from typing import Final

from berth.api.json_objects import JsonObject, section
from berth.api.node import Node
from berth.api.requests import is_extended
from berth.tools.explain.formatting import amount_text, counted, listed, natural
from berth.tools.explain.spelling import is_typo
from berth.tools.remedies.changes import Candidate, pod_candidate
from berth.tools.remedies.edits import amount_in, with_allocatable, with_renamed_resource
from berth.tools.remedies.mistakes.check_types import Case, Mistake
from berth.tools.remedies.node_edits import NodeEdit, edit_candidate

# Labels by which feature discovery and clouds mark a node that has the hardware.
_HARDWARE_LABELS: Final = {
    "nvidia.com/gpu": (
        "nvidia.com/gpu.present",
        "nvidia.com/gpu.count",
        "nvidia.com/gpu.product",
        "feature.node.kubernetes.io/pci-10de.present",
        "cloud.google.com/gke-accelerator",
        "k8s.amazonaws.com/accelerator",
    ),
    "amd.com/gpu": ("feature.node.kubernetes.io/amd-gpu",),
}
_GPU: Final = re.compile(r"gpu|/mig-")
_NO_DEVICE: Final = re.compile(r"mem|core|percent|ratio|monitor|tiles")  # these measure a GPU, or watch it
_GIGABYTES: Final = re.compile(r"(\d+)gb")
_MOST_RELATED: Final = 4  # each becomes a candidate that must be simulated


def devices_not_offered(case: Case) -> Iterator[Mistake]:
    """Report nodes that have the devices that a pending pod requests, such as GPUs, but do not make them allocatable.

    The evidence is a capacity above the allocatable amount, a hardware label, or a resource with the amount 0. The
    usual cause is a broken driver or device plugin.
    """
    table = case.world.cluster.table
    for resource in filter(is_extended, case.asked):
        rows = sorted(case.short_rows.get(resource, ()), key=lambda row: natural(table.name(row)))
        nodes = {row: case.world.get("Node", "", table.name(row)) or {} for row in rows}
        unhealthy = [
            node
            for row, node in nodes.items()
            if (capacity := _amount(node, "capacity", resource)) > _amount(node, "allocatable", resource)
            and capacity >= case.asked[resource] + case.taken(row, resource)
        ]
        if unhealthy:
            yield _of_unhealthy(case, resource, unhealthy)
            continue
        empty = (row for row in rows if not _amount(nodes[row], "capacity", resource))
        if signs := [(table.name(row), sign) for row in empty if (sign := _sign_of(table.node(row), resource))]:
            name, sign = signs[0]
            advice = f"check the driver and the device plugin for {resource} on {listed(name for name, _ in signs)}"
            yield Mistake(f"node {name} {sign}, but offers no {resource}", advice, resource=resource)


def failing_plugin(case: Case) -> Iterator[Mistake]:
    """Report an unready device plugin pod as the cause, if no node advertises a device that the pending pod requests.

    The plugin is recognized by its name, which must contain ``device-plugin`` and the vendor, such as ``nvidia``.
    """
    table = case.world.cluster.table
    for resource in filter(is_extended, case.asked):
        vendor = resource.partition(".")[0]
        rows = () if _most_on_a_node(case, resource) else case.short_rows.get(resource, ())
        pods = (each.pod for row in rows for each in table.pods(row).values())
        plugins = (other for other in pods if "device-plugin" in other.metadata.name and vendor in other.metadata.name)
        failing = (
            plugin for plugin in plugins if ("Ready", "False") in {(c.type, c.status) for c in plugin.status.conditions}
        )
        if pod := min(failing, key=lambda each: each.key, default=None):
            clause = f"no node offers {resource}, and the device plugin {pod.key} is not ready"
            yield Mistake(clause, f"read the log of {pod.key}", resource=resource)


def devices_added_up(case: Case) -> Iterator[Mistake]:
    """Detect a pod whose containers' device requests each fit on a node, while their sum exceeds every node."""
    for resource in filter(is_extended, case.asked):
        if mistake := sum_of_devices(case, resource, _most_on_a_node(case, resource)):
            yield mistake


def sum_of_devices(case: Case, resource: str, most_on_a_node: int | None) -> Mistake | None:
    """Return the mistake if several containers request the device *resource*, and only their sum exceeds every node.

    If *most_on_a_node* is unknown, the mistake only states the sum, and keeps the scheduler's cause.
    """
    amounts = {each.name: amount_in(each.resources.requests, resource) for each in case.pod.spec.containers}
    names = [name for name, amount in amounts.items() if amount]
    total = sum(amounts.values())
    if len(names) <= 1:
        return None
    clause = f"its containers {listed(names)} do not share devices, so they need {amount_text(resource, total)}"
    advice = "put these containers into separate pods, or ask for the device in only one"
    if most_on_a_node is None:
        advice += "; a cluster admin can say how many devices a node offers"
        return Mistake(f"{clause} on one node", advice, resource=resource, keeps_cause=True)
    if max(amounts.values()) <= most_on_a_node < total:
        return Mistake(f"{clause}, more than any node has", advice, resource=resource)
    return None


def _most_on_a_node(case: Case, resource: str) -> int:
    table = case.world.cluster.table
    index = table.resource_index(resource)
    return 0 if index is None else int(table.allocatable[index].max())


def _amount(node: JsonObject, field: str, resource: str) -> int:
    return amount_in(section(section(node, "status"), field), resource)


def _of_unhealthy(case: Case, resource: str, nodes: list[JsonObject]) -> Mistake:
    def offering_all(node: JsonObject) -> JsonObject:
        return with_allocatable(node, resource, _amount(node, "capacity", resource))

    names = [each["metadata"]["name"] for each in nodes]
    offered = _amount(nodes[0], "allocatable", resource)
    has = amount_text(resource, _amount(nodes[0], "capacity", resource))
    clause = f"node {names[0]} has {has}, but offers {f'only {offered}' if offered else 'none'}"
    clause += ", because its device plugin is down or reports faults"
    if len(names) > 1:
        clause += f" (as on {counted(len(names) - 1, 'other node')})"
    words = f"fix the device plugin for {resource} on"
    candidate = edit_candidate(case.world, NodeEdit("mend", words, offering_all, {"key": resource}), names)
    return Mistake(clause, f"{words} {listed(names)}", (candidate,), resource)


def _sign_of(node: Node, resource: str) -> str:
    """Return evidence, such as a GPU label, that the node has devices which it does not advertise under any name.

    The result is empty if there is no such evidence.
    """
    has = node.status.allocatable
    if any(amount_in(has, name) for name in has if name == resource or _are_related(name, resource)):
        return ""
    labels = node.metadata.labels
    if key := next(
        (label for label in _HARDWARE_LABELS.get(resource, ()) if labels.get(label, "0") not in ("0", "false")), ""
    ):
        return f"has the label {key}={labels[key]}"
    return "has had a device plugin" if resource in has else ""  # a kubelet keeps the name, with the amount 0


def _are_related(one: str, other: str) -> bool:
    """Return True if two resources are both GPUs or parts of one, or if one is the shared form of the other."""
    are_distinct_devices = one != other and is_extended(one) and is_extended(other)
    if not are_distinct_devices:
        return False
    are_gpus = all(_GPU.search(name) and not _NO_DEVICE.search(name.partition("/")[2]) for name in (one, other))
    return are_gpus or one.removesuffix(".shared") == other.removesuffix(".shared")


def related_resource(case: Case) -> Iterator[Mistake]:
    """Find free devices that could replace those that the pod requests: MIG slices, shared GPUs or other GPUs."""
    table = case.world.cluster.table
    for resource in filter(is_extended, case.asked):
        asked = case.asked[resource]
        free = defaultdict[str, dict[str, int]](dict)
        for row in case.short_rows.get(resource, ()):
            has = table.node(row).status.allocatable
            for name in (other for other in has if _are_related(other, resource) and other not in case.asked):
                if (left := amount_in(has, name) - case.taken(row, name)) >= asked and not is_typo(resource, name):
                    free[name][table.name(row)] = left
        if not free:
            continue
        names = sorted(free, key=partial(_remoteness, resource))[:_MOST_RELATED]
        exists = any(_amount(each, "allocatable", resource) for each in case.world.all("Node"))
        candidates = tuple(_swap(resource, name, asked, rank, exists=exists) for rank, name in enumerate(names))
        node, left = max(free[names[0]].items(), key=lambda each: each[1])
        lack = f"no suitable node has {amount_text(resource, asked)} free" if exists else f"no node offers {resource}"
        clause = f"{lack}, but {node} has {amount_text(names[0], left)} free"
        yield Mistake(clause, candidates[0].at(1).text, candidates, resource)


def _vendor(resource: str) -> str:
    return resource.partition("/")[0]


def _remoteness(resource: str, other: str) -> tuple[bool, bool, int, str]:
    """Return a sort key for the device resource *other* as a substitute for *resource*. The best one sorts first.

    The same vendor comes first, then whole devices, then the largest slices.
    """
    size = _GIGABYTES.search(other)
    return _vendor(other) != _vendor(resource), bool(size), -int(size[1]) if size else 0, other


def _swap(old: str, new: str, asked: int, rank: int, *, exists: bool) -> Candidate:
    """Return the candidate remedy that makes a pod request the device resource *new* instead of *old*.

    *asked* is the number of devices, *exists* says that some node has *old*, and *rank* orders the alternatives.

    A penalty ranks the remedy behind adding a node in two cases. If *old* exists, the user probably meant that
    resource. And if the pod needs several devices and *new* is a slice, the slices may all belong to one device.
    """
    is_part = "/mig-" in new or "shared" in new
    proviso = "its image can use these" if _vendor(old) != _vendor(new) else "that suits its work"
    proviso = "a part of a device is enough" if is_part and _vendor(old) == _vendor(new) else proviso
    text = f"change the request from {old} to {new}, if {proviso}"
    is_poor_substitute = exists or (is_part and asked > 1)
    surcharge = "foreign" if is_poor_substitute else ""
    edit = partial(with_renamed_resource, old=old, new=new)
    return pod_candidate("related", old, text, edit, {"from": old, "to": new}, rank, surcharge=surcharge)
