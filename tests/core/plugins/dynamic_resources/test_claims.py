"""The claims of a pod, and what may be wrong with them."""

from collections.abc import Mapping

import pytest
from testkit.builders.devices import a_device_claim, a_pod_with, a_pod_with_template

from berth.api.dra import ResourceClaim
from berth.api.pod import Pod, PodResourceClaim
from berth.core.cluster.stores.device_claims import DeviceClaims
from berth.core.cluster.stores.kinds import RESOURCE_CLAIM
from berth.core.cluster.stores.objects import Objects
from berth.core.plugins.dynamic_resources.claims import find_claims
from berth.testing.builders import a_pod


def known(*claims: ResourceClaim) -> DeviceClaims:
    objects = Objects()
    own = DeviceClaims(objects)
    for claim in claims:
        objects.put(RESOURCE_CLAIM, claim)
    return own


GOING = a_device_claim("claim", metadata={"deletion_timestamp": "2026-01-01T00:00:00Z"})
MADE = a_pod_with_template("made")
FAULTS: Mapping[str, tuple[Pod, tuple[ResourceClaim, ...], str]] = {
    "a claim that does not exist": (a_pod_with("claim"), (), 'could not find ResourceClaim "default/claim"'),
    "a claim of another namespace": (
        a_pod_with("claim"),
        (a_device_claim("claim", namespace="other"),),
        'could not find ResourceClaim "default/claim"',
    ),
    "a claim that is going away": (a_pod_with("claim"), (GOING,), 'resourceclaim "claim" is being deleted'),
    "a template of which nothing was made yet": (
        a_pod_with_template(is_made=False),
        (),
        'pod "default/web": ResourceClaim not created yet',
    ),
    "a claim that was made for no pod": (
        MADE,
        (a_device_claim("made"),),
        "ResourceClaim default/made was not created for Pod default/web (Pod is not owner)",
    ),
    "a claim that was made for another pod": (
        MADE,
        (a_device_claim("made", owner=a_pod("other")),),
        "ResourceClaim default/made was not created for Pod default/web (Pod is not owner)",
    ),
    "an entry that says nothing": (
        a_pod(spec={"resource_claims": (PodResourceClaim(name="r"),)}),
        (),
        'pod "default/web", spec.resourceClaim "r": none of the supported fields are set',
    ),
    "the first fault counts": (
        a_pod_with("claim", "missing"),
        (GOING,),
        'resourceclaim "claim" is being deleted',
    ),
}


@pytest.mark.parametrize(("pod", "claims", "fault"), FAULTS.values(), ids=FAULTS.keys())
def test_unusable_claims_give_a_reason(pod: Pod, claims: tuple[ResourceClaim, ...], fault: str) -> None:
    assert find_claims(pod, known(*claims)) == ((), fault)


def test_named_claims_keep_the_order_of_the_spec_and_may_have_any_owner() -> None:
    first = a_device_claim("first", owner=a_pod("other"))
    second = a_device_claim("second")
    assert find_claims(a_pod_with("second", "first"), known(first, second)) == ((second, first), "")


def test_a_claim_that_was_made_for_the_pod_is_its_own() -> None:
    claim = a_device_claim("made", owner=MADE)
    assert find_claims(MADE, known(claim)) == ((claim,), "")


def test_a_claim_that_turned_out_not_to_be_needed_is_left_out() -> None:
    assert find_claims(a_pod_with_template(None), known()) == ((), "")
