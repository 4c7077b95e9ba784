"""Explains why Kueue has not admitted a job or pod, from the status of its Workload and queues.

The module quotes Kueue's own messages, and does not recompute Kueue's quota decisions.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from typing import Final, NamedTuple

from berth.api.json_objects import rfc3339_at
from berth.api.kueue import GROUP, POD_GROUP_SIZE_ANNOTATION, QUEUE_LABEL, ClusterQueue, LocalQueue, Workload
from berth.api.meta import ObjectMeta
from berth.api.pod import Pod
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.explain.formatting import counted, listed, quoted
from berth.tools.explain.messages.kueue_objects import POD_GROUP_KEY, AllOf, KueueObjects, rank

_CHECK_MANAGER: Final = "if this lasts, check that Kueue's manager runs"
_ADVICE: Final = {  # by a part of Kueue's message; the first that matches
    "Pending the preemption": "wait for the preempted Workloads to end",
    "insufficient unused quota": "wait for other Workloads to end, or have the quota raised",
    "insufficient quota": "lower the request, or have the quota raised, since waiting cannot help",
    "unavailable in ClusterQueue": "choose a queue that has a quota for this resource, or have one added",
    "namespace doesn't match": "choose a queue that is open to this namespace",
    "untolerated taint": "tolerate the taint of a flavor, or choose another queue",
    "doesn't match node affinity": "select nodes that a flavor of the queue has, or choose another queue",
    "doesn't exist": "create that queue, or name another one",
    "is inactive": "have the queue's administrator start it",
    "is stopped": "have the queue's administrator start it",
}


class KueueRejection(NamedTuple):
    """Why Kueue has not admitted a job, with advice. *clause* omits the Workload's name, so that equal causes merge."""

    clause: str
    advice: str
    more: tuple[str, ...] = ()


def has_kueue_gate(pod: Pod) -> bool:
    return any(gate.name.startswith(f"{GROUP}/") for gate in pod.spec.scheduling_gates)


class KueueRejections:
    """Explains why Kueue has not admitted the jobs and pods in a cluster snapshot."""

    def __init__(self, source: Snapshot, all_of: AllOf) -> None:
        self.objects = KueueObjects(source.kueue, all_of)
        self._now = rfc3339_at(source.now_s)

    def of(self, meta: ObjectMeta) -> KueueRejection:
        """Return why Kueue has not admitted the suspended job or gated pod with the metadata *meta*."""
        if workload := self.objects.workload_of(meta):
            rejection = self.of_workload(workload)
            return rejection._replace(more=(*rejection.more, f"its Workload is {workload.metadata.name}"))
        if self.objects.is_absent:
            clause = f"this cluster does not serve {GROUP}, so nobody will admit it"
            return KueueRejection(clause, "install Kueue, or recreate it without Kueue's label, gate or suspension")
        if gap := self.objects.gap(Workload, meta.namespace):
            return KueueRejection(f"the reason is not known, since {gap}", "read the conditions of its Workload")
        group = (meta.labels | meta.annotations).get(POD_GROUP_KEY)
        wanted = meta.annotations.get(POD_GROUP_SIZE_ANNOTATION, "")
        if group and wanted.isdecimal():
            count = self.objects.pods_by_group[meta.namespace, group]
            if count < float(wanted):
                return KueueRejection(
                    f'its pod group "{group}" has {count} of {wanted} pods', "create the missing pods"
                )
        no_workload = KueueRejection("Kueue has made no Workload for it", _CHECK_MANAGER)
        return self._of_queues(meta.namespace, meta.labels.get(QUEUE_LABEL, "")) or no_workload

    def of_workload(self, workload: Workload) -> KueueRejection:
        """Return why an unfinished Kueue Workload does not run, such as missing quota or a pending admission check."""
        status = workload.status
        evicted = status.condition("Evicted")
        if not workload.spec.active:
            reasons = [each.message for each in status.admission_checks if each.state == "Rejected"]
            reasons += [evicted.message] if evicted else []
            clause = f"it is deactivated{': ' * bool(reasons)}{listed(map(quoted, reasons))}"
            return KueueRejection(clause, "set spec.active to true in the Workload")
        if evicted and status.admission:
            return KueueRejection(
                f"it is being evicted: {quoted(evicted.message)}", "wait until it is back in its queue"
            )
        rejection = _with_quota(workload) if status.admission else self._without_quota(workload)
        return (
            rejection._replace(more=(*rejection.more, f"it was evicted: {quoted(evicted.message)}"))
            if evicted
            else rejection
        )

    def _without_quota(self, workload: Workload) -> KueueRejection:
        namespace = workload.metadata.namespace
        if rejection := self._of_queues(namespace, workload.spec.queue_name):
            return rejection
        if (until := workload.status.requeue_state.requeue_at or "") > self._now:
            return KueueRejection(f"it backs off until {until}", "wait, and remove the cause of its eviction")
        local = self.objects.get(LocalQueue, namespace, workload.spec.queue_name)
        queue = local and self.objects.get(ClusterQueue, "", local.spec.cluster_queue)
        line = self.objects.line(queue) if queue else []
        unreserved = workload.status.condition("QuotaReserved", "False")
        message = unreserved.message if unreserved else ""
        more = (
            (*_reserved(queue, message), *_position(queue, line, workload)) if queue else self._unseen_queue(workload)
        )
        if message:
            advice = next((text for part, text in _ADVICE.items() if part in message), "correct what the message names")
            return KueueRejection(f"it gets no quota: {quoted(message)}", advice, more)
        may_wait_for_head = (
            queue and queue.spec.queueing_strategy == "StrictFIFO" and queue.status.pending_workloads > 1
        )
        if queue and may_wait_for_head:
            clause = f'the ClusterQueue "{queue.metadata.name}" tries only its first Workload (StrictFIFO)'
            return KueueRejection(
                clause, "wait for those before it, or give it a higher priority, which may evict others", more
            )
        return KueueRejection("Kueue has not tried it yet", _CHECK_MANAGER, more)

    def _of_queues(self, namespace: str, name: str) -> KueueRejection | None:
        """Return a cause if the LocalQueue *name* or its ClusterQueue is known to be missing, stopped or inactive."""
        if not name:
            return KueueRejection("it names no queue", f"give it the label {QUEUE_LABEL}")
        local = self.objects.get(LocalQueue, namespace, name)
        if local is None:
            clause = f'the namespace "{namespace}" has no LocalQueue "{name}"'
            advice = f"create it, or correct the label {QUEUE_LABEL}"
            return None if self.objects.gap(LocalQueue, namespace) else KueueRejection(clause, advice)
        cluster_name = local.spec.cluster_queue
        queue = self.objects.get(ClusterQueue, "", cluster_name)
        if queue is None and not self.objects.gap(ClusterQueue):
            clause = f'its LocalQueue leads to the ClusterQueue "{cluster_name}", which does not exist'
            return KueueRejection(clause, "have that ClusterQueue created, or choose another queue")
        return (queue and _of_inactive(queue)) or _of_inactive(local)

    def _unseen_queue(self, workload: Workload) -> tuple[str, ...]:
        namespace = workload.metadata.namespace
        local = self.objects.get(LocalQueue, namespace, workload.spec.queue_name)
        gap = self.objects.gap(ClusterQueue) if local else self.objects.gap(LocalQueue, namespace)
        return (f"its place in line is not known, since {gap}",)


def _of_inactive(queue: LocalQueue | ClusterQueue) -> KueueRejection | None:
    title = f'the {type(queue).__name__} "{queue.metadata.name}"'
    if queue.spec.stop_policy != "None":
        return KueueRejection(f"{title} is stopped ({queue.spec.stop_policy})", "have its spec.stopPolicy set to None")
    if inactive := queue.status.condition("Active", "False"):
        return KueueRejection(f"{title} is inactive: {quoted(inactive.message)}", "have that corrected")
    return None


def _with_quota(workload: Workload) -> KueueRejection:
    status = workload.status
    if checks := [each for each in status.admission_checks if each.state != "Ready"]:
        states = (
            f'"{check.name}" is {check.state}' + (f" ({quoted(check.message)})" if check.message else "")
            for check in checks
        )
        clause = f"it has its quota, but the admission check {listed(states)}"
        return KueueRejection(clause, "wait, or look at the controller of that check")
    if status.cluster_name:
        return KueueRejection(f'it was sent to the cluster "{status.cluster_name}"', "ask in that cluster")
    return KueueRejection("it has its quota, but Kueue has not let it go yet", _CHECK_MANAGER)


def _reserved(queue: ClusterQueue, message: str) -> Iterator[str]:
    """Yield a clause on how much of its quota the ClusterQueue has reserved, for the resources named in *message*."""
    totals = {
        (flavor.name, each.name): each.total for flavor in queue.status.flavors_reservation for each in flavor.resources
    }
    amounts = [
        f"{totals.get((flavor.name, each.name), 0)} of {each.nominal_quota} {each.name} in the flavor {flavor.name}"
        for group in queue.spec.resource_groups
        for flavor in group.flavors
        for each in flavor.resources
        if f" {each.name} in flavor {flavor.name}," in message
    ]
    if amounts:
        yield f'the ClusterQueue "{queue.metadata.name}" has reserved {listed(amounts)}'


def _position(queue: ClusterQueue, line: list[Workload], workload: Workload) -> Iterator[str]:
    """Describe the Workload's position among the pending Workloads in *line*, or else the length of the queue.

    The position is a range if Workloads of equal priority were queued in the same second.
    """
    title = f'the ClusterQueue "{queue.metadata.name}"'
    first = bisect_left(line, rank(workload), key=rank) + 1
    last = bisect_right(line, rank(workload), key=rank)
    if first <= last:
        yield f"by priority and age, it has place {first}{f' to {last}' * (first < last)} of {len(line)} in {title}"
    elif queue.status.pending_workloads:
        yield f"{title} has {counted(queue.status.pending_workloads, 'waiting Workload')}"
