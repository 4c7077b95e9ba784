"""Quotes the real scheduler if it has rejected a pod for a reason that a dry run cannot check."""

from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.core.cluster.reservations.wait_cause_messages import without_cause
from berth.core.dry_runs import DryRunResult, DryRunScheduler
from berth.core.registry import IN_TREE
from berth.tools.explain.diagnosis import Diagnosis
from berth.tools.explain.document import (
    Because,
)
from berth.tools.explain.formatting import (
    amount_text,
    counted,
    quoted,
)
from berth.tools.explain.messages import last_attempt
from berth.tools.explain.messages.last_attempt import advice_on_plugin, last_message
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.nodes.reported_rejections import (
    ON_ERRORS,
    failed_binding,
    has_scheduler_error,
)
from berth.tools.explain.nodes.timed_waits import with_reported_deferral
from berth.tools.explain.pods.states import waits

_ERROR: Final = "its last attempt ended with an error"
_UNCHECKED_ADVICE: Final = "show this to a cluster admin, or add --config and --plugin-dir to get tested remedies"


def of_unseen_wait(dry_runs: DryRunScheduler, pod: Pod) -> Diagnosis | None:
    """Explain a pod that waits for another scheduler or a watch, which no dry run can see. Return None for others."""
    if not (advice := last_attempt.advice_on_unseen_wait(pod)):
        return None
    obstacle = of_last_attempt(dry_runs, pod, "its scheduler reports", advice)
    return replace(waits(pod, obstacle), message=last_message(pod))


def of_unchecked_rule(dry_runs: DryRunScheduler, pod: Pod, attempt: DryRunResult) -> Obstacle | None:
    """Return a cause that quotes the real scheduler, if it rejected the pod for a reason that the dry run cannot check.

    This happens if the real scheduler runs a plugin that the local profile lacks. Return None for other reasons. Also
    return None if the pod has a group or the profile has user plugins, because their reasons can be any text.
    """
    plugins = dry_runs.profiles[pod.spec.scheduler_name].plugins
    if dry_runs.cluster.group_of(pod) or not all(name in IN_TREE for name in plugins):
        return None
    message = last_message(pod)
    if not last_attempt.has_other_reason(message, plugins) or failed_binding(message):
        return None
    if advice := last_attempt.advice_on(message, skipped=plugins):
        start = "its last attempt failed for a reason that is not checked here"
    elif has_scheduler_error(pod):
        start = _ERROR
        advice = ON_ERRORS
    else:
        start = "a custom plugin or extender of its scheduler rejects it"
        advice = _UNCHECKED_ADVICE
    found = of_last_attempt(dry_runs, pod, start, advice_on_plugin(message, advice))
    found = with_reported_deferral(found, message, dry_runs.now_s)
    fits = f"it fits on {counted(attempt.fits, 'node')}" if attempt.fits else "it fits on no node either"
    return replace(found, more=(f"by the built-in rules alone, {fits}",))


def of_scheduler_error(dry_runs: DryRunScheduler, pod: Pod) -> Obstacle:
    return of_last_attempt(dry_runs, pod, _ERROR, advice_on_plugin(last_message(pod), ON_ERRORS))


def has_reason_of_skipped_plugin(dry_runs: DryRunScheduler, pod: Pod) -> bool:
    """Return True if the pod's last scheduling message has a reason from a built-in plugin that the dry run lacks."""
    return bool(last_attempt.advice_on(last_message(pod), skipped=dry_runs.profiles[pod.spec.scheduler_name].plugins))


def of_last_attempt(dry_runs: DryRunScheduler, pod: Pod, start: str, advice: str, message: str = "") -> Obstacle:
    message = message or last_message(pod)
    quote = quoted(last_attempt.without_preemption(without_cause(message)))
    more = []
    if "Insufficient" in message:
        amounts = {name: amount_text(name, amount) for name, amount in dry_runs.info(pod).asked.items()}
        more.append(last_attempt.requests_text(message, amounts))
    return Obstacle(Because("last-attempt"), f"{start}: {quote}", advice, more=tuple(filter(None, more)), quote=quote)
