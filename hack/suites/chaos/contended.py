"""Chaos suites for preemption and for devices.

The oracle and the liveness check do not model preemption, so these suites check it themselves.
"""

import time
from collections.abc import Callable, Mapping
from typing import Any, Final

from hack.suites.chaos.faults import Rates
from hack.suites.chaos.stage import Stage, path_of_node
from testkit.live.device_claims import CLAIMS, a_device_claim, a_device_class, a_pod_with, a_slice, given_twice
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import path_of

from berth.api.json_objects import JsonObject

ENDS_WITHIN_S: Final = 4.0  # after the last fault: two seconds, doubled for a busy machine
NODES: Final = 6
CPUS: Final = 4  # per node; a preemptible pod uses each
NO_DELETES: Final[Mapping[tuple[str, str], Rates]] = {("delete", "pods"): Rates(refuse=1.0)}
LATE_EVENTS: Final[Mapping[tuple[str, str], Rates]] = {("line", "pods"): Rates(delay=1.0, longest_delay_s=1.0)}
DEVICES: Final = 3  # of each node
ROUGH_WRITES: Final = Rates(
    delay=0.2, longest_delay_s=0.1, refuse=0.1, after_commit=0.05, cut=0.03, cut_after=0.05, reads=False
)


def evictions_fail(stage: Stage) -> None:
    """High-priority pods arrive in a full cluster. Evictions fail, are reported late, or become unnecessary."""
    _fill(stage)
    stage.start().wait_synced()
    _for_a_while(stage, LATE_EVENTS, "late events", 3)
    _for_a_while(stage, NO_DELETES, "refused deletions", 2)
    wasted = _preemptor_gone(stage)
    wasted += _node_gone(stage)
    _blame_needless_evictions(stage, wasted)


def devices_under_errors(stage: Stage) -> None:
    """Pods with device claims are created, deleted and recreated, while writes fail or get wrong responses."""
    stage.create_with_retry(a_node(f"node-{i}") for i in range(NODES))
    stage.create_with_retry([a_device_class()])
    stage.create_with_retry(a_slice(f"node-{i}", *(f"gpu-{j}" for j in range(DEVICES))) for i in range(NODES))
    stage.start().wait_synced()
    stage.plan.rates = ROUGH_WRITES
    names = [f"with-device-{i:02}" for i in range(NODES * DEVICES)]
    stage.create_with_retry(map(a_device_claim, names), every_s=0.02)
    stage.create_with_retry((a_pod_with(name, name) for name in names), every_s=0.02)
    for name in stage.chance.sample(names, len(names) // 2):
        stage.delete(path_of(name))
        _give_back(stage, name)
        stage.create_with_retry([a_pod_with(name, name)], every_s=0.05)
        if doubled := given_twice(stage.scene):
            stage.broken.append(f"given twice: {doubled}")
    stage.plan.heal()
    _ends_soon(stage, "every pod has its device", lambda: not stage.scene.pending(), within_s=4 * ENDS_WITHIN_S)
    if doubled := given_twice(stage.scene):
        stage.broken.append(f"given twice: {doubled}")


def _fill(stage: Stage) -> None:
    for name, value in (("chaos-low", 10), ("chaos-high", 1000)):
        kind = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
        stage.create_with_retry([{**kind, "metadata": {"name": name}, "value": value}])
    stage.create_with_retry(a_node(f"node-{i}", cpu=str(CPUS)) for i in range(NODES))
    stage.create_with_retry(
        _ranked(f"low-{i}-{j}", "low", "1", nodeName=f"node-{i}") for i in range(NODES) for j in range(CPUS)
    )


def _ranked(name: str, rank: str, cpu: str, **spec: Any) -> JsonObject:
    return a_pod(name, cpu=cpu, priorityClassName=f"chaos-{rank}", terminationGracePeriodSeconds=0, **spec)


def _high(stage: Stage, name: str, count: int) -> list[str]:
    names = [f"{name}-{i}" for i in range(count)]
    stage.create_with_retry(_ranked(each, "high", "2") for each in names)
    return names


def _for_a_while(stage: Stage, faults: Mapping[tuple[str, str], Rates], what: str, count: int) -> None:
    """Create high-priority pods, and let *faults* block them for a second or two."""
    stage.plan.special = faults
    names = _high(stage, what.replace(" ", "-"), count)
    time.sleep(stage.chance.uniform(0.5, 2.5))
    stage.plan.heal()
    _ends_soon(stage, f"bound after {what}", lambda: _are_bound(stage, names))


def _preemptor_gone(stage: Stage) -> int:
    """Delete a preemptor. The next pod must still be scheduled."""
    stage.plan.special = NO_DELETES
    (doomed,) = _high(stage, "doomed", 1)
    _nominated(stage, doomed)
    stage.delete(path_of(doomed))
    stage.plan.heal()
    names = _high(stage, "heir", 1)
    _ends_soon(stage, "bound after the end of a pod that others were to go for", lambda: _are_bound(stage, names))
    return 2


def _node_gone(stage: Stage) -> int:
    """Delete a pod's nominated node."""
    stage.plan.special = NO_DELETES
    names = _high(stage, "moved", 1)
    node = _nominated(stage, names[0])
    stage.delete(path_of_node(node))
    stage.plan.heal()
    _ends_soon(stage, "bound after the end of a nominated node", lambda: _are_bound(stage, names))
    return 2


def _blame_needless_evictions(stage: Stage, wasted: int) -> None:
    placed = stage.scene.placements()
    gone = NODES * CPUS - sum(name.startswith("low-") for name in placed)
    needed = 2 * sum(not name.startswith("low-") for name in placed)
    if gone > needed + wasted:
        stage.broken.append(f"{gone} pods went for what {needed} would have made room for")


def _nominated(stage: Stage, name: str) -> str:
    node: str = stage.scene.until(
        f"{name} is nominated", lambda: stage.scene.pod(name)["status"].get("nominatedNodeName")
    )
    return node


def _are_bound(stage: Stage, names: list[str]) -> bool:
    return not set(names) & stage.scene.pending()


def _give_back(stage: Stage, name: str) -> None:
    """Deallocate an unused claim, as the claim controller does."""
    stage.api.patch(f"{CLAIMS}/{name}/status", {"status": {"allocation": None, "reservedFor": None}})


def _ends_soon(stage: Stage, what: str, is_so: Callable[[], bool], within_s: float = ENDS_WITHIN_S) -> None:
    """Wait for something that has to happen soon after the last fault, and remember how long it took."""
    began_s = time.monotonic()
    stage.scene.until(what, is_so)
    took_s = time.monotonic() - began_s
    stage.took[what] = took_s
    if took_s > within_s:
        stage.broken.append(f"{what}: after {took_s:.1f} s, at most {within_s:g} s")
