"""The reasons in a rejected pod's PodScheduled condition. Autoscalers add nodes only for `Unschedulable`."""

from typing import Final, NamedTuple

from berth.core.cluster.pods import PodInfo
from berth.core.search.nodes.diagnosis import FitError


class ConditionReason(NamedTuple):
    """The reason of a PodScheduled condition, with an optional *remark* that is appended to the message."""

    name: str
    remark: str = ""


UNSCHEDULABLE: Final = ConditionReason("Unschedulable")
WAITING_FOR_QUOTA: Final = ConditionReason("WaitingForQuota")
WAITING_FOR_GROUP: Final = ConditionReason("WaitingForPodGroup")
WAITING_FOR_OTHER_SCHEDULER: Final = ConditionReason("WaitingForOtherScheduler")
WAITING_FOR_WATCH: Final = ConditionReason("WaitingForWatch")
INVALID_GROUP: Final = ConditionReason("InvalidPodGroup")
REFUSED_BY_PLUGIN: Final = ConditionReason("RefusedByPlugin")
OWN_CONDITION_REASONS: Final = frozenset(  # kube-scheduler gives none of these
    each.name
    for each in (
        WAITING_FOR_QUOTA,
        WAITING_FOR_GROUP,
        WAITING_FOR_OTHER_SCHEDULER,
        WAITING_FOR_WATCH,
        INVALID_GROUP,
        REFUSED_BY_PLUGIN,
    )
)


class Rejected(NamedTuple):
    """A pod that a scheduling attempt rejected. *is_nominated* is True if the pod has a nominated node or victims."""

    pod: PodInfo
    fit_error: FitError | None
    is_nominated: bool
