"""Decodes the items of a list, from a file or from the API server. Each is decoded once, into the type it needs."""

from typing import Any, Final, Literal

import msgspec

from berth.api.json_objects import JsonObject, section, without
from berth.api.meta import ApiStruct, ObjectMeta
from berth.api.pod import Pod, PodSpec, PodStatus
from berth.kube.json_repair import repaired
from berth.kube.list_watch_json import UNREADABLE
from berth.simulated.worlds.running_pods import can_load_lazily
from berth.simulated.worlds.snapshot import InputError

_LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
_POD_HEAD: Final = {"apiVersion": "v1", "kind": "Pod"}


class _PodItem(ApiStruct, frozen=True):
    """A pod in a list. The decoding of any other kind fails at the field `kind`, which comes early."""

    metadata: ObjectMeta
    spec: PodSpec
    status: PodStatus
    api_version: Literal["v1", ""] = ""
    kind: Literal["Pod", ""] = ""


_decode_pod = msgspec.json.Decoder(_PodItem).decode


def trimmed(obj: JsonObject) -> JsonObject:
    """Return the object without `managedFields` and the last applied configuration, which are large and unused.

    An Event keeps its `managedFields`, because only they tell which program has recorded it.
    """
    meta = dict(obj["metadata"]) if obj.get("kind") == "Event" else without(obj["metadata"], "managedFields")
    if _LAST_APPLIED in section(meta, "annotations"):
        meta["annotations"] = without(meta["annotations"], _LAST_APPLIED)
    return {**obj, "metadata": meta}


def plain_value(item: Any, place: str) -> Any:
    """Decode an item of the file *place* if it is still JSON text. Raises `InputError`."""
    if type(item) is not msgspec.Raw:
        return item
    try:
        return msgspec.json.decode(repaired(bytes(item)).decode(errors="replace"))
    except msgspec.DecodeError as error:  # such as a number that no float can hold
        raise InputError(f"{place}: an item of the list is not valid JSON: {error}") from error


def lazy_pod_in(item: Any, list_kind: str) -> Pod | None:
    """Decode the item of a list if it is a pod that can load lazily. Return None for anything else, valid or not.

    *item* is JSON text as `msgspec.Raw`, or a value from YAML. The items of a PodList need not have a kind.
    """
    try:
        typed = _decode_pod(item) if type(item) is msgspec.Raw else msgspec.convert(item, _PodItem)
    except UNREADABLE:
        return None
    head = typed.api_version, typed.kind
    is_pod = head == ("v1", "Pod") or (head == ("", "") and list_kind == "PodList")
    pod = Pod(metadata=typed.metadata, spec=typed.spec, status=typed.status)
    return pod if is_pod and can_load_lazily(pod) and _LAST_APPLIED not in pod.metadata.annotations else None


def pod_manifest(item: Any, place: str) -> JsonObject:
    """Return the manifest of a pod in a list. Raises `InputError`."""
    return trimmed(_POD_HEAD | plain_value(item, place))
