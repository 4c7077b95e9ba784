"""Finds the cheapest remedy of a tiny cluster by trying every change and every pair.

It shares no code with `berth.tools.remedies`, and never looks at the reasons of a rejection. A set of changes is judged
by playing the world to its end.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations, dropwhile, permutations, product
from math import inf
from typing import Any, NamedTuple

from testkit.generators.remedy_clusters import (
    APPS,
    DISKS,
    RESOURCES,
    TAINTS,
    Facts,
    manifests,
    member_names,
    nodes_in,
    pods_on,
    world_from,
)

from berth.simulated.worlds.simulated_cluster import SimulatedCluster

_AMOUNTS = (*RESOURCES, "devices")


class Step(NamedTuple):
    """Sets facts. For a single pod, steps on different nodes are not combined, unless one moves pods."""

    kind: str
    price: float
    subject: str
    facts: Facts
    nodes: tuple[str, ...] = ()
    moved: tuple[str, ...] = ()


def _subsets[T](things: Sequence[T], most: int) -> Iterator[tuple[T, ...]]:
    return (each for size in range(most) for each in combinations(things, size + 1))


def _price_of_cut(asked: int, less: int, prices: Mapping[str, float], resource: str) -> float:
    is_drastic = less < asked / 2 or resource == "devices" or "/" in resource
    return prices["request"] * 10 * (1 - less / asked) + prices["drastic"] * is_drastic


def _steps_of_pod(pod: Mapping[str, Any], prices: Mapping[str, float]) -> Iterator[Step]:
    for resource in _AMOUNTS:
        kind = "request" if resource in RESOURCES else resource
        for less in range(1, pod.get(resource, 0)):
            yield Step(kind, _price_of_cut(pod[resource], less, prices, resource), resource, {"p": {resource: less}})
    for more in range(1, 9) if "skew" in pod else ():
        yield Step("spread", prices["spread"] * more, "skew", {"p": {"skew": pod["skew"] + more}})
    values: list[tuple[str, str, Any]] = [("toleration", each, True) for each in TAINTS]
    values += [("priority", "priority", each) for each in (1, 6) if each > pod.get("priority", 0)]
    rules: list[tuple[str, str, Any]] = [("port", "port", 81)]
    rules += [("selector", "disk", each) for each in DISKS]
    rules += [("drop", each, 0) for each in ("port", "skew", "disk", "avoids")]
    for kind, fact, value in (*values, *(each for each in rules if each[1] in pod)):
        if pod.get(fact) != value:
            yield Step(kind, prices[kind] + prices["drastic"] * (fact == "port"), fact, {"p": {fact: value}})


def _steps_of_nodes(names: tuple[str, ...], facts: Facts, prices: Mapping[str, float]) -> Iterator[Step]:
    values: list[tuple[str, str, Any]] = [("uncordon", "cordon", False), *(("untaint", it, False) for it in TAINTS)]
    values += [("label", "disk", each) for each in DISKS if "disk" in facts["p"]]
    for kind, fact, value in values:
        if all(facts.get(name, {"cordon": False}).get(fact) != value for name in names):
            yield Step(kind, prices[kind] * len(names), f"{names} {fact}", {it: {fact: value} for it in names}, names)
    pods = [pod for name in names for pod in pods_on(facts, name)]
    held = {it: {"hold": True} for it in (*names, "p")}
    for moved in _subsets(pods, len(pods)):
        yield Step("move", prices["move"] * len(moved), "priority", held, names, moved)


def _resizes(name: str, facts: Facts, prices: Mapping[str, float]) -> Iterator[Step]:
    for app, resource in product(APPS, RESOURCES):
        pods = [pod for pod in pods_on(facts, name) if facts[pod]["app"] == app]
        for less in range(1, asked := facts[pods[0]][resource] if pods else 0):
            price = prices["resize"] * len(pods) + _price_of_cut(asked, less, prices, resource)
            yield Step("resize", price, resource, {pod: {resource: less} for pod in pods}, (name,))


def _steps(facts: Facts, prices: Mapping[str, float]) -> Iterator[Step]:
    """One step changes or adds up to one node for each member. Only a single pod gets a larger node."""
    members = len(member_names(facts["p"]))
    new = tuple(f"new-{each + 1}" for each in range(members))
    larger = [dict.fromkeys(RESOURCES, 99)] * (members == 1)
    for name in nodes_in(facts):
        for count, sizes in product(range(1, members + 1), ({}, *larger)):
            added = {each: {**facts[name], "cordon": False, **sizes} for each in new[:count]}
            yield Step("node", prices["node"] * count, "node", added, new[:count])
        yield from _resizes(name, facts, prices)
    for names in _subsets([*nodes_in(facts), *new], members):
        yield from _steps_of_nodes(names, facts, prices)
    yield from _steps_of_pod(facts["p"], prices)


def _free_resources(facts: Facts, name: str, node: str, moved: Sequence[str]) -> int:
    """An upper bound for the copies of a pod that fit on the node. It saves playing hopeless steps."""
    pod = facts[name]
    has = facts[node]
    if has["cordon"] or any(has.get(each) and not pod.get(each) for each in (*TAINTS, "hold")):
        return 0
    if pod.get("disk") not in (None, 0, has["disk"]) or ("volume" in pod and pod["volume"].zone not in has["zone"]):
        return 0
    others = [facts[each] for each in pods_on(facts, node) if each not in moved]
    staying = [each for each in others if moved or each["priority"] >= pod.get("priority", 0)]
    if any(each["app"] == pod.get("avoids") or 0 != each["port"] == pod.get("port") for each in staying):
        return 0
    counts = [(has.get(it, 0) - sum(each.get(it, 0) for each in staying)) // pod[it] for it in _AMOUNTS if it in pod]
    if "volume" in pod and not pod["volume"].claim:
        counts.append(has["volume_limit"] - sum("volume" in each for each in staying))
    return int(min(*counts, 1 if pod.get("port") else inf))


def _may_find_nodes(facts: Facts, moved: Sequence[str]) -> bool:
    return not moved or any(
        _free_resources(facts, moved[0], node, moved)
        and _may_find_nodes(facts | {moved[0]: facts[moved[0]] | {"on": node}}, moved[1:])
        for node in nodes_in(facts)
    )


def _victims(world: SimulatedCluster, facts: Facts, steps: Sequence[Step]) -> float:
    """Infinite if the steps are no remedy."""
    changed = {"p": facts["p"]}
    members = len(member_names(facts["p"]))
    for name, more in (each for step in steps for each in step.facts.items()):
        changed[name] = changed.get(name, facts.get(name, {})) | more
    after = facts | changed
    moved, nodes = next(((it.moved, it.nodes) for it in steps if it.moved), ((), tuple(nodes_in(after))))
    if (
        any("cpu" not in each for each in changed.values())
        or (moved and any(each.kind == "resize" for each in steps))
        or (not moved and members == 1 and len({name for each in steps for name in each.nodes}) > 1)
        or sum(_free_resources(after, "p", node, moved) for node in nodes) < members
        or not _may_find_nodes(after, moved)
    ):
        return inf
    dead_ends: set[Sequence[str]] = set()
    for order in permutations(moved):
        if any(order[:length] in dead_ends for length in range(len(order))):
            continue
        with world.trial():
            for obj in (obj for name in sorted(changed, key="p".__eq__) for obj in manifests(name, changed[name])):
                world.put(obj)
            if (victims := _play(world, facts, order, nodes, dead_ends)) < inf:
                # The replacement of a resized pod would have the old size.
                resized = (name for each in steps if each.kind == "resize" for name in each.facts)
                return victims if all(world.pod(f"default/{name}") for name in resized) else inf
    return inf


def _play(
    world: SimulatedCluster, facts: Facts, moved: Sequence[str], nodes: Sequence[str], dead_ends: set[Sequence[str]]
) -> float:
    """The number of victims. Infinite if a pod waits at the end, or if a victim preempts another pod in its turn.

    If the first moves fail already, they are added to *dead_ends*.
    """

    def victims() -> int:
        return sum(each.what == "preempted" for each in world.history)

    world.schedule()
    allowed = 0 if moved else victims()
    replacements = {each.pod for each in world.history if each.replaces}
    later = dropwhile(lambda it: it.what != "unschedulable" or it.pod not in replacements, world.history)
    if any(each.what == "preempted" for each in later):
        return inf
    world.run()
    for done, name in enumerate(moved):
        if victims() or len(world.waiting()) != len(member_names(facts["p"])):
            dead_ends.add(moved[:done])
            return inf
        world.delete(world.get("Pod", "default", name) or {})
        world.run()
    pods = [world.pod(f"default/{each}") for each in member_names(facts["p"])]
    is_placed = all(pod and pod.spec.node_name in nodes for pod in pods)
    return allowed if is_placed and not world.waiting() and victims() == allowed else inf


def cheapest(facts: Facts, prices: Mapping[str, float], depth: int, kind: str = "") -> tuple[float, Sequence[Step]]:
    """The price is infinite if nothing helps. With a *kind* such as ``move+request``, only such remedies count."""
    world = world_from(facts)
    kinds = kind.split("+")
    steps = [each for each in _steps(facts, prices) if not kind or each.kind in kinds]
    sets = [
        chosen
        for chosen in _subsets(steps, depth)
        if len({it.subject for it in chosen}) == len(chosen) and (not kind or sorted(it.kind for it in chosen) == kinds)
    ]
    best: tuple[float, Sequence[Step]] = inf, ()
    for chosen in sorted(sets, key=lambda each: sum(step.price for step in each)):
        if (price := sum(each.price for each in chosen)) >= best[0]:
            break
        price += prices["victim"] * _victims(world, facts, chosen)
        best = (price, chosen) if price < best[0] else best
    return best
