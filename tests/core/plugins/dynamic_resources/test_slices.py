"""The pools that nodes see."""

from typing import Any

import msgspec
import pytest
from testkit.builders.devices import DRIVER, a_slice
from testkit.builders.objects import a_cluster, a_handle, started
from testkit.builders.storage import with_objects

from berth.api.affinity import NodeSelector
from berth.api.dra import (
    Device,
    DeviceClass,
    DeviceClassSpec,
    DeviceSelector,
    DeviceTaintRule,
    DeviceTaintRuleSpec,
    DeviceTaintSelector,
    ResourceSlice,
)
from berth.api.meta import ObjectMeta
from berth.api.node import Node, Taint
from berth.core.cluster.cache import Cluster
from berth.core.cluster.stores.kinds import DEVICE_TAINT_RULE, RESOURCE_SLICE
from berth.core.plugins.dynamic_resources.allocator import Allocator
from berth.core.plugins.dynamic_resources.slices import SliceIndex
from berth.testing.builders import a_node, a_term

ZONE_A = NodeSelector(node_selector_terms=(a_term(("zone", "In", "a")),))


def following(cluster: Cluster, **gates: bool) -> SliceIndex:
    return started(Allocator, a_handle(cluster, gates=gates))._slices


def index_of(*objects: Any) -> SliceIndex:
    return following(with_objects(a_cluster(), *objects))


def of_pool(each: ResourceSlice, *, generation: int = 1, count: int = 1) -> ResourceSlice:
    pool = msgspec.structs.replace(each.spec.pool, generation=generation, resource_slice_count=count)
    return msgspec.structs.replace(each, spec=msgspec.structs.replace(each.spec, pool=pool))


def seen(index: SliceIndex, node: Node) -> list[str]:
    """The devices, or the state, of each pool."""
    states = []
    for pool in index.pools_of(node).by_id.values():
        state = "incomplete" if pool.is_incomplete else "invalid" if pool.is_invalid else ""
        states.append(f"{pool.id.pool}: {state or ' '.join(info.id.device for info in pool.devices)}")
    return states


def test_pools_come_by_name_and_those_with_devices_to_be_prepared_come_last() -> None:
    waits = Device(name="d", binding_conditions=("ready",))
    slices = [
        a_slice(f"s-{pool}", device, on="n1", pool=pool) for pool, device in (("c", "d"), ("a", waits), ("b", "d"))
    ]
    assert seen(index_of(*slices), a_node("n1")) == ["b: d", "c: d", "a: d"]


def test_devices_come_by_the_names_of_their_slices() -> None:
    slices = [of_pool(a_slice(name, f"of-{name}", on="n1"), count=2) for name in ("s2", "s1")]
    assert seen(index_of(*slices), a_node("n1")) == ["pool: of-s1 of-s2"]


def test_only_the_newest_generation_counts_and_an_older_one_is_not_used_meanwhile() -> None:
    old = a_slice("old", "d1", on="n1")
    new = of_pool(a_slice("new", "d2", on="n1"), generation=2)
    assert seen(index_of(old, new), a_node("n1")) == ["pool: d2"]
    replaced = of_pool(a_slice("old", "d1", on="n1"), count=2)
    elsewhere = of_pool(a_slice("new", "d2", on="n2"), generation=2)
    assert seen(index_of(replaced, elsewhere), a_node("n1")) == []


def test_a_pool_is_complete_with_its_slices_on_other_nodes() -> None:
    here, there = (of_pool(a_slice(f"of-{name}", f"d-{name}", on=name), count=2) for name in ("n1", "n2"))
    assert seen(index_of(here), a_node("n1")) == ["pool: incomplete"]
    assert seen(index_of(here, there), a_node("n1")) == ["pool: d-n1"]


def test_a_slice_that_goes_makes_the_pool_incomplete_for_all_its_nodes() -> None:
    cluster = a_cluster()
    slices = [of_pool(a_slice(f"of-{name}", f"d-{name}", on=name), count=2) for name in ("n1", "n2")]
    index = following(with_objects(cluster, *slices))
    node = a_node("n1")
    assert seen(index, node) == ["pool: d-n1"]
    cluster.objects.remove(RESOURCE_SLICE, "of-n2")
    assert seen(index, node) == ["pool: incomplete"]


def test_a_slice_can_move_to_another_node() -> None:
    cluster = a_cluster()
    index = following(with_objects(cluster, a_slice("s", "d", on="n1")))
    nodes = a_node("n1"), a_node("n2")
    assert [seen(index, node) for node in nodes] == [["pool: d"], []]
    cluster.objects.put(RESOURCE_SLICE, a_slice("s", "d", on="n2"))
    assert [seen(index, node) for node in nodes] == [[], ["pool: d"]]
    cluster.objects.put(RESOURCE_SLICE, a_slice("s", "d", all_nodes=True))
    assert [seen(index, node) for node in nodes] == [["pool: d"], ["pool: d"]]


def test_a_node_sees_what_selects_it_as_it_is_now() -> None:
    index = index_of(a_slice("s", "d", node_selector=ZONE_A))
    assert seen(index, a_node("n1", labels={"zone": "a"})) == ["pool: d"]
    assert seen(index, a_node("n1", labels={"zone": "b"})) == []


def test_devices_can_choose_their_nodes() -> None:
    devices = (
        Device(name="own", node_name="n1"),
        Device(name="zone", node_selector=ZONE_A),
        Device(name="nowhere"),
    )
    index = index_of(a_slice("s", *devices, per_device_node_selection=True))
    (pool,) = index.pools_of(a_node("n1")).by_id.values()
    assert {device.device for device in pool.unreachable} == {"zone", "nowhere"}
    (pool,) = index.pools_of(a_node("n2", labels={"zone": "a"})).by_id.values()
    assert {device.device for device in pool.unreachable} == {"own", "nowhere"}
    assert index.pools_of(a_node("n3")).by_id == {}


def test_a_slice_without_node_selection_belongs_to_no_node() -> None:
    assert seen(index_of(a_slice("s", "d")), a_node("n1")) == []


def test_nodes_that_see_the_same_share_one_view() -> None:
    index = index_of(a_slice("all", "d", all_nodes=True), a_slice("own", "d", on="n3", pool="own"))
    views = [index.pools_of(a_node(name)) for name in ("n1", "n2", "n3")]
    assert views[0] is views[1]
    assert views[2] is not views[0]


def test_equal_devices_share_the_results_of_selectors() -> None:
    index = index_of(a_slice("a", "d1", "d2", on="n1"), a_slice("b", "d", on="n2", driver="nic.example.com"))
    one, two = (info.cel for info in index.devices_for_score(a_node("n1")))
    other = next(index.devices_for_score(a_node("n2"))).cel
    assert one is two
    assert other is not one


def rule(name: str, selector: DeviceTaintSelector | None, key: str = "broken") -> DeviceTaintRule:
    spec = DeviceTaintRuleSpec(device_selector=selector, taint=Taint(key=key, effect="NoSchedule"))
    return DeviceTaintRule(metadata=ObjectMeta(name=name), spec=spec)


TAINTED = {
    "all devices": (DeviceTaintSelector(), True),
    "no devices": (None, False),
    "the driver": (DeviceTaintSelector(driver=DRIVER), True),
    "another driver": (DeviceTaintSelector(driver="nic.example.com"), False),
    "the pool": (DeviceTaintSelector(pool="pool"), True),
    "another pool": (DeviceTaintSelector(driver=DRIVER, pool="other"), False),
    "the device": (DeviceTaintSelector(driver=DRIVER, pool="pool", device="d"), True),
    "another device": (DeviceTaintSelector(device="e"), False),
}


@pytest.mark.parametrize(("selector", "is_tainted"), TAINTED.values(), ids=TAINTED)
def test_a_rule_taints(selector: DeviceTaintSelector | None, is_tainted: bool) -> None:
    own = Taint(key="own", effect="NoExecute")
    index = index_of(a_slice("s", Device(name="d", taints=(own,)), on="n1"), rule("r", selector))
    (info,) = index.devices_for_score(a_node("n1"))
    assert [taint.key for taint in index.taints(info)] == ["own"] + ["broken"] * is_tainted


def selecting(expression: str) -> tuple[DeviceSelector, ...]:
    return msgspec.convert([{"cel": {"expression": expression}}], tuple[DeviceSelector, ...])


TAINTED_IN_1_34 = {
    "its class": (DeviceTaintSelector(device_class_name="ours"), True),
    "another class": (DeviceTaintSelector(device_class_name="theirs"), False),
    "a class that does not exist": (DeviceTaintSelector(device_class_name="none"), False),
    "a selector that matches": (DeviceTaintSelector(selectors=selecting("true")), True),
    "its class, and a selector that does not match": (
        DeviceTaintSelector(device_class_name="ours", selectors=selecting("false")),
        False,
    ),
    "a selector that fails": (DeviceTaintSelector(selectors=selecting("device.attributes.a.b == 1")), False),
    "a selector that Berth cannot run": (DeviceTaintSelector(selectors=selecting("-1 in lists.range(1 + 1)")), True),
}


@pytest.mark.parametrize(("selector", "is_tainted"), TAINTED_IN_1_34.values(), ids=TAINTED_IN_1_34)
def test_an_early_rule_selects_by(selector: DeviceTaintSelector, is_tainted: bool) -> None:
    classes = [
        DeviceClass(metadata=ObjectMeta(name=name), spec=DeviceClassSpec(selectors=selecting(expression)))
        for name, expression in {"ours": f"device.driver == '{DRIVER}'", "theirs": "device.driver == 'x'"}.items()
    ]
    index = index_of(a_slice("s", "d", on="n1"), rule("r", selector), *classes)
    (info,) = index.devices_for_score(a_node("n1"))
    assert bool(index.taints(info)) is is_tainted


def test_rules_come_and_go_and_count_only_where_they_are_known() -> None:
    cluster = with_objects(a_cluster(), a_slice("s", "d", on="n1"))
    index = following(cluster)
    heedless = following(cluster, DRADeviceTaintRules=False)
    (info,) = index.devices_for_score(a_node("n1"))
    cluster.objects.put(DEVICE_TAINT_RULE, rule("r", DeviceTaintSelector()))
    assert len(index.taints(info)) == 1
    assert len(heedless.taints(info)) == 0
    cluster.objects.remove(DEVICE_TAINT_RULE, "r")
    assert len(index.taints(info)) == 0
