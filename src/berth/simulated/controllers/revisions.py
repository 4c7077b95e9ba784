"""ControllerRevisions: the history of pod templates of StatefulSets and DaemonSets.

Source: k8s pkg/controller/history/controller_history.go; pkg/controller/{statefulset,daemon}.
"""

from collections.abc import Iterable
from typing import Final
from zlib import crc32

import msgspec

from berth.api.json_objects import JsonObject, section, without
from berth.simulated.controllers.plan import Plan, letters
from berth.simulated.controllers.pods import claimed

REVISION_HASH: Final = "controller-revision-hash"
# The label of a ControllerRevision with the hash of its template, by the kind of its owner.
_HASH_LABELS: Final = {"DaemonSet": REVISION_HASH, "StatefulSet": "controller.kubernetes.io/hash"}
_encode = msgspec.json.Encoder(order="deterministic").encode


def template_hash(template: JsonObject) -> str:
    """A short hash of a pod template."""
    return letters(crc32(_encode(template)))


def share(value: int | str, total: int, *, up: bool) -> int:
    """A number of pods from an absolute value or a percentage of *total*, rounded up or down."""
    if isinstance(value, int):
        return value
    part = int(value.removesuffix("%")) * total
    return -(-part // 100) if up else part // 100


def latest_revisions(plan: Plan) -> list[JsonObject]:
    """The ControllerRevisions of the reconciled workload; the current one is last.

    Creates the current revision if it is missing. After a rollback, gives it the highest number.
    """
    metadata = plan.obj["metadata"]
    spec = plan.obj["spec"]
    data = {"spec": {"template": {**spec["template"], "$patch": "replace"}}}
    known = sorted(claimed(plan, "ControllerRevision"), key=lambda each: each["revision"])
    latest = next((each for each in known if each["data"] == data), None)
    number = known[-1]["revision"] + 1 if known else 1
    if latest is None:
        version = template_hash(spec["template"])
        latest = {
            "metadata": {
                "name": f"{metadata['name']}-{version}",
                "namespace": metadata["namespace"],
                "labels": {
                    **section(section(spec["template"], "metadata"), "labels"),
                    _HASH_LABELS[plan.kind]: version,
                },
                "annotations": section(metadata, "annotations"),
                "ownerReferences": [plan.owner_reference()],
            },
            "data": data,
            "revision": number,
        }
        plan.create("ControllerRevision", latest)
    elif latest is not known[-1]:
        known.remove(latest)
        latest = {**latest, "revision": number}
        plan.update("ControllerRevision", latest)
    else:
        return known
    return [*known, latest]


def template_in(revision: JsonObject) -> JsonObject:
    """The pod template in a ControllerRevision."""
    return without(revision["data"]["spec"]["template"], "$patch")


def forget_oldest(plan: Plan, revisions: list[JsonObject], in_use: Iterable[str]) -> None:
    """Delete the oldest revisions beyond `revisionHistoryLimit`, except those whose names are *in_use*."""
    kept = set(in_use) | {revisions[-1]["metadata"]["name"]}
    spare = [each for each in revisions if each["metadata"]["name"] not in kept]
    for each in spare[: max(len(spare) - plan.obj["spec"]["revisionHistoryLimit"], 0)]:
        plan.delete("ControllerRevision", each)
