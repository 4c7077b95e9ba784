"""The interface through which the scheduling loop calls quotas, fair sharing and reservations in ``core/batch/``."""

from collections.abc import Callable, Sequence
from typing import Protocol

from berth.api.meta import PodUid
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.pods import PodInfo
from berth.core.framework.group_interface import GroupPostFilterResult
from berth.core.queueing.batch_hooks import QueueHooks
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry
from berth.core.scheduling.attempt import Attempt, Unfit
from berth.core.search.condition_reasons import ConditionReason, Rejected
from berth.core.search.failure import Failure
from berth.core.search.gangs.cycle_types import RootDecision


class BatchHooks(QueueHooks, Protocol):
    """The callbacks that let batch scheduling (quotas, fair sharing, reservations) take part in each attempt.

    An *entry* is a pending pod or gang. The failure hooks return the failure, extended with the cause of the wait.
    """

    def attempt_begins(self, entry: QueueEntry) -> None:
        """Let a single pod use the reservations that it is entitled to. For a gang, the queue's pop does that."""

    def run_cycles[T](self, attempt: Attempt, cycle: Callable[[Attempt], T], unfit: Callable[[T], Unfit | None]) -> T:
        """Call *cycle*, which runs one scheduling cycle for the attempt's pod or gang, and return its outcome.

        Without quotas, *cycle* is called once. With quotas, a pod or gang that does not fit may get further cycles: one
        for each GPU model, and one without the reservations of other jobs. *unfit* inspects an outcome: it returns the
        victims that preemption would need if the pod or gang did not fit, and None otherwise.
        """

    def placed(self, entry: QueueEntry) -> None: ...

    def binding_begins(self, pod: PodInfo) -> None: ...

    def pod_failed(self, entry: QueueEntry, failure: Failure) -> Failure:
        """Handle a pod's failed attempt, and return the failure to report.

        The result adds the cause of the wait and the reason for the PodScheduled condition. Its victims are removed if
        the pod must wait for the autoscaler before it preempts.
        """

    def delay_evictions(
        self, entry: GroupEntry, decision: RootDecision, preemption: GroupPostFilterResult | None
    ) -> tuple[RootDecision, GroupPostFilterResult | None]:
        """Postpone a gang's preemption if the gang should first wait for the autoscaler to add nodes.

        Returns a failed decision without victims in that case, and otherwise *decision* and *preemption*.
        """

    def group_failed(self, entry: GroupEntry, decision: RootDecision) -> RootDecision: ...

    def reasons_of_members(
        self, group: Group, members: Sequence[Rejected], missing: int, placed: int, fault: ConditionReason | None
    ) -> dict[PodUid, ConditionReason]:
        """Return the reason for the PodScheduled condition of each rejected member of a gang, by pod UID.

        *missing* is the number of members that the gang still needs to reach its minimum, and *placed* is the number
        that found a node in this attempt. *fault* is a reason that applies to the whole gang, such as an invalid
        PodGroup, or None.
        """

    def returned(self, entry: QueueEntry) -> None:
        """Tell batch scheduling that an attempt is over, so that it can plan the retry of the pods that are pending.

        The scheduling loop calls this after a single pod has failed, and after every attempt of a gang. The failed pods
        are back in the scheduling queue by then, except for a single pod that has just started to preempt.
        """
