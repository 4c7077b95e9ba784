"""`QuotaChecks`: the results of the checks of quotas, on their way from a plugin to the scheduling queue."""

import msgspec

from berth.api.meta import PodUid
from berth.core.cluster.changelog import Mark
from berth.core.cluster.quotas.limits import Refusal


class QuotaChecks(msgspec.Struct):
    """The results since the start of the present event. The scheduling queue takes them out at its end.

    Attributes:
        gated: the refusals in PreEnqueue, by pod.
        refused: the refusals in a cycle, by their first pod. Other pods may have been placed on trial at that time.
        passed: the pods that are within their limits, each with the mark of the quotas at that time.
    """

    gated: dict[PodUid, Refusal] = {}
    refused: dict[PodUid, Refusal] = {}
    passed: dict[PodUid, Mark] = {}

    def clear(self) -> None:
        self.gated.clear()
        self.refused.clear()
        self.passed.clear()
