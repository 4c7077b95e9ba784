"""Garbage collection: deletes or orphans the dependents of deleted objects.

With foreground deletion, the owner stays until its dependents are deleted. With orphaning, it stays until they no
longer refer to it. Otherwise a dependent is deleted after its last owner.

Source: k8s pkg/controller/garbagecollector/garbagecollector.go.
"""

from datetime import datetime
from typing import Final

from berth.api.json_objects import JsonObject, items, replaced
from berth.simulated.controllers.job import release
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.pods import is_terminating
from berth.simulated.controllers.state import ControllerCache

FOREGROUND: Final = "foregroundDeletion"
ORPHAN: Final = "orphan"


def collect(kind: str, obj: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Collect an object with owners, or handle the dependents of an object that is being deleted."""
    plan = Plan(kind, obj, state, now)
    finalizers = items(obj["metadata"], "finalizers") if is_terminating(obj) else []
    if ORPHAN in finalizers:
        uid = obj["metadata"]["uid"]
        for key, dependent in state.dependents(uid):
            plan.update(key.kind, _disowned(dependent, {uid}))
        _let_go(plan, finalizers, ORPHAN)
    elif FOREGROUND in finalizers and not _wait_for_dependents(plan):
        _let_go(plan, finalizers, FOREGROUND)
    _follow_owners(plan)
    return plan


def _wait_for_dependents(plan: Plan) -> bool:
    """Delete the dependents. True while some of them block the deletion of their owner."""
    uid = plan.obj["metadata"]["uid"]
    waits = False
    for key, dependent in plan.state.dependents(uid):
        waits = waits or _blocks(dependent, uid)
        if not is_terminating(dependent):
            has_dependents = bool(plan.state.dependents(dependent["metadata"]["uid"]))
            plan.delete(key.kind, dependent, foreground=has_dependents)
    return waits


def _follow_owners(plan: Plan) -> None:
    """Delete the object if all its owners are gone. If only some are, remove their references."""
    owners = items(plan.obj["metadata"], "ownerReferences")
    gone = {owner["uid"] for owner in owners if plan.state.find(owner["uid"]) is None}
    if gone and len(gone) < len(owners):
        plan.update(plan.kind, _disowned(plan.obj, gone))
    elif gone:
        if (free := release(plan.obj)) is not plan.obj:
            plan.update(plan.kind, free)
        if not is_terminating(plan.obj):
            plan.delete(plan.kind, plan.obj)


def _let_go(plan: Plan, finalizers: list[str], name: str) -> None:
    left = [each for each in finalizers if each != name]
    plan.update(plan.kind, replaced(plan.obj, ("metadata", "finalizers"), left))


def _disowned(obj: JsonObject, uids: set[str]) -> JsonObject:
    """The object without references to these owners. Also removes a pod's finalizer for Jobs."""
    left = [owner for owner in items(obj["metadata"], "ownerReferences") if owner["uid"] not in uids]
    return release(replaced(obj, ("metadata", "ownerReferences"), left))


def _blocks(obj: JsonObject, uid: str) -> bool:
    return any(owner["uid"] == uid and owner.get("blockOwnerDeletion") for owner in obj["metadata"]["ownerReferences"])
