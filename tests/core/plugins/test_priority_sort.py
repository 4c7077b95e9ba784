"""The plugin PrioritySort."""

from collections.abc import Mapping

import pytest
from testkit.builders.objects import a_cluster

from berth.core.plugins.priority_sort import PrioritySort
from berth.testing.builders import a_pod

ORDERS: Mapping[str, tuple[tuple[int | None, float], tuple[int | None, float], bool]] = {
    "lower priority goes later": ((10, 1.0), (100, 2.0), False),
    "higher priority goes first, even if queued later": ((100, 2.0), (10, 1.0), True),
    "of equal priorities the earlier goes first": ((100, 1.0), (100, 2.0), True),
    "of equal priorities the later goes later": ((100, 2.0), (100, 1.0), False),
    "equal in both, neither goes first": ((7, 1.0), (7, 1.0), False),
    "no priority is priority 0": ((None, 1.0), (0, 1.0), False),
    "a negative priority goes after none": ((None, 2.0), (-1, 1.0), True),
}


@pytest.mark.parametrize(("one", "other", "first"), ORDERS.values(), ids=ORDERS.keys())
def test_priority_sort(one: tuple[int | None, float], other: tuple[int | None, float], first: bool) -> None:
    info = a_cluster().info
    keys = [PrioritySort().sort_key(info(a_pod(priority=priority)), queued_s) for priority, queued_s in (one, other)]
    assert (keys[0] < keys[1]) is first
