"""Runs the simulated controllers on a snapshot that may contain only a part of a cluster.

A workload that already exists in the snapshot is *idle*, which means not reconciled, until its spec changes. Otherwise
a missing owner would cause pods to be deleted, and a different template hash would start a rollout. A deleted pod of an
idle workload is replaced by a copy of itself, which also preserves the changes of mutating webhooks.
"""

from datetime import datetime
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject, items, merge_patch, replaced, section, without, without_nulls
from berth.api.owner_groups import NAME_PREFIX, OWNER_VERSIONS, ExistingGroup, Owner, group_patch, new_group
from berth.core.cluster.jobs.group_kinds import VOLCANO_POD_GROUP
from berth.simulated.apiserver.kinds.errors import StatusError
from berth.simulated.apiserver.storage.controller_writes import write_step
from berth.simulated.apiserver.storage.pod_topology_labels import topology_labels
from berth.simulated.controllers import daemon_set
from berth.simulated.controllers.controllers import Controllers, ReconcileError
from berth.simulated.controllers.disruption_budget import covers
from berth.simulated.controllers.plan import Plan, Step
from berth.simulated.controllers.pods import is_terminating
from berth.simulated.controllers.state import ControllerCache, controller_of
from berth.simulated.worlds.input_limits import InputLimits
from berth.simulated.worlds.simulated_api_server import ROLLED_OUT, SimulatedApiServer
from berth.simulated.worlds.snapshot import title_of
from berth.simulated.worlds.workload_sizes import pods_at_once

SIMULATED_WORKLOADS: Final = ROLLED_OUT | {"Job"}
_ONE_AT_A_TIME: Final = ("StatefulSet", "DaemonSet")  # their replacement waits until the old pod is gone
_COPIED_METADATA: Final = ("name", "generateName", "namespace", "labels", "annotations", "ownerReferences")


def has_template(workload: JsonObject) -> bool:
    return bool(section(section(section(workload, "spec"), "template"), "spec").get("containers"))


def pending_copy(server: SimulatedApiServer, pod: JsonObject) -> JsonObject:
    """Return the pod as it was before its binding, without a UID."""
    meta = {name: pod["metadata"][name] for name in _COPIED_METADATA if name in pod["metadata"]}
    inherited = topology_labels(server.store, server.resources["Node"], pod["spec"].get("nodeName", ""))
    meta["labels"] = without(section(meta, "labels"), *inherited)
    return {**pod, "metadata": meta, "spec": without(pod["spec"], "nodeName"), "status": {"phase": "Pending"}}


class SimulatedControllers(Controllers):
    """The controllers of a simulated cluster. They leave existing workloads alone until their spec changes.

    With *jobs_end*, existing Jobs are reconciled from the start, so that they create further pods as others finish.
    With *groups_for_owners*, Jobs and StatefulSets get the PodGroups that `berth operator` would create.
    A workload that grows beyond the *limits*, as through ``--set``, is not simulated.
    """

    def __init__(
        self,
        server: SimulatedApiServer,
        state: ControllerCache,
        limits: InputLimits,
        *,
        jobs_end: bool,
        groups_for_owners: bool,
    ) -> None:
        super().__init__(state)
        self._server = server
        self._limits = limits
        self._jobs_end = jobs_end
        self._groups_for_owners = groups_for_owners
        self._loaded: dict[str, JsonObject] = {}  # by uid

    def load(self, kind: str, obj: JsonObject) -> None:
        """Record an existing object. No controller acts on it yet."""
        self.state.put(kind, obj)
        if kind in SIMULATED_WORKLOADS or kind == "PersistentVolumeClaim":
            self._loaded[obj["metadata"]["uid"]] = obj
        elif kind == "PodDisruptionBudget" and not obj["status"].get("observedGeneration"):
            self.observe(kind, obj)

    def write_next(self) -> bool:
        """Reconcile the next queued object, and apply the resulting writes. Return False if there is no work."""
        try:
            plan = self.next(self._server.clock())
        except ReconcileError as error:
            self._server.note(f"{error} is not simulated, because it is incomplete: {error.__cause__!r}.")
            return True
        if plan is not None:
            self._write(plan)
        return plan is not None

    def reconcile(self, kind: str, obj: JsonObject, now: datetime) -> Plan:
        is_skipped = kind in ("CronJob", "Namespace") or (kind in SIMULATED_WORKLOADS and self._is_idle(kind, obj))
        if is_skipped:
            return Plan(kind, obj, self.state, now)
        if kind in SIMULATED_WORKLOADS and (problem := _why_not_simulated(obj, self._limits)):
            self._server.note(f"{title_of(obj)} is not simulated: {problem}.", obj)
            return Plan(kind, obj, self.state, now)
        loaded = self._loaded.get(obj["metadata"]["uid"])
        must_not_roll_out = loaded and kind in _ONE_AT_A_TIME and loaded["spec"]["template"] == obj["spec"]["template"]
        if must_not_roll_out:
            obj = replaced(obj, ("spec", "updateStrategy"), {"type": "OnDelete"})
        plan = super().reconcile(kind, obj, now)
        may_own_group = self._groups_for_owners and kind in OWNER_VERSIONS
        if may_own_group and (group := self._changed_group(kind, obj)):
            plan.steps.insert(0, Step("update", VOLCANO_POD_GROUP.name, group))
        if kind == "Deployment":
            plan.again_at = None  # the deadline of a rollout changes no pod
        is_unchanged_claim = kind == "PersistentVolumeClaim" and loaded and _annotations(loaded) == _annotations(obj)
        if is_unchanged_claim:
            plan.steps = [each for each in plan.steps if each.verb != "create"]  # its real provisioner has not acted
        return plan

    def _changed_group(self, kind: str, obj: JsonObject) -> JsonObject | None:
        """Return the desired PodGroup of a Job or StatefulSet, or None if nothing has to be written."""
        owner = msgspec.convert(without_nulls(obj), Owner)
        old = self._server.get(VOLCANO_POD_GROUP.name, owner.metadata.namespace, NAME_PREFIX + owner.metadata.uid)
        if old is None:
            return new_group(kind, owner)
        patch = group_patch(owner, msgspec.convert(without_nulls(old), ExistingGroup))
        return patch and merge_patch(old, patch)

    def collect(self, kind: str, obj: JsonObject, now: datetime) -> Plan:
        if all(each["uid"] in self._server.ranks for each in items(obj["metadata"], "ownerReferences")):
            return super().collect(kind, obj, now)
        return Plan(kind, obj, self.state, now)

    def replace_pod(self, pod: JsonObject, *, is_gone: bool) -> None:
        """Replace a deleted pod by a pending copy, if the simulation does not reconcile the pod's controller.

        Call this when the pod starts terminating, and again when it *is_gone*. StatefulSets and DaemonSets get their
        replacement at the second call, and other owners at the first.
        """
        server = self._server
        owner = controller_of(pod)
        if owner is None:
            return
        waits_until_gone = owner["kind"] in _ONE_AT_A_TIME
        if is_gone != waits_until_gone or not self._wants_copy(owner, pod):
            return
        copy = pending_copy(server, pod)
        if owner["kind"] != "StatefulSet":
            meta = copy["metadata"]
            base = meta.get("generateName") or f"{owner['name']}-"
            meta["name"] = server.registry.new_name(server.resources["Pod"], meta["namespace"], base)
        if server.stored(copy) is None:
            server.put(copy)

    def add_daemons(self, old: JsonObject | None, node: JsonObject) -> None:
        """Create pods on a new or changed *node* for the unreconciled DaemonSets that did not select it before."""
        is_unchanged = (
            old
            and old["metadata"].get("labels") == node["metadata"].get("labels")
            and old.get("spec") == node.get("spec")
        )
        if is_unchanged:
            return
        for each in list(self.state.all("DaemonSet")):
            if not has_template(each) or not self._is_idle("DaemonSet", each):
                continue
            if old:
                is_newly_selected = daemon_set.selects(each, node) and not daemon_set.selects(each, old)
                if not is_newly_selected or self._has_daemon(each, node):
                    continue
            self._write(self._daemon_plan(each, node))

    def _daemon_plan(self, workload: JsonObject, node: JsonObject) -> Plan:
        """Plan the DaemonSet's pod for *node* alone, so that the cost does not depend on the size of the cluster."""
        state = ControllerCache()
        state.put("Node", node)
        workload = replaced(workload, ("spec", "revisionHistoryLimit"), 0)
        plan = daemon_set.reconcile(workload, state, self._server.clock())
        pods = (each for each in plan.steps if each.kind == "Pod")
        plan.steps = [each._replace(obj=replaced(each.obj, ("metadata", "name"), "")) for each in pods]
        return plan

    def _has_daemon(self, workload: JsonObject, node: JsonObject) -> bool:
        dependents = self.state.dependents(workload["metadata"]["uid"])
        return any(section(each, "spec").get("nodeName") == node["metadata"]["name"] for _, each in dependents)

    def _wants_copy(self, owner: JsonObject, pod: JsonObject) -> bool:
        has_node = self._server.get("Node", "", pod["spec"].get("nodeName", "")) is not None
        is_daemon_without_node = owner["kind"] == "DaemonSet" and not has_node
        if owner["kind"] == "Node" or is_daemon_without_node:
            return False
        key = self.state.find(owner["uid"])
        if key is None or (workload := self.state.get(*key)) is None:
            return owner["uid"] not in self._server.ranks
        return not is_terminating(workload) and self._is_idle(key.kind, workload)

    def _is_idle(self, kind: str, workload: JsonObject) -> bool:
        if kind not in SIMULATED_WORKLOADS or not has_template(workload):
            return True
        loaded = self._loaded.get(workload["metadata"]["uid"])
        is_always_reconciled = kind == "Job" and self._jobs_end
        if loaded is None or is_always_reconciled:
            return False
        return bool(loaded["metadata"]["generation"] == workload["metadata"]["generation"])

    def _write(self, plan: Plan) -> None:
        server = self._server
        for step in plan.steps:
            try:
                # A pod of a source may lack defaults, and the server learns of a custom kind from its first object.
                if step.kind in ("Pod", VOLCANO_POD_GROUP.name) and step.verb == "update":
                    server.put(step.obj)
                elif step.kind != "Event":
                    write_step(server.registry, server.resources[step.kind], step)
            except StatusError as error:
                if error.reason not in ("NotFound", "AlreadyExists"):
                    rule = error.message.partition(": ")[2] or error.message
                    lacks_pods = plan.obj if step.verb == "create" and plan.obj["kind"] in SIMULATED_WORKLOADS else None
                    server.note(f"{title_of(plan.obj)} cannot {step.verb} a {step.kind}: {rule}.", lacks_pods)
                    return


def _why_not_simulated(workload: JsonObject, limits: InputLimits) -> str:
    """Return why the workload's controller would create pods forever or too many pods, or else an empty string."""
    spec = workload["spec"]
    if not covers(workload)({"metadata": section(spec["template"], "metadata")}):
        return "spec.selector does not match the labels of its template"
    return limits.excess("pods", pods_at_once(workload))


def _annotations(obj: JsonObject) -> JsonObject:
    return section(obj["metadata"], "annotations")
