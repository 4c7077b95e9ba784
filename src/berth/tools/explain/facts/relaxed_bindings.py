"""Tells from a bound pod whether `berth.dev/relax-spread-after` may have relaxed its spread.

The event SpreadRelaxed is the only proof, but it expires after an hour, and the leader does not keep it. The pod itself
shows for life whether it was bound before or after the end of its wait.
"""

import math
from collections.abc import Collection
from typing import Final, Literal

from berth.api.pod import Pod
from berth.api.spread_wait import RELAX_SPREAD_ANNOTATION, parse_wait_s, wait_end_s
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.pod_deadlines import seconds_of
from berth.core.cluster.profile_owners import ProfileOwners

RELAXED_REASON: Final = "SpreadRelaxed"
BindingOrder = Literal["strict", "after wait", "unknown"]

# The scheduler's clock ends the wait, but the API server's clock dates the binding, in whole seconds.
_CLOCK_TOLERANCE_S: Final = 2


def binding_order(cluster: ClusterView, profiles: Collection[str], pod: Pod) -> BindingOrder:
    """Return ``strict`` if the pod's spread cannot have been relaxed, and ``after wait`` if the pod has waited it out.

    The result is ``unknown`` if a time is missing, or if the wait is so short that every pod is bound after it.
    """
    wait_s = parse_wait_s(pod.metadata.annotations.get(RELAX_SPREAD_ANNOTATION, ""))
    if wait_s is None or not cluster.attached(ProfileOwners).may_be_for_berth(pod, profiles) or cluster.group_of(pod):
        return "strict"
    bindings = (each for each in pod.status.conditions if (each.type, each.status) == ("PodScheduled", "True"))
    bound_s = next((seconds_of(each.last_transition_time, math.inf) for each in bindings), math.inf)
    end_s = wait_end_s(pod)
    if math.inf in (bound_s, end_s) or wait_s <= _CLOCK_TOLERANCE_S:
        return "unknown"
    return "after wait" if bound_s >= end_s - _CLOCK_TOLERANCE_S else "strict"


def wait_text(pod: Pod) -> str:
    """Return the annotation of a pod whose `binding_order` is not ``strict``."""
    return f"{RELAX_SPREAD_ANNOTATION}: {pod.metadata.annotations[RELAX_SPREAD_ANNOTATION]}"
