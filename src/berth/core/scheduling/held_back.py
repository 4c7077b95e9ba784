"""Counts the pods that have a node but are not bound yet, by what holds them back.

Such a pod is Pending in the API server, but in none of the scheduling queues. With these counts, the metrics show every
pending pod exactly once.
"""

import enum
from collections import Counter

from berth.api.meta import PodUid
from berth.core.scheduling.binding_cycle import Bindings
from berth.core.scheduling.core_state import CoreState


class HeldBack(enum.StrEnum):
    """Why an assumed pod is not bound yet. The values are metric labels."""

    CONTESTED = enum.auto()  # it waits for another scheduler, which usually takes less than a second
    OTHER_SCHEDULER = enum.auto()  # the same, once the pod's condition says so
    STALE_WATCH = enum.auto()
    PERMIT = enum.auto()
    PRE_BIND = enum.auto()  # as for a volume or a device
    GANG = enum.auto()  # other members of its gang are not ready
    BINDING = enum.auto()  # the API server or an extender has not accepted its binding yet


def count_held_back(core: CoreState, bindings: Bindings) -> dict[str, int]:
    is_reported = bindings.others.waits.is_reported
    stale = {pod.uid for pods, _ in core.held_tasks.values() for pod in pods}

    def reason_of(uid: PodUid) -> HeldBack:
        if uid in stale:
            return HeldBack.STALE_WATCH
        if uid in is_reported:
            return HeldBack.OTHER_SCHEDULER if is_reported[uid] else HeldBack.CONTESTED
        if uid in core.waiting:
            return HeldBack.PERMIT
        if uid in bindings.in_pre_bind:
            return HeldBack.PRE_BIND
        return HeldBack.GANG if uid in bindings.before_bind else HeldBack.BINDING

    counts = Counter(reason_of(each.info.uid) for each in bindings.running if core.cluster.is_assumed(each.info.uid))
    return {reason.value: counts[reason] for reason in HeldBack}
