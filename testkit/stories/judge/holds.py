"""The rules for holds: they keep out the pods without a right to what is held, and no others."""

from collections.abc import Iterator, Mapping
from datetime import UTC, datetime

from testkit.stories.judge.evictable import reclaimable, running_units
from testkit.stories.judge.promises import Hold, Promises, placed_ahead
from testkit.stories.judge.room import Waiting, could_start
from testkit.stories.judge.snapshot import Amounts, Pod, Snapshot, names, total
from testkit.stories.judge.units import ORDERS, fits, is_covered
from testkit.stories.judge.violation import Violation

from berth.api.json_objects import rfc3339


def judge_hold(snapshot: Snapshot, hold: Hold, pod: Pod, node_name: str) -> Iterator[Violation]:
    """Judge the binding of a pod, by the snapshot before it."""
    if _may_pass(snapshot, hold, pod):
        return
    owner = names(hold.unit.pods)
    kept = _least_demand(hold)
    if hold.at:
        queue = snapshot.queues[hold.at]
        limit = {name: most for name, most in queue.limit.items() if kept[name]}
        used = total(snapshot.below(queue, snapshot.bound))
        if queue in snapshot.path(pod.queue) and not fits(pod.demand, used + kept, limit):
            yield Violation("held quota", f"{pod.name} takes quota of {hold.at} that is held for {owner}")
    elif node_name in hold.nodes and node_name not in hold.unsure and _is_within_limits(snapshot, hold, kept):
        for name in hold.nodes:
            kept -= snapshot.nodes[name].offered if name != node_name else Amounts()
        if not hold.unit.min_resources:  # else a node may keep room for pods that do not exist yet
            kept |= _least_of(hold, 1)
        used = total(each for each in snapshot.bound if each.node == node_name)
        offered = {name: most for name, most in snapshot.nodes[node_name].offered.items() if kept[name]}
        if not fits(pod.demand, used + kept, offered):
            yield Violation("held room", f"{pod.name} takes room on {node_name} that is held for {owner}")


def judge_kept_out(snapshot: Snapshot, pod: Pod, promises: Promises, placed: Mapping[str, str]) -> Iterator[Violation]:
    """Judge a pod that was told of held room. A wrong hold may be given up before the cluster comes to rest."""
    unit = Waiting([pod], pod.demand, Amounts())
    promised = promises.against(snapshot, unit) + placed_ahead(snapshot, unit, placed)
    if pod.group is None and could_start(snapshot, unit, promised=promised):
        yield Violation("kept out", f"{pod.name} is kept out of held room, but fits in room that it may use")


def _is_within_limits(snapshot: Snapshot, hold: Hold, demand: Amounts) -> bool:
    """Room is held only for a unit that has its quota. No event of its group says when it has lost that."""
    path = snapshot.path(hold.unit.first.queue)
    return all(fits(demand, total(snapshot.below(each, snapshot.bound)), each.limit) for each in path)


def _least_demand(hold: Hold) -> Amounts:
    """A hold that began for a further member does not grow when the gang loses its others."""
    since = rfc3339(datetime.fromtimestamp(hold.since_s, UTC))
    known = sum(each.created <= since for each in hold.members)
    return _least_of(hold, 1 if hold.unit.first.runs_with_others else min(known, len(hold.unit.pods)))


def _least_of(hold: Hold, count: int) -> Amounts:
    """Return what any *count* of the waiting members ask for."""
    members = hold.members
    return Amounts({name: sum(sorted(pod.demand[name] for pod in members)[:count]) for name in total(members)})


def _surely_older(hold: Hold, pod: Pod) -> Amounts:
    """Return the demand of the holder, if that is known and gets the guarantee before a pod of its queue."""
    is_awaited = pod.group and pod.group.running and pod.group.min_resources
    is_younger = pod.created > max(member.created for member in hold.members)
    is_known = _least_demand(hold) == hold.unit.demand
    return hold.unit.demand if is_younger and is_known and not is_awaited else Amounts()


def _may_pass(snapshot: Snapshot, hold: Hold, pod: Pod) -> bool:
    """Say whether the manual may give a pod a right to what is held."""
    holder = hold.unit.first
    group = pod.group
    if pod.owner == holder.owner or pod.priority > holder.priority or pod.has_deadline or pod.was_promised:
        return True
    if group and group.running and (group.is_short or (hold.at and group.min_resources)):
        return True
    created = min(each.created for each in (group.members if group else [pod]) if not each.node)
    if pod.priority == holder.priority and created <= max(each.created for each in hold.members):
        return True  # it or its group has waited longer
    if pod.queue == holder.queue:  # else the hold would make it evict in another queue
        unit = Waiting([pod], pod.demand, Amounts(), _surely_older(hold, pod))
        orders = ORDERS if pod.queue and not hold.at else ()
        return any(reclaimable(snapshot, unit, running_units(snapshot, each)) for each in orders)
    demand = pod.demand | (group.min_resources if group and not group.running else Amounts())
    is_due = any(
        is_covered(each, total(snapshot.below(level, snapshot.running)), level.guarantee)
        for level in snapshot.path(pod.queue)
        for each in (pod.demand, demand)  # only Volcano's Queues count `minResources`
    )
    return is_due or (pod.priority == holder.priority and bool(pod.message))  # after a wait, its team may go first
