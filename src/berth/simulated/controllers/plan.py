"""The result of a reconciliation: writes to carry out, and the time of the next one."""

from datetime import datetime, timedelta
from typing import Final, Literal, NamedTuple
from zlib import crc32

from berth.api.json_objects import JsonObject, rfc3339, without
from berth.simulated.controllers.state import ControllerCache

Verb = Literal["create", "update", "update status", "delete", "delete in foreground"]

API_VERSIONS: Final = {
    "Deployment": "apps/v1",
    "ReplicaSet": "apps/v1",
    "StatefulSet": "apps/v1",
    "DaemonSet": "apps/v1",
    "Job": "batch/v1",
    "CronJob": "batch/v1",
    "PersistentVolumeClaim": "v1",
}
# The status fields that are written even if they are zero. Others are omitted.
_ZERO_COUNTS: Final = frozenset(
    {"collisionCount", "ready", "terminating", "terminatingReplicas", "uncountedTerminatedPods"}
)
_LETTERS: Final = "bcdfghjklmnpqrstvwxz2456789"
_SUFFIX_LENGTH: Final = 5  # as in the API server's generated names
_STRIDE: Final = 6_469_693  # coprime to 27, so that all 27**5 suffixes are used before one repeats


class Step(NamedTuple):
    """One write. The verb says what to write: a new object, spec and metadata, the status, or a deletion."""

    verb: Verb
    kind: str
    obj: JsonObject


class Plan:
    """The result of reconciling one object.

    Args:
        kind: the object's kind.
        obj: the reconciled object.
        state: all objects of the cluster.
        now: the current time.

    Attributes:
        steps: the writes, in order.
        again_at: when to reconcile again without a change; None for never.
    """

    def __init__(self, kind: str, obj: JsonObject, state: ControllerCache, now: datetime) -> None:
        self.kind = kind
        self.obj = obj
        self.state = state
        self.now = now
        self.steps: list[Step] = []
        self.again_at: datetime | None = None

    def create(self, kind: str, obj: JsonObject) -> None:
        """Add a step that creates an object."""
        self.steps.append(Step("create", kind, obj))

    def update(self, kind: str, obj: JsonObject) -> None:
        """Add a step that replaces an object, except for its status."""
        self.steps.append(Step("update", kind, obj))

    def update_status(self, kind: str, obj: JsonObject) -> None:
        """Add a step that replaces an object's status."""
        self.steps.append(Step("update status", kind, obj))

    def delete(self, kind: str, obj: JsonObject, *, foreground: bool = False) -> None:
        """Add a step that deletes an object; with *foreground*, after its dependents."""
        self.steps.append(Step("delete in foreground" if foreground else "delete", kind, obj))

    def set_status(self, status: JsonObject) -> None:
        """Replace the status of the reconciled object, as the first step. Omits most fields that are zero."""
        status = _without_zeros(status)
        if status != _without_zeros(self.obj.get("status") or {}):
            self.steps.insert(0, Step("update status", self.kind, {**self.obj, "status": status}))

    def requeue(self, after_s: float) -> None:
        """Reconcile the object again after *after_s* at the latest."""
        at = self.now + timedelta(seconds=max(after_s, 0.0))
        self.again_at = at if self.again_at is None else min(at, self.again_at)

    def report(self, reason: str, message: str, *, warning: bool = False) -> None:
        """Add an event about the reconciled object."""
        self.create("Event", event(self.kind, self.obj, self.now, reason, message, warning=warning))

    def owner_reference(self) -> JsonObject:
        """An owner reference that makes the reconciled object the controller."""
        metadata = self.obj["metadata"]
        return {
            "apiVersion": API_VERSIONS[self.kind],
            "kind": self.kind,
            "name": metadata["name"],
            "uid": metadata["uid"],
            "controller": True,
            "blockOwnerDeletion": True,
        }

    def new_pod(self, name: str, template: JsonObject, *, labels: JsonObject | None = None) -> JsonObject:
        """Build a pod from a template, with the reconciled object as its controller.

        Args:
            name: the pod's name, for example from `unique_name`.
            template: as in `spec.template`.
            labels: added to the template's labels.
        """
        meant = template.get("metadata") or {}
        metadata: JsonObject = {
            "name": name,
            "generateName": f"{self.obj['metadata']['name']}-",
            "namespace": self.obj["metadata"]["namespace"],
            "labels": {**(meant.get("labels") or {}), **(labels or {})},
            "ownerReferences": [self.owner_reference()],
        }
        metadata |= {field: meant[field] for field in ("annotations", "finalizers") if meant.get(field)}
        return {"metadata": metadata, "spec": template["spec"]}

    def unique_name(self, prefix: str, number: int = 0) -> str:
        """Return *prefix* with a generated suffix, which differs for each *number* and almost surely for each plan."""
        start = crc32(f"{self.obj['metadata']['uid']}/{self.now.timestamp()}/{self.state.changes}".encode())
        left = start + number * _STRIDE
        suffix = ""
        for _ in range(_SUFFIX_LENGTH):
            left, digit = divmod(left, len(_LETTERS))
            suffix += _LETTERS[digit]
        return prefix + suffix


def event(kind: str, obj: JsonObject, now: datetime, reason: str, message: str, *, warning: bool = False) -> JsonObject:
    """An event about *obj*, from the controller of its kind. Equal warnings get equal names, so they stay one event."""
    about = obj["metadata"]
    moment = rfc3339(now)
    seed = f"{reason}{message}{'' if warning else now.timestamp()}"
    component = f"{kind.lower()}-controller"
    return {
        "metadata": {
            "name": f"{about['name']}.{crc32(seed.encode()):x}",
            "namespace": about.get("namespace") or "default",
        },
        "involvedObject": {
            "apiVersion": API_VERSIONS[kind],
            "kind": kind,
            **{name: about[name] for name in ("name", "namespace", "uid", "resourceVersion") if name in about},
        },
        "type": "Warning" if warning else "Normal",
        "reason": reason,
        "message": message,
        "source": {"component": component},
        "reportingComponent": component,
        "firstTimestamp": moment,
        "lastTimestamp": moment,
        "count": 1,
    }


def letters(number: int) -> str:
    """Encode a number without vowels, like suffixes of generated names."""
    return "".join(_LETTERS[ord(digit) % len(_LETTERS)] for digit in str(number))


def _without_zeros(status: JsonObject) -> JsonObject:
    return without(status, *(name for name, value in status.items() if not value and name not in _ZERO_COUNTS))
