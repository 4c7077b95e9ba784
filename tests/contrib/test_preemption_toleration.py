from typing import Any

import pytest
from testkit.drivers.bundled_plugins import config_for, example, scheduled, world_with
from testkit.live.quotas import a_gpu_node, a_quota, a_team_pod

from berth.testing import World, a_node, a_pod, a_world

NAME = "PreemptionToleration"


def a_class(minimum: str | None, seconds: str | None) -> dict[str, Any]:
    manifest: dict[str, Any] = example("priority class")
    pairs = zip(manifest["metadata"]["annotations"], (minimum, seconds), strict=True)
    manifest["metadata"]["annotations"] = {key: text for key, text in pairs if text}
    return manifest


def full_world(*objects: Any) -> World:
    victim = a_pod("victim", on="n1", priority=100, spec={"priority_class_name": "batch"}, status=scheduled("11:59:00"))
    return world_with(NAME, a_node(pods="1"), victim, *objects)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("minimum", "seconds", "is_evicted"),
    [
        pytest.param("501", "61", False, id="the protection lasts"),
        pytest.param("501", "60", True, id="the protection has just ended"),
        pytest.param("501", "-1", False, id="the protection never ends"),
        pytest.param("500", "-1", True, id="the preemptor has the minimum"),
        pytest.param("501", None, True, id="there are no seconds"),
        pytest.param(None, "-1", True, id="there is no minimum"),
        pytest.param("1_000", "-1", True, id="the minimum is no integer"),
        pytest.param("3000000000", "-1", True, id="the minimum is no int32"),
    ],
)
def test_annotations(minimum: str | None, seconds: str | None, is_evicted: bool) -> None:
    world = full_world(a_class(minimum, seconds))
    world.place(a_pod(priority=500))
    assert (world.evicted, world.faults) == (["victim"] * is_evicted, [])


def test_a_waiting_pod_preempts_after_the_protection_has_ended() -> None:
    world = full_world(a_class("1000", "100"))
    pod = a_pod(priority=500)
    assert "1 No preemption victims found" in world.place(pod).message
    world.advance(345)
    assert world.outcome(pod).node == "n1"


def test_a_pod_is_spared_while_its_class_is_missing() -> None:
    world = full_world(a_node("n2", pods="1"), a_pod("classless", on="n2", priority=200))
    world.update(a_pod("first", priority=500), a_pod("second", priority=500))
    assert world.evicted == ["classless"]
    world.update(a_class(None, None), a_pod("third", priority=500))
    assert world.evicted == ["classless", "victim"]


@pytest.mark.parametrize(("guarantee", "victims"), [(0, ["victim"]), (1, [])])
def test_with_quotas_it_evicts_borrowed_pods_and_no_owned_ones(guarantee: int, victims: list[str]) -> None:
    config = config_for(NAME)
    plugins = config["profiles"][0]["plugins"]
    plugins["multiPoint"] = {"enabled": [{"name": "CapacityScheduling"}]}
    plugins["postFilter"]["disabled"] = [{"name": "*"}]
    objects = a_gpu_node("n1", 1), a_quota("a", guarantee), a_quota("b", 1), a_team_pod("a", "victim", nodeName="n1")
    world = a_world(*objects, config=config)
    world.place(a_team_pod("b", "due", priority=9))
    assert ([name.rpartition("/")[2] for name in world.evicted], world.faults) == (victims, [])


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("team", ["a", "b"])
@pytest.mark.parametrize(("seconds", "victims"), [("61", 0), ("59", 1)])
def test_the_quota_plugin_evicts_no_pod_that_it_protects(order, team, seconds, victims):
    config = config_for(NAME)
    enabled = [{"name": NAME}, {"name": "CapacityScheduling"}][::order]
    config["profiles"][0]["plugins"] = {"multiPoint": {"enabled": enabled, "disabled": [{"name": "DefaultPreemption"}]}}
    spec = {"priority_class_name": "batch"}
    victim = a_pod("victim", namespace="a", on="n1", cpu="1", priority=100, spec=spec, status=scheduled("11:59:00"))
    quotas = a_quota("a", {"cpu": 0}), a_quota("b", {"cpu": 1})
    world = a_world(
        a_node(cpu="1"), *quotas, a_class("501", seconds), victim, config=config, now="2030-01-07T12:00:00Z"
    )
    world.place(a_pod("urgent", namespace=team, cpu="1", priority=500))
    assert (len(world.evicted), world.faults) == (victims, [])


def test_a_pod_within_its_guarantee_is_told_of_the_protection():
    config = config_for(NAME)
    enabled = [{"name": "CapacityScheduling"}, {"name": NAME}]
    config["profiles"][0]["plugins"] = {"multiPoint": {"enabled": enabled, "disabled": [{"name": "DefaultPreemption"}]}}
    victim = a_pod("victim", namespace="a", on="n1", cpu="1", spec={"priority_class_name": "batch"})
    quotas = a_quota("a", {"cpu": 0}), a_quota("b", {"cpu": 1})
    world = a_world(a_node(cpu="1"), *quotas, a_class("501", "-1"), victim, config=config)
    result = world.place(a_pod("due", namespace="b", cpu="1"))
    assert "a plugin protects the pods of the PriorityClass batch" in result.message
