"""Describes a pod's state in the scheduling queue, and its preemption, gates, group and nominated node."""

import math
from collections.abc import Iterator
from typing import Final

from berth.api.json_objects import parse_time, rfc3339_at
from berth.api.pod import Pod
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.reservations.victim_policy import Preemptor
from berth.core.dry_runs import DryRunResult, DryRunScheduler, QueueEntry
from berth.core.framework.events import Action, ClusterEvent
from berth.core.framework.preemption.dry_run import NO_VICTIMS
from berth.core.framework.preemption.eligibility import DISABLED, NEVER, terminating_victims
from berth.core.scheduler import LEFTOVER_FLUSH_S
from berth.core.scheduling.exports_for_tools import UNSCHEDULABLE
from berth.tools.explain.document import (
    Fact,
    Preemption,
    QueuePlace,
)
from berth.tools.explain.facts.claim_facts import MISSING
from berth.tools.explain.formatting import Viewer, counted, duration_text, listed
from berth.tools.explain.kinds import PreemptionRefusal

# By a part of PostFilter's message, the reasons why it searches no nodes.
_REFUSALS: Final[dict[str, PreemptionRefusal]] = {
    f"preemptionPolicy={NEVER}": "never",
    DISABLED.removesuffix("."): "off",
    "No preemption victims found": "no-victims",
}


def queue_place(dry_runs: DryRunScheduler, pod: Pod) -> QueuePlace | None:
    if (found := dry_runs.queue.place_of(pod, LEFTOVER_FLUSH_S)) is None:
        return QueuePlace("pending") if dry_runs.queue.is_in_flight(pod) else None
    place, entry, latest_s = found
    awaits_event = place == UNSCHEDULABLE or entry.gated
    events = dict.fromkeys(_requeue_events(dry_runs, entry, pod.spec.scheduler_name)) if awaits_event else {}
    return QueuePlace(place, _time_text(entry.timestamp_s), entry.attempts, tuple(events), _time_text(latest_s))


def _requeue_events(dry_runs: DryRunScheduler, entry: QueueEntry, profile: str) -> Iterator[str]:
    plugins = {entry.gating_plugin} if entry.gated else entry.rejecting_plugins
    for event in dry_runs.queue.events_of(profile, plugins):
        is_any_update = Action.UPDATE in event.action
        for action in event.action:
            yield ClusterEvent(
                event.resource, Action.UPDATE if is_any_update and action in Action.UPDATE else action
            ).label


def _time_text(time_s: float) -> str:
    return rfc3339_at(time_s) if math.isfinite(time_s) else ""


def _seconds(text: str | None, default_s: float) -> float:
    try:
        return parse_time(text or "").timestamp()
    except ValueError:  # the time is absent, or of the year 0
        return default_s


def preemption(attempt: DryRunResult, pod: Pod, viewer: Viewer, no_reclaim: str) -> Preemption | None:
    """Describe the preemption that a dry run would make, or why it makes none. Return None if none was attempted.

    *no_reclaim* is the sentence of the PostFilter message that says why the pod cannot preempt in other queues, or "".
    """
    if attempt.victims:
        victims = [each.pod for each in attempt.victims]
        names = listed(viewer.pod(each, pod.metadata.namespace) for each in victims)
        nodes = viewer.nodes(list({each.spec.node_name for each in victims}))
        text = f"{names} {'is' if len(victims) == 1 else 'are'} leaving {nodes}"
        if any(each.metadata.deletion_timestamp is None for each in victims):
            budgets = f"{attempt.violations} beyond a budget" if attempt.violations else "no budget broken"
            text = (
                f"{names} would be preempted on {nodes} (priority {max(each.priority for each in victims)}, {budgets})"
            )
            if attempt.level_nodes:
                others = f"{counted(attempt.level_nodes, 'other node')} {'is' if attempt.level_nodes == 1 else 'are'}"
                text += f"; {others} level, {counted(len(victims), 'victim')} each"
        return Preemption(text, attempt.nominated if viewer.sees_nodes else "", tuple(map(viewer.pod, victims)))
    message = attempt.post_filter.replace(no_reclaim, "").rstrip(" ,.") if no_reclaim else attempt.post_filter
    _, has_run, result = message.partition("preemption: ")
    _, has_searched, counts = result.removesuffix(".").partition(" nodes are available: ")
    if not has_searched:
        refusal: PreemptionRefusal = next((kind for text, kind in _REFUSALS.items() if text in result), "")
        return Preemption(result.removesuffix("."), refusal=refusal) if has_run else None
    helpful = [each for each in counts.split(", ") if "not helpful" not in each]
    if not helpful:
        return Preemption("no eviction can help", refusal="no-eviction-helps", is_moot=True)
    own = " of its own queue" if no_reclaim else ""
    if all(each.endswith(NO_VICTIMS.message) for each in helpful):
        text = f"no pod{own} on these nodes has a lower priority than {pod.priority}"
        return Preemption(text, refusal="no-victims", is_moot=not pod.priority)
    text = f"evicting all pods{own} below priority {pod.priority} from a node is not enough"
    return Preemption(text, refusal="too-few-victims")


def gates(pod: Pod, now_s: float) -> tuple[Fact, ...]:
    """Describe the pod's scheduling gates. Their age is the pod's, because gates can only be set at its creation."""
    return tuple(Fact(gate.name, f"for {duration_text(age_s(pod, now_s))}") for gate in pod.spec.scheduling_gates)


def age_s(pod: Pod, now_s: float) -> float:
    return now_s - _seconds(pod.metadata.creation_timestamp, now_s)


def group(cluster: ClusterView, pod: Pod) -> Fact | None:
    found = cluster.group_of(pod)
    if found is None:
        return None
    if found.object is None:
        return Fact(found.name, MISSING)
    here = found.bound + len(found.pending)
    wanted = found.spec.min_count
    text = (
        f"{here} of {wanted} pods are here" if here < wanted else f"{found.bound} of {counted(here, 'pod')} on a node"
    )
    return Fact(found.name, f"{text}, {found.missing} must start together" if found.missing > 1 else text)


def nomination(cluster: ClusterView, pod: Pod, viewer: Viewer, now_s: float) -> Fact | None:
    """Describe the pod's nominated node, and how long its preemption victims may still take to terminate.

    Return None if the pod is not nominated. The node's name is never redacted, because the pod's status shows it
    anyway.
    """
    name = cluster.nominations.node_of(pod.uid)
    if name is None:
        return None
    victims = [each.pod for each in terminating_victims(cluster, name, Preemptor.of(cluster.info(pod)))]
    if not victims:
        return Fact(name, "no victim is terminating there")
    left_s = max(_seconds(each.metadata.deletion_timestamp, now_s) for each in victims) - now_s
    names = listed(viewer.pod(each, pod.metadata.namespace) for each in victims)
    if left_s < 0:
        return Fact(name, f"{names} should have ended {duration_text(-left_s)} ago")
    return Fact(name, f"{names} {'has' if len(victims) == 1 else 'have'} up to {duration_text(left_s)} left to end")
