"""Tells a pod that its binding waits for another scheduler, once the wait is long enough for a user to wonder."""

from typing import Final

from berth.core.cluster.pods import PodInfo
from berth.core.framework.status import unschedulable
from berth.core.messages.instructions import NO_ANSWER, Write
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.failures import failed_scheduling
from berth.core.search.condition_reasons import WAITING_FOR_OTHER_SCHEDULER
from berth.core.search.failure import Failure

REPORT_AFTER_S: Final = 10.0  # most waits take a second, and are not worth two writes


def report_wait(core: CoreState, pod: PodInfo, contested: str) -> None:
    """Say in an event and a condition that the assumed *pod* waits for the *contested* devices or resources.

    The message does not name the foreign pod, which may belong to another tenant. The pod keeps its nomination.
    """
    if not (core.cluster.is_assumed(pod.uid) and (pending := core.cluster.pending(pod.pod))):
        return
    message = (
        f"waiting for another scheduler, whose pending pods could get the same {contested} on node "
        f"{pod.pod.spec.node_name}"
    )
    failure = Failure(unschedulable(message), nominated_node_name=None, rejection=WAITING_FOR_OTHER_SCHEDULER)
    core.tasks.emit(failed_scheduling(pending, message))
    core.tasks.emit(Write(NO_ANSWER, failure.patch(pending)))
