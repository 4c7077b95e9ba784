"""`RefusalReports`: a pod that a quota gates hears each reason once; other numbers are no news."""

from berth.api.meta import PodUid
from berth.core.batch.quotas.limits import Refusal
from berth.core.batch.quotas.quota_status import QuotaReport
from berth.core.cluster.pods import PodInfo
from berth.core.queueing.reports import Reports


class RefusalReports:
    """The last refusal that each gated pod was told."""

    def __init__(self, reports: Reports) -> None:
        self._reports = reports
        self.told: dict[PodUid, Refusal] = {}

    def is_new(self, refusal: Refusal) -> bool:
        told = self.told.get(refusal.pods[0].uid)
        return told is None or told.reason != refusal.reason

    def refused(self, refusal: Refusal) -> None:
        if self.is_new(refusal):
            self._reports.add(QuotaReport.OVER_QUOTA, refusal.pods[0].uid, refusal.pods[0].key)

    def hold_changed(self, pod: PodInfo) -> None:
        """Tell a pod of the first hold that it waits for, and not of each later one."""
        if (told := self.told.get(pod.uid)) and not told.held:
            self._reports.add(QuotaReport.OVER_QUOTA, pod.uid, pod.key)

    def forget(self, uid: PodUid) -> None:
        self.told.pop(uid, None)
        self._reports.drop(QuotaReport.OVER_QUOTA, uid)
