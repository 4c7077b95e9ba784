"""Decodes the API server's responses into JSON objects."""

from contextlib import suppress
from functools import partial
from typing import Any, Final, TypedDict, cast

import msgspec

from berth.api.json_objects import JsonObject
from berth.kube.json_repair import repaired
from berth.kube.list_watch_json import UNREADABLE, decode_raw_page
from berth.simulated.worlds.running_pods import RunningPod, SourceItem
from berth.tools.sources.pod_items import lazy_pod_in, pod_manifest

# Pods and nodes are most of a cluster, so they get a fast path. Outside of `managedFields`, they contain no
# user-supplied JSON that could need `repaired`.
_PLAIN_LISTS: Final = (b'{"kind":"PodList"', b'{"kind":"NodeList"')


class _Metadata(TypedDict, total=False):
    """An object's metadata without `managedFields`, which takes longer to decode than the rest of a pod."""

    name: Any
    generateName: Any
    namespace: Any
    selfLink: Any
    uid: Any
    resourceVersion: Any
    generation: Any
    creationTimestamp: Any
    deletionTimestamp: Any
    deletionGracePeriodSeconds: Any
    labels: Any
    annotations: Any
    ownerReferences: Any
    finalizers: Any


class _Item(TypedDict, total=False):
    metadata: _Metadata
    spec: Any
    status: Any


class _PlainList(TypedDict, total=False):
    kind: Any
    apiVersion: Any
    metadata: Any
    items: list[_Item]


def decoded_response(body: bytes) -> JsonObject:
    """Decode a response. Lists of pods and nodes lose `managedFields`, for speed. Raises `msgspec.MsgspecError`."""
    if body.startswith(_PLAIN_LISTS):
        with suppress(*UNREADABLE):  # the slow path below repairs the JSON, or raises the error
            return cast("JsonObject", msgspec.json.decode(body, type=_PlainList))
    return msgspec.json.decode(repaired(body).decode(errors="replace"), type=JsonObject)


class PodPages:
    """Decodes the pages of a pod list into `pods`, where ordinary running pods are `RunningPod`s."""

    def __init__(self) -> None:
        self.pods: list[SourceItem] = []

    def decoded(self, body: bytes) -> JsonObject:
        """Return one page as a PodList, without the items moved to `pods`.

        Raises `msgspec.MsgspecError` and `InputError`.
        """
        try:
            page = decode_raw_page(body)
        except UNREADABLE:  # the slow path repairs the JSON, or raises the error
            return decoded_response(body)
        for raw in page.items or ():
            pod = lazy_pod_in(raw, "PodList")
            self.pods.append(RunningPod(pod, partial(_manifest, raw)) if pod else _manifest(raw))
        return {"kind": "PodList", "metadata": {"continue": page.metadata.continue_}}


def _manifest(raw: msgspec.Raw) -> JsonObject:
    item: Any = raw
    with suppress(*UNREADABLE):  # `pod_manifest` repairs the JSON
        item = msgspec.json.decode(raw, type=_Item)
    return pod_manifest(item, "the API server's pods")
