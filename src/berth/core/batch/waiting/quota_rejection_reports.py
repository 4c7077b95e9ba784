"""Limits the status updates of quota-gated pods to changes of the reason, or of the tenant queue's limit.

Otherwise each pod that finishes would change the usage in the messages of, say, 1000 gated pods, and cost 1000 patches.
"""

from berth.api.meta import PodUid
from berth.core.batch.quotas.limits import QuotaRejection
from berth.core.batch.quotas.quota_status import QuotaReport
from berth.core.cluster.pods import PodInfo
from berth.core.queueing.pending_reports import Reports


class QuotaRejectionReports:
    """Remembers the quota rejection last reported for each gated pod, and schedules a report when it is outdated."""

    def __init__(self, reports: Reports) -> None:
        self._reports = reports
        self.reported: dict[PodUid, QuotaRejection] = {}
        self._with_edited_queue: set[PodUid] = set()  # the pods whose queue was edited since their last report

    def is_new(self, rejection: QuotaRejection) -> bool:
        """Return True if a rejection is worth reporting: its reason is new, or an edit of the queue changed the limit.

        Other changes of the numbers are ignored, because usage and some bounds change with each pod that finishes.
        """
        uid = rejection.pods[0].uid
        reported = self.reported.get(uid)
        if reported is None or reported.reason != rejection.reason:
            return True
        return uid in self._with_edited_queue and _exceeded_limit(reported) != _exceeded_limit(rejection)

    def mark_reported(self, rejection: QuotaRejection) -> None:
        self.reported[rejection.pods[0].uid] = rejection._replace(pods=())
        self._with_edited_queue.discard(rejection.pods[0].uid)

    def report_if_new(self, rejection: QuotaRejection) -> None:
        if self.is_new(rejection):
            self._report(rejection.pods[0])

    def reservation_changed(self, pod: PodInfo) -> None:
        """Schedule a status update for a quota-gated pod, after quota was reserved for another job or released.

        Only a pod whose last reported message mentions no reservation is updated.
        """
        if (reported := self.reported.get(pod.uid)) and not reported.reserved:
            self._report(pod)

    def queue_changed(self, pod: PodInfo) -> None:
        if pod.uid in self.reported:
            self._with_edited_queue.add(pod.uid)
            self._report(pod)

    def report_again(self, pod: PodInfo) -> None:
        self.reported.pop(pod.uid, None)
        self._report(pod)

    def _report(self, pod: PodInfo) -> None:
        self._reports.add(QuotaReport.OVER_QUOTA, pod.uid, pod.key, pods=(pod,))

    def clear(self) -> None:
        self.reported.clear()
        self._with_edited_queue.clear()

    def forget(self, uid: PodUid) -> None:
        self._with_edited_queue.discard(uid)
        self.reported.pop(uid, None)
        self._reports.drop(QuotaReport.OVER_QUOTA, uid)


def _exceeded_limit(rejection: QuotaRejection) -> tuple[str, int] | None:
    return (rejection.excess.resource, rejection.excess.limit) if rejection.excess else None
