"""PodDisruptionBudgets: keep the status, with the number of allowed disruptions.

Source: k8s pkg/controller/disruption/disruption.go.
"""

from collections.abc import Callable
from datetime import datetime
from typing import Final

from berth.api.json_objects import JsonObject, items, parse_time, rfc3339, section, with_condition
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.pods import is_terminating, phase, ready_since
from berth.simulated.controllers.revisions import share
from berth.simulated.controllers.selectors import selector_of
from berth.simulated.controllers.state import ControllerCache, controller_of

_EVICTION_S: Final = 120  # an evicted pod counts as gone for this long, even if it has no deletionTimestamp yet


def reconcile(budget: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Count the budget's pods, and update its status."""
    plan = Plan("PodDisruptionBudget", budget, state, now)
    covered = filter(covers(budget), state.candidates("PodDisruptionBudget", budget))
    pods = [pod for pod in covered if phase(pod) not in ("Succeeded", "Failed")]
    disrupted = _disrupted(plan, pods)
    healthy = sum(
        ready_since(pod) is not None and not is_terminating(pod) and pod["metadata"]["name"] not in disrupted
        for pod in pods
    )
    expected, desired = _wanted(budget["spec"], pods, state)
    allowed = max(healthy - desired, 0) if expected else 0
    word = ("True", "SufficientPods") if allowed else ("False", "InsufficientPods")
    generation = budget["metadata"]["generation"]
    condition = {"type": "DisruptionAllowed", "status": word[0], "reason": word[1], "observedGeneration": generation}
    old = items(section(budget, "status"), "conditions")
    plan.set_status(
        {
            "observedGeneration": generation,
            "expectedPods": expected,
            "currentHealthy": healthy,
            "desiredHealthy": desired,
            "disruptionsAllowed": allowed,
            "disruptedPods": disrupted,
            "conditions": with_condition(old, {"message": "", **condition}, rfc3339(now)),
        }
    )
    return plan


def covers(budget: JsonObject) -> Callable[[JsonObject], bool]:
    """Return a function that tells whether the budget's selector matches a pod. It does not check the namespace."""
    selector = selector_of(budget)
    return lambda pod: selector.matches(section(pod["metadata"], "labels"))


def _disrupted(plan: Plan, pods: list[JsonObject]) -> JsonObject:
    """The pods whose eviction was just allowed, but that have no deletionTimestamp yet."""
    left = {}
    for name, at in section(section(plan.obj, "status"), "disruptedPods").items():
        left_s = _EVICTION_S - (plan.now - parse_time(at)).total_seconds()
        if left_s > 0 and any(pod["metadata"]["name"] == name and not is_terminating(pod) for pod in pods):
            left[name] = at
            plan.requeue(left_s)
    return left


def _wanted(spec: JsonObject, pods: list[JsonObject], state: ControllerCache) -> tuple[int, int]:
    """The expected number of pods, and how many of them have to be healthy."""
    least = spec.get("minAvailable")
    missing = spec.get("maxUnavailable")
    if missing is None and not isinstance(least, str):
        return len(pods), least or 0
    expected = _scale(pods, state)
    if missing is not None:
        return expected, max(expected - share(missing, expected, up=True), 0)
    return expected, share(least or 0, expected, up=True)


def _scale(pods: list[JsonObject], state: ControllerCache) -> int:
    """The sum of `spec.replicas` of the workloads that own the pods. A pod without an owner counts as one."""
    wanted = {}
    for pod in pods:
        top = pod
        replicas = 1
        while (owner := controller_of(top)) is not None and (key := state.find(owner["uid"])) is not None:
            top = state.get(*key) or {}
            replicas = section(top, "spec").get("replicas", replicas)
        wanted[top["metadata"]["uid"]] = replicas
    return sum(wanted.values())
