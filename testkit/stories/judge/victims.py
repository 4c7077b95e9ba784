"""The rules for the choice of victims: a preemption does no harm that other victims would have avoided.

The manual leaves open which of several victims of one priority goes, and so do these rules.
"""

from collections.abc import Callable, Iterator, Sequence

from testkit.stories.judge.evictable import less_important, pods_of, reclaimable, running_units
from testkit.stories.judge.evictions import Preemption, may_reclaim
from testkit.stories.judge.room import Promise, Waiting, could_start, is_surely_due
from testkit.stories.judge.snapshot import Pod
from testkit.stories.judge.units import ORDERS, Order, minimum_of
from testkit.stories.judge.violation import Violation


def judge_choice(it: Preemption, unit: Waiting, promised: Sequence[Promise]) -> Iterator[Violation]:
    """Judge a preemption for a *unit* of all its takers, since a gang makes room for as many members as it can."""
    first = unit.first
    is_due = all(is_surely_due(it.before, unit, level) for level in it.before.path(first.queue))
    # A unit that would borrow has no claim to the room that other queues free.
    leaving = [pod for pod in it.leaving if is_due or (pod.queue == first.queue and pod.priority < first.priority)]

    def would_do(victims: Callable[[Order], list[Pod]]) -> bool:
        return all(could_start(it.before, unit, victims(order) + leaving, promised) for order in ORDERS)

    if would_do(lambda _: []):
        yield Violation("needless eviction", f"{it}, although there is room without them")
        return
    if any(pod.has_budget for pod in it.victims) and would_do(lambda order: _harmless(it, unit, order)):
        yield Violation("budget", f"{it}, although pods without a disruption budget would do")
    if len({pod.queue for pod in it.victims}) == 1:
        highest = max(it.victims, key=lambda pod: pod.priority)
        if would_do(lambda order: [pod for pod in _harmless(it, unit, order) if _is_below(pod, highest)]):
            yield Violation("victim priority", f"{it}, although less important pods of {highest.queue} would do")
    for group in dict.fromkeys(pod.group for pod in it.victims if pod.group):
        if len(group.running) <= group.minimum or any(pod not in it.victims for pod in group.running):
            continue
        last = list(filter(_goes_last, group.running))
        minimums = {order: minimum_of(group, group.running, order) + last for order in ORDERS}
        fewer = {order: [pod for pod in it.victims if pod not in kept] for order, kept in minimums.items()}
        if all(_stays_due(it, victims) for victims in fewer.values()) and would_do(fewer.__getitem__):
            yield Violation("spare first", f"{it}, although the minimum of {group.key} could stay")


def _stays_due(it: Preemption, victims: Sequence[Pod]) -> bool:
    """Say whether the preemptor may still take those of other queues, if only these *victims* go."""
    givers = {pod.queue for pod in victims} - {it.takers[0].queue, ""}
    return all(may_reclaim(it, giver, victims) for giver in givers)


def _is_below(pod: Pod, victim: Pod) -> bool:
    return pod.queue == victim.queue and pod.priority < victim.priority and not _goes_last(pod)


def _goes_last(pod: Pod) -> bool:
    """Say whether a pod has asked for that, or is the only one of its kind in a job, such as a driver."""
    others = [each for each in pod.group.running if each is not pod] if pod.group else []
    is_unique = all((each.task, each.demand) != (pod.task, pod.demand) for each in others)
    return not pod.is_preemptable or (bool(others) and is_unique)


def _harmless(it: Preemption, unit: Waiting, order: Order) -> list[Pod]:
    """Return the pods that a unit may evict without breaking a budget."""
    units = running_units(it.before, order)
    allowed = (*reclaimable(it.before, unit, units), *less_important(it.before, unit, units))
    return [pod for pod in pods_of(allowed) if not pod.has_budget]
