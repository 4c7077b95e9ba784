"""Runs the checks that need only the pod and its workload, for a user who may not read nodes.

The other checks find the scarce resource on a copy of the nodes. Here, the leader or the scheduler's message names it.
"""

from berth.api.requests import is_extended
from berth.core.plugins.node_resources.shortages import INSUFFICIENT
from berth.tools.explain.diagnosis import Diagnosis, with_evidence
from berth.tools.explain.document import Because
from berth.tools.explain.messages.last_attempt import reasons_in, says_no_eviction_helps
from berth.tools.remedies.mistakes.check_types import Case, Mistake
from berth.tools.remedies.mistakes.devices import sum_of_devices
from berth.tools.remedies.mistakes.limit_without_request import limit_as_request
from berth.tools.remedies.mistakes.run_checks import with_mistake


def mistake_behind(case: Case, because: Because) -> Mistake | None:
    """Return the mistake in the pod's spec that is behind the shortage *because*, which the leader has reported."""
    if not because.is_any("pieces", "full", "too-large", "label", "pinned", "volume"):
        return None
    if is_extended(because.resource) and because.kind == "too-large":
        return sum_of_devices(case, because.resource, because.largest or 0)
    return limit_as_request(case, because.resource)


def with_mistake_in_spec(case: Case, found: Diagnosis) -> Diagnosis:
    """Add the mistakes in the pod's spec to an explanation that has only the scheduler's message to go by.

    A mistake becomes the cause if the message has no other reason, and is evidence otherwise. The same holds for a sum
    of devices only if no eviction helps, because the devices may just be in use.
    """
    reasons = reasons_in(found.message) if found.because.kind == "last-attempt" else []
    for resource in (each for each in case.asked if INSUFFICIENT + each in reasons):
        is_device = is_extended(resource)
        mistake = sum_of_devices(case, resource, None) if is_device else limit_as_request(case, resource)
        if mistake is None:
            continue
        is_cause = len(reasons) == 1 and (not is_device or says_no_eviction_helps(found.message))
        found = with_mistake(found, case.pod, mistake) if is_cause else with_evidence(found, mistake.clause)
    return found
