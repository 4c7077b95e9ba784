"""A Job's rules for failed pods: `podFailurePolicy`, `podReplacementPolicy` and the counts by index.

Source: k8s pkg/controller/job/{pod_failure_policy,indexed_job_utils}.go.
"""

from collections.abc import Iterator
from typing import Final

from berth.api.json_objects import JsonObject, items, section
from berth.simulated.controllers.pods import is_terminating, phase

INDEX_FAILURES: Final = "batch.kubernetes.io/job-index-failure-count"
_ACTIONS: Final = ("Count", "FailIndex", "FailJob", "Ignore")
_KILLED: Final = 137  # the exit code of a container that outlasts its grace period, as all simulated ones do


def awaits_termination(job: JsonObject) -> bool:
    """Return whether a Job neither counts nor replaces a deleted pod until it has stopped."""
    return job["spec"].get("podReplacementPolicy") == "Failed" or bool(job["spec"].get("podFailurePolicy"))


def is_stopping(pod: JsonObject) -> bool:
    has_grace = pod["metadata"].get("deletionGracePeriodSeconds") != 0
    return is_terminating(pod) and has_grace and phase(pod) not in ("Succeeded", "Failed")


def action_for(job: JsonObject, pod: JsonObject) -> str:
    """Return Ignore, Count, FailIndex or FailJob for a failed pod. The first rule that matches decides."""
    rules = items(section(job["spec"], "podFailurePolicy"), "rules")
    action: str = next((rule["action"] for rule in rules if _matches(rule, pod)), "Count")
    limit = job["spec"].get("backoffLimitPerIndex")
    return "FailIndex" if action == "Count" and limit is not None and earlier_failures(pod) >= limit else action


def earlier_failures(pod: JsonObject) -> int:
    """Return the counted failures of a pod's index before this pod."""
    return int(section(pod["metadata"], "annotations").get(INDEX_FAILURES) or 0)


def policy_faults(job: JsonObject) -> Iterator[str]:
    """Yield the mistakes in a Job's `podFailurePolicy` that would change a result."""
    for index, rule in enumerate(items(section(job["spec"], "podFailurePolicy"), "rules")):
        place = f"spec.podFailurePolicy.rules[{index}]"
        codes = section(rule, "onExitCodes")
        if rule.get("action") not in _ACTIONS:
            yield f"{place}.action: want one of {', '.join(_ACTIONS)}, got {rule.get('action')!r}"
        elif codes and not (codes.get("values") and codes.get("operator") in ("In", "NotIn")):
            yield f"{place}.onExitCodes: want values, and the operator In or NotIn, got {codes}"
        elif not (codes or any(each.get("type") for each in items(rule, "onPodConditions"))):
            yield f"{place}: want onExitCodes, or onPodConditions with a type, got neither"


def _matches(rule: JsonObject, pod: JsonObject) -> bool:
    status = section(pod, "status")
    if wanted := rule.get("onExitCodes"):
        ends = {it["name"]: section(section(it, "state"), "terminated") for it in items(status, "containerStatuses")}
        containers = items(pod["spec"], "containers") if pod["spec"].get("nodeName") else []
        names = (it["name"] for it in containers if wanted.get("containerName") in (None, it["name"]))
        codes = (ends.get(name, {}).get("exitCode", _KILLED) for name in names)
        return any(code and (code in (wanted.get("values") or ())) == (wanted["operator"] == "In") for code in codes)
    conditions = {(each.get("type"), each.get("status")) for each in items(status, "conditions")}
    return any((each["type"], each.get("status") or "True") in conditions for each in items(rule, "onPodConditions"))
