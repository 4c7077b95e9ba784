"""Finds the workload of a pod, and carries changes of the pod over to its template."""

from collections.abc import Callable, Sequence
from functools import reduce
from typing import Final

from berth.api.json_objects import JsonObject, items, replaced, section, without
from berth.simulated.controllers.state import controller_of
from berth.tools.repairs.changes import Change, changed_pod
from berth.tools.repairs.edits import CONTAINER_LISTS, amount_in, pod_spec, with_spec

Lookup = Callable[[str, str, str], JsonObject | None]  # by kind, namespace and name
Pair = tuple[JsonObject, JsonObject]  # an object before and after

_OWNERS: Final = {"Pod": ("ReplicaSet", "StatefulSet", "DaemonSet", "Job"), "ReplicaSet": ("Deployment",)}


def workload_with_template(pod: JsonObject, get: Lookup) -> JsonObject | None:
    """Return the workload whose template made this pod, such as its Deployment.

    Returns None if the pod has no controller, or if the template is unknown or belongs to an operator.
    """
    found = pod
    while (owner := controller_of(found)) and owner["kind"] != "CronJob":
        above = get(owner["kind"], pod["metadata"]["namespace"], owner["name"])
        if above is None or owner["kind"] not in _OWNERS.get(found["kind"], ()):
            return None
        found = above
    return found if found is not pod and pod_spec(found).get("containers") else None


def changed_workload(pod: JsonObject, changes: Sequence[Change], get: Lookup) -> Pair | None:
    """Return the pod's workload before and after the *changes* are made in its template.

    Returns None if the template is unknown, or if a changed part does not come from it. Then a webhook sets that part,
    or the template is newer than the pod.
    """
    old = workload_with_template(pod, get)
    if old is None:
        return None
    pod = changed_pod(pod, (each for each in changes if each.renews))
    changes = [each for each in changes if not each.renews]
    before = pod["spec"]
    after = changed_pod(pod, changes)["spec"]
    template = pod_spec(old)
    new = with_spec(changed_pod(old, changes), {"priority": None})
    for field in CONTAINER_LISTS:
        containers = {each["name"]: each for each in items(template, field)}
        for was, now in zip(items(before, field), items(after, field), strict=True):
            if was == now:
                continue
            if now["name"] not in containers or not (edited := _changed_container(containers[now["name"]], was, now)):
                return None
            containers[now["name"]] = edited
        new = with_spec(new, {field: list(containers.values())}) if containers else new
    changed = (name for name in without(before, "priority") if before[name] != after.get(name))
    if any(template.get(name) == pod_spec(new).get(name) for name in changed):
        return None
    return old, reduce(lambda done, change: change.of_workload(done) if change.of_workload else done, changes, new)


def _changed_container(written: JsonObject, was: JsonObject, now: JsonObject) -> JsonObject | None:
    """Make in a template's container only the changes from *was* to *now*. None if it has other amounts there."""
    resources = section(written, "resources")
    limits = section(resources, "limits")
    for field, own in (("limits", limits), ("requests", limits | section(resources, "requests"))):
        before, after = (section(section(each, "resources"), field) for each in (was, now))
        changed = [name for name in before | after if before.get(name) != after.get(name)]
        if any(name in own and amount_in(own, name) != amount_in(before, name) for name in changed):
            return None
        if changed:
            amounts = without(section(resources, field), *changed) | {it: after[it] for it in changed if it in after}
            written = replaced(written, ("resources", field), amounts)
    return written if was.get("ports") == now.get("ports") else {**written, "ports": now["ports"]}


def with_injected_containers(workload: JsonObject, pod: JsonObject) -> JsonObject:
    """Add to the workload the containers that webhooks have injected into its *pod*. A simulation has no webhooks."""
    for field in CONTAINER_LISTS:
        own = items(pod_spec(workload), field)
        names = {each.get("name") for each in own}
        added = [each for each in items(pod["spec"], field) if each.get("name") not in names]
        if added:
            unmounted = [without(each, "volumeMounts", "volumeDevices") for each in added]
            workload = with_spec(workload, {field: [*own, *unmounted]})
    return workload
