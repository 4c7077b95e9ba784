"""The index of allocated devices."""

import pytest
from testkit.builders.devices import DRIVER, a_device_claim, a_result, an_allocation

from berth.api.dra import ResourceClaim
from berth.core.plugins.dynamic_resources.allocated_state import AllocatedState
from berth.core.plugins.dynamic_resources.allocator_types import DeviceId, PoolId

NANO = 10**9
GPU = DeviceId(DRIVER, "pool", "gpu-0")


def state_of(claims: list[ResourceClaim]) -> AllocatedState:
    state = AllocatedState()
    for claim in claims:
        state.change(None, claim)
    return state


def having(name: str, **result: object) -> ResourceClaim:
    return a_device_claim(name, allocation=an_allocation(a_result("gpu-0", **result)))  # type: ignore[arg-type]  # fields


def test_a_device_is_taken_until_no_claim_has_it() -> None:
    assumed = having("assumed")
    written = having("written")
    state = state_of([assumed])
    state.change(None, written)
    state.change(assumed, None)
    assert GPU in state.exclusive
    state.change(written, a_device_claim("written"))
    assert GPU not in state.exclusive
    assert not state.is_allocated(GPU)


def test_admin_access_does_not_count() -> None:
    assert not state_of([having("admin", admin_access=True)]).is_allocated(GPU)


def test_each_share_of_a_device_counts_once() -> None:
    one = having("one", share_id="a", consumed_capacity={"memory": "1500m"})
    again = having("again", share_id="a", consumed_capacity={"memory": "1500m"})
    other = having("other", share_id="b", consumed_capacity={"memory": "2"})
    state = state_of([one, again, other])
    assert state.consumed[GPU] == {"memory": 7 * NANO // 2}
    assert GPU not in state.exclusive
    assert state.is_allocated(GPU)
    state.change(one, None)
    assert state.consumed[GPU] == {"memory": 7 * NANO // 2}
    state.change(again, None)
    assert state.consumed[GPU] == {"memory": 2 * NANO}
    state.change(other, None)
    assert GPU not in state.consumed
    assert not state.is_allocated(GPU)


def test_a_share_without_capacity_counts_as_allocated() -> None:
    state = state_of([having("one", share_id="a")])
    assert state.is_allocated(GPU)
    assert GPU not in state.consumed


def test_a_malformed_amount_is_logged_and_not_counted(caplog: pytest.LogCaptureFixture) -> None:
    claim = having("one", share_id="a", consumed_capacity={"memory": "much", "slots": "1"})
    state = state_of([claim])
    assert state.consumed[GPU] == {"slots": NANO}
    assert "a claim consumes capacity memory of device gpu.example.com/pool/gpu-0: want a quantity" in caplog.text
    state.change(claim, None)
    assert not state.is_allocated(GPU)


def test_the_version_of_a_pool_grows_with_its_devices_alone() -> None:
    state = AllocatedState()
    pools = [PoolId(DRIVER, "pool"), PoolId(DRIVER, "other")]
    before = state.versions(pools)
    claim = having("one")
    assert state.change(None, claim) == {PoolId(DRIVER, "pool")}
    assert state.change(claim, claim) == set()
    assert [after > earlier for earlier, after in zip(before, state.versions(pools), strict=True)] == [True, False]


@pytest.mark.parametrize("share", [{}, {"share_id": "share"}], ids=["a whole device", "a share"])
def test_pretending_to_release_a_free_device_leaves_it_free(share) -> None:
    state = AllocatedState()
    with state.pretending([a_result("gpu-0", **share)], -1):
        assert not state.is_allocated(GPU)
    assert not state.is_allocated(GPU)


def test_a_version_of_a_pool_recurs_only_while_no_device_is_allocated() -> None:
    state = AllocatedState()
    one = having("one")
    two = having("two")
    seen = [state.versions([PoolId(DRIVER, "pool")])]
    for old, new in ((None, one), (None, two), (one, None), (two, None), (None, two)):
        state.change(old, new)
        seen.append(state.versions([PoolId(DRIVER, "pool")]))
    assert [seen.index(each) for each in seen] == [0, 1, 2, 3, 0, 5]
