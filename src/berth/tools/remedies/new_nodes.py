"""Candidate remedies that add nodes modelled on existing ones, and the search for the smallest node that helps.

Example: a pod requests 6 CPUs, and all nodes have 4. A node of 4 + 6 CPUs helps. Bisection then shrinks it to 6100m,
because a DaemonSet takes 100m there.
"""

from bisect import bisect_left
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from functools import partial
from itertools import count, islice
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, replaced, section
from berth.api.requests import CPU, is_extended
from berth.api.selectors import IN
from berth.api.storage import ZONE
from berth.core.cluster.columns import ABSENT
from berth.core.cluster.table.volumes import claims_of
from berth.core.cluster.topology.hyper_nodes import HYPER_NODE
from berth.core.cluster.topology.tree import NetworkTree
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.batch.network_facts import HardLimits, hard_limits
from berth.tools.explain.formatting import domain_noun, listed, names_one_node, resource_text
from berth.tools.remedies.changes import OPERATOR, Candidate, Change, unit_of, units_in
from berth.tools.remedies.closest_nodes import Rejection
from berth.tools.remedies.edits import amount_in, exact_text, exact_text_like, with_allocatable
from berth.tools.remedies.node_roles import as_healthy, is_inherent_label
from berth.tools.remedies.verification import Outcome

_VOLUME_FILTERS: Final = frozenset({"VolumeBinding", "VolumeZone"})
_MOST_NODES: Final = 256  # to add for one group; each is created on the copy in every trial
_MOST_SHAPES: Final = 16  # of existing nodes, as models for a new one; each is tried on the copy


def node_candidates(
    world: SimulatedCluster, rejections: Sequence[Rejection], waiting: int, other_pending: int
) -> Iterator[Candidate]:
    """Yield candidate remedies that add copies of existing nodes, up to one node for each pending pod.

    The nodes in *rejections* serve as models. *waiting* counts the workload's pending pods, and *other_pending* the
    other pending pods that may be scheduled first. For pods outside groups, larger nodes are tried too. A larger node
    counts as at least as disruptive as *waiting* ordinary nodes, so that existing node types rank first.
    """
    shapes = dict[Hashable, Rejection]()
    limits = hard_limits(rejections[0].dry_runs, rejections[0].pod.pod) if rejections else HardLimits()
    level = limits.narrowest
    for rejection in rejections:
        meta = rejection.node.metadata
        has_devices = bool(rejection.pod.pod.spec.resource_claims)
        labels = frozenset(each for each in meta.labels.items() if each[1] != meta.name)
        shapes.setdefault(
            (
                labels,
                rejection.node.spec.taints,
                *rejection.node.status.allocatable.items(),
                has_devices and rejection.row,
                level and level.codes.item(rejection.row),
            ),
            rejection,
        )
    free = (name for number in count(1) if not world.get("Node", "", name := f"new-{number}"))
    names = list(islice(free, min(waiting + other_pending, _MOST_NODES)))
    is_zonal = not all(_VOLUME_FILTERS.isdisjoint(each.plugins) for each in rejections)
    for rank, rejection in enumerate(islice(shapes.values(), _MOST_SHAPES)):
        like = world.get("Node", "", rejection.node.metadata.name) or {}
        sizes = {} if rejection.is_group else {name: _size_when_new(like, name) for name in rejection.short}
        more = partial(_more, world, like, names, _labels_of_no_node(world, rejection), _avoided_labels(rejection))
        if is_zonal and _VOLUME_FILTERS.isdisjoint(rejection.plugins):
            more = partial(more, zone=rejection.node.metadata.labels.get(ZONE, ""))
        usual = partial(more, sizes, 1)
        if level and (code := level.codes.item(rejection.row)) != ABSENT:
            domain = f'the {domain_noun(level.name)} "{level.names[code]}"'
            usual = partial(_in_domain, domain, _hyper_node_to_join(world, limits.tree, rejection.row), usual)
        yield Candidate("node", "node", usual, len(names), rank=rank)
        if sizes:
            larger = {name: size + rejection.pod.asked[name] for name, size in sizes.items()}
            yield Candidate("node", "node", partial(more, larger, waiting), len(names), rank=_MOST_SHAPES + rank)


def _size_when_new(node: JsonObject, resource: str) -> int:
    """Return the allocatable *resource* of a new node like *node*, assuming that all its devices are healthy."""
    fields = ("allocatable", "capacity") if is_extended(resource) else ("allocatable",)
    return max(amount_in(section(section(node, "status"), each), resource) for each in fields)


def _labels_of_no_node(world: SimulatedCluster, rejection: Rejection) -> dict[str, str]:
    """Return the labels to give a new node because the pending pod or its volumes require them, and no node has them.

    Only labels that are chosen at node creation count, such as a zone or a pool. Hostnames, and labels that can be
    added to an existing node, are left out.
    """
    wanted = [(key, [value]) for key, value in rejection.unmet_labels()]
    wanted += [(each.key, sorted(each.values)) for each in rejection.unmet_requirements() if each.operator == IN]
    for use in claims_of(rejection.pod.pod, rejection.pod.pod.spec.volumes):
        claim = world.get("PersistentVolumeClaim", rejection.pod.pod.metadata.namespace, use.name) or {}
        volume = world.get("PersistentVolume", "", section(claim, "spec").get("volumeName", "")) or {}
        terms = items(section(section(section(volume, "spec"), "nodeAffinity"), "required"), "nodeSelectorTerms")
        rules = (each for term in terms[:1] for each in items(term, "matchExpressions"))
        wanted += [(each["key"], each["values"]) for each in rules if each["operator"] == IN]
    labels = {}
    for key, values in wanted:
        is_chosen_at_creation = is_inherent_label(rejection, key) and _can_be_chosen(rejection, key, values)
        if is_chosen_at_creation and all(node.metadata.labels.get(key) not in values for node in rejection.all_nodes()):
            labels[key] = values[0]
    return labels


def _avoided_labels(rejection: Rejection) -> list[str]:
    """Return the label keys that a new node must not have, because the pod's affinity says `DoesNotExist` for them.

    Only keys that some existing node has are returned, since the user might otherwise copy them by mistake.
    """
    selector = rejection.pod.required_node_affinity.selector
    rules = selector.terms[0].labels if selector and len(selector.terms) == 1 else ()
    keys = (
        each.key for each in rules if each.operator == "DoesNotExist" and each.matches(rejection.node.metadata.labels)
    )
    return [key for key in keys if any(key in node.metadata.labels for node in rejection.all_nodes())]


def _without_text(avoided: Sequence[str]) -> str:
    return f", and without the label {listed(avoided, 'or')}" if avoided else ""


def _zone_text(zone: str) -> str:
    return f", in zone {zone}" if zone else ""


def _can_be_chosen(rejection: Rejection, key: str, values: Sequence[str]) -> bool:
    """Return True if a cluster admin can create a node whose label *key* has one of the *values*.

    An admin chooses the pool, instance type and zone, but no label that identifies a single node. A CSI driver sets its
    own topology keys. Of those, only a zone can be chosen, by creating the node in a new zone.
    """
    if names_one_node(key):
        return False
    is_driver_key = key.startswith("topology.") and not key.startswith("topology.kubernetes.io/")
    if not is_driver_key:
        return True
    is_new_zone = all(node.metadata.labels.get(ZONE) not in values for node in rejection.all_nodes())
    return key.endswith("/zone") and is_new_zone and key in rejection.node.metadata.labels


def _more(
    world: SimulatedCluster,
    like: JsonObject,
    names: Sequence[str],
    labels: Mapping[str, str],
    avoided: Sequence[str],
    sizes: Mapping[str, int],
    least_cost: int,
    size: int,
    zone: str = "",
) -> Change:
    name = like["metadata"]["name"]
    new = list(names[:size])
    model = replaced(_sized(like, sizes), ("metadata", "labels"), {**section(like["metadata"], "labels"), **labels})
    created = tuple(obj for each in new for obj in world.objects_like(as_healthy(model), each))
    text = f"add one more node like {name}" if size == 1 else f"add {size} more nodes like {name}"
    differences = [f"{key}={value}" for key, value in labels.items()]
    differences += [] if _sized(like, sizes) is like else [_sizes_text(sizes)]
    if differences:
        text += f", but with {' and '.join(differences)}"
    text += _without_text(avoided) + _zone_text(zone)
    data = {"like": name, "nodes": new, "allocatable": dict(sizes), **({"labels": labels} if labels else {})}
    data |= {"withoutLabels": list(avoided)} if avoided else {}
    data |= {"zone": zone} if zone else {}
    return Change(text, OPERATOR, {"node": max(size, least_cost)}, data, created=created, fails=size - 1 or None)


def _hyper_node_to_join(world: SimulatedCluster, tree: NetworkTree, row: int) -> JsonObject | None:
    """Return the Volcano HyperNode to whose members a copy of the node at index *row* must be added, or None.

    A HyperNode that selects its members by labels needs no edit, because the copy has the same labels.
    """
    name = next(each.names[code] for each in reversed(tree.levels) if (code := each.codes.item(row)) != ABSENT)
    found = world.get(HYPER_NODE.name, "", name) if HYPER_NODE in world.scheduler.kinds else None
    members = items(section(found or {}, "spec"), "members")
    return None if all("labelMatch" in section(each, "selector") for each in members) else found


def _in_domain(domain: str, hyper_node: JsonObject | None, at: Callable[[int], Change], size: int) -> Change:
    def joined(obj: JsonObject) -> JsonObject:
        new = ({"type": "Node", "selector": {"exactMatch": {"name": name}}} for name in change.data["nodes"])
        return replaced(obj, ("spec", "members"), [*obj["spec"]["members"], *new])

    change = at(size)
    return replace(change, text=f"{change.text}, in {domain}", edits=((hyper_node, joined),) if hyper_node else ())


def _sized(node: JsonObject, sizes: Mapping[str, int]) -> JsonObject:
    for resource, size in sizes.items():
        allocatable = amount_in(section(node["status"], "allocatable"), resource)
        if allocatable == size:
            continue
        if amount_in(section(node["status"], "capacity"), resource) == allocatable:  # a gap would mean broken devices
            node = replaced(node, ("status", "capacity", resource), exact_text(resource, size))
        node = with_allocatable(node, resource, size)
    return node


def _sizes_text(sizes: Mapping[str, int], cpu_model: int = 0) -> str:
    """Format the *sizes* of a node. CPU gets the unit of *cpu_model*, if that is given."""
    texts = (f"{exact_text_like(name, size, cpu_model or size)} {resource_text(name)}" for name, size in sizes.items())
    return " and ".join(texts)


def is_enlarged(world: SimulatedCluster, change: Change) -> bool:
    """Return True if the nodes that *change* adds are larger than the existing node from which they are copied."""
    like = world.get("Node", "", change.data["like"]) or {}
    return _sized(like, change.data["allocatable"]) is not like


def smallest_nodes(
    world: SimulatedCluster, change: Change, attempt: Callable[[Change], Outcome], fits_all: Callable[[Change], bool]
) -> Change:
    """Return the remedy *change*, which adds nodes, with the smallest node size that still helps, found by bisection.

    *attempt* runs one scheduling cycle of the pending pod with a given change. *fits_all* tells whether the whole
    workload fits. It is slow, so the bisection uses it only if the size for one pod is not enough. *change* is returned
    as it is if the pod does not land on a new node, or needs preemption.
    """

    def with_sizes(new: Mapping[str, int]) -> Change:
        created = tuple(_sized(each, new) if each["kind"] == "Node" else each for each in change.created)
        return replace(change, created=created, data={**change.data, "allocatable": dict(new)})

    def fits_one(smaller: Change) -> bool:
        outcome = attempt(smaller)
        return bool(outcome.node) and not outcome.displaced

    def least(fits: Callable[[Change], bool]) -> dict[str, int]:
        def is_enough(resource: str, units: int) -> bool:
            return fits(with_sizes({**sizes, resource: units * unit_of(resource)}))

        sizes = dict(change.data["allocatable"])
        for resource, size in sizes.items():
            units = bisect_left(range(units_in(resource, size)), True, key=partial(is_enough, resource))
            sizes[resource] = units * unit_of(resource)
        return {resource: size for resource, size in sizes.items() if size}

    before = attempt(change)
    can_shrink = change.data["allocatable"] and before.node in change.data["nodes"] and not before.displaced
    if not can_shrink:
        return change
    needed = least(fits_one)
    if needed and not fits_all(with_sizes(needed)):
        needed = least(fits_all)
    like = world.get("Node", "", change.data["like"]) or {}
    # The text says "like n1" for any size up to that of n1, but a competing pod may take a node of that full size.
    as_worded = {resource: max(size, _size_when_new(like, resource)) for resource, size in needed.items()}
    is_outbid = as_worded not in (needed, change.data["allocatable"]) and not fits_one(with_sizes(as_worded))
    return _worded(with_sizes(needed), attempt, like) if needed and not is_outbid else change


def _worded(change: Change, attempt: Callable[[Change], Outcome], like: JsonObject) -> Change:
    """Return the remedy *change*, which adds copies of the node *like*, with a text that names the size they need.

    An example is "add one more node like n1, but with at least 6.1 CPU". The size is left out if *like* is large
    enough. *attempt* runs one scheduling cycle with a change.
    """
    sizes = change.data["allocatable"]
    first = next(iter(sizes))
    number = len(change.data["nodes"])
    allocatable = section(section(like, "status"), "allocatable")
    labels = "".join(f"{key}={value} and " for key, value in change.data.get("labels", {}).items())
    text = "add one more node" if number == 1 else f"add {number} more nodes"
    text += f" like {change.data['like']}"
    neighbours = attempt(change).neighbours
    asked = {name: size - sum(each.taken.get(name, 0) for each in neighbours) for name, size in sizes.items()}
    needs = _sizes_text(sizes, asked.get(CPU, 0))
    is_larger = any(amount_in(allocatable, each) < size for each, size in sizes.items())
    if not labels and not any(amount_in(allocatable, each) for each in sizes):
        text += f" that also {'has' if number == 1 else 'have'} {needs}"
    elif labels or is_larger:
        text += f", but {'each ' * (number > 1)}with {labels}at least {needs}"
    if is_larger and (takers := [each for each in neighbours if each.taken.get(first)]):
        owners = [f"{it.kind} {it.name}" for each in takers for it in each.pod.metadata.owner_references]
        subject = f"{owners[0]} requests" if len(owners) == len(takers) == 1 else "other pods request"
        text += f" ({subject} {exact_text_like(first, sizes[first] - asked[first], asked[first])})"
    text += _without_text(change.data.get("withoutLabels", ())) + _zone_text(change.data.get("zone", ""))
    return replace(change, text=text, fails=sizes[first] - unit_of(first))
