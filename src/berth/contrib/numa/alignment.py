"""Simulates the admission of pods by the kubelet's topology manager. Source of the rules: k8s pkg/kubelet/cm.

A request is *aligned* if the kubelet must take it from particular NUMA zones. Devices are always aligned. Whole CPUs,
memory and huge pages are aligned only in a Guaranteed pod without pod-level resources. The kubelet's
``topologyManagerScope`` decides whether its policy applies to the whole pod or to each container:

- With ``single-numa-node``, one zone must have all aligned requests free.
- With ``restricted``, every aligned request must need the same number of zones, and fit into the same zones. For
  example, with zones of 4 GPUs and 16 CPUs, a pod with 6 GPUs and 24 CPUs can pass. A pod with 6 GPUs and 10 CPUs never
  passes, because its GPUs need two zones and its CPUs one.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import accumulate, combinations
from math import prod
from operator import add
from typing import Final, NamedTuple

from berth.contrib.numa.needs import Needs
from berth.contrib.numa.reports import SINGLE, Machine, Table, is_memory

_CACHED: Final = 8192  # nodes and pods are much alike, so few distinct inputs occur
_MOST_STAGES: Final = 64  # sets of pods that may be admitted first: those of six different pods, or of 63 equal ones


class Step(NamedTuple):
    """The requests that the kubelet aligns together: those of one container, or of a whole pod.

    *amounts* has the order of `Machine.resources`. *ends* marks an init container that is not a sidecar.
    """

    amounts: tuple[int, ...]
    ends: bool = False


Steps = tuple[Step, ...]
Pods = tuple[Steps, ...]


@lru_cache(maxsize=_CACHED)
def steps_of(needs: Needs, machine: Machine) -> Steps:
    """Return the steps in which a kubelet admits a pod. There are none if it aligns nothing of the pod."""
    steps = [
        Step(tuple(dict(each.aligned).get(name, 0) for name in machine.resources), each.ends)
        for each in needs.containers
    ]
    if machine.is_by_pod:
        kept = peak = (0,) * len(machine.resources)
        for step in steps:
            running = tuple(map(add, kept, step.amounts, strict=False))
            peak = tuple(map(max, peak, running, strict=False))
            kept = kept if step.ends else running
        steps = [Step(peak)]
    return tuple(step for step in steps if any(step.amounts))


@lru_cache(maxsize=_CACHED)
def admitted(machine: Machine, free: Table, steps: Steps) -> Table | None:
    """Return what is surely free once a pod is admitted, or None if the kubelet rejects the pod.

    A request that spans zones leaves nothing sure in them, because a device plugin may split it in any way.
    """
    left = [list(row) for row in free]
    reusable = [[0] * len(row) for row in free]
    spanned = set[tuple[int, int]]()
    for step in steps:
        asked = [(index, amount) for index, amount in enumerate(step.amounts) if amount]
        zones = _zones_for(machine, asked, left, reusable)
        if zones is None:
            return None
        for index, amount in asked:
            order = zones
            if len(zones) > 1:
                spanned.update((index, zone) for zone in zones)
                if machine.resources[index] == "cpu":
                    order = _packed(
                        zones, list(map(add, left[index], reusable[index], strict=False)), machine.sizes[index]
                    )
            taken = _take(amount, order, reusable[index])
            taken += _take(amount - taken.total(), order, left[index])
            if step.ends:
                for zone in taken:
                    reusable[index][zone] += taken[zone]
    for index, zone in spanned:
        left[index][zone] = 0
    return tuple(map(tuple, left))


def _zones_for(
    machine: Machine, asked: Sequence[tuple[int, int]], left: list[list[int]], reusable: list[list[int]]
) -> Sequence[int] | None:
    """Return the first set of NUMA zones that fits *asked* and has the minimal size for every resource, or None."""
    (width, *others) = {_width(machine.sizes[index], amount) for index, amount in asked}
    if others or not width or (machine.policy == SINGLE and width > 1):
        return None
    # The CPUs and devices of an init container tie the later containers to its zones.
    tied = {
        zone
        for index, _ in asked
        for zone, amount in enumerate(reusable[index])
        if amount and not is_memory(machine.resources[index])
    }
    for zones in _sets(len(left[0]), width):
        if tied.issubset(zones) and all(
            sum(left[i][z] + reusable[i][z] for z in zones) >= amount for i, amount in asked
        ):
            return zones
    return None


def uneven_widths(machine: Machine, steps: Steps) -> dict[str, int]:
    """Return the number of zones that each resource needs, for the first step in which these numbers differ."""
    for step in steps:
        rows = zip(machine.resources, machine.sizes, step.amounts, strict=True)
        widths = {name: _width(sizes, amount) for name, sizes, amount in rows if amount}
        if len(set(widths.values())) > 1 and all(widths.values()):
            return widths
    return {}


def _width(sizes: Iterable[int], amount: int) -> int:
    return next((count for count, total in enumerate(accumulate(sorted(sizes, reverse=True)), 1) if total >= amount), 0)


@lru_cache(maxsize=256)  # enough for all numbers of zones
def _sets(count: int, width: int) -> list[tuple[int, ...]]:
    """Return the sets of *width* zones, in the order of their bit masks."""
    return sorted(combinations(range(count), width), key=lambda zones: zones[::-1])


def _packed(zones: Sequence[int], free: Sequence[int], sizes: Sequence[int]) -> Sequence[int]:
    """Return zones in the order in which the CPU manager fills them: the idle ones, then the fullest."""
    return sorted(zones, key=lambda zone: (free[zone] < sizes[zone], free[zone]))


def _take(amount: int, zones: Iterable[int], pool: list[int]) -> Counter[int]:
    taken = Counter[int]()
    for zone in zones:
        taken[zone] = min(amount - taken.total(), pool[zone])
        pool[zone] -= taken[zone]
    return taken


@lru_cache(maxsize=_CACHED)
def fits(machine: Machine, free: Table, freed: frozenset[Table], late: Pods, transient: Pods, pod: Steps) -> bool:
    """Return whether the kubelet admits *pod* in every admission order, without rejecting another pod as a result.

    Args:
        machine: the node's NUMA layout and policy.
        free: the free amounts in the node's NodeResourceTopology report.
        freed: the alternatives for what pods have released in each zone since the report. One of them is true.
        late: the pods on the node that the report does not include yet.
        transient: the pods that were both added and removed since the report.
        pod: the new pod.
    """
    if prod(count + 1 for count in Counter((*late, pod)).values()) <= _MOST_STAGES:
        if not any(_may_reject(machine, free, each, late, transient, (pod,)) for each in freed):
            return True
        if not any(_may_reject(machine, free, each, late, transient, ()) for each in freed):
            return False
    # There are too many orders, or a late pod may be rejected anyway. So charge each late pod to every zone.
    rows = enumerate(free)
    taken = tuple((-sum(step.amounts[i] for steps in late for step in steps),) * len(row) for i, row in rows)
    return all(admitted(machine, _plus(_plus(free, each), taken), pod) for each in freed)


def _may_reject(machine: Machine, free: Table, freed: Table, late: Pods, transient: Pods, new: Pods) -> bool:
    """Return whether the kubelet rejects a pod in at least one admission order. `fits` describes the arguments.

    A *late* pod may have been admitted before *freed* was released, and while the *transient* pods were running. The
    *new* pods are admitted after the release.
    """
    unseen: list[tuple[Table, Pods, Pods, Table]] = [(free, late, transient, freed)]
    seen = set(unseen)
    while unseen:
        left, waiting, passing, coming = unseen.pop()
        nexts = set[tuple[Table, Pods, Pods, Table]]()
        if coming:
            nexts.add((_plus(left, coming), tuple(sorted(waiting + new)), (), ()))
        if coming and waiting:  # pods leave one by one; the lower zones may have been freed last
            zone = max((zone for row in coming for zone, amount in enumerate(row) if amount), default=0)
            rest = tuple((*row[:zone], *(0,) * (len(row) - zone)) for row in coming)
            nexts.add((_plus(left, minus(coming, rest)), waiting, passing, rest))
        for index, each in enumerate(passing):
            if after := admitted(machine, left, each):
                nexts.add((after, waiting, passing[:index] + passing[index + 1 :], _plus(coming, minus(left, after))))
        for index in map(waiting.index, set(waiting)):
            if after := admitted(machine, left, waiting[index]):
                nexts.add((after, waiting[:index] + waiting[index + 1 :], passing, coming))
            elif not coming:
                return True
        unseen += nexts - seen
        seen |= nexts
    return False


def minus(one: Table, other: Table) -> Table:
    return tuple(tuple(a - b for a, b in zip(*rows, strict=True)) for rows in zip(one, other, strict=True))


def _plus(one: Table, other: Table) -> Table:
    """Return the sum of two tables, with no amount below 0."""
    return tuple(tuple(max(a + b, 0) for a, b in zip(*rows, strict=True)) for rows in zip(one, other, strict=True))
