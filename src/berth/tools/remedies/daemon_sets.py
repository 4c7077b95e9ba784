"""Remedies for pending DaemonSet pods: add huge pages, free a host port from another DaemonSet, or exclude nodes.

Each pod is pinned to one node, so a remedy must cover the nodes of all pending pods at once. There is no size to search
for: if 3 nodes each lack 1Gi of huge pages, the remedy adds 1Gi on each. The remedy is then tested on the simulated
cluster.
"""

import shlex
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import takewhile
from typing import Final, NamedTuple

from berth.api.json_objects import JsonObject, items, replaced, section
from berth.api.pod import Pod
from berth.api.quantity import value
from berth.api.requests import HUGE_PAGES_PREFIX, MEMORY
from berth.core.cluster.pods import PodInfo
from berth.core.plugins.node_ports import WantedPorts
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_api_server import key_in_store
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError
from berth.tools.explain.formatting import HOSTNAME, listed, natural
from berth.tools.explain.kinds import RemedyKind
from berth.tools.explain.nodes.daemon_causes import own_node, service_of
from berth.tools.explain.remedy import Remedy
from berth.tools.remedies.changes import OPERATOR, YOU, is_system_critical, unit_of, units_in
from berth.tools.remedies.disruption_prices import Prices, price_of
from berth.tools.remedies.edits import amount_in, exact_text, pod_spec, with_allocatable, with_spec
from berth.tools.remedies.shell_text import inert_json
from berth.tools.remedies.workload import Workload

_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_NO_NODE: Final = {"matches-no-node": "true"}  # a node selector that stops a DaemonSet, and is easy to undo
_TEST_ONLY: Final = "# a kubelet reports the pages by itself; the next lines are for test clusters without kubelets"


class _Step(NamedTuple):
    """One change of a DaemonSet remedy: its text, JSON form, commands, and the objects that it writes or removes."""

    kind: RemedyKind
    text: str
    who: str
    data: JsonObject
    commands: Sequence[str]
    written: Sequence[JsonObject] = ()
    removed: Sequence[JsonObject] = ()
    is_drastic: bool = False


def daemon_set_remedies(
    world: SimulatedCluster, pod: Pod, prices: Prices, is_late: Callable[[], bool]
) -> Iterator[Remedy]:
    """Yield verified remedies for the pending pods of the DaemonSet that owns *pod*.

    Yields nothing for other pods, for members of a pod group, or if k3s generates the DaemonSet from a Service.
    *prices* rank the remedies by disruption. *is_late* returns True after the deadline.
    """
    if not pod.metadata.is_of_daemon_set or world.cluster.group_of(pod) or service_of(pod):
        return
    workload = Workload(world, [pod])
    dry_runs = world.scheduler.dry_runs()
    pods = takewhile(lambda _: not is_late(), (decoded(obj, Pod) for obj in (*workload.members, *workload.replicas)))
    infos = (world.cluster.info(each) for each in pods if not dry_runs.attempt(each).node_name)
    by_node = {own_node(each): each for each in infos}
    waiting = {name: by_node[name] for name in sorted(by_node, key=natural) if world.get("Node", "", name)}
    helps = [*_huge_pages(world, waiting), *_port_conflicts(world, waiting)]
    for steps in (helps, list(_exclusion(world, workload, waiting))):
        if not steps:
            continue
        remedy = _verified(world, workload, steps, prices, len(waiting))
        if remedy and not is_late():
            yield remedy


def _verified(
    world: SimulatedCluster, workload: Workload, steps: Sequence[_Step], prices: Prices, stuck: int
) -> Remedy | None:
    """Simulate the *steps* of a remedy for a DaemonSet. Return the remedy if it helps, and otherwise None.

    *stuck* is the number of the DaemonSet's pods that fit no node before the remedy. The remedy helps if fewer pods
    stay pending, and no other pod becomes pending.
    """
    waited = {each.uid for each in world.waiting()}
    try:
        with world.trial():
            for step in steps:
                for obj in step.written:
                    world.put(obj)
                for obj in step.removed:
                    world.remove(obj)
            for obj in (*workload.members, *workload.replicas):  # writing a pod requeues it
                if stored := world.stored(obj):
                    world.put(stored)
            world.run()
            left = min(workload.count_lacking(), workload.lacking)
            harms = any(each.uid not in waited | workload.waiting_uids() for each in world.waiting())
            node = section(world.stored(workload.members[0]) or {}, "spec").get("nodeName", "")
    except InputError:  # the API server would reject the change too
        return None
    if harms or left >= stuck:
        return None
    costs = [{each.kind: 1.0, "drastic": each.is_drastic} for each in steps]
    return Remedy(
        kind="+".join(sorted({each.kind for each in steps})),
        price=price_of([*costs, {"partial": 1 + left / workload.lacking if left else 0}], prices),
        text=", and ".join(each.text for each in steps),
        who=" and ".join(dict.fromkeys(each.who for each in steps)),
        changes=tuple(each.data if len(steps) == 1 else {"kind": each.kind, **each.data} for each in steps),
        node=node,
        fits=int(bool(node)),
        commands=tuple(line for each in steps for line in each.commands),
        is_imitation=any(_TEST_ONLY in each.commands for each in steps),
        places=workload.lacking - left,
        of=workload.lacking,
    )


def _free(world: SimulatedCluster, node: str, resource: str) -> int:
    table = world.cluster.table
    index = table.resource_index(resource)
    row = table.row_of(node)
    return 0 if index is None or row is None else int(table.allocatable[index][row] - table.requested[index][row])


def _pods_on(world: SimulatedCluster, node: str) -> list[PodInfo]:
    row = world.cluster.table.row_of(node)
    return [] if row is None else list(world.cluster.table.pods(row).values())


def _huge_pages(world: SimulatedCluster, waiting: dict[str, PodInfo]) -> Iterator[_Step]:
    """Yield one remedy step that reserves the huge pages that a DaemonSet's pending pods lack on their nodes.

    *waiting* maps each node's name to its pending pod. Huge pages come out of a node's memory, so a node with too
    little free memory is skipped.
    """
    nodes = dict[str, JsonObject]()
    on_machines = dict[str, list[str]]()
    amounts = dict[str, int]()
    for name, pod in waiting.items():
        sizes = (each for each in pod.asked if each.startswith(HUGE_PAGES_PREFIX))
        lacks = {size: units_in(size, pod.asked[size] - _free(world, name, size)) * unit_of(size) for size in sizes}
        lacks = {resource: lack for resource, lack in lacks.items() if lack > 0}
        if not lacks or sum(lacks.values()) + pod.asked.get(MEMORY, 0) > _free(world, name, MEMORY):
            continue
        node = world.get("Node", "", name) or {}
        before = node["status"]["allocatable"]
        node = with_allocatable(node, MEMORY, amount_in(before, MEMORY) - sum(lacks.values()))
        for resource, lack in lacks.items():
            total = amount_in(before, resource) + lack
            node = with_allocatable(node, resource, total)
            amounts[resource] = max(lack, amounts.get(resource, 0))
            size_kib = value(resource.removeprefix(HUGE_PAGES_PREFIX)) // 1024
            path = f"/sys/kernel/mm/hugepages/hugepages-{size_kib}kB/nr_hugepages"
            on_machines.setdefault(f"echo {total // unit_of(resource)} > {path}", []).append(name)
        nodes[name] = node
    if not nodes:
        return
    pages = listed(f"{exact_text(resource, amount)} of {resource}" for resource, amount in amounts.items())
    commands = [f"# as root on {inert_json(names)}: {line}" for line, names in on_machines.items()]
    commands += ["# then restart the kubelet there, and reserve the pages at boot too", _TEST_ONLY]
    for name, node in nodes.items():
        status = {
            field: {
                key: quantity for key, quantity in section(node["status"], field).items() if key in (MEMORY, *amounts)
            }
            for field in ("capacity", "allocatable")
        }
        commands.append(_patch(f"node/{name}", "", {"status": status}, "--subresource status "))
    text = f"reserve {pages} on {listed(nodes)}, and restart the kubelet there"
    yield _Step("reserve", text, OPERATOR, {"hugePages": amounts, "nodes": list(nodes)}, commands, [*nodes.values()])


def _port_conflicts(world: SimulatedCluster, waiting: dict[str, PodInfo]) -> Iterator[_Step]:
    """Yield a remedy step for each other DaemonSet that occupies a host port which a pending DaemonSet pod needs.

    *waiting* maps each node's name to its pending pod. The step takes the other DaemonSet off the affected nodes. A
    DaemonSet that already runs the pending pod's images is skipped, and so is one whose edits k3s would undo.
    """
    holders = dict[tuple[str, str], dict[str, list[Pod]]]()
    ports = dict[tuple[str, str], set[int]]()
    for name, pod in waiting.items():
        for other in _pods_on(world, name):
            meta = other.pod.metadata
            taken = WantedPorts(pod.host_ports).conflicts(other.host_ports)
            is_other = meta.controller_uid != pod.pod.metadata.controller_uid and not _has_same_images(
                pod.pod, other.pod
            )
            is_conflicting_daemon = taken and meta.is_of_daemon_set and is_other and not service_of(other.pod)
            if is_conflicting_daemon:
                key = meta.namespace, next(each.name for each in meta.owner_references if each.controller)
                holders.setdefault(key, {}).setdefault(name, []).append(other.pod)
                ports.setdefault(key, set()).update(each.port for each in taken)
    for (namespace, name), by_node in holders.items():
        pods = [each for there in by_node.values() for each in there]
        placed = (each.info.pod.metadata for each in world.cluster.placed_pods())
        is_all = sum(each.controller_uid == pods[0].metadata.controller_uid for each in placed) == len(pods)
        port_owner = world.get("DaemonSet", namespace, name)
        if port_owner:
            commands = _commands_to_keep_off(world, port_owner, list(by_node))
        elif is_all:
            commands = [_template_patch(namespace, name, {"nodeSelector": _NO_NODE})]
        else:
            commands = [f"# add to the node affinity of DaemonSet {inert_json(name)}: not {inert_json(list(by_node))}"]
        port = listed(map(str, sorted(ports[namespace, name])))
        yield _Step(
            "rival",
            f"take the DaemonSet {name}, which holds port {port}, off {listed(by_node)}, if this one replaces it there",
            f"owner of {name}",
            {"daemonSet": f"{namespace}/{name}", "nodes": list(by_node)},
            commands,
            [_excluding_nodes(world, port_owner, list(by_node))] if port_owner else [],
            [world.get("Pod", namespace, each.metadata.name) or {} for each in pods],
            is_drastic=is_all and pods[0].spec.priority_class_name.startswith("system-"),  # the cluster needs it
        )


def _has_same_images(pod: Pod, other: Pod) -> bool:
    """Return True if *other* runs all container images of *pod*, ignoring the registry, tag and digest."""

    def programs(each: Pod) -> set[str]:
        return {
            container.image.partition("@")[0].rpartition("/")[2].partition(":")[0] for container in each.spec.containers
        }

    return programs(pod) <= programs(other)


def _exclusion(world: SimulatedCluster, workload: Workload, waiting: dict[str, PodInfo]) -> Iterator[_Step]:
    """Yield a remedy step that keeps a DaemonSet off the nodes where its pods are pending, by node affinity.

    *waiting* maps each node's name to its pending pod. Nothing is yielded if the DaemonSet's template is unknown, if it
    would have no node left, or if one of these nodes still runs a pod of it.

    If a node is merely full, the penalty ``drastic`` ranks the remedy last: the node would permanently lose its
    DaemonSet pod because of a temporary shortage.
    """
    running = {each["spec"]["nodeName"] for each in workload.running}
    has_other_nodes = bool(running) or workload.lacking > len(waiting)
    if workload.manifest is None or not waiting:
        return
    can_exclude = has_other_nodes and not running & waiting.keys()
    if not can_exclude:
        return
    names = list(waiting)
    proviso = ", if nothing there depends on it" * any(is_system_critical(each.pod) for each in waiting.values())
    yield _Step(
        "exclude",
        f"do without this DaemonSet on {listed(names)}: keep it off by node affinity{proviso}",
        YOU,
        {"rule": "nodeAffinity", "nodes": names},
        _commands_to_keep_off(world, workload.manifest, names),
        [_excluding_nodes(world, workload.manifest, names)],
        is_drastic=not all(map(partial(_can_never_fit, world), waiting, waiting.values(), strict=True)),
    )


def _can_never_fit(world: SimulatedCluster, node: str, pod: PodInfo) -> bool:
    """Return True if *pod* would not fit the node even if only the pods of DaemonSets ran there."""
    daemons = [each for each in _pods_on(world, node) if each.pod.metadata.is_of_daemon_set]
    allocatable = section(section(world.get("Node", "", node) or {}, "status"), "allocatable")
    return any(WantedPorts(pod.host_ports).conflicts(each.host_ports) for each in daemons) or any(
        asked + sum(each.taken.get(resource, 0) for each in daemons) > amount_in(allocatable, resource)
        for resource, asked in pod.asked.items()
    )


def affinity_without(world: SimulatedCluster, daemon_set: JsonObject, nodes: Sequence[str]) -> JsonObject:
    """Return the patch of a pod's spec that rules out the *nodes* in each term of its node affinity."""
    labels = (section((world.get("Node", "", each) or {})["metadata"], "labels") for each in nodes)
    hostnames = [each.get(HOSTNAME) for each in labels]
    field = "matchExpressions"
    rules = [{"key": HOSTNAME, "operator": "NotIn", "values": hostnames}]
    if not all(hostnames):
        field = "matchFields"
        rules = [{"key": "metadata.name", "operator": "NotIn", "values": [each]} for each in nodes]
    required = section(section(section(pod_spec(daemon_set), "affinity"), "nodeAffinity"), _REQUIRED)
    terms = [{**each, field: [*items(each, field), *rules]} for each in items(required, "nodeSelectorTerms") or [{}]]
    return {"affinity": {"nodeAffinity": {_REQUIRED: {"nodeSelectorTerms": terms}}}}


def _excluding_nodes(world: SimulatedCluster, daemon_set: JsonObject, nodes: Sequence[str]) -> JsonObject:
    """Return the DaemonSet with a node affinity that excludes the *nodes*, for use in the simulation.

    The update strategy becomes OnDelete to skip the rollout, which would only restart the other pods in place.
    """
    changed = with_spec(daemon_set, affinity_without(world, daemon_set, nodes))
    return replaced(changed, ("spec", "updateStrategy"), {"type": "OnDelete"})


def _commands_to_keep_off(world: SimulatedCluster, daemon_set: JsonObject, nodes: Sequence[str]) -> list[str]:
    patch = _template_patch(*key_in_store(daemon_set), affinity_without(world, daemon_set, nodes))
    if owner := controller_of(daemon_set):
        owner_name = inert_json(f"{owner['kind']} {owner['name']}")
        return [f"# make this change in {owner_name}, which would undo it: {patch}"]
    return [patch]


def _template_patch(namespace: str, name: str, spec: JsonObject) -> str:
    return _patch(f"daemonset/{name}", namespace, {"spec": {"template": {"spec": spec}}})


def _patch(name: str, namespace: str, patch: JsonObject, flags: str = "") -> str:
    named = shlex.join([name, "-n", namespace] if namespace else [name])
    return f"kubectl patch {named} {flags}--type merge -p {shlex.quote(inert_json(patch))}"
