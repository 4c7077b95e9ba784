"""Runs all controllers: takes every change of an object, and returns plans of writes.

Reads no clock and does no I/O. The caller reports every change, including its own writes, and carries out the plans.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime
from typing import Final

from berth.api.json_objects import JsonObject, items, section
from berth.simulated.controllers import (
    cron_job,
    daemon_set,
    deployment,
    disruption_budget,
    garbage,
    job,
    namespace,
    replica_set,
    stateful_set,
    volumes,
)
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.state import ControllerCache, Id, controller_of, id_of

RECONCILE: Final[dict[str, Callable[[JsonObject, ControllerCache, datetime], Plan]]] = {
    "Deployment": deployment.reconcile,
    "ReplicaSet": replica_set.reconcile,
    "StatefulSet": stateful_set.reconcile,
    "DaemonSet": daemon_set.reconcile,
    "Job": job.reconcile,
    "CronJob": cron_job.reconcile,
    "PodDisruptionBudget": disruption_budget.reconcile,
    "Namespace": namespace.reconcile,
    "PersistentVolumeClaim": volumes.reconcile_claim,
    "PersistentVolume": volumes.reconcile_volume,
}
_IGNORED: Final = frozenset({"Event", "Lease"})


class ReconcileError(Exception):
    """A controller failed on an object; the cause is chained.

    Attributes:
        key: the object.
    """

    def __init__(self, key: Id) -> None:
        super().__init__(f"{key.kind} {key.namespace}/{key.name}")
        self.key = key


class Controllers:
    """The controllers of one cluster, with their copy of its objects."""

    def __init__(self, state: ControllerCache | None = None) -> None:
        self.state = state or ControllerCache()
        self._due: dict[tuple[bool, Id], None] = {}  # (True for garbage collection, object), the oldest first
        self._later: dict[tuple[bool, Id], datetime] = {}  # objects to reconcile at a time, even without a change

    def observe(self, kind: str, obj: JsonObject, *, gone: bool = False) -> None:
        """Record a created, changed or deleted (*gone*) object."""
        if kind in _IGNORED:
            return
        key = id_of(kind, obj)
        metadata = obj["metadata"]
        if gone:
            for dependent, _ in self.state.dependents(metadata["uid"]):
                self._due[True, dependent] = None
            self.state.remove(kind, obj)
        else:
            is_new = self.state.find(metadata["uid"]) is None
            if kind == "Pod" and (old := self.state.get(*key)):
                self._enqueue_related(kind, old)  # its labels may change
            self.state.put(kind, obj)
            if "deletionTimestamp" in metadata or (is_new and metadata.get("ownerReferences")):
                self._due[True, key] = None
            self._enqueue(key)
        self._enqueue_owners(obj, gone=gone)
        self._enqueue_related(kind, obj)

    def next(self, now: datetime) -> Plan | None:
        """Reconcile the next object, and return its plan. None if there is nothing to do until a change or `next_at`.

        Raises:
            ReconcileError: a controller failed. The object is skipped until it changes; call again for the others.
        """
        for task in [task for task, at in self._later.items() if at <= now]:
            self._due[task] = None
        while self._due:
            for_owners, key = task = next(iter(self._due))
            del self._due[task]
            self._later.pop(task, None)
            obj = self.state.get(*key)
            if obj is None:
                continue
            try:
                plan = (self.collect if for_owners else self.reconcile)(key.kind, obj, now)
            except Exception as error:
                raise ReconcileError(key) from error
            if plan.again_at is not None:
                self._later[task] = plan.again_at
            if plan.steps:
                return plan
        return None

    def reconcile(self, kind: str, obj: JsonObject, now: datetime) -> Plan:
        return RECONCILE[kind](obj, self.state, now)

    def collect(self, kind: str, obj: JsonObject, now: datetime) -> Plan:
        return garbage.collect(kind, obj, self.state, now)

    @contextmanager
    def trial(self) -> Iterator[None]:
        """Restore the controllers' work queues at the end of the block. The caller restores `state`."""
        saved = dict(self._due), dict(self._later)
        try:
            yield
        finally:
            self._due, self._later = saved

    @property
    def next_at(self) -> datetime | None:
        """The next time at which an object has to be reconciled without a change; None if there is none."""
        return min(self._later.values(), default=None)

    def requeue(self, plan: Plan, at: datetime) -> None:
        """Reconcile a plan's object again at a time, because the plan could not be carried out."""
        key = id_of(plan.kind, plan.obj)
        self._later[True, key] = at
        if plan.kind in RECONCILE:
            self._later[False, key] = at

    def _enqueue(self, key: Id) -> None:
        if key.kind in RECONCILE:
            self._due[False, key] = None

    def _enqueue_owners(self, obj: JsonObject, *, gone: bool) -> None:
        for reference in items(obj["metadata"], "ownerReferences"):
            owner = self.state.find(reference["uid"])
            if owner is None:
                continue
            self._enqueue(owner)
            if gone:
                self._due[True, owner] = None
                # A Deployment may be waiting for the last pod of an old ReplicaSet.
                above = controller_of(self.state.get(*owner) or {"metadata": {}})
                if above is not None and (top := self.state.find(above["uid"])) is not None:
                    self._enqueue(top)

    def _enqueue_related(self, kind: str, obj: JsonObject) -> None:
        """Queue related objects that are not owners of *obj*."""
        if kind == "Pod":
            for budget in self.state.candidates(kind, obj):
                self._enqueue(id_of("PodDisruptionBudget", budget))
        elif kind == "ServiceAccount":
            self._enqueue(Id("Namespace", "", obj["metadata"]["namespace"]))
        elif kind == "Node":
            self._enqueue_all("DaemonSet")
        elif kind == "PersistentVolume" and (claim := section(section(obj, "spec"), "claimRef")):
            self._enqueue(Id("PersistentVolumeClaim", claim.get("namespace", ""), claim.get("name", "")))
        elif kind in ("PersistentVolume", "StorageClass"):
            self._enqueue_all("PersistentVolumeClaim")
        elif kind == "PersistentVolumeClaim" and (volume := section(obj, "spec").get("volumeName")):
            self._enqueue(Id("PersistentVolume", "", volume))

    def _enqueue_all(self, kind: str) -> None:
        for obj in self.state.all(kind):
            self._enqueue(id_of(kind, obj))
