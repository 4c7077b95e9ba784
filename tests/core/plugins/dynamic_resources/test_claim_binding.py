"""DynamicResources: Reserve, Unreserve, PreBind, and the release of the claims of a group."""

import asyncio
from contextlib import suppress
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace
from testkit.builders.devices import (
    a_device_claim,
    a_device_class,
    a_pod_with,
    a_result,
    a_slice,
    an_allocation,
    an_exact,
)
from testkit.builders.groups import a_group, a_member, members_of
from testkit.drivers.device_plugin import NOW, DevicePluginDriver, a_scene, goes, shows
from testkit.drivers.group_bindings import HeldGroupBindings
from tests.core.plugins.dynamic_resources.test_plugin import ARGS, prepared

from berth.api.affinity import NodeSelector
from berth.api.dra import FINALIZER, ResourceClaim, ResourceClaimConsumerReference
from berth.api.meta import OwnerReference
from berth.api.pod import PodResourceClaim, PodResourceClaimStatus
from berth.core.cluster.jobs.group_kinds import POD_GROUP
from berth.core.cluster.stores.kinds import DEVICE_CLASS, RESOURCE_CLAIM, RESOURCE_SLICE
from berth.core.framework.handle import WriteError
from berth.core.framework.status import SKIP, SUCCESS, error
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import PatchObject
from berth.core.plugins.dynamic_resources.claims import find_claims
from berth.testing.builders import a_pod

USES = {"resource_claims": (PodResourceClaim(name="r", resource_claim_name="claim"),)}
GROUP = ResourceClaimConsumerReference(api_group="scheduling.k8s.io", resource="podgroups", name="g", uid="uid-g")
OTHER = ResourceClaimConsumerReference(resource="pods", name="other", uid="other")
DEALLOCATION = {"allocation": None, "reservedFor": None}
UNRESERVATION = {"reservedFor": [{"$patch": "delete", "uid": "uid-g"}]}


def devices_of(claim: ResourceClaim) -> list[str]:
    allocation = claim.status.allocation
    return [] if allocation is None else [result.device for result in allocation.devices.results]


def users_of(claim: ResourceClaim) -> list[str]:
    return [consumer.name for consumer in claim.status.reserved_for]


def second_pod(scene: DevicePluginDriver, pod: Any) -> DevicePluginDriver:
    """Another pod in the same cluster."""
    other = DevicePluginDriver(scene.cluster, pod=pod)
    other.plugin = scene.plugin
    return other


async def test_pre_bind_writes_finalizer_allocation_and_reservation() -> None:
    scene = a_scene(a_device_claim())
    assert scene.reserve() == SUCCESS
    assert scene.pre_bind_pre_flight() == SUCCESS
    assert await scene.pre_bind() == SUCCESS
    [(first, marked), (second, written)] = scene.done
    assert (first, marked.metadata.finalizers, marked.status.allocation) == ("finalizers", (FINALIZER,), None)
    assert (second, devices_of(written), users_of(written)) == ("status", ["gpu-0"], ["web"])
    assert written.status.allocation is not None
    assert written.status.allocation.allocation_timestamp == NOW
    assert scene.claim() is written
    assert scene.cluster.device_claims.pending_allocation(written.metadata.uid) is None


async def test_no_time_is_noted_without_the_gate() -> None:
    scene = a_scene(a_device_claim(), minor="1.36", gates={"DRADeviceBindingConditions": False})
    scene.reserve()
    assert await scene.pre_bind() == SUCCESS
    allocation = scene.claim().status.allocation
    assert allocation is not None
    assert allocation.allocation_timestamp is None


async def test_no_other_claim_gets_assumed_or_written_devices() -> None:
    scene = a_scene(a_device_claim("one"), a_device_claim("two"), a_device_claim("three"), pod=a_pod_with("one"))
    two, three = (second_pod(scene, a_pod_with(name, name=name)) for name in ("two", "three"))
    assert (scene.reserve(), two.reserve()) == (SUCCESS, SUCCESS)
    assert three.filter_reasons()["n1"] == "cannot allocate all claims"
    await scene.pre_bind()
    assert devices_of(scene.claim("one")) == ["gpu-0"]
    assert three.filter_reasons()["n1"] == "cannot allocate all claims"
    two.unreserve()
    assert three.filter_reasons()["n1"] == ""


async def test_a_claim_that_has_its_devices_only_gets_another_user() -> None:
    claim = a_device_claim(allocation=an_allocation(a_result("gpu-0"), timestamp=NOW), reserved_for=[a_pod("other")])
    scene = a_scene(claim)
    assert scene.reserve() == SUCCESS
    assert await scene.pre_bind() == SUCCESS
    assert scene.operations() == ["status"]
    assert users_of(scene.claim()) == ["other", "web"]


async def test_nothing_is_written_for_a_pod_that_may_use_its_claims_already() -> None:
    scene = a_scene(a_device_claim(allocation=an_allocation(a_result("gpu-0")), reserved_for=[a_pod("web")]))
    scene.reserve()
    assert await scene.pre_bind() == SUCCESS
    assert scene.done == []


async def test_a_claim_that_changed_meanwhile_is_written_to_as_it_is_now() -> None:
    scene = a_scene(a_device_claim(), conflicts=1)
    scene.reserve()
    scene.elsewhere = a_device_claim(metadata={"finalizers": (FINALIZER,), "labels": {"theirs": "1"}})
    assert await scene.pre_bind() == SUCCESS
    assert scene.operations() == ["finalizers", "status"]
    assert scene.done[-1][1].metadata.labels == {"theirs": "1"}


@pytest.mark.parametrize(
    ("elsewhere", "why"),
    [
        (
            a_device_claim(allocation=an_allocation(a_result("gpu-1"))),
            "claim default/claim got allocated elsewhere in the meantime",
        ),
        (
            a_device_claim(metadata={"deletion_timestamp": NOW}),
            "claim default/claim got deleted in the meantime",
        ),
        (a_device_claim(uid="another"), "claim default/claim got deleted in the meantime"),
    ],
    ids=["it has other devices", "it is going away", "it is another claim"],
)
async def test_a_conflicting_change_of_the_claim_stops_the_binding(elsewhere: ResourceClaim, why: str) -> None:
    scene = a_scene(a_device_claim(), conflicts=1, elsewhere=elsewhere)
    scene.reserve()
    assert await scene.pre_bind() == error(why)


async def test_a_claim_that_lost_its_devices_meanwhile_is_of_no_use() -> None:
    scene = a_scene(a_device_claim(allocation=an_allocation(a_result("gpu-0"))), conflicts=1)
    scene.reserve()
    scene.elsewhere = a_device_claim()
    assert await scene.pre_bind() == error("claim default/claim got deallocated elsewhere in the meantime")


async def test_retries_after_conflicts_are_limited() -> None:
    scene = a_scene(a_device_claim(), conflicts=100, elsewhere=a_device_claim(metadata={"finalizers": (FINALIZER,)}))
    scene.reserve()
    why = "add allocation and reservation to claim default/claim: the object has been modified"
    assert await scene.pre_bind() == error(why)
    assert scene.conflicts > 50


async def test_a_retry_waits_for_the_new_version() -> None:
    final = {"finalizers": (FINALIZER,)}
    scene = a_scene(a_device_claim(version="4", metadata=final), conflicts=1)
    scene.reserve()
    story = [shows(a_device_claim(version=version, metadata=final)) for version in ("4", "9")]
    assert await scene.pre_bind(*story) == SUCCESS
    assert scene.claim().metadata.resource_version == "10"
    gone = a_scene(a_device_claim(), conflicts=1)
    gone.reserve()
    assert await gone.pre_bind(goes("claim")) == error("claim default/claim got deleted in the meantime")


async def test_a_version_that_was_refused_and_is_the_latest_after_all_is_written_again() -> None:
    scene = a_scene(a_device_claim(), conflicts=1)
    scene.reserve()
    assert await scene.pre_bind() == SUCCESS
    assert scene.claim().status.allocation is not None


async def test_an_existing_allocation_is_not_changed() -> None:
    claim = a_device_claim(allocation=an_allocation(a_result("gpu-0")), reserved_for=[a_pod("other")])
    scene = a_scene(claim)
    scene.reserve()
    assert await scene.pre_bind() == SUCCESS
    assert scene.claim().status.allocation == claim.status.allocation


@pytest.mark.parametrize(
    ("refuses", "why"),
    [
        ("finalizers", "add finalizer to claim default/claim: refused"),
        ("status", "add allocation and reservation to claim default/claim: refused"),
    ],
)
async def test_a_refused_write_is_reported(refuses: str, why: str) -> None:
    scene = a_scene(a_device_claim(), refuses=refuses)
    scene.reserve()
    assert await scene.pre_bind() == error(why)


async def test_a_refused_reservation_is_reported() -> None:
    scene = a_scene(a_device_claim(allocation=an_allocation(a_result("gpu-0"))), refuses="status")
    scene.reserve()
    assert await scene.pre_bind() == error("add reservation to claim default/claim: refused")


async def test_pre_bind_without_a_writer_is_an_error() -> None:
    scene = a_scene(a_device_claim())
    scene.plugin._writer = None
    scene.reserve()
    assert await scene.pre_bind() == error("nobody writes claims here")


# -- taking back ------------------------------------------------------------------------------------------------------


async def test_unreserve_forgets_an_assumed_allocation() -> None:
    scene = a_scene(a_device_claim())
    scene.reserve()
    scene.unreserve()
    scene.unreserve()
    assert await scene.catch_up() == []
    assert scene.filter_reasons()["n1"] == ""


async def test_unreserve_removes_a_written_reservation() -> None:
    scene = a_scene(a_device_claim())
    scene.reserve()
    await scene.pre_bind()
    scene.unreserve()
    [(operation, claim)] = await scene.catch_up()
    assert (operation, claim.key) == ("release", "default/claim")
    assert devices_of(scene.claim()) == ["gpu-0"], "the claim keeps its devices until PostFilter deallocates it"


async def test_of_two_claims_only_the_one_that_was_written_is_removed() -> None:
    scene = a_scene(a_device_claim("one"), a_device_claim("two"), pod=a_pod_with("one", "two"), refuses="status of two")
    scene.reserve()
    assert await scene.pre_bind() == error("add allocation and reservation to claim default/two: refused")
    scene.unreserve()
    [(operation, claim)] = await scene.catch_up()
    assert (operation, claim.key) == ("release", "default/one")
    assert scene.cluster.device_claims.pending_allocation(scene.claim("two").metadata.uid) is None


@pytest.mark.parametrize("fault", [WriteError("timed out"), asyncio.CancelledError()], ids=["failed", "cancelled"])
@pytest.mark.parametrize("is_stored", [True, False])
async def test_the_devices_of_an_unanswered_write_stay_taken_until_the_watch_shows_it(fault, is_stored) -> None:
    scene = a_scene(a_device_claim(), a_device_claim("next", an_exact(count=2)))
    written = []

    async def update_status(_before, after):
        written.append(replace(after, metadata=replace(after.metadata, resource_version="99")))
        raise fault

    scene.update_status = update_status
    scene.reserve()
    with suppress(asyncio.CancelledError):
        await scene.pre_bind()
    scene.unreserve()
    scene.pod = a_pod_with("next")
    assert scene.filter_reasons()["n1"] == "cannot allocate all claims"
    scene.story = [shows(written[0])] * is_stored
    await scene.catch_up()
    assert scene.filter_reasons()["n1"] == "cannot allocate all claims" * is_stored
    assert scene.cluster.device_claims.pending_allocations() == []


async def test_unreserve_without_reserve_does_nothing() -> None:
    scene = a_scene(a_device_claim())
    scene.unreserve()
    scene.pre_filter()
    scene.unreserve()
    assert await scene.catch_up() == []


def test_reserve_fails_on_a_node_that_was_not_filtered() -> None:
    scene = a_scene(a_device_claim())
    scene.filter_reasons("n2")
    assert scene.plugin.reserve(scene.state, scene.info, "n2") == error("claim allocation not found for node")


# -- waiting until devices are ready ----------------------------------------------------------------------------------


def with_conditions(claim: ResourceClaim, *conditions: tuple[str, str]) -> ResourceClaim:
    """The claim after the driver has reported on its device."""
    told = prepared(*conditions)
    status = msgspec.structs.replace(claim.status, devices=told.status.devices)
    metadata = msgspec.structs.replace(claim.metadata, resource_version="20")
    return msgspec.structs.replace(claim, metadata=metadata, status=status)


def waiting_scene() -> DevicePluginDriver:
    """A claim whose device has to be made ready, and has been given to it before."""
    return a_scene(prepared(), args=ARGS)


async def test_the_pod_waits_until_its_devices_are_ready() -> None:
    scene = waiting_scene()
    scene.reserve()
    told = with_conditions(prepared(reserved_for=[scene.pod]), ("ready", "False"))
    ready = with_conditions(prepared(reserved_for=[scene.pod]), ("ready", "True"))
    ready = msgspec.structs.replace(ready, metadata=msgspec.structs.replace(ready.metadata, resource_version="21"))
    assert await scene.pre_bind(shows(told), shows(ready)) == SUCCESS
    assert scene.story == []
    note = "waiting for binding conditions for device on node n1"
    assert scene.done[-1] == ("event", ("BindingConditionsPending", "Scheduling", note))
    [wait] = scene.waits
    assert (wait.timeout_s, wait.woken) == (600, 2)
    assert [status for _, status in scene.counted] == ["success"]


async def test_devices_that_cannot_be_made_ready_stop_the_binding() -> None:
    scene = waiting_scene()
    scene.reserve()
    broken = with_conditions(prepared(reserved_for=[scene.pod]), ("broken", "True"))
    assert await scene.pre_bind(shows(broken)) == error('device binding failed: claim=claim, reason=Why, message="so"')
    assert [status for _, status in scene.counted] == ["failure"]


async def test_devices_that_are_not_ready_in_time_stop_the_binding() -> None:
    scene = waiting_scene()
    scene.reserve()
    assert await scene.pre_bind() == error("device binding timeout: claim=default/claim")
    assert [status for _, status in scene.counted] == ["timeout"]


async def test_a_claim_that_goes_while_it_is_waited_for_stops_the_binding() -> None:
    scene = waiting_scene()
    scene.reserve()
    assert await scene.pre_bind(goes("claim")) == error("claim default/claim got deleted in the meantime")
    assert [status for _, status in scene.counted] == ["error"]


def test_a_pod_without_claims_has_nothing_to_wait_for() -> None:
    scene = a_scene(pod=a_pod("plain"))
    scene.pre_filter()
    assert scene.pre_bind_pre_flight() == SKIP


def with_gang(claim: ResourceClaim, cpu: str = "0") -> HeldGroupBindings:
    world = HeldGroupBindings("DynamicResources")
    world.put(DEVICE_CLASS, a_device_class())
    world.put(RESOURCE_SLICE, a_slice("slice", "gpu", on="n1"))
    world.put(RESOURCE_CLAIM, claim)
    world.put(POD_GROUP, a_group("g", 3, resourceClaims=[{"name": "r", "resourceClaimName": "claim"}]))
    return world.add(*members_of("g", 3, cpu=cpu, spec=USES))


def out_of_reach(*consumers: ResourceClaimConsumerReference) -> ResourceClaim:
    claim = a_device_claim(allocation=an_allocation(a_result("gpu"), node_selector=NodeSelector()))
    return replace(claim, status=replace(claim.status, reserved_for=consumers))


def status_patches(world: HeldGroupBindings) -> list[Any]:
    return [each.patch.get("status") for each in world.unanswered.values() if isinstance(each, PatchObject)]


def test_members_follow_the_first_allocation_and_a_failed_write_frees_it() -> None:
    world = with_gang(a_device_claim()).run()
    assert [each.node_name for each in world.bindings] == ["n1"] * 3
    (write_id,) = world.unanswered
    world.answer(write_id, WriteResult.REFUSED)
    assert (world.run().held, world.unanswered, world.cluster.device_claims.pending_allocations()) == ([], {}, [])


def test_a_gang_that_does_not_fit_beside_its_device_writes_no_claim() -> None:
    world = with_gang(a_device_claim(), cpu="1").run()
    assert (world.held, status_patches(world), world.cluster.device_claims.pending_allocations()) == ([], [], [])


@pytest.mark.parametrize(
    ("claim", "patches", "text"),
    [
        (out_of_reach(), [{"allocation": None}], "deallocation and deletion of ResourceClaims completed"),
        (out_of_reach(GROUP), [DEALLOCATION], "deallocation of PodGroup ResourceClaim completed"),
        (out_of_reach(GROUP, OTHER), [UNRESERVATION], "ResourceClaim unreserved for PodGroup"),
        (out_of_reach(OTHER), [], "resourceclaim not available on the node"),
    ],
)
def test_an_unfit_gang_gives_up_its_claim(claim: ResourceClaim, patches: list[Any], text: str) -> None:
    world = with_gang(claim).run()
    assert status_patches(world) == patches
    assert text in world.conditions[-1].message


def test_a_gang_with_a_bound_member_keeps_its_claim() -> None:
    assert status_patches(with_gang(out_of_reach(GROUP)).add(a_member("bound", on="n1")).run()) == []


def test_a_claim_in_the_way_of_several_members_is_deallocated_once() -> None:
    world = with_gang(out_of_reach())
    world.put(POD_GROUP, a_group("g", 1))
    assert len(status_patches(world.run())) == 1


@pytest.mark.parametrize(
    ("owner", "is_on", "fault"),
    [("g", True, ""), ("h", True, "neither Pod nor PodGroup g is the owner"), ("g", False, "Pod is not owner")],
)
def test_a_generated_claim_may_belong_to_the_pod_group(owner: str, is_on: bool, fault: str) -> None:
    reference = OwnerReference(api_version="scheduling.k8s.io/v1beta1", kind="PodGroup", name=owner, controller=True)
    claim = a_device_claim()
    world = with_gang(replace(claim, metadata=replace(claim.metadata, owner_references=(reference,))))
    pod = a_member(
        "p",
        spec={"resource_claims": (PodResourceClaim(name="r", resource_claim_template_name="t"),)},
        status={"resource_claim_statuses": (PodResourceClaimStatus(name="r", resource_claim_name="claim"),)},
    )
    message = fault and f"ResourceClaim default/claim was not created for Pod default/p ({fault})"
    assert find_claims(pod, world.cluster.device_claims, of_groups=is_on)[1] == message
