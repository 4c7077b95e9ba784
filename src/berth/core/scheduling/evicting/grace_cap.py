"""Applies `maxReclaimGracePeriod` to borrowing pods that are already terminating, by deleting them again.

The API server counts the new period from the first deletion, so a pod that has had the cap already gets one more
second. Kubelets up to at least Kubernetes 1.37 read the new period only when they restart or retry the termination
(kubernetes/kubernetes#83916). A pod that stays therefore counts as stuck after the cap, and the job looks for other
victims. A forced deletion would not help: the containers would keep using the devices that the next pod gets.
"""

import logging
from collections.abc import Iterable, Sequence
from typing import Final

from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import RECLAIMED
from berth.core.framework.preemption.eligibility import new_preemption_condition
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import NO_ANSWER, DeletePod, PatchPodStatus, RecordEvent, Write
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.waiting.held_pods import wait_until_fresh

_LOG = logging.getLogger(__name__)

_RETRY_S: Final = 30.0  # short beside a cap of minutes, and quiet during an emergency stop of evictions


def cap_awaited(core: CoreState, preemptors: Sequence[PodInfo], victims: Sequence[PodInfo]) -> None:
    """Cap the period of those *victims* that borrow what the *preemptors* are guaranteed, and would end too late."""
    preemptions = core.cluster.preemptions
    cap_periods(core, preemptors, preemptions.policy.terminating_borrowers(preemptors, victims, core.tasks.now_s))


def cap_periods(core: CoreState, waiting: Sequence[PodInfo], borrowers: Iterable[PodInfo]) -> None:
    """Start deleting the terminating *borrowers* again, for the *waiting* pods of a guaranteed job."""
    for borrower in borrowers:
        core.cluster.preemptions.capped.add(borrower.uid)
        core.tasks.start(_delete_again(core, waiting, borrower))


async def _delete_again(core: CoreState, waiting: Sequence[PodInfo], borrower: PodInfo) -> None:
    preemptions = core.cluster.preemptions
    tasks = core.tasks
    if await wait_until_fresh(core, waiting, [borrower]):  # the job may not wait any more; if it does, it asks again
        preemptions.capped.discard(borrower.uid)
        return
    cap_s = preemptions.max_reclaim_grace_s
    answer = await tasks.write(DeletePod(borrower.pod, grace_period_s=cap_s))
    if answer.result is WriteResult.OK:
        name = waiting[0].pod.spec.scheduler_name
        note = f"Another queue{RECLAIMED}what this pod borrowed, so its grace period is shortened to {cap_s}s"
        # Without the condition, the pod's gang would get the freed resources reserved, as after a failure.
        condition = new_preemption_condition(borrower.pod, name, note)
        tasks.emit(Write(NO_ANSWER, PatchPodStatus(borrower.pod, condition, urgent=True, only_as_leader=True)))
        tasks.emit(RecordEvent(borrower.pod, "Normal", "Preempted", "Preempting", note, name, may_repeat=False))
    elif answer.result is not WriteResult.GONE:
        _LOG.warning("shortening the grace period of pod %s: %s", borrower.key, answer.error)
        await tasks.sleep_until(tasks.now_s + _RETRY_S)
        preemptions.capped.discard(borrower.uid)
