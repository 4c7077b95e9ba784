"""Finds the workload of a pod, and carries changes of the pod over to its template."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import reduce
from typing import Any, Final

from berth.api.json_objects import JsonObject, items, replaced, section, without
from berth.api.quantity import QuantityError, nano_value
from berth.simulated.controllers.state import controller_of, full_kind
from berth.tools.remedies.changes import Change, changed_pod
from berth.tools.remedies.edits import CONTAINER_LISTS, amount_in, pod_spec, with_spec

Lookup = Callable[[str, str, str], JsonObject | None]  # by kind, namespace and name
Pair = tuple[JsonObject, JsonObject]  # an object before and after

_OWNERS: Final = {"Pod": ("ReplicaSet", "StatefulSet", "DaemonSet", "Job"), "ReplicaSet": ("Deployment",)}
_MOST_LEVELS: Final = 8  # of owners; a LeaderWorkerSet has four, and references may form a circle
_PLACING: Final = ("nodeSelector", "affinity", "tolerations", "topologySpreadConstraints")


def controllers_above(obj: JsonObject, get: Lookup) -> list[JsonObject]:
    """Return the references to an object's controller, to that one's controller, and so on, as far as is known."""
    chain = list[JsonObject]()
    found: JsonObject | None = obj
    while found and (owner := controller_of(found)):
        if len(chain) >= _MOST_LEVELS:
            break
        chain.append(owner)
        found = get(full_kind(owner), obj["metadata"].get("namespace", ""), owner["name"])
    return chain


def workload_with_template(pod: JsonObject, get: Lookup) -> JsonObject | None:
    """Return the workload whose template made this pod, such as its Deployment.

    Returns None if the pod has no controller, or if the template is unknown or if a custom resource, such as a
    RayCluster, controls the pod or its workload.
    """
    found = pod
    while (owner := controller_of(found)) and full_kind(owner) != "CronJob":
        above = get(owner["kind"], pod["metadata"]["namespace"], owner["name"])
        if above is None or full_kind(owner) not in _OWNERS.get(found["kind"], ()):
            return None
        found = above
    return found if found is not pod and pod_spec(found).get("containers") else None


def changed_workload(pod: JsonObject, changes: Sequence[Change], get: Lookup) -> Pair | None:
    """Return the pod's workload before and after a remedy's *changes* are applied to its pod template.

    Returns None if the template is unknown, or if a changed field of the pod does not come from the template. That
    happens if a webhook sets the field, or if the template is newer than the pod.
    """
    old = workload_with_template(pod, get)
    return None if old is None else changed_template(old, pod, changes)


def changed_custom(owner: JsonObject, pod: JsonObject, changes: Sequence[Change]) -> tuple[str, Pair] | None:
    """Find the pod's template in the custom resource *owner*, and apply the *changes* to it.

    Returns the JSON pointer to the template's spec, and that spec before and after. Returns None if no single template
    matches the pod, or if a changed field does not come from the template.
    """
    labels = {each.lower() for each in section(pod["metadata"], "labels").values()}
    specs = list(_pod_specs(owner.get("spec"), "/spec", set()))
    ranks = [(len(labels & names), _has_made(spec, pod["spec"])) for _, names, spec in specs]
    if not ranks:
        return None
    best = max(ranks)
    is_unique_match = ranks.count(best) == 1 and best[1]
    if not is_unique_match:
        return None
    path, _, spec = specs[ranks.index(best)]
    pair = changed_template({**owner, "kind": "Job", "spec": {"template": {"spec": spec}}}, pod, changes)
    return (path, (spec, pod_spec(pair[1]))) if pair else None


def _pod_specs(part: Any, path: str, names: set[str]) -> Iterator[tuple[str, set[str], JsonObject]]:
    """Yield each pod spec nested in a custom resource as (JSON pointer, names along the path, spec).

    The names, such as ``worker``, help to match a pod to its template, because operators put the role in a pod label.
    """
    if isinstance(part, list):
        part = dict(enumerate(part))
    if isinstance(part, dict) and isinstance(part.get("containers"), list):
        yield path, names | {each for each in path.lower().split("/") if not each.isdecimal()}, part
    elif isinstance(part, dict):
        names = names | {str(part[key]).lower() for key in ("name", "groupName") if key in part}
        for key, each in part.items():
            yield from _pod_specs(each, f"{path}/{str(key).replace('~', '~0').replace('/', '~1')}", names)


def _has_made(written: JsonObject, spec: JsonObject) -> bool:
    """Return True if a pod's *spec* contains the containers, resources and constraints of the template *written*."""

    def placing(each: JsonObject) -> JsonObject:
        containers = (container for field in CONTAINER_LISTS for container in items(each, field))
        return {container["name"]: container.get("resources") or None for container in containers} | {
            f".{key}": each.get(key) for key in _PLACING
        }

    with suppress(KeyError, TypeError, AttributeError, QuantityError):  # the structure or a string differs
        return bool(written["containers"]) and _is_within(placing(written), placing(spec))
    return False


def _is_within(written: Any, actual: Any) -> bool:
    if isinstance(written, dict):
        return all(_is_within(each, actual[key]) for key, each in written.items() if each not in ("", [], {}))
    if isinstance(written, list):
        return len(written) <= len(actual) and all(map(_is_within, written, actual, strict=False))
    return written in (None, actual) or nano_value(str(written)) == nano_value(str(actual))


def changed_template(old: JsonObject, pod: JsonObject, changes: Sequence[Change]) -> Pair | None:
    """Like `changed_workload`, but for a given manifest *old* of the *pod* or of its workload."""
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
    """Apply the difference between a pod's containers *was* and *now* to the template's container *written*.

    Returns None if the template sets a changed resource to another amount than *was* has.
    """
    resources = section(written, "resources")
    limits = section(resources, "limits")
    for field, own in (("limits", limits), ("requests", limits | section(resources, "requests"))):
        before, after = (section(section(each, "resources"), field) for each in (was, now))
        changed = [name for name in before | after if before.get(name) != after.get(name)]
        if any(name in own and amount_in(own, name) != amount_in(before, name) for name in changed):
            return None
        if changed:
            amounts = without(section(resources, field), *changed) | {
                name: after[name] for name in changed if name in after
            }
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
