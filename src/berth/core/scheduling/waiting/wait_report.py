"""Tracks which bindings wait for another scheduler, and tells a pod once its wait is long enough to wonder about."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from berth.api.meta import PodUid
from berth.core.cluster.pods import PodInfo
from berth.core.framework.status import unschedulable
from berth.core.messages.instructions import NO_ANSWER, Write
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.failures import failed_scheduling
from berth.core.search.condition_reasons import WAITING_FOR_OTHER_SCHEDULER
from berth.core.search.failure import Failure

_REPORT_AFTER_S: Final = 10.0  # most waits take a second, and are not worth two writes


class WaitReports:
    """The assumed pods that wait for another scheduler.

    Attributes:
        is_reported: for each waiting pod, whether the pod has been told.
    """

    def __init__(self, core: CoreState) -> None:
        self._core = core
        self.is_reported: dict[PodUid, bool] = {}

    @contextmanager
    def waiting(self, pod: PodInfo) -> Iterator[None]:
        self.is_reported[pod.uid] = False
        try:
            yield
        finally:
            self.is_reported.pop(pod.uid, None)

    def report_if_long(self, pod: PodInfo, since_s: float, contested: str, names: Iterable[str]) -> None:
        """Say once, in an event and a condition, that *pod* waits for the *contested* devices or resources.

        *names* are those of the other schedulers. The message does not name the foreign pod, which may belong to
        another tenant. The pod keeps its nomination.
        """
        core = self._core
        if self.is_reported.get(pod.uid) or core.tasks.now_s < since_s + _REPORT_AFTER_S:
            return
        self.is_reported[pod.uid] = True
        if not (core.cluster.is_assumed(pod.uid) and (pending := core.cluster.pending(pod.pod))):
            return
        named = ", ".join(sorted(set(names)))
        message = (
            f"waiting for another scheduler{named and f' ({named})'}, whose pending pods could get the same "
            f"{contested} on node {pod.pod.spec.node_name}"
        )
        failure = Failure(unschedulable(message), nominated_node_name=None, rejection=WAITING_FOR_OTHER_SCHEDULER)
        core.tasks.emit(failed_scheduling(pending, message))
        core.tasks.emit(Write(NO_ANSWER, failure.patch(pending)))
