"""Checks whether quotas allow a pod or gang to start, and builds the rejection message.

While a nominated pod waits for its victims to terminate, its quota is reserved. Only pods that could preempt it, and
other nominated pods, may take that quota.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from berth.api.meta import PodUid
from berth.api.requests import quantity_text
from berth.core.batch.quotas.quotas import Excess, Quotas, Rule
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.wait_cause_messages import WaitCause
from berth.core.cluster.table.changelog import Mark

OVER_LIMIT: Final = "would exceed its limit"
OVER_ALL_GUARANTEES: Final = "the queues together would exceed the sum of their guarantees"


class QuotaRejection(NamedTuple):
    """The reason why quotas do not allow a pod or gang to start.

    Attributes:
        pods: the rejected pod, or the gang members that must start together.
        reason: the clause that follows "because" in the message.
        excess: the exceeded bound. None if the pods may not use their queue at all.
        reserved: the part of `excess.used` that is not in use, but set aside for another job that has waited too long.
        cause: identifies that other job.
    """

    pods: Sequence[PodInfo]
    reason: str
    excess: Excess | None = None
    reserved: int = 0
    cause: WaitCause | None = None

    @property
    def is_for_lack_of_nodes(self) -> bool:
        return self.excess is not None and self.excess.is_for_lack_of_nodes

    @property
    def explanation(self) -> str:
        """The rejection reason, followed by the usage, limit and request if a bound is exceeded."""
        if self.excess is None:
            return self.reason
        text = f"{self.reason}: {self.excess.numbers}"
        if self.reserved:
            return f"{text} (the usage includes {quantity_text(self.excess.resource, self.reserved)} reserved)"
        return text

    def message(self, subject: str = "") -> str:
        """Return the user-facing rejection message. *subject* names what is rejected, by default the first pod."""
        return f"{subject or f'Pod {self.pods[0].key}'} is rejected because {self.explanation}"


def access_rejection(quotas: Quotas, pods: Sequence[PodInfo]) -> QuotaRejection | None:
    """Return a rejection if the pods' queue is missing, closed, not a leaf, or does not allow their namespace.

    Pods that need no queue pass, such as those in a namespace without an ElasticQuota.
    """
    reason = quotas.refusal(pods[0].pod)
    return QuotaRejection(pods, reason) if reason else None


def quota_rejection_of(quotas: Quotas, pods: Sequence[PodInfo]) -> QuotaRejection | None:
    """Return why quotas reject a pod or a gang's required members, or None if quotas allow them to start."""
    if rejection := access_rejection(quotas, pods):
        return rejection
    unit = quotas.unit_of(pods)
    if unit is None:
        return None
    excess = quotas.limits.over_limit(unit)
    # A job within its guarantee is exempt from the strict total, because it can reclaim.
    if excess is None and quotas.strict and not quotas.guarantees.is_within_guarantee(unit):
        excess = quotas.limits.over_total(unit)
    return None if excess is None else QuotaRejection(pods, _reason(excess), excess)


def _reason(excess: Excess) -> str:
    if excess.rule is Rule.TOTAL:
        return OVER_ALL_GUARANTEES
    if excess.rule is Rule.RESERVED:
        whole = f"{excess.queue.spec.source.kind} {excess.queue.name}" if excess.queue.path else "the cluster"
        return f"the rest of {whole} is reserved for other queues"
    return f"{excess.queue.spec.source.kind} {excess.queue.name} {OVER_LIMIT}"


class QuotaChecks:
    """Passes the results of quota checks from the plugins to `OverQuota` while one event is being handled.

    Attributes:
        gated: the rejections in PreEnqueue, by pod.
        refused: the rejections in a scheduling cycle, by first pod. Their usage may include tentatively placed pods.
        passed: the pods within their limits, each with the position in the quota change log at the time of the check.
    """

    def __init__(self, _cluster: Cluster) -> None:
        self.gated: dict[PodUid, QuotaRejection] = {}
        self.refused: dict[PodUid, QuotaRejection] = {}
        self.passed: dict[PodUid, Mark] = {}

    def clear(self) -> None:
        self.gated.clear()
        self.refused.clear()
        self.passed.clear()
