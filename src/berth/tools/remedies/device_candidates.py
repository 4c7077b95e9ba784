"""Candidate remedies that edit a pod's unallocated ResourceClaims and their templates: a count, or a class."""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

from berth.api.json_objects import JsonObject, items, replaced, section
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.spelling import difference, is_typo, nearest_name
from berth.tools.remedies.changes import YOU, Candidate, Change, costs_of_lower_request
from berth.tools.remedies.closest_nodes import Rejection, waiting_members


def device_candidates(world: SimulatedCluster, rejection: Rejection) -> Iterator[Candidate]:
    namespace = rejection.pod.pod.metadata.namespace
    pods = waiting_members(rejection.dry_runs, rejection.pod.pod)
    for entry in rejection.pod.pod.spec.resource_claims:
        made = (
            status for pod in pods if entry in pod.spec.resource_claims for status in pod.status.resource_claim_statuses
        )
        names = [
            entry.resource_claim_name,
            *(status.resource_claim_name for status in made if status.name == entry.name),
        ]
        claims = [claim for name in names if name and (claim := world.get("ResourceClaim", namespace, name))]
        template = world.get("ResourceClaimTemplate", namespace, entry.resource_claim_template_name or "")
        owners = {(controller_of(each) or {}).get("kind") for each in claims}
        expected_owner = "Pod" if template else None
        if owners != {expected_owner}:
            continue
        if any(section(claim, "status").get("allocation") for claim in claims):
            continue
        if template and any(each["spec"] != template["spec"]["spec"] for each in claims):
            continue
        objects = [template, *claims] if template else claims
        for request in items(section(claims[0]["spec"], "devices"), "requests"):
            if (count := section(request, "exactly").get("count", 1)) > 1:
                at = partial(_fewer_devices, objects, request["name"], count)
                yield Candidate("devices", f"{entry.name} {request['name']}", at, count - 1)
            for each in items(request, "firstAvailable") or [section(request, "exactly")]:
                yield from _nearest_class(world, objects, each.get("deviceClassName", ""))


def _fewer_devices(objects: Sequence[JsonObject], request: str, count: int, size: int) -> Change:
    def edit(obj: JsonObject) -> JsonObject:
        if "spec" in obj:
            return {**obj, "spec": edit(obj["spec"])}
        old = obj["devices"]["requests"]
        new = [replaced(each, ("exactly", "count"), wanted) if each["name"] == request else each for each in old]
        return replaced(obj, ("devices", "requests"), new)

    kind = objects[0]["kind"]
    name = objects[0]["metadata"]["name"]
    wanted = count - size
    return Change(
        f"lower the device count from {count} to {wanted} in the {kind} {name}",
        YOU,
        costs_of_lower_request(count, wanted, of_devices=True),
        {"object": f"{kind}/{name}", "request": request, "from": count, "to": wanted},
        edits=tuple((each, edit) for each in objects),
        fails=wanted + 1,
    )


def _nearest_class(world: SimulatedCluster, objects: Sequence[JsonObject], old: str) -> Iterator[Candidate]:
    """Yield a candidate remedy that corrects the name *old* of a missing DeviceClass, if it looks like a typo."""
    names = [each["metadata"]["name"] for each in world.all("DeviceClass")]
    new = "" if old in names else nearest_name(old, names)
    if not is_typo(old, new):  # any other class may select other hardware
        return
    kind = objects[0]["kind"]
    name = objects[0]["metadata"]["name"]
    change = Change(
        f"correct the DeviceClass {old} to {new} in the {kind} {name}",
        YOU,
        {"typo": 1},
        {"object": f"{kind}/{name}", "from": old, "to": new},
        edits=tuple((each, partial(_with_class, old, new)) for each in objects),
    )
    yield Candidate("typo", f"class {old} of {name}", lambda _: change, rank=difference(old, new))


def _with_class(old: str, new: str, part: Any) -> Any:
    """Replace the DeviceClass *old* by *new* in all requests within this *part* of a manifest."""
    if isinstance(part, list):
        return [_with_class(old, new, each) for each in part]
    if not isinstance(part, dict):
        return part
    if part.get("deviceClassName") == old:
        return {**part, "deviceClassName": new}
    return {key: _with_class(old, new, value) for key, value in part.items()}
