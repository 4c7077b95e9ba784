"""Explains why a pod was preempted, from the scheduler's message in the pod's condition or events."""

from typing import Final

from berth.api.pod import Pod
from berth.core.cluster.reservations.victim_policy import RECLAIMED
from berth.core.framework.preemption.eligibility import preemption_condition
from berth.tools.explain.diagnosis import (
    Diagnosis,
)
from berth.tools.explain.document import Because, Finding
from berth.tools.explain.formatting import quoted
from berth.tools.explain.messages.events import OWN_PROGRAM, Event, Events

PREEMPTED: Final = "Preempted"  # the reason of the event

_AFTER_PREEMPTION: Final = "if its replacement waits, ask about that; a higher PriorityClass makes evictions rarer"
_AFTER_RECLAIM: Final = "to avoid that, stay within your queue's guarantee, or have it raised"
_AFTER_OTHER_SCHEDULER: Final = (
    "if the pod was within a queue's guarantee, ask your cluster admin to run berth doctor, and to give the "
    "preempting pod's namespace a queue; otherwise a higher PriorityClass makes evictions rarer"
)


def being_evicted(pod: Pod, events: Events) -> Diagnosis | None:
    condition = preemption_condition(pod) if pod.metadata.deletion_timestamp else None
    if condition is None:
        return None
    event = next((each for each in events.about_pod(pod) if each.reason == PREEMPTED), None)
    return evicted(pod.key, condition.message, "and is terminating", event)


def evicted(key: str, message: str, detail: str, event: Event | None) -> Diagnosis:
    """Build the explanation for a preempted pod with the key ``namespace/name``, quoting the scheduler's *message*.

    *detail* continues the sentence "The pod was evicted", as in ``and is terminating``. *event* is the pod's
    `Preempted` event, if that is known.
    """
    advice = _AFTER_PREEMPTION
    evidence: tuple[str, ...] = ()
    if RECLAIMED in message:  # a reclaim, which a higher priority would not have prevented
        advice = _AFTER_RECLAIM
    elif event and event.reporter and event.program != OWN_PROGRAM:
        # The reporter is only a profile's name, and Berth too may have the profile default-scheduler.
        if event.program:
            evidence = (f"the scheduler {event.reporter} preempted it, which is {event.program} and not Berth",)
            advice = _AFTER_OTHER_SCHEDULER
        else:
            evidence = (f"the scheduler {event.reporter} preempted it",)
    finding = Finding(quoted(message), advice, f"was evicted {detail}".rstrip(), evidence)
    return Diagnosis(key, "ended", Because("evicted"), finding=finding)
