"""Binds and evicts pods.

Binding is a scheduler's hot path, so it copies only the few dicts that change.

Source: k8s pkg/registry/core/pod/storage/storage.go (`BindingREST`), pkg/registry/core/pod/storage/eviction.go,
plugin/pkg/admission/podtopologylabels/admission.go.
"""

from typing import Any, Final

import msgspec

from berth.api.json_objects import JsonObject, items, section, with_condition, without
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.disabled_features import is_on
from berth.simulated.apiserver.storage.object_registry import (
    DeleteOptions,
    ObjectRegistry,
    Preconditions,
    check_storage_preconditions,
)
from berth.simulated.apiserver.storage.pod_topology_labels import topology_labels
from berth.simulated.apiserver.storage.store import Entry, Key
from berth.simulated.controllers.disruption_budget import covers
from berth.simulated.controllers.pods import is_ready

_BUSY_S: Final = 10  # Retry-After for a budget whose status is outdated


class PodWrites:
    """Binds and evicts the pods of a registry. A rejected write raises `StatusError`."""

    def __init__(self, registry: ObjectRegistry) -> None:
        self._registry = registry
        table = registry.table
        self._pods = table.served("", "v1", "pods")
        self._nodes = table.served("", "v1", "nodes")
        self._budgets = table.served("policy", "v1", "poddisruptionbudgets")
        clears = is_on(self._pods.minor, "ClearingNominatedNodeNameAfterBinding")
        self._cleared_at_binding = ("nominatedNodeName",) if clears else ()

    def bind(self, key: Key, node_name: str, metadata: JsonObject, *, dry_run: bool = False) -> Entry:
        """Assign a pod to a node, and return the stored pod. *metadata* is the metadata of the Binding object."""
        entry = self._registry.get(self._pods, key)
        self._check_binding(entry.obj, key, metadata)
        if dry_run:
            return entry
        return self._registry.replace(self._pods, key, self._bound(entry.obj, metadata, node_name))

    def _check_binding(self, pod: JsonObject, key: Key, wanted: JsonObject) -> None:
        kept = pod["metadata"]
        spec = section(pod, "spec")
        name = key[1]
        check_storage_preconditions(self._pods, pod, wanted)
        if "deletionTimestamp" in kept:
            why = f"pod {name} is being deleted, cannot be assigned to a host"
        elif spec.get("nodeName"):
            why = f'pod {name} is already assigned to node "{spec["nodeName"]}"'
        elif spec.get("schedulingGates"):
            why = f"pod {name} has non-empty .spec.schedulingGates"
        else:
            return
        raise errors.conflict(self._pods, name, why, subresource="binding")

    def _bound(self, pod: JsonObject, metadata: JsonObject, node_name: str) -> JsonObject:
        kept = pod["metadata"]
        topology = topology_labels(self._registry.store, self._nodes, node_name)
        labels = {**section(metadata, "labels"), **topology}
        if labels:
            kept = {**kept, "labels": {**section(kept, "labels"), **labels}}
        if annotations := section(metadata, "annotations"):
            kept = {**kept, "annotations": {**section(kept, "annotations"), **annotations}}
        status = without(section(pod, "status"), *self._cleared_at_binding)
        scheduled = {"type": "PodScheduled", "status": "True", "lastProbeTime": None}
        status["conditions"] = with_condition(items(status, "conditions"), scheduled, self._registry.now())
        return {**pod, "metadata": kept, "spec": {**pod["spec"], "nodeName": node_name}, "status": status}

    def evict(self, key: Key, options: DeleteOptions) -> Entry:
        """Delete a pod unless its disruption budget forbids that, and return the pod's last state."""
        pod = self._registry.get(self._pods, key).obj
        if not _needs_no_budget(pod):
            self._take_from_budget(pod, dry_run=options.dry_run)
        return self._mark_and_delete(key, options)

    def _take_from_budget(self, pod: JsonObject, *, dry_run: bool) -> None:
        budgets = [entry.obj for entry in self._budgets_of(pod)]
        if not budgets:
            return
        if len(budgets) > 1:
            message = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."
            raise errors.StatusError(500, "", message)
        budget = budgets[0]
        metadata = budget["metadata"]
        status = section(budget, "status")
        if not is_ready(pod) and _may_evict_unhealthy(budget):
            return
        if status.get("observedGeneration", 0) < metadata.get("generation", 0):
            cause = f"The disruption budget {metadata['name']} is still being processed by the server."
            raise _too_many_requests(cause, _BUSY_S)
        allowed = status.get("disruptionsAllowed", 0)
        if allowed <= 0:
            raise _too_many_requests(_why_not(metadata["name"], status), 0)
        if not dry_run:
            disrupted = {**section(status, "disruptedPods"), pod["metadata"]["name"]: self._registry.now()}
            status = {**status, "disruptionsAllowed": allowed - 1, "disruptedPods": disrupted}
            key = (metadata["namespace"], metadata["name"])
            self._registry.replace(self._budgets, key, {**budget, "status": status})

    def _budgets_of(self, pod: JsonObject) -> list[Any]:
        entries = self._registry.store.collection(self._budgets).entries(pod["metadata"]["namespace"])
        return [entry for entry in entries if covers(entry.obj)(pod)]

    def _mark_and_delete(self, key: Key, options: DeleteOptions) -> Entry:
        registry = self._registry
        pod = self._registry.get(self._pods, key).obj
        if options.dry_run:
            return registry.delete(self._pods, key, options).entry
        check = options.preconditions
        registry.check_preconditions(self._pods, pod, check)
        condition = {
            "type": "DisruptionTarget",
            "status": "True",
            "lastProbeTime": None,
            "reason": "EvictionByEvictionAPI",
            "message": "Eviction API: evicting",
        }
        status = section(pod, "status")
        conditions = with_condition(items(status, "conditions"), condition, registry.now())
        registry.replace(self._pods, key, {**pod, "status": {**status, "conditions": conditions}})
        by_uid = msgspec.structs.replace(options, preconditions=Preconditions(check.uid, None))
        return registry.delete(self._pods, key, by_uid).entry


def _needs_no_budget(pod: JsonObject) -> bool:
    phase = section(pod, "status").get("phase")
    return phase in ("Succeeded", "Failed", "Pending") or "deletionTimestamp" in pod["metadata"]


def _may_evict_unhealthy(budget: JsonObject) -> bool:
    if section(budget, "spec").get("unhealthyPodEvictionPolicy") == "AlwaysAllow":
        return True
    status = section(budget, "status")
    desired = status.get("desiredHealthy", 0)
    return bool(desired > 0 and status.get("currentHealthy", 0) >= desired)


def _why_not(name: str, status: JsonObject) -> str:
    needed = status.get("desiredHealthy", 0)
    current = status.get("currentHealthy", 0)
    if current <= needed:
        return f"The disruption budget {name} needs {needed} healthy pods and has {current} currently"
    return f"The disruption budget {name} does not allow evicting pods currently"


def _too_many_requests(cause: str, retry_after_s: int) -> errors.StatusError:
    message = "Cannot evict pod as it would violate the pod's disruption budget."
    details: JsonObject = {"causes": [{"reason": "DisruptionBudget", "message": cause}]}
    headers = {}
    if retry_after_s:
        details["retryAfterSeconds"] = retry_after_s
        headers["Retry-After"] = str(retry_after_s)
    return errors.StatusError(429, "TooManyRequests", message, details, headers)
