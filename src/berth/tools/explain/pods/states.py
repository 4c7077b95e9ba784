"""Creates the diagnoses that need no look at the cluster."""

from typing import Final

from msgspec.structs import replace

from berth.api.placeholders import is_placeholder
from berth.api.pod import Pod
from berth.tools.explain.cause_order import finding_of
from berth.tools.explain.diagnosis import Diagnosis
from berth.tools.explain.document import (
    Because,
)
from berth.tools.explain.kinds import State
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.nodes.placeholder_causes import IS_PLACEHOLDER, placeholder_text

NOT_STARTED_YET: Final = "Its kubelet has not started it yet."


def about(pod: Pod, state: State, predicate: str) -> Diagnosis:
    return Diagnosis(pod.key, state, Because(state), predicate)


def waits(pod: Pod, obstacle: Obstacle) -> Diagnosis:
    return Diagnosis(pod.key, "waiting", obstacle.because, finding=finding_of(obstacle))


def diagnose_ended(pod: Pod, *, is_placed: bool) -> Diagnosis | None:
    """Describe a pod that needs no node, or return None for any other pod."""
    if is_placeholder(pod):
        return diagnose_placeholder(pod)
    if pod.status.phase in ("Succeeded", "Failed"):
        return about(pod, "ended", f"has ended in the phase {pod.status.phase}, and needs no node.")
    if pod.metadata.deletion_timestamp and not is_placed:
        return about(pod, "ended", "is being deleted, and needs no node.")
    return None


def diagnose_placeholder(pod: Pod) -> Diagnosis:
    """Explain a placeholder: a pod that never runs, and only keeps other schedulers from using a node's resources.

    The explanation has the state "ended", because the placeholder does not wait to be scheduled.
    """
    return replace(about(pod, "ended", f"{placeholder_text(pod)}."), because=Because(IS_PLACEHOLDER))
