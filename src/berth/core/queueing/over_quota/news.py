"""`News`: decides when a pod that a quota gates is told why. It hears each reason once; other numbers are no news."""

from berth.api.meta import PodUid
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.quotas.limits import Refusal
from berth.core.queueing.reports import ReportKind, Reports


class News:
    """The last refusal that each gated pod was told."""

    def __init__(self, reports: Reports) -> None:
        self._reports = reports
        self.told: dict[PodUid, Refusal] = {}

    def is_new(self, refusal: Refusal) -> bool:
        told = self.told.get(refusal.pods[0].uid)
        return told is None or told.reason != refusal.reason

    def refused(self, refusal: Refusal) -> None:
        if self.is_new(refusal):
            self._reports.add(ReportKind.OVER_QUOTA, refusal.pods[0].uid, refusal.pods[0].key)

    def hold_changed(self, pod: PodInfo) -> None:
        """Tell a pod of the first hold that it waits for, and not of each later one."""
        if (told := self.told.get(pod.uid)) and not told.held:
            self._reports.add(ReportKind.OVER_QUOTA, pod.uid, pod.key)

    def forget(self, uid: PodUid) -> None:
        self.told.pop(uid, None)
        self._reports.drop(ReportKind.OVER_QUOTA, uid)
