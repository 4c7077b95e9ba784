"""`Rest`: the members that a gang in parts must still place. Other pods go between the parts only if these keep room.

For example, 1000 members of 2 CPUs are left, and their nodes have slots for 1002. A pod of 3 CPUs takes two slots at
worst, so it may go first. A pod of 5 CPUs waits for the gang. If memory limits the slots, and each node has 5 CPUs to
spare, that pod takes no slot, and may go first too.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from berth.api.quantity import QuantityError
from berth.core.cluster.columns import Amounts, Rows
from berth.core.cluster.nodes import NodeTable
from berth.core.cluster.pods import PodInfo
from berth.core.scheduling.groups.bounds import by_spec, free_amounts, repel_each_other

_Rivals = Sequence[tuple[PodInfo, int]]
"""A sample of equal pods, and their number."""


class Rest(NamedTuple):
    """*size* members like the *sample*. Each takes *requests* from one of the *rows*."""

    sample: PodInfo
    size: int
    requests: Mapping[str, int]
    rows: Rows


def endangers(table: NodeTable, pods: Iterable[PodInfo], rests: Sequence[Rest]) -> bool:
    """Return True if the *pods* could leave too little room to one of the *rests* that they do not outrank."""
    own = [(members[0], len(members)) for members in by_spec(pods)]
    for rest in rests:
        if any(sample.priority <= rest.sample.priority for sample, _ in own):
            others = [(each.sample, each.size) for each in rests if each is not rest]
            try:
                if _could_crowd_out(table, rest, own, others):
                    return True
            except QuantityError:  # the attempt of such a pod reports that, and takes no room
                return False
    return False


def _could_crowd_out(table: NodeTable, rest: Rest, own: _Rivals, others: _Rivals) -> bool:
    if any(_may_clash(rest.sample, sample) for sample, _ in own):
        return True
    slots = _slots(table, rest, ())
    if (slots == _slots(table, rest, own)).all():
        return False
    lost = sum(count * _most_slots_taken(rest, sample) for sample, count in (*own, *others))
    return bool(slots.sum() - lost < rest.size)


def _may_clash(member: PodInfo, rival: PodInfo) -> bool:
    """Return True if two pods compete for something that slots do not count."""
    have_claims = member.pod.spec.resource_claims and rival.pod.spec.resource_claims
    return bool(have_claims or (member.host_ports and rival.host_ports)) or repel_each_other(member, rival)


def _slots(table: NodeTable, rest: Rest, rivals: _Rivals) -> Amounts:
    """Return the slots that each node would have if all *rivals* ran on it."""
    rows = rest.rows
    slots: Amounts = table.allowed_pods[rows] - table.pod_count[rows] - sum(count for _, count in rivals)
    for resource, amount in rest.requests.items():
        free = free_amounts(table, resource, rows)
        taken = sum(count * max(0, sample.asked.get(resource, 0)) for sample, count in rivals)
        slots = np.minimum(slots, (free - min(taken, free.max(initial=0).item())) // amount)
    return np.maximum(slots, 0)


def _most_slots_taken(rest: Rest, rival: PodInfo) -> int:
    shares = (math.ceil(rival.asked.get(resource, 0) / amount) for resource, amount in rest.requests.items())
    return max([1, *shares])
