from typing import Any

import pytest
from testkit.drivers.bundled_plugins import measure, scheduled, scores, world_with

from berth.api.node import NodeCapacity
from berth.testing import a_container, a_node, a_pod

NAME = "TargetLoadPacking"
NODES = [a_node(name, cpu="8", status={"capacity": NodeCapacity(cpu="10")}) for name in "abcde"]
IDLE = {"a": (0, 0, 0, 0)}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("target", "expected"),
    [(40, (55, 100, 39, 20, 0)), (0, (55, 100, 39, 20, 0)), (80, (83, 90, 90, 98, 0)), (100, (100, 100, 100, 100, 0))],
)
def test_the_score_rises_up_to_the_target_and_then_drops(target: int, expected: tuple[int, ...]) -> None:
    world = world_with(NAME, *NODES, targetUtilization=target)
    measure(world, {name: (cpu, 0, 0, 0) for name, cpu in zip("abcde", (0, 0.3, 0.31, 0.6, 0.95), strict=True)})
    assert scores(world, NAME, a_pod()) == dict(zip("abcde", expected, strict=True))


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("pod", "args", "expected"),
    [
        pytest.param({"cpu": "1", "limits": {"cpu": "2"}}, {}, 70, id="a limit counts"),
        pytest.param({"cpu": "2"}, {}, 85, id="a request is multiplied"),
        pytest.param({"cpu": "2"}, {"defaultRequestsMultiplier": "2"}, 100, id="the multiplier is given"),
        pytest.param({}, {"defaultRequests": {"cpu": 2}}, 70, id="the default is a number"),
        pytest.param({"spec": {"overhead": {"cpu": "1"}}}, {}, 70, id="overhead counts"),
        pytest.param({"init_containers": [a_container("init", cpu="4")]}, {}, 55, id="init containers do not count"),
    ],
)
def test_the_expected_load_of_a_pod(pod: dict[str, Any], args: dict[str, Any], expected: int) -> None:
    world = world_with(NAME, *NODES, **args)
    measure(world, IDLE)
    assert scores(world, NAME, a_pod(**pod))["a"] == expected


def test_a_young_pod_counts_until_a_measurement_includes_it() -> None:
    old = a_pod("old", on="a", status=scheduled("11:59:00"))
    young = a_pod("young", on="a", status=scheduled("11:59:01"))
    world = world_with(NAME, *NODES, old, young)
    measure(world, IDLE)
    world.advance(5)
    assert scores(world, NAME, a_pod())["a"] == 70
    measure(world, IDLE)
    assert scores(world, NAME, a_pod())["a"] == 55


def test_a_burst_of_pods_fills_a_node_only_up_to_the_target() -> None:
    world = world_with(NAME, *NODES[:2])
    measure(world, {**IDLE, "b": (0.1, 0, 0, 0)})
    assert [world.place(a_pod(f"p{i}")).node for i in range(5)] == list("bbbaa")
