"""Finds the objects between a job and its pods, such as the JobSet and the Jobs of a TrainJob."""

from collections.abc import Iterable

from berth.api.job_operators import API_VERSIONS, CUSTOM_KINDS
from berth.api.json_objects import JsonObject, items
from berth.simulated.controllers.state import Id, full_kind, id_of


class OwnerTree:
    """Indexes *objects* by their owner references."""

    def __init__(self, objects: Iterable[JsonObject]) -> None:
        self._known = set[Id]()
        self._owned: dict[Id, list[tuple[str, JsonObject]]] = {}  # with the UID in the reference
        for obj in objects:
            key = key_of(obj)
            self._known.add(key)
            for owner in items(obj["metadata"], "ownerReferences"):
                owner_key = Id(full_kind(owner), key.namespace, owner.get("name", ""))
                self._owned.setdefault(owner_key, []).append((owner.get("uid", ""), obj))

    def below(self, job: JsonObject) -> list[JsonObject]:
        """Return the objects that *job* owns directly or indirectly, but not those of an earlier job of its name."""
        found = {key_of(job): job}
        unvisited = [job]
        while unvisited:
            for obj in self._owned_by(unvisited.pop()):
                if key_of(obj) not in found:  # references may form a cycle
                    found[key_of(obj)] = obj
                    unvisited.append(obj)
        return list(found.values())[1:]

    def _owned_by(self, owner: JsonObject) -> list[JsonObject]:
        own_uid = owner["metadata"].get("uid")
        owned = [obj for uid, obj in self._owned.get(key_of(owner), ()) if not own_uid or uid == own_uid]
        part = implied_part(owner)
        return [*owned, part] if part and key_of(part) not in self._known else owned


def key_of(obj: JsonObject) -> Id:
    return id_of(full_kind(obj), obj)


def implied_part(job: JsonObject) -> JsonObject | None:
    """Return a stub for the JobSet of a TrainJob or the RayCluster of a RayJob, or None for other objects.

    A tenant may be allowed to read the job but not this part. The stub has no UID, and the job's creation time.
    """
    meta = job["metadata"]
    kind = CUSTOM_KINDS.get(job.get("kind", ""))
    if kind is None or not kind.part:
        return None
    status = job.get("status")
    name = isinstance(status, dict) and status.get(kind.part_name_field) if kind.part_name_field else meta["name"]
    if not isinstance(name, str):
        return None
    inherited = {field: meta[field] for field in ("namespace", "creationTimestamp") if field in meta}
    return {"apiVersion": API_VERSIONS[kind.part], "kind": kind.part, "metadata": {"name": name, **inherited}}
