"""Finishes the evictions of gangs that an earlier leader has begun, so that no broken gang keeps its room.

All victims of a gang get their condition before the first is deleted. So the eviction has begun for certain if all
running members have the condition, or if some have it and the gang is below its minimum. Only a scheduler or an
administrator can write that condition, and the controller manager removes it after two minutes.
"""

import logging
from typing import Final

from berth.core.cluster.pods import PodInfo
from berth.core.framework.preemption.eligibility import preemption_condition
from berth.core.scheduling.assembly import Parts
from berth.core.scheduling.core_events import WriteResult
from berth.core.scheduling.instructions import DeletePod, RecordEvent

_LOG = logging.getLogger(__name__)
_RETRY_S: Final = 5.0  # after a deletion that may succeed later; the room of the gang idles meanwhile
_NOTE: Final = "Preempted with its gang, whose eviction an earlier leader began"


def finish_evictions(parts: Parts) -> None:
    """Start to delete the members that are left. Call it once, when the process leads."""
    cluster = parts.cluster
    if not cluster.preemptions.policy.has_queues:
        return
    for group in cluster.groups:
        running = list(group.scheduled_members())
        marked = [each for each in running if _is_our_victim(parts, each)]
        if group.missing or len(marked) == len(running):
            for each in marked:
                if each.uid not in cluster.preemptions.leaving:
                    cluster.preemptions.leaving[each.uid] = None
                    parts.tasks.start(_delete(parts, each))


def _is_our_victim(parts: Parts, pod: PodInfo) -> bool:
    """Read the scheduler name with which the message begins, because each Berth finishes only its own work."""
    condition = preemption_condition(pod.pod)
    return condition is not None and condition.message.startswith(tuple(f"{it}: " for it in parts.profiles.by_name))


async def _delete(parts: Parts, victim: PodInfo) -> None:
    tasks = parts.tasks
    while (answer := await tasks.write(DeletePod(victim.pod))).result is WriteResult.FAILED:
        _LOG.warning("evicting pod %s: %s", victim.key, answer.error)
        await tasks.sleep_until(tasks.now_s + _RETRY_S)
    if answer.result is WriteResult.OK:
        name = victim.pod.spec.scheduler_name
        tasks.emit(RecordEvent(victim.pod, "Normal", "Preempted", "Preempting", _NOTE, name, may_repeat=False))
        return
    parts.cluster.preemptions.leaving.pop(victim.uid, None)
    if answer.result is not WriteResult.GONE:
        _LOG.warning("evicting pod %s: %s", victim.key, answer.error)
