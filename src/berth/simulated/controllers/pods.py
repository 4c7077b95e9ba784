"""Helpers for pods: ownership, phase, readiness, and the order of scale-down.

Source: k8s pkg/controller/controller_utils.go, controller_ref_manager.go; pkg/api/v1/pod/util.go.
"""

from collections import Counter
from collections.abc import Callable
from datetime import datetime
from typing import Any, Final

from berth.api.json_objects import JsonObject, items, parse_time, section
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.selectors import selector_of
from berth.simulated.controllers.state import controller_of

_PHASES: Final = {"Pending": 0, "Unknown": 1, "Running": 2}
_DELETION_COST: Final = "controller.kubernetes.io/pod-deletion-cost"


def claimed(plan: Plan, kind: str) -> list[JsonObject]:
    """The objects of a kind that the reconciled object controls, the oldest first.

    Adopts objects without a controller that match the selector. Releases objects that no longer match. Adds the writes
    to the plan.
    """
    owner = plan.obj
    selector = selector_of(owner)
    uid = owner["metadata"]["uid"]
    namespace = owner["metadata"]["namespace"]
    leaves = is_terminating(owner)
    own = []
    for key, obj in plan.state.dependents(uid):
        if key.kind != kind or (controller_of(obj) or {}).get("uid") != uid:
            continue
        if leaves or selector.matches(section(obj["metadata"], "labels")):
            own.append(obj)
        else:
            plan.update(kind, _with_owners(obj, [o for o in obj["metadata"]["ownerReferences"] if o["uid"] != uid]))
    for obj in [] if leaves else plan.state.orphans(kind, namespace):
        if not is_terminating(obj) and selector.matches(section(obj["metadata"], "labels")):
            adopted = _with_owners(obj, [plan.owner_reference()])
            plan.update(kind, adopted)
            own.append(adopted)
    return sorted(own, key=lambda obj: (obj["metadata"]["creationTimestamp"], obj["metadata"]["name"]))


def _with_owners(obj: JsonObject, owners: list[JsonObject]) -> JsonObject:
    return {**obj, "metadata": {**obj["metadata"], "ownerReferences": owners}}


def is_terminating(obj: JsonObject) -> bool:
    """True if the object has a deletionTimestamp."""
    return "deletionTimestamp" in obj["metadata"]


def phase(pod: JsonObject) -> str:
    """The phase of a pod; Pending if it has none."""
    return section(pod, "status").get("phase") or "Pending"


def is_active(pod: JsonObject) -> bool:
    """True if the pod has not ended and is not being deleted."""
    return phase(pod) not in ("Succeeded", "Failed") and not is_terminating(pod)


def belongs_to_node(pod: JsonObject) -> bool:
    """True for static pods and for the pods of DaemonSets."""
    is_mirror = "kubernetes.io/config.mirror" in section(pod["metadata"], "annotations")
    return is_mirror or (controller_of(pod) or {}).get("kind") in ("DaemonSet", "Node")


def is_ready(pod: JsonObject) -> bool:
    conditions = items(section(pod, "status"), "conditions")
    return any(each.get("type") == "Ready" and each.get("status") == "True" for each in conditions)


def ready_since(pod: JsonObject) -> datetime | None:
    """The time at which the pod became ready; None if it is not ready. The API does not require the time."""
    for condition in items(section(pod, "status"), "conditions"):
        if condition["type"] == "Ready" and condition["status"] == "True":
            return parse_time(condition.get("lastTransitionTime") or "1970-01-01T00:00:00Z")
    return None


def availability(plan: Plan) -> Callable[[JsonObject], bool]:
    """Return a function that tells whether a pod has been ready for `minReadySeconds`.

    For a pod that must stay ready for longer, the function also schedules another reconciliation.
    """
    wanted_s = plan.obj["spec"].get("minReadySeconds") or 0

    def is_available(pod: JsonObject) -> bool:
        since = ready_since(pod)
        if since is None:
            return False
        left_s = wanted_s - (plan.now - since).total_seconds()
        if wanted_s and left_s > 0:
            plan.requeue(left_s)
            return False
        return True

    return is_available


def in_deletion_order(pods: list[JsonObject]) -> list[JsonObject]:
    """Sort pods in the order in which a scale-down deletes them."""
    crowds = Counter(pod["spec"].get("nodeName") for pod in pods)

    def rank(pod: JsonObject) -> tuple[Any, ...]:
        metadata = pod["metadata"]
        node = pod["spec"].get("nodeName")
        since = ready_since(pod)
        cost = section(metadata, "annotations").get(_DELETION_COST, "0")
        restarts = sum(each.get("restartCount", 0) for each in items(section(pod, "status"), "containerStatuses"))
        created = parse_time(metadata["creationTimestamp"]).timestamp()
        return (
            bool(node),
            _PHASES.get(phase(pod), 0),
            since is not None,
            int(cost) if cost.removeprefix("-").isdecimal() else 0,
            -crowds[node],
            -since.timestamp() if since else 0,
            -restarts,
            -created,
        )

    return sorted(pods, key=rank)
