"""Finishes the gang evictions of a previous leader, so that a partially evicted gang does not keep its resources.

For example, a leader stops after deleting 3 of a gang's 8 members. The other 5 cannot make progress, so the new leader
deletes them. This happens only in clusters with tenant queues.

All victims in a gang get the DisruptionTarget condition before the first is deleted. An eviction has therefore begun if
all running members of the gang, or of one segment (subgroup), have the condition, or if some have it and the gang is
below its minimum. Only a scheduler or an administrator can write the condition, and the controller manager removes it
after two minutes.
"""

import logging
from typing import Final

from berth.core.cluster.jobs.segments import running_segments
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import RECLAIMED, RECLAIMED_UP_TO_0_10
from berth.core.framework.preemption.eligibility import preemption_condition
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import DeletePod, RecordEvent
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.evicting.refused_deletions import RefusedDeletions
from berth.core.scheduling.waiting.held_pods import wait_until_fresh

_LOG = logging.getLogger(__name__)
_RETRY_S: Final = 5.0  # after a transient error; the gang's resources are idle meanwhile
_NOTE: Final = "Preempted with its gang, whose eviction an earlier leader began"


def finish_evictions(core: CoreState, refused: RefusedDeletions) -> None:
    """Start deleting the gang members that the previous leader was evicting. Call it on becoming the leader."""
    cluster = core.cluster
    if not cluster.preemptions.policy.has_queues:
        return
    for group in cluster.groups:
        if group.object is None and core.queue.stale.includes_any([group.kind]):  # its minimum is unknown
            continue
        running = list(group.scheduled_members())
        marked = {pod.uid: pod for pod in running if _is_our_victim(core, pod)}
        if not (group.missing or len(marked) in (0, len(running))):
            segments = (segment.scheduled for segment in running_segments(group))
            marked = {pod.uid: pod for pods in segments if all(member.uid in marked for member in pods) for pod in pods}
        for pod in marked.values():
            if pod.uid not in cluster.preemptions.leaving:
                cluster.preemptions.leaving[pod.uid] = None
                core.tasks.start(_delete(core, pod, refused))


def restore_nominations(core: CoreState) -> None:
    """Load the `nominatedNodeName` of ungated pending pods that have a group or a tenant queue into the cache.

    At startup, a pod that is listed before its PodGroup or queue is gated, so its nomination was not loaded then.
    """
    cluster = core.cluster
    for entry in core.queue.entries():
        pod = entry.pod
        is_waiting = pod.status.nominated_node_name and not (entry.gated or entry.is_resize)
        if is_waiting and (cluster.group_of(pod) or cluster.preemptions.policy.has_queue(pod)):
            cluster.nominations.add(entry.info)


def _is_our_victim(core: CoreState, pod: PodInfo) -> bool:
    """Return True if the pod's DisruptionTarget condition names one of this instance's profiles as the scheduler."""
    condition = preemption_condition(pod.pod)
    return condition is not None and condition.message.startswith(tuple(f"{name}: " for name in core.profiles.by_name))


async def _delete(core: CoreState, victim: PodInfo, refused: RefusedDeletions) -> None:
    await wait_until_fresh(core, [victim])
    tasks = core.tasks
    condition = preemption_condition(victim.pod)
    message = condition.message if condition else ""
    is_reclaimed = RECLAIMED in message or RECLAIMED_UP_TO_0_10 in message
    grace_s = core.cluster.preemptions.capped_grace_s(victim.pod, is_reclaimed=is_reclaimed)
    while (answer := await tasks.write(DeletePod(victim.pod, grace_period_s=grace_s))).result is WriteResult.FAILED:
        _LOG.warning("evicting pod %s: %s", victim.key, answer.error)
        await tasks.sleep_until(tasks.now_s + _RETRY_S)
    if answer.result is WriteResult.OK:
        core.observer.pod_preempted()
        name = victim.pod.spec.scheduler_name
        tasks.emit(RecordEvent(victim.pod, "Normal", "Preempted", "Preempting", _NOTE, name, may_repeat=False))
        return
    core.cluster.preemptions.leaving.pop(victim.uid, None)
    if answer.result is not WriteResult.GONE:
        _LOG.warning("evicting pod %s: %s", victim.key, answer.error)
    if answer.result is WriteResult.REFUSED:
        await refused.unmark(victim)
