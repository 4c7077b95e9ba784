"""The rules for a cluster at rest: who must not wait any longer."""

from collections.abc import Iterator, Sequence
from typing import Final

from testkit.stories.judge.room import Waiting, could_start, is_surely_due, waiting_units
from testkit.stories.judge.snapshot import Pod, Snapshot, names, total
from testkit.stories.judge.units import ORDERS, Order, Unit, fits, owned_in, units_of
from testkit.stories.judge.violation import Violation

_WITH_QUOTAS: Final = "volcano"  # the profile that has CapacityScheduling
_FOREIGN: Final = "default-scheduler"


def judge_reported_use(snapshot: Snapshot) -> Iterator[Violation]:
    for queue in snapshot.queues.values():
        used = total(snapshot.below(queue, snapshot.bound))
        if queue.reported != used:
            yield Violation("Q8", f"{queue.name} reports {dict(queue.reported)}, but its pods use {dict(used)}")


def judge_waiting(snapshot: Snapshot, promised: Sequence[Pod]) -> Iterator[Violation]:
    """Judge the waiting units. No object says how much room is *promised* to a pod, so that excuses all others."""
    for unit in waiting_units(snapshot):
        first = unit.first
        if first.scheduler == _FOREIGN or any(not _is_of(unit, pod) for pod in promised):
            continue
        if could_start(snapshot, unit):
            yield Violation("Q4", f"{names(unit.pods)} waits, and fits")
        elif not _may_preempt(unit):
            continue
        elif rule := _unused_reclaim(snapshot, unit):
            yield Violation(rule, f"{names(unit.pods)} is due, and waits for room that others borrow")
        elif all(could_start(snapshot, unit, _less_important(snapshot, unit, order)) for order in ORDERS):
            yield Violation("priority", f"{names(unit.pods)} waits for less important pods of its queue")


def _is_of(unit: Waiting, pod: Pod) -> bool:
    return pod is unit.first or (pod.group is not None and pod.group is unit.first.group)


def _may_preempt(unit: Waiting) -> bool:
    return bool(unit.first.queue) and unit.first.scheduler == _WITH_QUOTAS


def _unused_reclaim(snapshot: Snapshot, unit: Waiting) -> str:
    """Return the name of the rule by which a unit could reclaim, or an empty one."""
    if all(_could_reclaim(snapshot, unit, order, swaps=False) for order in ORDERS):
        parents = snapshot.path(unit.first.queue)[1:]
        is_within_parents = all(
            fits(unit.demand, total(snapshot.below(it, snapshot.bound)), it.limit) for it in parents
        )
        return "Q3" if is_within_parents else "Q3 parent"
    return "Q3 equal pods" if all(_could_reclaim(snapshot, unit, order, swaps=True) for order in ORDERS) else ""


def _could_reclaim(snapshot: Snapshot, unit: Waiting, order: Order, *, swaps: bool) -> bool:
    units = units_of([pod for pod in snapshot.running if pod.queue], order)
    borrowed = []
    for giver in dict.fromkeys(each.pods[0].queue for each in units if each.pods[0].queue != unit.first.queue):
        mine, theirs = snapshot.branches(unit.first.queue, giver)
        if is_surely_due(snapshot, unit, mine):
            owned = owned_in(snapshot, theirs, units)
            borrowed += [each for each in units if each.pods[0].queue == giver and each not in owned]
    choices = [borrowed]
    if swaps and len(unit.pods) == 1:
        choices += [_swapped(borrowed, units, node) for node in snapshot.nodes]
    return any(could_start(snapshot, unit, [pod for each in choice for pod in each.pods]) for choice in choices)


def _swapped(borrowed: Sequence[Unit], units: Sequence[Unit], node: str) -> list[Unit]:
    """Return the *borrowed* units, with equal owned pods on a node in place of those elsewhere."""

    def kind(unit: Unit) -> object:
        pod = unit.pods[0]
        is_single = unit.minimum is not None or pod.group is None or len(pod.group.members) == 1
        return (pod.queue, pod.priority, pod.is_preemptable, pod.demand) if is_single else unit

    offered = [unit for unit in units if unit not in borrowed and unit.pods[0].node == node]
    chosen = []
    for unit in borrowed:
        may_stay = unit.pods[0].node != node and unit.minimum not in borrowed
        equal = next((each for each in offered if may_stay and kind(each) == kind(unit) and each not in chosen), unit)
        chosen.append(equal)
    return chosen


def _less_important(snapshot: Snapshot, unit: Waiting, order: Order) -> list[Pod]:
    """Return the pods of its own queue that a unit may evict. Owned ones must ask for all in which it borrows."""
    first = unit.first
    units = units_of([pod for pod in snapshot.running if pod.queue], order)
    victims = [each for each in units if each.pods[0].queue == first.queue and each.pods[0].priority < first.priority]
    for level in snapshot.path(first.queue):
        if level.guarantee and not is_surely_due(snapshot, unit, level):
            wanted = total(snapshot.below(level, snapshot.running)) + unit.demand
            exceeded = {name for name, most in level.guarantee.items() if unit.demand[name] and wanted[name] > most}
            is_named = any(total(unit.pods)[name] for name in exceeded)
            owned = owned_in(snapshot, level, units)
            victims = [it for it in victims if it not in owned or (is_named and exceeded <= it.demand.keys())]
    spared = {each.minimum for each in units if each not in victims}
    return [pod for each in victims if each not in spared for pod in each.pods]
