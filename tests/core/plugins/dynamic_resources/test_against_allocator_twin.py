"""The allocator answers at every moment what its plain twin answers.

The allocator keeps what it learns as slices, rules, nodes and claims come, change and go; the twin looks at everything
anew.
"""

from itertools import chain
from typing import Any

import pytest
from hypothesis import example, given, settings
from testkit.builders.objects import a_cluster, a_handle, started
from testkit.effort import cases
from testkit.generators.device_clusters import SELECTORS, DeviceMaker, seeds
from testkit.twins.allocator_twin import FaultError, NodeFaultError, Twin

from berth.api.dra import AllocationResult, ResourceClaim
from berth.api.node import Node
from berth.core.cluster.cache import Cluster
from berth.core.cluster.stores.kinds import DEVICE_CLASS, DEVICE_TAINT_RULE, RESOURCE_SLICE
from berth.core.plugins.dynamic_resources.allocator import INVALID_POOLS, NO_DEVICES, Allocator
from berth.core.plugins.dynamic_resources.allocator_types import AllocationError, InvalidPoolsError

FAULT = "no decision"
NODE_FAULT = "the node is at fault"
VERDICTS = {NO_DEVICES: "does not fit", INVALID_POOLS: NODE_FAULT}


class Both:
    """The allocator and all that it keeps, beside the twin."""

    def __init__(self, cluster: Cluster, minor: str) -> None:
        self.cluster = cluster
        self.held: dict[str, ResourceClaim] = {}
        self.handle = a_handle(cluster, minor=minor)
        self.allocator = started(Allocator, self.handle)

    def hold(self, claim: ResourceClaim) -> None:
        before = self.held.get(claim.key)
        self.cluster.device_claims.feed.publish(before, claim)
        self.held[claim.key] = claim

    def release(self, key: str) -> None:
        self.cluster.device_claims.feed.publish(self.held.pop(key), None)

    def answer(self, node: Node, claims: list[ResourceClaim]) -> Any:
        try:
            return tuple(map(plainly, self.allocator.allocate(node, self.allocator.requests_of(claims))))
        except InvalidPoolsError:
            return NODE_FAULT
        except AllocationError:
            return FAULT

    def verdict(self, node: Node, claims: list[ResourceClaim]) -> str:
        rows = self.cluster.table.live_rows()
        rows = rows[[self.cluster.table.name(row) == node.metadata.name for row in rows.tolist()]]
        try:
            return VERDICTS.get(self.allocator.evaluate(self.allocator.requests_of(claims), rows).item(0), "fits")
        except AllocationError:
            return FAULT

    def twin_answer(self, node: Node, claims: list[ResourceClaim]) -> Any:
        objects = self.cluster.objects
        twin = Twin(
            slices=list(objects.list(RESOURCE_SLICE)),
            classes={each.metadata.name: each for each in objects.list(DEVICE_CLASS)},
            rules=list(objects.list(DEVICE_TAINT_RULE)),
            allocated=list(self.held.values()),
            selectors=SELECTORS,
            node=node,
            behaviours=self.handle.behaviours,
            knows_lists=self.handle.gates.enabled("DRAListTypeAttributes"),
            knows_skipped_operations=self.handle.gates.enabled("DRAOptionalNodeOperations"),
        )
        try:
            picks = twin.give(claims)
        except FaultError:
            return FAULT
        except NodeFaultError:
            return NODE_FAULT
        if picks is None:
            return ()
        by_claim = [[pick for pick in picks if pick.claim == number] for number in range(len(claims))]
        return tuple([(pick.full_name, pick.place.id) for pick in mine] for mine in by_claim)


def plainly(result: AllocationResult) -> list[tuple[str, str]]:
    return [(each.request, f"{each.driver}/{each.pool}/{each.device}") for each in result.devices.results]


@pytest.mark.parametrize("minor", ["1.37", "1.38"])
@given(seed=seeds)
@example(seed=5529192)  # a selector fails in one pool, and a later pool is invalid
@settings(max_examples=cases(100), deadline=None)
def test_the_first_solution_is_found_wherever_there_is_one(minor: str, seed: int) -> None:
    maker = DeviceMaker(seed, has_lists=minor == "1.38")
    cluster = a_cluster()
    maker.fill(cluster)
    both = Both(cluster, minor)
    claims = maker.asking()
    for _ in chain((None,), maker.changes(cluster)):
        both.hold(maker.held(cluster))
        for row in cluster.table.live_rows().tolist():
            node = cluster.table.node(row)
            expected = both.twin_answer(node, claims)
            assert both.answer(node, claims) == expected
            short = expected if isinstance(expected, str) else "fits" if expected else "does not fit"
            assert both.verdict(node, claims) == short
        if len(both.held) > 2:
            both.release(next(iter(both.held)))
