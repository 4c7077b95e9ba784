"""What an explanation says about `berth.dev/relax-spread-after`: when a spread is relaxed, and who could use that."""

import math
from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.spread_wait import RELAX_SPREAD_ANNOTATION, WAIT_RULE, parse_wait_s, wait_end_s
from berth.core.cluster.jobs.custom_group_apis import custom_names
from berth.core.cluster.profile_owners import ProfileOwners
from berth.core.cluster.reservations.message_formatting import time_text
from berth.core.dry_runs import DryRunScheduler
from berth.core.plugins.pod_topology_spread import plugin as spread
from berth.core.plugins.pod_topology_spread.constraints import HARD
from berth.core.scheduling.dry_run_verdicts import NOT_ASKED, Verdicts
from berth.tools.explain.diagnosis import (
    Diagnosis,
    with_evidence,
)
from berth.tools.explain.facts.relaxed_bindings import binding_order, wait_text
from berth.tools.explain.messages.last_attempt import last_message
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.nodes.timed_waits import with_timed_wait

_ASSUMED: Final = ", which is assumed here; if Berth has replaced it, add --config default or your --config FILE"
_AFTER_WAIT: Final = "its spread is relaxed"
_CHART_SCHEDULER_NAME: Final = "berth"  # the chart's default, which identifies Berth if no configuration is readable


def soft_spread_name(dry_runs: DryRunScheduler, pod: Pod) -> str:
    """Return how advice names a soft spread. The text includes the annotation if the pod could start to use it."""
    name = pod.spec.scheduler_name
    is_known = name in dry_runs.profiles and name not in dry_runs.cluster.attached(ProfileOwners).assumed
    is_berths = is_known or name == _CHART_SCHEDULER_NAME
    if not is_berths or _is_member(dry_runs, pod) or RELAX_SPREAD_ANNOTATION in pod.metadata.annotations:
        return "ScheduleAnyway"
    return f"ScheduleAnyway, or after a wait with the annotation {RELAX_SPREAD_ANNOTATION}"


def with_spread_wait(found: Diagnosis, dry_runs: DryRunScheduler, pod: Pod, now_s: float) -> Diagnosis:
    """Add what the annotation means for a waiting pod, or has meant for a bound one."""
    value = pod.metadata.annotations.get(RELAX_SPREAD_ANNOTATION)
    if value is None or found.state not in ("waiting", "bound"):
        return found
    if found.state == "bound":
        return _with_late_binding(found, dry_runs, pod)
    return _with_end_of_wait(found, dry_runs, pod, value, now_s)


def _with_end_of_wait(found: Diagnosis, dry_runs: DryRunScheduler, pod: Pod, value: str, now_s: float) -> Diagnosis:
    """Add when a waiting pod's spread is relaxed, or why the annotation's *value* has no effect."""
    if _is_for_kube_scheduler(dry_runs, pod):
        is_guess = dry_runs.cluster.attached(ProfileOwners).assumed.issuperset(dry_runs.profiles)
        clause = f"its annotation {RELAX_SPREAD_ANNOTATION} has no effect with kube-scheduler"
        return with_evidence(found, clause + _ASSUMED * is_guess)
    if _is_member(dry_runs, pod):
        return with_evidence(found, f"its annotation {RELAX_SPREAD_ANNOTATION} has no effect in a pod group")
    if parse_wait_s(value) is None:
        return with_evidence(found, f"its annotation {RELAX_SPREAD_ANNOTATION} is invalid: {WAIT_RULE}")
    end_s = min(_reported_end_s(dry_runs, pod), dry_runs.spread_relaxes_at_s(pod))
    if end_s == math.inf:
        return found
    verb = "become" if now_s < end_s else "became"
    clause = f"its hard spread constraints {verb} preferences at {time_text(end_s)} ({RELAX_SPREAD_ANNOTATION})"
    return with_evidence(found, clause)


def _with_late_binding(found: Diagnosis, dry_runs: DryRunScheduler, pod: Pod) -> Diagnosis:
    has_hard = any(each.when_unsatisfiable == HARD for each in pod.spec.topology_spread_constraints)
    is_relaxable = has_hard or dry_runs.spread_relaxes_at_s(pod) < math.inf
    is_late = binding_order(dry_runs.cluster, dry_runs.profiles, pod) == "after wait"
    if not is_relaxable or not is_late or _is_member(dry_runs, pod):
        return found
    text = f"It was bound after its hard spread constraints became preferences ({wait_text(pod)})."
    return replace(found, predicate=f"{found.predicate} {text}")


def with_advice_to_wait(obstacle: Obstacle, dry_runs: DryRunScheduler, verdicts: Verdicts) -> Obstacle:
    """Advise waiting if the pod's spread is relaxed soon, and some node is rejected only for that spread."""
    end_s = dry_runs.spread_relaxes_at_s(verdicts.pod.pod)
    if end_s == math.inf or verdicts.of_pod:
        return obstacle
    rejecting = ({plugin for plugin, code in codes if code != NOT_ASKED} for _, codes in verdicts.kinds())
    if {spread.PodTopologySpread.name} not in rejecting:
        return obstacle
    return with_timed_wait(obstacle, end_s, dry_runs.now_s, then=_AFTER_WAIT)


def with_reported_advice_to_wait(obstacle: Obstacle, dry_runs: DryRunScheduler, pod: Pod, now_s: float) -> Obstacle:
    """Like `with_advice_to_wait`, for a user who cannot see the nodes, and has only the scheduler's message."""
    return with_timed_wait(obstacle, _reported_end_s(dry_runs, pod), now_s, then=_AFTER_WAIT)


def _reported_end_s(dry_runs: DryRunScheduler, pod: Pod) -> float:
    """Return the end of the pod's wait if its last message blames a hard spread, or else infinity.

    This needs no profile, whose default constraints a tenant cannot read.
    """
    is_ignored = _is_for_kube_scheduler(dry_runs, pod) or _is_member(dry_runs, pod)
    return wait_end_s(pod) if spread.REASON in last_message(pod) and not is_ignored else math.inf


def _is_for_kube_scheduler(dry_runs: DryRunScheduler, pod: Pod) -> bool:
    return pod.spec.scheduler_name in dry_runs.cluster.attached(ProfileOwners).of_kube_scheduler


def _is_member(dry_runs: DryRunScheduler, pod: Pod) -> bool:
    """Return True if the pod is in a pod group. If the pod's profile is unknown, naming a group is enough."""
    if pod.spec.scheduler_name in dry_runs.profiles:
        return dry_runs.cluster.group_of(pod) is not None
    return bool(pod.spec.scheduling_group or custom_names(pod.metadata))
