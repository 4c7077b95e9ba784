"""The result of a failed scheduling attempt, and its conversion into a patch of the pod's status."""

from collections.abc import Set as AbstractSet

import msgspec
from msgspec.structs import replace

from berth.api.meta import Condition
from berth.api.pod import Pod
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.wait_cause_messages import with_sentence
from berth.core.framework.interface import Eviction
from berth.core.framework.status import Status
from berth.core.messages.instructions import PatchPodStatus
from berth.core.search.condition_reasons import UNSCHEDULABLE, ConditionReason, Rejected
from berth.core.search.nodes.diagnosis import FitError, fit_error_of_one_node


class Failure(msgspec.Struct, frozen=True):
    """The result of a scheduling attempt that found the pod unschedulable, or ended with an error.

    Attributes:
        status: the framework's status code and message.
        fit_error: which plugins rejected which nodes. None after an error.
        nominated_node_name: the new nominated node. An empty string clears the nomination, and None keeps it.
        eviction: the victims to evict from the nominated node.
        awaited: victims of an earlier preemption that are still terminating.
        rejection: the reason for the PodScheduled condition, unless the status is an error.
        skipped_filters: the Filter plugins that had nothing to check for the pod.
    """

    status: Status
    fit_error: FitError | None = None
    nominated_node_name: str | None = ""
    eviction: Eviction | None = None
    awaited: Eviction | None = None
    rejection: ConditionReason = UNSCHEDULABLE
    skipped_filters: AbstractSet[str] = frozenset()

    @property
    def is_preempting(self) -> bool:
        return bool(self.nominated_node_name or self.eviction or self.awaited)

    @property
    def result(self) -> str:
        """The value of the ``result`` label in the metrics of scheduling attempts."""
        return "unschedulable" if self.status.rejected else "error"

    @property
    def reason(self) -> str:
        """The reason in the pod's condition."""
        return self.rejection.name if self.status.rejected else "SchedulerError"

    def with_remark(self, remark: str) -> Failure:
        """Return a copy whose status message ends with *remark*, formatted as a sentence."""
        message = with_sentence(self.status.message, remark)
        return replace(self, status=Status(self.status.code, (message,)))

    def with_reason(self, reason: ConditionReason) -> Failure:
        if reason is self.rejection:
            return self
        message = f"{self.status.message.removesuffix('.')}. {reason.remark}" if reason.remark else self.status.message
        return replace(self, status=replace(self.status, reasons=(message,)), rejection=reason)

    def of(self, pod: PodInfo) -> Rejected:
        return Rejected(pod, self.fit_error, self.is_preempting)

    def patch(self, pod: Pod, *, urgent: bool = False, follows_generation: bool = False) -> PatchPodStatus:
        condition = Condition(
            type="PodScheduled",
            status="False",
            reason=self.reason,
            message=self.status.message,
            observed_generation=pod.metadata.generation,
        )
        return PatchPodStatus(pod, condition, self.nominated_node_name, urgent, follows_generation=follows_generation)


def failure_of_one_node(status: Status) -> Failure:
    """Convert the *status* with which Reserve or Permit failed on the chosen node into a `Failure`."""
    if not status.rejected:
        return Failure(status)
    fit_error = fit_error_of_one_node(status)
    return Failure(Status(status.code, (fit_error.message,)), fit_error)
