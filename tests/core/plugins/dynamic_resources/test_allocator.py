"""Limits, older versions, errors, results and caches of the allocator. A twin checks the order of its search."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any
from unittest.mock import patch

import msgspec
import pytest
from testkit.builders.devices import (
    DRIVER,
    a_device_claim,
    a_device_class,
    a_result,
    a_slice,
    alternatives,
    an_allocation,
    an_exact,
)
from testkit.builders.objects import a_cluster, a_handle, rows_of, started
from testkit.builders.storage import with_objects

from berth.api.affinity import NodeSelector
from berth.api.dra import (
    ALL,
    AllocationResult,
    CapacityRange,
    CapacityRequestPolicy,
    CapacityRequirements,
    CounterSet,
    Device,
    DeviceAttribute,
    DeviceCapacity,
    DeviceClaimConfiguration,
    DeviceClassConfiguration,
    DeviceConstraint,
    DeviceCounter,
    DeviceCounterConsumption,
    DeviceRequest,
    DeviceSelector,
    DeviceSubRequest,
    OpaqueDeviceConfiguration,
    ResourceClaim,
)
from berth.api.node import Node, Taint
from berth.api.pod import Toleration
from berth.core.cluster.cache import Cluster
from berth.core.cluster.stores.kinds import DEVICE_CLASS, RESOURCE_SLICE
from berth.core.plugins.dynamic_resources.allocator import INVALID_POOLS, NO_DEVICES, Allocator, TimeLimit
from berth.core.plugins.dynamic_resources.allocator_types import AllocationError, InvalidPoolsError
from berth.core.plugins.dynamic_resources.device_search import DeviceSearch
from berth.testing.builders import a_node, a_term

NO_LIMIT = TimeLimit(float, 1.0)  # the stopwatch stands still
NODE = a_node("n1", labels={"zone": "a"})


@dataclass
class AllocatorDriver:
    """An allocator and all that it looks at."""

    objects: Sequence[Any]
    held: Sequence[ResourceClaim] = ()
    minor: str = "1.37"
    gates: dict[str, bool] = field(default_factory=dict)

    def __post_init__(self) -> None:
        handle = a_handle(with_objects(a_cluster([NODE]), *self.objects), minor=self.minor, gates=self.gates)
        self.store = handle.cluster.objects
        self.cluster = handle.cluster
        self.allocator = started(Allocator, handle)
        for claim in self.held:
            self.hold(claim)

    def hold(self, claim: ResourceClaim) -> None:
        self.cluster.device_claims.feed.publish(None, claim)

    def evaluate(self, *claims: ResourceClaim, limit: TimeLimit = NO_LIMIT) -> int:
        return self.allocator.evaluate(self.allocator.requests_of(claims), rows_of(self.cluster), limit).item(0)

    def give(self, *claims: ResourceClaim, node: Node = NODE) -> tuple[AllocationResult, ...]:
        return self.allocator.allocate(node, self.allocator.requests_of(claims))

    def devices(self, *claims: ResourceClaim, node: Node = NODE) -> list[list[str]]:
        """The names of the devices of each claim, after the requests that they are for."""
        given = self.give(*claims, node=node)
        return [[f"{each.request}:{each.device}" for each in one.devices.results] for one in given]


def gpus(*devices: Device | str, **spec: Any) -> Any:
    return a_slice("slice", *devices, on="n1", **spec)


def many(count: int, **spec: Any) -> Any:
    return gpus(*(f"gpu-{number:02}" for number in range(count)), **spec)


def a_claim(*requests: DeviceRequest, constraints: Sequence[DeviceConstraint] = (), **fields: Any) -> ResourceClaim:
    claim = a_device_claim(fields.pop("name", "claim"), *requests, **fields)
    devices = msgspec.structs.replace(claim.spec.devices, constraints=tuple(constraints))
    return msgspec.structs.replace(claim, spec=msgspec.structs.replace(claim.spec, devices=devices))


def way(name: str, *, count: int = 1, device_class: str = "gpu", **fields: Any) -> DeviceSubRequest:
    mode = fields.pop("allocation_mode", "ExactCount")
    return DeviceSubRequest(name=name, device_class_name=device_class, allocation_mode=mode, count=count, **fields)


GPU = a_device_class("gpu")


# -- limits -----------------------------------------------------------------------------------------------------------


def test_a_claim_can_have_thirty_two_devices() -> None:
    assert len(AllocatorDriver([GPU, many(40)]).devices(a_claim(an_exact(count=32)))[0]) == 32


@pytest.mark.parametrize(
    ("minor", "text"),
    [
        ("1.34.11", "claim default/claim: number of requested devices 33 exceeds the claim limit of 32"),
        ("1.37", "claim default/claim, request b: adding 3 devices exceeds the claim limit of 32, with 30 already"),
    ],
)
def test_a_claim_that_asks_for_more_is_refused_anywhere(minor: str, text: str) -> None:
    claim = a_claim(an_exact(name="a", count=30), an_exact(name="b", count=3))
    with pytest.raises(AllocationError, match=text):
        AllocatorDriver([GPU], minor=minor).give(claim)


def test_subrequests_that_would_be_too_many_are_skipped() -> None:
    claim = a_claim(
        an_exact(name="a", count=30), DeviceRequest(name="b", first_available=(way("x", count=3), way("y")))
    )
    given = AllocatorDriver([GPU, many(40)]).devices(claim)[0]
    assert given[-1] == "b/y:gpu-30"
    assert len(given) == 31


def test_an_earlier_subrequest_gives_way_where_the_claim_would_get_too_many() -> None:
    first = DeviceRequest(name="a", first_available=(way("x", count=31), way("y", count=30)))
    given = AllocatorDriver([GPU, many(40)]).devices(a_claim(first, an_exact(name="b", count=2)))[0]
    assert given[0].startswith("a/y:")
    assert len(given) == 32


def test_too_many_devices_for_one_claim_are_no_reason_to_give_up_on_the_one_before() -> None:
    crowded = DeviceRequest(name="b", first_available=(way("x", count=30, allocation_mode=ALL), way("y")))
    one = a_claim(an_exact(name="a"), name="one")
    other = a_claim(an_exact(name="a", count=31), crowded, name="other")
    given = AllocatorDriver([GPU, many(40)]).devices(one, other)
    assert [len(each) for each in given] == [1, 32]


def test_claims_can_exceed_the_recursion_limit() -> None:
    pools = [a_slice(f"s{n}", *(f"gpu-{d}" for d in range(100)), on="n1", pool=f"p{n}") for n in range(12)]
    claims = [a_claim(an_exact(count=32), name=f"c{number}") for number in range(36)]
    assert sum(len(each) for each in AllocatorDriver([GPU, *pools]).devices(*claims)) == 36 * 32


def test_a_search_that_takes_too_long_is_given_up() -> None:
    claims = [a_claim(an_exact(count=10), an_exact(count=10, name="b", cel=["false"]))]
    asked: list[int] = []

    def stopwatch() -> float:
        asked.append(1)
        return len(asked) * 0.3

    with pytest.raises(AllocationError, match=r"^node n1: timed out trying to allocate devices$"):
        AllocatorDriver([GPU, many(20)]).evaluate(*claims, limit=TimeLimit(stopwatch, 0.5))

    scene = AllocatorDriver([GPU, many(20)], minor="1.35")
    assert scene.evaluate(*claims, limit=TimeLimit(stopwatch, 0.5)) == INVALID_POOLS
    assert scene.allocator.pool_fault(scene.allocator.requests_of(claims), 0) == "timed out trying to allocate devices"


# -- ways of older versions -------------------------------------------------------------------------------------------


def model(name: str, value: str, **fields: Any) -> Device:
    return Device(name=name, attributes={"model": DeviceAttribute(string_value=value)}, **fields)


def distinct(*requests: str) -> DeviceConstraint:
    return DeviceConstraint(requests=requests, distinct_attribute=f"{DRIVER}/model")


@pytest.mark.parametrize(("minor", "given"), [("1.36", ["a", "b", "c"]), ("1.37", ["a", "b", "d"])])
def test_of_a_request_only_the_last_device_had_to_be_distinct(minor: str, given: list[str]) -> None:
    devices = (model("a", "x"), model("b", "y"), model("c", "x"), model("d", "z"))
    scene = AllocatorDriver([GPU, gpus(*devices)], minor=minor)
    assert scene.devices(a_claim(an_exact(count=3), constraints=[distinct()])) == [[f"req:{name}" for name in given]]


def parts(*devices: Device) -> list[Any]:
    counters = CounterSet(name="set", counters={"memory": DeviceCounter(value="2")})
    slices = [
        a_slice("a-counters", on="n1", shared_counters=(counters,), pool="parts"),
        a_slice("b-devices", *devices, on="n1", pool="parts"),
    ]
    return [_in_pool_of_two(each) for each in slices]


def _in_pool_of_two(each: Any) -> Any:
    pool = msgspec.structs.replace(each.spec.pool, resource_slice_count=2)
    return msgspec.structs.replace(each, spec=msgspec.structs.replace(each.spec, pool=pool))


def draws(amount: int) -> dict[str, Any]:
    counters = {"memory": DeviceCounter(value=str(amount))}
    return {"consumes_counters": (DeviceCounterConsumption(counter_set="set", counters=counters),)}


@pytest.mark.parametrize(("minor", "given"), [("1.36.2", []), ("1.36.3", [["req:b"]]), ("1.37", [["req:b"]])])
def test_counters_were_kept_by_devices_that_were_refused_for_their_taints(minor: str, given: list[list[str]]) -> None:
    tainted = Device(name="a", taints=(Taint(key="broken", effect="NoSchedule"),), **draws(2))
    assert (
        AllocatorDriver([GPU, *parts(tainted, Device(name="b", **draws(1)))], minor=minor).devices(a_claim()) == given
    )


def test_counters_suffice_for_as_many_parts_as_they_say() -> None:
    devices = [Device(name=name, **draws(amount)) for name, amount in (("whole", 2), ("half-1", 1), ("half-2", 1))]
    scene = AllocatorDriver([GPU, *parts(*devices)])
    assert scene.devices(a_claim(an_exact(count=2))) == [["req:half-1", "req:half-2"]]
    assert scene.devices(a_claim(an_exact(count=3))) == []
    scene.hold(a_claim(allocation=an_allocation(a_result("half-1", pool="parts"))))
    assert scene.devices(a_claim()) == [["req:half-2"]]


def outcome(scene: AllocatorDriver, *claims: ResourceClaim) -> str:
    """The devices of all claims, or the reason why there are none."""
    try:
        return " ".join(each for claim in scene.devices(*claims) for each in claim)
    except InvalidPoolsError as error:
        return f"this node: {error}"
    except AllocationError as error:
        return f"all nodes: {error}"


def asks(**amounts: str) -> CapacityRequirements:
    return CapacityRequirements(requests=amounts)


def with_memory(name: str = "a", *, capacity: str = "memory", is_shareable: bool = True) -> Device:
    return Device(name=name, capacity={capacity: DeviceCapacity(value="4")}, allow_multiple_allocations=is_shareable)


def holding(**amounts: str) -> list[ResourceClaim]:
    return [a_claim(name="held", allocation=an_allocation(a_result("a", share_id="1", consumed_capacity=amounts)))]


def numa(name: str, **value: Any) -> Device:
    return Device(name=name, attributes={"numa": DeviceAttribute(**value)})


def all_of_model(name: str) -> DeviceSubRequest:
    selecting = an_exact(cel=[f'device.attributes["{DRIVER}"].model == "{name}"'])
    return way(name, allocation_mode=ALL, selectors=selecting.exactly.selectors)


SAME_NUMA = DeviceConstraint(match_attribute=f"{DRIVER}/numa")
OTHER_NUMA = DeviceConstraint(distinct_attribute=f"{DRIVER}/numa")
LISTS = gpus(numa("a", int_values=(0, 1)), numa("b", int_values=(1, 2)), numa("c", int_value=2), numa("d", int_value=1))
LONG_NAME = f"{DRIVER}/memory"
EVERYTHING = a_claim(an_exact(allocation_mode=ALL))
NOT_ALL = "claim default/claim, request req: asks for all devices, but resource pool gpu.example.com/pool is currently"
NO_GATE = "has capacity requests, but the DRAConsumableCapacity feature is disabled"
NOTHING_OR_ALL = (way("x", selectors=an_exact(cel=["false"]).exactly.selectors), way("y", allocation_mode=ALL))
BY_VERSION: dict[str, tuple[Any, list[ResourceClaim], list[ResourceClaim], dict[str, str]]] = {
    "an incomplete pool": (_in_pool_of_two(gpus("a")), [], [a_claim()], {"1.34": "req:a", "1.35": ""}),
    "an invalid pool": (
        gpus("a", "a"),
        [],
        [a_claim()],
        {
            "1.34": "all nodes: pool pool is invalid: duplicate device name a",
            "1.35": "this node: invalid resource pools were encountered",
        },
    ),
    "all devices of an incomplete pool": (
        _in_pool_of_two(gpus("a")),
        [],
        [EVERYTHING],
        {"1.37": f"all nodes: {NOT_ALL} being updated", "1.38": f"this node: {NOT_ALL} being updated"},
    ),
    "all devices as the second choice": (
        gpus("a", "b"),
        [],
        [a_claim(DeviceRequest(name="req", first_available=NOTHING_OR_ALL))],
        {"1.35": "req/y:a", "1.36": "req/y:a req/y:b"},
    ),
    # Before 1.36, kube-scheduler caches the matches of the first two subrequests under the same key.
    "all devices of a second model, if the first is in use": (
        gpus(model("a", "x"), model("b", "y")),
        [a_claim(name="held", allocation=an_allocation(a_result("a")))],
        [a_claim(DeviceRequest(name="req", first_available=(all_of_model("x"), all_of_model("y"))))],
        {"1.35": "", "1.36": "req/y:b"},
    ),
    "a capacity request": (
        gpus("a"),
        [],
        [a_claim(an_exact(capacity=asks(memory="1")))],
        {"1.34": f"all nodes: claim default/claim, request req: {NO_GATE}", "1.35": "req:a", "1.36": ""},
    ),
    "a device with a share": (
        gpus(with_memory()),
        holding(memory="0"),
        [a_claim()],
        {"1.34": "", "1.35": "", "1.36": "req:a"},
    ),
    "a share of a device that is not shareable any more": (
        gpus(Device(name="a")),
        holding(),
        [a_claim()],
        {"1.37": "req:a", "1.38": ""},
    ),
    "admin access before another claim": (
        gpus("a"),
        [],
        [a_claim(an_exact(admin_access=True), name="admin"), a_claim()],
        {"1.34": "", "1.35": "req:a req:a", "1.36.3": "", "1.36.8": "req:a req:a"}
        | {"1.37.3": "", "1.37.4": "req:a req:a", "1.38": "req:a req:a"},
    ),
    "admin access to a full device": (
        gpus(with_memory()),
        holding(memory="4"),
        [a_claim(an_exact(admin_access=True))],
        {"1.37": "", "1.38": "req:a"},
    ),
    "all devices if one is full": (
        gpus(with_memory("a"), with_memory("b")),
        holding(memory="4"),
        [EVERYTHING],
        {"1.36": "req:b", "1.38": ""},
    ),
    "a capacity with a domain": (
        gpus(with_memory()),
        [],
        [a_claim(an_exact(capacity=asks(**{LONG_NAME: "1"})))],
        {"1.37": "", "1.38": "req:a"},
    ),
    "a share whose capacity has no domain": (
        gpus(with_memory(capacity=LONG_NAME)),
        holding(memory="1"),
        [a_claim()],
        {"1.37": "req:a", "1.38": ""},
    ),
    "equal values": (
        gpus(numa("a", int_value=1), numa("b", int_value=1)),
        [],
        [a_claim(an_exact(count=2), constraints=[OTHER_NUMA])],
        {
            "1.34": "req:a req:b",
            "1.35": "all nodes: claim default/claim, constraint #0: empty constraint (unsupported constraint type?)",
            "1.36": "",
        },
    ),
    "a matching value": (
        gpus(numa("a", int_value=0), numa("b", int_value=1), numa("c", int_value=1)),
        [],
        [a_claim(an_exact(count=2), constraints=[SAME_NUMA])],
        {"1.34": "req:b req:c", "1.35": "req:b req:c"},
    ),
    "lists with a common value": (
        LISTS,
        [],
        [a_claim(an_exact(count=3), constraints=[SAME_NUMA])],
        {"1.37": "", "1.38": "req:a req:b req:d"},
    ),
    "lists without common values": (
        LISTS,
        [],
        [a_claim(an_exact(count=2), constraints=[OTHER_NUMA])],
        {"1.38": "req:a req:c"},
    ),
    "a number and a truth": (
        gpus(numa("a", int_values=(1,)), numa("b", bool_values=(True,))),
        [],
        [a_claim(an_exact(count=2), constraints=[SAME_NUMA])],
        {"1.38": ""},
    ),
    "versions of other builds": (
        gpus(numa("a", version_value="1.0.0+x"), numa("b", version_value="1.0.0+y")),
        [],
        [a_claim(an_exact(count=2), constraints=[SAME_NUMA])],
        {"1.37": "", "1.38": "req:a req:b"},
    ),
    "operations that the kubelet cannot skip": (
        gpus("a", skip_node_operations=("*",)),
        [],
        [a_claim()],
        {"1.37": "req:a", "1.38": ""},
    ),
}


@pytest.mark.parametrize(("slice_", "held", "claims", "wanted"), BY_VERSION.values(), ids=BY_VERSION)
def test_versions_differ(
    slice_: Any, held: list[ResourceClaim], claims: list[ResourceClaim], wanted: dict[str, str]
) -> None:
    assert {minor: outcome(AllocatorDriver([GPU, slice_], held, minor), *claims) for minor in wanted} == wanted


def test_a_list_in_a_constraint_needs_its_gate() -> None:
    scene = AllocatorDriver([GPU, LISTS], minor="1.38", gates={"DRAListTypeAttributes": False})
    wanted = "all nodes: device gpu.example.com/pool/a: unsupported attribute value for gpu.example.com/numa"
    assert outcome(scene, a_claim(constraints=[SAME_NUMA])) == wanted


def test_a_kubelet_that_learns_to_skip_operations_gets_such_devices() -> None:
    scene = AllocatorDriver([GPU, gpus("a", skip_node_operations=("*",))], minor="1.38")
    assert scene.evaluate(a_claim()) == NO_DEVICES
    upgraded = a_node("n1", labels={"zone": "a"}, status={"declared_features": ("DRAOptionalNodeOperations",)})
    scene.cluster.set_node(upgraded)
    assert scene.evaluate(a_claim()) == 0
    assert scene.give(a_claim(), node=upgraded)[0].devices.results[0].skip_node_operations == ("*",)


def test_a_slice_once_had_counters_of_its_own() -> None:
    counters = CounterSet(name="set", counters={"memory": DeviceCounter(value="2")})
    own = gpus(Device(name="a", **draws(2)), Device(name="b", **draws(1)), "c", shared_counters=(counters,))
    scene = AllocatorDriver([GPU, own], minor="1.34", gates={"DRAPartitionableDevices": True})
    assert outcome(scene, a_claim(an_exact(count=2))) == "req:a req:c"


# -- errors -----------------------------------------------------------------------------------------------------------

MANY_TERMS = NodeSelector(node_selector_terms=(a_term(("zone", "In", "a")), a_term(("zone", "In", "b"))))
BAD = NodeSelector(node_selector_terms=(a_term(("zone", "Near", "a")),))
ERRORS: dict[str, tuple[Sequence[Any], DeviceRequest, str]] = {
    "a class that is not there": (
        [],
        an_exact("none"),
        (
            "claim default/claim, request req: could not retrieve device class none: "
            'deviceclass.resource.k8s.io "none" not found'
        ),
    ),
    "no class": ([], an_exact(""), r"claim default/claim, request req: missing device class name \(unsupported"),
    "no request": ([], DeviceRequest(name="req"), "claim default/claim, request req: unknown request type"),
    "an unknown mode": ([], an_exact(allocation_mode="Some"), "request req: unsupported count mode Some"),
    "a selector of an unknown kind": (
        [],
        DeviceRequest(name="req", first_available=(way("x", selectors=(DeviceSelector(),)),)),
        "claim default/claim, request x, selector #0: CEL expression empty",
    ),
    "a selector that fails": (
        [gpus("gpu-0")],
        an_exact(cel=["true", f'device.attributes["{DRIVER}"].x == 1']),
        "claim default/claim: selector #1 on device gpu.example.com/pool/gpu-0: CEL runtime error: no such key: x",
    ),
    "a selector that is faulty": (
        [gpus("gpu-0")],
        an_exact(cel=["1 +"]),
        "^claim default/claim: selector #0: CEL compile error: compilation failed",
    ),
    "a class whose selector fails": (
        [gpus("gpu-0"), a_device_class("bad", cel=['device.attributes["x"].y'])],
        an_exact("bad"),
        "class bad: selector #0 on device gpu.example.com/pool/gpu-0: CEL runtime error: no such key: y",
    ),
    "all devices of a pool that is being updated": (
        [_in_pool_of_two(gpus("gpu-0"))],
        an_exact(allocation_mode=ALL),
        (
            "claim default/claim, request req: asks for all devices, "
            "but resource pool gpu.example.com/pool is currently being updated"
        ),
    ),
    "all devices of a pool that contradicts itself": (
        [gpus("gpu-0", "gpu-0")],
        an_exact(allocation_mode=ALL),
        "asks for all devices, but resource pool gpu.example.com/pool is currently invalid",
    ),
    "a slice with a node selector that cannot be parsed": (
        [a_slice("slice", "gpu-0", node_selector=BAD)],
        an_exact(),
        "gather pool information: failed to perform node selection for slice slice: failed to parse node selector: ",
    ),
    "a device with a node selector that cannot be parsed": (
        [a_slice("slice", Device(name="gpu-0", node_selector=BAD), per_device_node_selection=True)],
        an_exact(),
        "failed to perform node selection for device gpu-0 in slice slice: failed to parse node selector: ",
    ),
    "a slice with several terms": (
        [a_slice("slice", "gpu-0", node_selector=MANY_TERMS)],
        an_exact(),
        "create NodeSelector for claim claim: unsupported ResourceSlice.NodeSelector with 2 terms",
    ),
    "a capacity that is no quantity": (
        [gpus(Device(name="gpu-0", capacity={"memory": DeviceCapacity(value="much")}))],
        an_exact(),
        "device gpu.example.com/pool/gpu-0: capacity memory: want a quantity",
    ),
}


@pytest.mark.parametrize(("objects", "request_", "text"), ERRORS.values(), ids=ERRORS)
def test_allocation_errors(objects: Sequence[Any], request_: DeviceRequest, text: str) -> None:
    scene = AllocatorDriver([GPU, *objects])
    for _ in range(2):
        with pytest.raises(AllocationError, match=text) as caught:
            scene.give(a_claim(request_))
        assert not isinstance(caught.value, InvalidPoolsError)


def test_all_devices_and_a_constraint_that_they_break() -> None:
    scene = AllocatorDriver([GPU, gpus(model("a", "x"), model("b", "y"))])
    claim = a_claim(an_exact(allocation_mode=ALL), constraints=[DeviceConstraint(match_attribute=f"{DRIVER}/model")])
    with pytest.raises(
        AllocationError, match=r"cannot add device gpu.example.com/pool/b because a claim constraint would"
    ):
        scene.give(claim)
    with pytest.raises(AllocationError, match="claim default/claim, constraint #0: empty constraint"):
        scene.give(a_claim(constraints=[DeviceConstraint()]))


def test_the_error_of_older_versions_does_not_name_the_device() -> None:
    claim = a_claim(an_exact(cel=[f'device.attributes["{DRIVER}"].x == 1']))
    with pytest.raises(AllocationError, match=r"^claim default/claim: selector #0: CEL runtime error: no such key: x$"):
        AllocatorDriver([GPU, gpus("gpu-0")], minor="1.36").give(claim)


def test_a_selector_that_would_fail_for_a_device_in_use_is_not_asked() -> None:
    claim = a_claim(an_exact(cel=[f'device.attributes["{DRIVER}"].x == 1']))
    held = a_claim(allocation=an_allocation(a_result("gpu-0")))
    assert AllocatorDriver([GPU, gpus("gpu-0")], held=[held]).give(claim) == ()


def test_an_invalid_pool_rejects_only_its_node() -> None:
    scene = AllocatorDriver([GPU, gpus("gpu-0", "gpu-0"), a_slice("fine", "gpu-0", on="n2", pool="other")])
    with pytest.raises(InvalidPoolsError, match=r"^invalid resource pools were encountered$"):
        scene.give(a_claim())
    assert scene.devices(a_claim(), node=a_node("n2")) == [["req:gpu-0"]]


FEATURES: dict[str, tuple[str, DeviceRequest, str]] = {
    "alternatives": (
        "DRAPrioritizedList",
        alternatives("gpu"),
        "claim default/claim, request req: has subrequests, but the DRAPrioritizedList feature is disabled",
    ),
    "capacities": (
        "DRAConsumableCapacity",
        an_exact(capacity=CapacityRequirements(requests={"memory": "1"})),
        "claim default/claim, request req: has capacity requests, but the DRAConsumableCapacity feature is disabled",
    ),
    "capacities of alternatives": (
        "DRAConsumableCapacity",
        DeviceRequest(name="req", first_available=(way("x", capacity=CapacityRequirements()),)),
        "claim default/claim, subrequest x: has capacity requests, but the DRAConsumableCapacity feature is disabled",
    ),
    "devices of others": (
        "DRAAdminAccess",
        an_exact(admin_access=True),
        "claim default/claim, request req: admin access is requested, but the feature is disabled",
    ),
}


@pytest.mark.parametrize(("gate", "request_", "text"), FEATURES.values(), ids=FEATURES)
def test_requests_for_disabled_features_are_errors(gate: str, request_: DeviceRequest, text: str) -> None:
    with pytest.raises(AllocationError, match=text):
        AllocatorDriver([GPU, gpus("gpu-0")], gates={gate: False}).give(a_claim(request_))


SWITCHED_OFF: dict[str, tuple[str, Sequence[Any], bool]] = {
    "taints": ("DRADeviceTaints", [gpus(Device(name="a", taints=(Taint(key="x", effect="NoExecute"),)))], True),
    "devices to be prepared": (
        "DRADeviceBindingConditions",
        [gpus(Device(name="a", binding_conditions=("ready",)))],
        False,
    ),
    "devices that draw on counters": ("DRAPartitionableDevices", parts(Device(name="a", **draws(1))), False),
    "devices that choose their nodes": (
        "DRAPartitionableDevices",
        [a_slice("slice", Device(name="a", all_nodes=True), per_device_node_selection=True)],
        False,
    ),
}


@pytest.mark.parametrize(("gate", "objects", "is_given"), SWITCHED_OFF.values(), ids=SWITCHED_OFF)
def test_a_gate_decides_about(gate: str, objects: Sequence[Any], is_given: bool) -> None:
    assert bool(AllocatorDriver([GPU, *objects]).give(a_claim())) is not is_given
    assert bool(AllocatorDriver([GPU, *objects], gates={gate: False}).give(a_claim())) is is_given


# -- what is written --------------------------------------------------------------------------------------------------


def test_a_device_of_a_node_ties_the_claim_to_it() -> None:
    (given,) = AllocatorDriver([GPU, gpus("gpu-0")]).give(a_claim())
    assert msgspec.json.decode(msgspec.json.encode(given)) == {
        "devices": {"results": [{"request": "req", "driver": DRIVER, "pool": "pool", "device": "gpu-0"}]},
        "nodeSelector": {
            "nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}]}]
        },
    }


def test_a_device_of_all_nodes_ties_the_claim_to_none_unless_it_binds() -> None:
    (given,) = AllocatorDriver([GPU, a_slice("slice", "gpu-0", all_nodes=True)]).give(a_claim())
    assert given.node_selector is None
    (given,) = AllocatorDriver([GPU, a_slice("slice", Device(name="gpu-0", binds_to_node=True), all_nodes=True)]).give(
        a_claim()
    )
    assert given.node_selector is not None
    assert given.node_selector.node_selector_terms[0].match_fields[0].values == ("n1",)


def test_node_selectors_of_devices_are_joined() -> None:
    zone = ("zone", "In", "a")
    arch = ("arch", "In", ("arm64",))
    selectors = [NodeSelector(node_selector_terms=(a_term(*each),)) for each in ((zone,), (zone, arch))]
    slices = [a_slice(f"s{n}", "gpu-0", pool=f"p{n}", node_selector=each) for n, each in enumerate(selectors)]
    node = a_node("n1", labels={"zone": "a", "arch": "arm64"})
    (given,) = AllocatorDriver([GPU, *slices]).give(a_claim(an_exact(count=2)), node=node)
    assert given.node_selector == selectors[1]


def test_a_share_has_its_consumed_capacity_and_an_id() -> None:
    policy = CapacityRequestPolicy(default="1Gi", valid_range=CapacityRange(min="1Gi", step="1Gi"))
    capacity = {"memory": DeviceCapacity(value="4Gi", request_policy=policy)}
    scene = AllocatorDriver([GPU, gpus(Device(name="gpu-0", allow_multiple_allocations=True, capacity=capacity))])
    wanted = CapacityRequirements(requests={"memory": "1500Mi"})
    claims = [a_claim(an_exact(capacity=wanted), name=name) for name in ("one", "other")]
    given = [each.devices.results[0] for each in scene.give(*claims)]
    assert [each.consumed_capacity for each in given] == [{"memory": "2Gi"}] * 2
    assert given[0].share_id != given[1].share_id
    assert scene.give(*claims)[0].devices.results[0].share_id == given[0].share_id
    scene.hold(a_claim(allocation=an_allocation(given[0])))
    assert scene.devices(a_claim(an_exact(capacity=wanted))) == [["req:gpu-0"]]
    assert scene.devices(*claims) == []


def test_results_have_tolerations_and_binding_conditions() -> None:
    device = Device(
        name="gpu-0",
        binding_conditions=("ready",),
        binding_failure_conditions=("failed",),
        taints=(Taint(key="x", effect="NoSchedule"),),
    )
    tolerated = (Toleration(key="x", operator="Exists"),)
    held = a_claim(allocation=an_allocation(a_result("gpu-0")))
    scene = AllocatorDriver([GPU, gpus(device)], held=[held])
    (given,) = scene.give(a_claim(an_exact(tolerations=tolerated, admin_access=True)))
    result = given.devices.results[0]
    assert (result.tolerations, result.admin_access) == (tolerated, True)
    assert (result.binding_conditions, result.binding_failure_conditions) == (("ready",), ("failed",))
    assert scene.give(a_claim(an_exact(tolerations=tolerated))) == ()


def opaque(text: str) -> OpaqueDeviceConfiguration:
    return OpaqueDeviceConfiguration(driver=DRIVER, parameters=msgspec.Raw(f'"{text}"'.encode()))


def test_parameters_of_classes_come_before_those_of_the_claim_and_each_class_once() -> None:
    configured = msgspec.structs.replace(
        GPU, spec=msgspec.structs.replace(GPU.spec, config=(DeviceClassConfiguration(opaque=opaque("class")),))
    )
    claim = a_claim(an_exact(name="a"), alternatives("gpu", "plain", name="b"), an_exact("plain", name="c"))
    config = tuple(
        DeviceClaimConfiguration(requests=requests, opaque=opaque(text))
        for requests, text in (((), "all"), (("b/sub0",), "chosen"), (("b/sub1",), "other"), (("a", "b", "c"), "each"))
    )
    devices = msgspec.structs.replace(claim.spec.devices, config=config)
    claim = msgspec.structs.replace(claim, spec=msgspec.structs.replace(claim.spec, devices=devices))
    (given,) = AllocatorDriver([configured, a_device_class("plain"), many(4)]).give(claim)
    plainly = [
        (each.source, each.requests, msgspec.json.decode(each.opaque.parameters))
        for each in given.devices.config
        if each.opaque
    ]
    assert plainly == [
        ("FromClass", ("a", "b/sub0"), "class"),
        ("FromClaim", (), "all"),
        ("FromClaim", ("b/sub0",), "chosen"),
        ("FromClaim", (), "each"),
    ]


# -- caches -----------------------------------------------------------------------------------------------------------


def test_cached_searches_end_when_claims_slices_or_classes_change() -> None:
    scene = AllocatorDriver([GPU, gpus("gpu-0")])
    held = a_claim(name="held", allocation=an_allocation(a_result("gpu-0")))
    assert scene.devices(a_claim()) == [["req:gpu-0"]]
    scene.hold(held)
    assert scene.devices(a_claim()) == []
    scene.store.put(RESOURCE_SLICE, gpus("gpu-0", "gpu-1"))
    assert scene.devices(a_claim()) == [["req:gpu-1"]]
    scene.store.put(DEVICE_CLASS, a_device_class("gpu", cel=["false"]))
    assert scene.devices(a_claim()) == []
    scene.store.remove(DEVICE_CLASS, "gpu")
    with pytest.raises(AllocationError, match="could not retrieve device class gpu"):
        scene.give(a_claim())


def test_nodes_that_see_the_same_are_evaluated_once() -> None:
    scene = AllocatorDriver([GPU, a_slice("slice", "gpu-0", all_nodes=True)])
    with patch.object(DeviceSearch, "run", autospec=True, side_effect=DeviceSearch.run) as run:
        for name in ("n1", "n2", "n3"):
            assert scene.devices(a_claim(name=f"for-{name}"), node=a_node(name)) == [["req:gpu-0"]]
    assert run.call_count == 1


def test_the_result_is_the_score_of_the_chosen_subrequests() -> None:
    scene = AllocatorDriver([GPU, a_device_class("none", cel=["false"]), many(2)])
    claim = a_claim(an_exact(name="a"), alternatives("none", "gpu", name="b"))
    assert scene.evaluate(claim) == 7
    assert scene.evaluate(a_claim(alternatives("none"))) == NO_DEVICES


FITS = 0
ZONE_A = NodeSelector(node_selector_terms=(a_term(("zone", "In", "a")),))


class CountingScene:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.allocator = started(Allocator, a_handle(cluster))

    def results(self, name: str = "claim") -> tuple[list[int], int]:
        """The results for all nodes, and the number of rows that were not cached."""
        wanted = self.allocator.requests_of([a_device_claim(name)])
        with patch.object(self.allocator, "search_rows", wraps=self.allocator.search_rows) as search:
            return self.allocator.evaluate(wanted, rows_of(self.cluster)).tolist(), len(search.call_args.args[2])


def three_nodes() -> CountingScene:
    cluster = a_cluster([a_node(name) for name in ("n1", "n2", "n3")])
    return CountingScene(
        with_objects(cluster, a_device_class(), *(a_slice(n, "d", on=n, pool=n) for n in ("n1", "n2")))
    )


def test_equal_claims_share_cached_results() -> None:
    scene = three_nodes()
    assert scene.results("one") == ([FITS, FITS, NO_DEVICES], 3)
    assert scene.results("other") == ([FITS, FITS, NO_DEVICES], 0)


def test_an_allocation_invalidates_only_the_nodes_of_its_pool() -> None:
    scene = three_nodes()
    scene.results()
    held = a_device_claim("held", allocation=an_allocation(a_result("d", pool="n2")))
    with_objects(scene.cluster, held)
    assert scene.results() == ([FITS, NO_DEVICES, NO_DEVICES], 1)
    with_objects(scene.cluster, a_device_claim("held"))
    assert scene.results() == ([FITS, FITS, NO_DEVICES], 1)


def test_a_new_slice_invalidates_its_nodes() -> None:
    scene = three_nodes()
    scene.results()
    scene.cluster.objects.put(RESOURCE_SLICE, a_slice("n3", "d", on="n3", pool="n3"))
    assert scene.results() == ([FITS, FITS, FITS], 1)
    scene.cluster.objects.put(RESOURCE_SLICE, a_slice("all", "d", all_nodes=True, pool="all"))
    assert scene.results() == ([FITS, FITS, FITS], 3)


def test_a_new_or_replaced_node_is_evaluated_alone() -> None:
    scene = three_nodes()
    scene.results()
    scene.cluster.set_node(a_node("n4"))
    assert scene.results() == ([FITS, FITS, NO_DEVICES, NO_DEVICES], 1)
    scene.cluster.remove_node("n1")
    scene.cluster.set_node(a_node("n5"))
    assert scene.results() == ([NO_DEVICES, FITS, NO_DEVICES, NO_DEVICES], 1)


def test_another_class_has_all_nodes_evaluated_again() -> None:
    scene = three_nodes()
    scene.results()
    with_objects(scene.cluster, a_device_class(cel=["false"]))
    assert scene.results() == ([NO_DEVICES] * 3, 3)


# -- totals -----------------------------------------------------------------------------------------------------------


def test_devices_of_a_class_are_counted_wherever_they_can_be_used() -> None:
    cluster = with_objects(
        a_cluster(),
        a_slice("own", "d1", "d2", on="n1", pool="own"),
        a_slice("all", "d", all_nodes=True, pool="all"),
        a_slice("zone", "d", node_selector=ZONE_A, pool="zone"),
        a_slice(
            "each", Device(name="d", node_name="n1"), Device(name="e"), per_device_node_selection=True, pool="each"
        ),
        a_slice("nic", "d", on="n1", pool="nic", driver="nic.example.com"),
    )
    with_objects(cluster, a_device_claim(allocation=an_allocation(a_result("d1", pool="own"))))
    allocator = started(Allocator, a_handle(cluster))
    gpu = a_device_class(cel=[f'device.driver == "{DRIVER}"'])
    assert allocator.count_devices(gpu, a_node("n1")) == (4, 1)
    assert allocator.count_devices(gpu, a_node("n2", labels={"zone": "a"})) == (2, 0)


def test_nothing_is_counted_where_a_selector_fails(caplog: pytest.LogCaptureFixture) -> None:
    allocator = AllocatorDriver([a_slice("own", "d", on="n1")]).allocator
    assert allocator.count_devices(a_device_class(cel=['device.attributes["x"].y']), a_node("n1")) == (0, 0)
    assert "devices of node n1 are not counted: class gpu: selector #0" in caplog.text


def test_the_limit_of_the_mode_all_is_checked_on_each_node() -> None:
    allocator = AllocatorDriver([GPU, many(40), a_slice("few", "a", on="n2", pool="few")]).allocator
    wanted = allocator.requests_of([a_claim(an_exact(allocation_mode=ALL))])
    assert allocator.allocate(a_node("n2"), wanted)
    with pytest.raises(AllocationError, match="exceeds the claim limit"):
        allocator.allocate(NODE, wanted)
