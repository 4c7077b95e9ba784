"""Finds the cheapest repair of a tiny random cluster by trying every change and every pair.

It shares no code with `berth.repairs`, and never looks at the reasons of a rejection. Amounts are a few milli-cores and
a few Mi, so each amount can be tried. A set of changes is judged by playing the world to its end.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations, product
from math import inf
from random import Random
from typing import Any, NamedTuple

from testkit.live.manifests import a_node, a_pod, a_taint, affinity_term, keep_apart_from
from testkit.live.repair_cases import HOST, owned
from testkit.worlds import world_of

from berth.api.json_objects import JsonObject
from berth.worlds.world import ClusterWorld

Facts = dict[str, dict[str, Any]]  # by the name of a node or pod; the waiting pod is "p"

_TAINTS = ("red", "blue")
_DISKS = ("ssd", "hdd", "tape")
_RESOURCES = ("cpu", "memory")


class Step(NamedTuple):
    """Sets facts. Steps on different nodes are not combined, unless one moves pods."""

    price: float
    subject: str
    facts: Facts
    node: str = ""
    moved: tuple[str, ...] = ()


def random_facts(seed: int) -> Facts:
    random, facts = Random(seed), Facts()
    for name in "abc"[: random.randint(2, 3)]:
        free = {each: random.randint(5, 9) for each in _RESOURCES}
        flags = {each: random.random() < 0.15 for each in (*_TAINTS, "cordon")}
        facts[name] = {**free, **flags, "zone": random.choice("xy"), "disk": random.choice(_DISKS[:2])}
        for app in random.sample(("web", "db", "log"), random.randint(1, 3)):
            sizes, priority = {each: random.randint(1, 3) for each in _RESOURCES}, random.choice((0, 0, 5))
            for number in range(1 if app == "log" else random.randint(1, 2)):
                if all(free[each] >= sizes[each] for each in free):
                    free = {each: free[each] - sizes[each] for each in free}
                    rest = {"on": name, "app": app, "priority": priority, "port": 80 * (app == "log")}
                    facts[f"{app}-{name}{number}"] = {**sizes, **rest, "age": len(facts)}
    rules = {"port": 80, "disk": random.choice(_DISKS), "skew": 1, "avoids": "db", "priority": 1, "red": True}
    chosen = {name: value for name, value in rules.items() if random.random() < 0.25}
    facts["p"] = {"on": "", "app": "web", "cpu": random.randint(2, 7), "memory": random.randint(1, 5), **chosen}
    return facts


def _manifest(name: str, facts: Mapping[str, Any]) -> JsonObject:
    sizes: JsonObject = {"cpu": f"{facts['cpu']}m", "memory": f"{facts['memory']}Mi"}
    taints = [a_taint(each) for each in (*_TAINTS, "hold") if facts.get(each)]
    if "zone" in facts:
        obj = a_node(name, **sizes, labels={"zone": facts["zone"], "disk": facts["disk"]}, taints=taints)
        obj["spec"]["unschedulable"] = facts["cordon"]
    else:
        spread = {**affinity_term("web", "zone"), "maxSkew": facts.get("skew"), "whenUnsatisfiable": "DoNotSchedule"}
        spec: JsonObject = {
            "nodeName": facts["on"],
            "priority": facts.get("priority"),
            "tolerations": taints,
            "nodeSelector": facts.get("disk") and {"disk": facts["disk"]},
            "affinity": facts.get("avoids") and keep_apart_from(facts["avoids"], HOST),
            "topologySpreadConstraints": facts.get("skew") and [spread],
        }
        spec = {field: value for field, value in spec.items() if value}
        obj = a_pod(name, **sizes, host_port=facts.get("port", 0), labels={"app": facts["app"]}, **spec)
        if facts["on"]:
            status = {"phase": "Running", "startTime": f"2020-01-01T00:00:{facts['age']:02}Z"}
            ready = {"type": "Ready", "status": "True", "lastTransitionTime": status["startTime"]}
            obj = {**owned(obj, facts["app"]), "status": {**status, "conditions": [ready]}}
    obj["metadata"]["uid"] = f"uid-{name}"
    return obj


def world_from(facts: Facts) -> ClusterWorld:
    return world_of(*(_manifest(*each) for each in facts.items()))


def _steps_of_pod(pod: Mapping[str, Any], prices: Mapping[str, float]) -> Iterator[Step]:
    for resource in _RESOURCES:
        for less in range(1, pod[resource]):
            yield Step(prices["request"] * 10 * (1 - less / pod[resource]), resource, {"p": {resource: less}})
    for more in range(1, 7) if "skew" in pod else ():
        yield Step(prices["spread"] * more, "skew", {"p": {"skew": pod["skew"] + more}})
    values: list[tuple[str, str, Any]] = [("toleration", each, True) for each in _TAINTS]
    values += [("priority", "priority", each) for each in (1, 6) if each > pod.get("priority", 0)]
    rules: list[tuple[str, str, Any]] = [("port", "port", 81)]
    rules += [("selector", "disk", each) for each in _DISKS]
    rules += [("drop", each, 0) for each in ("port", "skew", "disk", "avoids")]
    for kind, fact, value in (*values, *(each for each in rules if each[1] in pod)):
        if pod.get(fact) != value:
            yield Step(prices[kind], fact, {"p": {fact: value}})


def _steps_of_node(name: str, facts: Facts, prices: Mapping[str, float]) -> Iterator[Step]:
    values: list[tuple[str, str, Any]] = [("uncordon", "cordon", False), *(("untaint", it, False) for it in _TAINTS)]
    for kind, fact, value in (*values, *(("label", "disk", each) for each in _DISKS)):
        if facts.get(name, {}).get(fact) != value:
            yield Step(prices[kind], f"{name} {fact}", {name: {fact: value}}, name)
    for app, resource in product(("web", "db", "log"), _RESOURCES):
        pods = [pod for pod, each in facts.items() if each.get("on") == name and each["app"] == app]
        for less in range(1, asked := facts[pods[0]][resource] if pods else 0):
            price = prices["resize"] * len(pods) + prices["request"] * 10 * (1 - less / asked)
            yield Step(price, resource, {pod: {resource: less} for pod in pods}, name)


def _steps(facts: Facts, prices: Mapping[str, float]) -> Iterator[Step]:
    nodes = [name for name, each in facts.items() if "zone" in each]
    for name in nodes:
        yield Step(prices["node"], "node", {"new": {**facts[name], "cordon": False, "cpu": 99, "memory": 99}}, "new")
    for name in (*nodes, "new"):
        yield from _steps_of_node(name, facts, prices)
        pods = [pod for pod, each in facts.items() if each.get("on") == name]
        for moved in (each for size in range(len(pods)) for each in combinations(pods, size + 1)):
            yield Step(
                prices["move"] * len(moved), "priority", {name: {"hold": True}, "p": {"hold": True}}, name, moved
            )
    yield from _steps_of_pod(facts["p"], prices)


def _fits_without(world: ClusterWorld, pod: Mapping[str, Any], moved: Sequence[str]) -> bool:
    """Saves playing hopeless moves. The spread is left out, because the replacements may even it out."""
    with world.trial():
        for obj in filter(None, (world.get("Pod", "default", name) for name in moved)):
            world.remove(obj)
        world.put(_manifest("p", {**pod, "skew": 0}))
        return bool(world.scheduler.questions().attempt(world.waiting()[0], preempt=False).node_name)


def _victims(world: ClusterWorld, facts: Facts, steps: Sequence[Step]) -> float:
    """Infinite if a pod waits at the end, or if a victim has preempted another pod in its turn."""
    changed, nodes = Facts(), {each.node for each in steps if each.node}
    for name, more in (each for step in steps for each in step.facts.items()):
        changed[name] = changed.get(name, facts.get(name, {})) | more
    moved = next((each.moved for each in steps if each.moved), ())
    if moved:  # another step may serve the replacements, but must not resize pods
        nodes = {facts[moved[0]]["on"], *(name for name, each in changed.items() if each.get("on"))}
    if len(nodes) > 1 or any("cpu" not in each for each in changed.values()):
        return inf
    with world.trial():
        for name, each in ({**changed, "p": changed.get("p", facts["p"])}).items():
            world.put(_manifest(name, each))
        if moved and not _fits_without(world, changed["p"], moved):
            return inf
        world.run()
        for name in sorted(moved, key=lambda it: -sum(facts[it][r] / facts[facts[it]["on"]][r] for r in _RESOURCES)):
            if world.waiting() and (obj := world.get("Pod", "default", name)):
                world.delete(obj)
                world.run()
        pod, victims = world.pod("default/p"), [each.node for each in world.history if each.what == "preempted"]
        if (
            pod is None
            or world.waiting()
            or (moved and (victims or pod.spec.node_name not in nodes))
            or set(victims) - {pod.spec.node_name}
        ):
            return inf
        return len(victims)


def cheapest(facts: Facts, prices: Mapping[str, float], depth: int) -> tuple[float, Sequence[Step]]:
    """The price is infinite if nothing helps."""
    world, steps = world_from(facts), list(_steps(facts, prices))
    sets = [each for size in range(depth) for each in combinations(steps, size + 1)]
    best: tuple[float, Sequence[Step]] = inf, ()
    for chosen in sorted(sets, key=lambda each: sum(step.price for step in each)):
        price = sum(each.price for each in chosen)
        if price < best[0] and len({each.subject for each in chosen}) == len(chosen):
            price += prices["victim"] * _victims(world, facts, chosen)
            best = (price, chosen) if price < best[0] else best
    return best
