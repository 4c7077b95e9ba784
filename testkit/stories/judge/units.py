"""Divides running pods into units, and finds the units that a guarantee covers. The other units are borrowing.

A job's minimum is one unit, and so is each further segment or member, and each pod without a group. A segment that its
pods declare stays one unit when their PodGroup is deleted.

The rules leave open which of two pods is the older one, if their timestamps are equal or disagree. So a verdict must be
true in each of the `ORDERS`.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from testkit.stories.judge.snapshot import GPU, MODEL, Amounts, Group, Pod, Queue, Snapshot, total

Order = Callable[[Pod], Any]
"""The sort key of pods. The first gets the guarantee first."""


ORDERS: Final[Sequence[Order]] = (
    lambda pod: (pod.is_preemptable, -pod.priority, pod.scheduled, pod.created, pod.name),
    lambda pod: (-pod.priority, pod.is_preemptable, pod.created, pod.scheduled, pod.name),
)


@dataclass(eq=False)
class Unit:
    """Running pods that are covered or borrowing together. A further member knows the unit of its job's *minimum*."""

    pods: list[Pod]
    minimum: Unit | None = None

    @property
    def demand(self) -> Amounts:
        return total(self.pods)


def pods_of(units: Iterable[Unit]) -> list[Pod]:
    return [pod for unit in units for pod in unit.pods]


def is_named(demand: Amounts, guarantee: Mapping[str, int]) -> bool:
    return any(demand[resource] for resource in guarantee)


def fits(demand: Amounts, used: Amounts, bound: Mapping[str, int]) -> bool:
    """Say whether *demand* fits on top of *used*, in each resource that it asks for and that *bound* names."""
    return all(used[resource] + demand[resource] <= most for resource, most in bound.items() if demand[resource])


def is_covered(demand: Amounts, used: Amounts, guarantee: Mapping[str, int]) -> bool:
    return is_named(demand, guarantee) and fits(demand, used, guarantee)


def is_within(used: Amounts, guarantee: Mapping[str, int]) -> bool:
    return all(used[resource] <= most for resource, most in guarantee.items())


def minimum_of(group: Group, pods: Iterable[Pod], order: Order) -> list[Pod]:
    """Return the first members of each task that has a minimum, and then the first of any."""
    lacking = Counter(group.tasks)
    of_tasks = []
    others = []
    for pod in sorted(pods, key=order):
        lacking[pod.task] -= 1
        (of_tasks if lacking[pod.task] >= 0 else others).append(pod)
    return sorted([*of_tasks, *others][: group.minimum], key=order)


def running_minimum(group: Group, pods: Sequence[Pod], order: Order) -> list[Pod]:
    """Return the minimum with whole segments, and with the members that `minResources` covers. Executors are spare."""
    by_segment = minimum_of(group, pods, lambda pod: min(map(order, with_segments([pod], pods))))
    needed = with_segments(by_segment, pods)
    for pod in sorted(pods, key=lambda pod: (pod.demand[GPU], order(pod))) if group.min_resources else ():
        more = [member for member in with_segments([pod], pods) if member not in needed]
        has_other_devices = pod.has_claim or (pod.demand[GPU] and not group.min_resources[GPU])
        if (
            pod.controller != "Pod"
            and not has_other_devices
            and is_covered(total(more), total(needed), _plain(group.min_resources))
        ):
            needed += more
    return sorted(needed, key=order)


def _plain(amounts: Amounts) -> Mapping[str, int]:
    return {name: amount for name, amount in amounts.items() if not name.startswith(MODEL)}


def with_segments(pods: Iterable[Pod], among: Sequence[Pod]) -> list[Pod]:
    return list(dict.fromkeys(member for pod in pods for member in (pod, *pod.segment_members) if member in among))


def units_of(pods: Sequence[Pod], order: Order) -> list[Unit]:
    """Divide running pods into units, in the order in which they get the guarantee."""
    without_group: dict[object, list[Pod]] = {}
    for pod in (pod for pod in pods if pod.group is None):
        key = (pod.job, pod.limits.segment) if pod.limits.segment_size else pod
        without_group.setdefault(key, []).append(pod)
    units = [Unit(sorted(together, key=order)) for together in without_group.values()]
    for group in dict.fromkeys(pod.group for pod in pods if pod.group):
        members = [pod for pod in pods if pod.group is group]
        minimum = Unit(running_minimum(group, members, order))
        further = (sorted(with_segments([pod], members), key=order) for pod in members if pod not in minimum.pods)
        units += [minimum, *(Unit(list(together), minimum) for together in dict.fromkeys(map(tuple, further)))]

    def place(unit: Unit) -> Any:
        own = max(order(each.pods[0]) for each in (unit, unit.minimum or unit))
        is_elastic = unit.minimum is not None or any(each.minimum is unit for each in units)
        has_devices = any("/" in name and amount for name, amount in unit.demand.items())
        return own[:2], not (is_elastic or has_devices), own, unit.minimum is not None

    return sorted(units, key=place)


def covered_in(snapshot: Snapshot, queue: Queue, units: Sequence[Unit]) -> list[Unit]:
    """Return the units that the guarantees of a queue's children cover, and those that the rest of its own covers."""
    children = (each for each in snapshot.queues.values() if each.parent == queue.name)
    covered = [unit for child in children for unit in covered_in(snapshot, child, units)]
    for unit in units:
        if unit in covered or queue not in snapshot.path(unit.pods[0].queue):
            continue
        minimum = unit.minimum
        if minimum in covered and not is_named(unit.demand, queue.guarantee):
            covered.append(unit)  # such as a submitter without a GPU, which does not certainly borrow
            continue
        may_be_covered = minimum is None or minimum in covered or not is_named(minimum.demand, queue.guarantee)
        used = total(pods_of([*covered, unit])) - unit.demand
        if may_be_covered and is_covered(unit.demand, used, queue.guarantee):
            covered += [unit] if minimum is None or minimum in covered else [minimum, unit]
    return covered
