"""ResourceClaims with assumed allocations, and their feed."""

import pytest
from testkit.builders.devices import a_device_claim, a_result, an_allocation

from berth.api.affinity import NodeSelector
from berth.api.dra import ResourceClaim
from berth.core.cluster.stores.device_claims import DeviceClaims
from berth.core.cluster.stores.kinds import RESOURCE_CLAIM
from berth.core.cluster.stores.objects import Objects
from berth.testing.builders import a_pod, a_term

SHOWN = a_device_claim("claim")
PENDING = a_device_claim("claim", allocation=an_allocation(a_result("gpu-0")))
WRITTEN = a_device_claim("claim", version="2", allocation=an_allocation(a_result("gpu-0")))
UID = SHOWN.metadata.uid


class Follower:
    """Keeps the changes that it heard of."""

    def __init__(self, claims: DeviceClaims) -> None:
        self.heard: list[tuple[ResourceClaim | None, ResourceClaim | None]] = []
        claims.feed.follow(lambda old, new: self.heard.append((old, new)))


def seen(*claims: ResourceClaim) -> tuple[Objects, DeviceClaims]:
    objects = Objects()
    own = DeviceClaims(objects)
    for claim in claims:
        objects.put(RESOURCE_CLAIM, claim)
    return objects, own


def test_an_assumed_allocation_counts_until_it_is_forgotten() -> None:
    _, claims = seen(SHOWN)
    claims.assume_allocation(PENDING)
    assert claims.pending_allocation(UID) is PENDING
    assert claims.get("claim", "default") is SHOWN
    assert claims.forget_allocation(UID)
    assert claims.pending_allocation(UID) is None
    assert not claims.forget_allocation(UID)


def test_a_shared_assumed_allocation_ends_with_its_last_pod() -> None:
    _, claims = seen(SHOWN)
    claims.assume_allocation(PENDING)
    claims.assume_allocation(PENDING)
    assert not claims.forget_allocation(UID)
    assert claims.pending_allocation(UID) is PENDING
    assert claims.forget_allocation(UID)


def test_a_written_allocation_ends_the_assumption_for_all_pods() -> None:
    _, claims = seen(SHOWN)
    claims.assume_allocation(PENDING)
    claims.assume_allocation(PENDING)
    assert claims.forget_allocation(UID, for_all=True)
    assert claims.pending_allocation(UID) is None


def test_handlers_see_each_change_of_a_claim() -> None:
    objects, claims = seen(SHOWN)
    follower = Follower(claims)
    claims.assume_allocation(PENDING)
    claims.assumed.assume(WRITTEN)
    claims.forget_allocation(UID, for_all=True)
    objects.put(RESOURCE_CLAIM, WRITTEN)
    objects.remove(RESOURCE_CLAIM, "claim", "default")
    expected = [(None, SHOWN), (SHOWN, PENDING), (PENDING, WRITTEN), (WRITTEN, None)]
    assert follower.heard == expected


def test_a_late_handler_receives_assumed_allocations_and_claims_once_each() -> None:
    other = a_device_claim("other")
    _, claims = seen(SHOWN, other)
    claims.assume_allocation(PENDING)
    assert Follower(claims).heard == [(None, PENDING), (None, other)]


def test_an_assumed_allocation_outlives_its_claim() -> None:
    objects, claims = seen(SHOWN)
    claims.assume_allocation(PENDING)
    follower = Follower(claims)
    objects.remove(RESOURCE_CLAIM, "claim", "default")
    assert follower.heard == [(None, PENDING)]
    claims.forget_allocation(UID)
    assert follower.heard[1:] == [(PENDING, None)]


def test_an_assumed_allocation_does_not_pass_on_to_a_new_claim_of_the_same_name() -> None:
    objects, claims = seen(SHOWN)
    claims.assume_allocation(PENDING)
    follower = Follower(claims)
    new = a_device_claim("claim", uid="another", version="3")
    objects.put(RESOURCE_CLAIM, new)
    claims.forget_allocation(UID)
    assert follower.heard == [(None, PENDING), (None, new), (PENDING, None)]


def test_the_claim_that_was_made_for_the_extended_resources_of_a_pod_is_found_while_it_exists() -> None:
    pod = a_pod("web")
    other = a_pod("other")
    extended = a_device_claim("extended", owner=pod, extended=True)
    plain = a_device_claim("plain", owner=other)
    objects, claims = seen(extended, plain)
    assert (claims.extended_claim_of(pod.uid), claims.extended_claim_of(other.uid)) == (extended, None)
    objects.remove(RESOURCE_CLAIM, "extended", "default")
    assert claims.extended_claim_of(pod.uid) is None


def test_of_two_extended_claims_of_a_pod_the_later_is_found_and_either_may_go_first() -> None:
    pod = a_pod("web")
    first, second = (a_device_claim(name, owner=pod, extended=True) for name in ("first", "second"))
    objects, claims = seen(first, second)
    assert claims.extended_claim_of(pod.uid) is second
    objects.remove(RESOURCE_CLAIM, "first", "default")
    assert claims.extended_claim_of(pod.uid) is second
    objects.remove(RESOURCE_CLAIM, "second", "default")
    assert claims.extended_claim_of(pod.uid) is None


def test_a_written_claim_counts_unless_the_watch_shows_a_later_version() -> None:
    objects, claims = seen(SHOWN)
    assert claims.assume_written(WRITTEN)
    assert claims.get("claim", "default") is WRITTEN
    objects.put(RESOURCE_CLAIM, later := a_device_claim("claim", version="3"))
    assert claims.assume_written(WRITTEN)
    assert claims.get("claim", "default") is later


def test_a_created_claim_counts_only_after_the_watch_shows_it() -> None:
    _, claims = seen()
    assert not claims.assume_written(WRITTEN)
    assert claims.get("claim", "default") is None


RUNNING = a_pod("running")
DELETED = a_pod("deleted")
ON_N1 = NodeSelector(node_selector_terms=(a_term(fields=[("metadata.name", "In", ["n1"])]),))
ON_NODE = an_allocation(a_result("gpu-0"), node_selector=ON_N1)


@pytest.mark.parametrize(
    ("consumers", "nodes"),
    [
        pytest.param([DELETED], {"n1"}, id="its only pod is gone"),
        pytest.param([DELETED, RUNNING], set(), id="another pod still uses it"),
    ],
)
def test_a_claim_is_about_to_free_its_devices_once_all_its_pods_are_gone(consumers, nodes) -> None:
    _, claims = seen(a_device_claim(allocation=ON_NODE, reserved_for=consumers))
    assert claims.nodes_of_abandoned({RUNNING.uid: RUNNING}.get) == nodes


@pytest.mark.parametrize(
    ("collided", "nodes"),
    [
        pytest.param([], {"n1"}, id="its binding has failed"),
        pytest.param([UID], set(), id="another claim has the same devices"),
    ],
)
def test_an_unwanted_allocation_is_about_to_free_its_devices_unless_it_has_collided(collided, nodes) -> None:
    _, claims = seen(claim := a_device_claim(allocation=ON_NODE))
    claims.unwanted[UID] = claim
    claims.collided.update(collided)
    assert claims.nodes_of_abandoned({}.get) == nodes
