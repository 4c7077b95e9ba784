"""Requeues unschedulable pods on cluster events, and finds the nodes on which freed resources can help a pod.

Berth requeues a pod immediately in some cases where kube-scheduler waits for the backoff or for five minutes:

- The cluster gets its first node.
- The pod's nominated node is deleted, or a pod of higher priority takes its place there.
- A volume or device that was assumed for another pod is released.

Unlike kube-scheduler, Berth does not requeue a pod for resources on a node that the pod cannot use, or if only the
``timeAdded`` of a taint changes.
"""

from collections.abc import Callable
from collections.abc import Set as AbstractSet
from typing import Any

from berth.core.cluster.columns import RowSet
from berth.core.cluster.pods import PodInfo
from berth.core.framework.events import Action, ClusterEvent
from berth.core.framework.status import Code
from berth.core.framework.traits import SPEC_CHECKS
from berth.core.queueing.entries import QueueEntry
from berth.core.scheduling.core_state import CoreState
from berth.core.search.nodes.diagnosis import FitError


def wake_pods(
    core: CoreState,
    event: ClusterEvent,
    old: Any,
    new: Any,
    only: Callable[[PodInfo], bool] | None = None,
    *,
    spent_s: float = 0.0,
) -> None:
    """Requeue the unschedulable pods that a cluster event may help, and record the event's handling time.

    *old* and *new* are the changed object before and after the event. If *only* is given, pods for which it returns
    False are skipped. *spent_s* is the time already spent on updating the cache, and is added to the metric.
    """
    now = core.observer.stopwatch
    start_s = now()
    core.queue.move_all_to_active_or_backoff_queue(event, old, new, only)
    core.observer.event_handled(event.label, spent_s + now() - start_s)


def wake_for_released(core: CoreState) -> None:
    """Requeue the pods that may use a volume or DRA device that was assumed for another pod, and then given back.

    The assumption existed only in the scheduler's cache, so no watch event reports its end.
    """
    released = core.cluster.objects.released
    while released:
        kind, assumed, stored = released.popleft()
        action = Action.DELETE if stored is None else Action.UPDATE
        wake_pods(core, ClusterEvent(kind.event_resource, action), assumed, stored)


def full_nodes(
    core: CoreState, entry: QueueEntry, fit_error: FitError, skipped_filters: AbstractSet[str]
) -> RowSet | None:
    """Return the only nodes on which freed resources can help an unschedulable pod, or None if any node may matter.

    For example, a pod selects the nodes a and b, which are full. A pod that leaves node c frees nothing that it could
    use, so it is not requeued. If c gets the selected label, the queueing hint of NodeAffinity requeues the pod.
    """
    if fit_error.nodes is None or not _is_evaluated_per_node(core, entry, fit_error, skipped_filters):
        return None
    cluster = core.cluster
    nodes = RowSet.of(fit_error.nodes.rows_of(Code.UNSCHEDULABLE))
    # Binding a nominated pod to any other node frees resources on its nominated node.
    has_nominations = any(cluster.table.row_of(name) in nodes for name in cluster.nominations.nodes())
    return None if has_nominations else nodes


def _is_evaluated_per_node(
    core: CoreState, entry: QueueEntry, fit_error: FitError, skipped_filters: AbstractSet[str]
) -> bool:
    """Return True if a change on one node cannot make this unschedulable pod fit, or preempt, on a different node.

    That requires filters that look only at the node itself, unlike inter-pod affinity. Every filter that is not in
    *skipped_filters* counts, even if it rejected no node, because it may have made a preemption fail. The result is
    False if there are extenders, tenant queues, user-written PostFilter plugins or placed members of pod groups.
    """
    cluster = core.cluster
    profile = core.profiles.by_name[entry.profile]
    by_spec = profile.checking(*SPEC_CHECKS)
    return (
        fit_error.unschedulable_plugins <= by_spec
        and all(each.name in by_spec or each.name in skipped_filters for each in profile.filter)
        and not any(profile.traits[each.name].is_users for each in profile.post_filter)
        and not (core.queue.settings.extenders or cluster.preemptions.policy.has_queues)
        and not cluster.groups.placed
    )
