"""Says which running pods a waiting unit may surely evict."""

from collections.abc import Iterable

from testkit.stories.judge.room import Waiting, is_surely_due
from testkit.stories.judge.snapshot import Pod, Snapshot, total
from testkit.stories.judge.units import Order, Unit, owned_in, units_of


def running_units(snapshot: Snapshot, order: Order) -> list[Unit]:
    return units_of([pod for pod in snapshot.running if pod.queue], order)


def pods_of(units: Iterable[Unit]) -> list[Pod]:
    return [pod for unit in units for pod in unit.pods]


def reclaimable(snapshot: Snapshot, unit: Waiting, units: list[Unit]) -> list[Unit]:
    """Return those of the running *units* that other queues borrow, and that a unit may ask back."""
    borrowed = []
    for giver in dict.fromkeys(each.pods[0].queue for each in units if each.pods[0].queue != unit.first.queue):
        mine, theirs = snapshot.branches(unit.first.queue, giver)
        if is_surely_due(snapshot, unit, mine):
            owned = owned_in(snapshot, theirs, units)
            borrowed += [each for each in units if each.pods[0].queue == giver and each not in owned]
    return borrowed


def less_important(snapshot: Snapshot, unit: Waiting, units: list[Unit]) -> list[Unit]:
    """Return the *units* of its own queue that a unit may evict. Owned ones must ask for all in which it borrows."""
    first = unit.first
    victims = [each for each in units if each.pods[0].queue == first.queue and each.pods[0].priority < first.priority]
    for level in snapshot.path(first.queue):
        if level.guarantee and not is_surely_due(snapshot, unit, level):
            wanted = total(snapshot.below(level, snapshot.running)) + unit.demand
            exceeded = {name for name, most in level.guarantee.items() if unit.demand[name] and wanted[name] > most}
            is_named = any(total(unit.pods)[name] for name in exceeded)
            owned = owned_in(snapshot, level, units)
            victims = [it for it in victims if it not in owned or (is_named and exceeded <= it.demand.keys())]
    spared = {each.minimum for each in units if each not in victims}
    return [each for each in victims if each not in spared]
