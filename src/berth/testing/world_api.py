"""`WorldApi`: the API server of a world. It stores objects as they come, without validation or defaults."""

import re
from collections.abc import Callable, Mapping
from itertools import count
from typing import Any, Final, NamedTuple

import msgspec

from berth.api.json_objects import JsonObject, items, merge_patch, rfc3339_at, section, with_condition
from berth.api.node import Node
from berth.api.pod import Pod
from berth.core.messages.core_events import Answered, WriteResult
from berth.core.messages.instructions import (
    BindPod,
    CreateObject,
    DeletePod,
    PatchObject,
    PatchPodStatus,
    Write,
)
from berth.kube.transport import MERGE_PATCH
from berth.simulated.worlds.core_link import decoded, with_status_patch
from berth.simulated.worlds.simulated_api_server import plural_of
from berth.testing.json_names import with_json_names
from berth.v1 import ApiError

AnyObject = Pod | Node | Mapping[str, Any]

_PATH: Final = re.compile(
    r"/(?:api/(?=v1/)|apis/)(?P<group_version>v1|[^/]+/[^/]+)(?:/namespaces/(?P<namespace>[^/]+))?"
    r"/(?P<plural>[^/?]+)(?:/(?P<name>[^/?]+)(?:/(?P<subresource>status|binding))?)?"
)
_RESULTS: Final = {404: WriteResult.GONE, 409: WriteResult.CONFLICT}


class ApiCall(NamedTuple):
    """A request that a plugin made through `self.api`: `method`, `path`, and the decoded `body`."""

    method: str
    path: str
    body: Any = None


class ObjectKey(NamedTuple):
    """The place of an object in the API."""

    group_version: str
    plural: str
    namespace: str
    name: str


def _as_json(value: Any) -> JsonObject:
    return msgspec.json.decode(msgspec.json.encode(value), type=JsonObject)


def manifest_of(obj: AnyObject) -> JsonObject:
    """A deep copy of *obj* as JSON values."""
    manifest = _as_json(obj)
    if isinstance(obj, Pod | Node):
        manifest = with_json_names(manifest, type(obj))
        manifest |= {"apiVersion": "v1", "kind": type(obj).__name__}
        manifest.pop("raw", None)
    if not (manifest.get("apiVersion") and manifest.get("kind") and section(manifest, "metadata").get("name")):
        raise ValueError(f"an object needs apiVersion, kind and metadata.name, got {manifest}")
    if manifest["kind"] == "Pod":
        manifest["metadata"].setdefault("namespace", "default")
    return manifest


def key_of(obj: AnyObject) -> ObjectKey:
    manifest = manifest_of(obj)
    meta = manifest["metadata"]
    return ObjectKey(manifest["apiVersion"], plural_of(manifest), meta.get("namespace", ""), meta["name"])


def _annotations_of(binding: JsonObject) -> dict[str, str]:
    """The annotations that a Binding adds to its pod. A world raises no error for malformed ones, but omits them."""
    match binding:
        case {"metadata": {"annotations": dict(annotations)}}:
            return {key: value for key, value in annotations.items() if isinstance(value, str)}
        case _:
            return {}


class ObjectStore:
    """All objects of a world. Each write calls *changed* with the key, the object, and whether it was deleted."""

    def __init__(self, changed: Callable[[ObjectKey, JsonObject, bool], None], clock: Callable[[], float]) -> None:
        self.objects: dict[ObjectKey, JsonObject] = {}
        self._changed = changed
        self._clock = clock
        self._versions = count(1)

    def get(self, key: ObjectKey) -> JsonObject:
        if key not in self.objects:
            raise ApiError(404, f'{key.plural} "{key.name}" not found')
        return self.objects[key]

    def put(self, key: ObjectKey, obj: JsonObject) -> JsonObject:
        uid = section(obj, "metadata").get("uid") or f"uid-of-{key.namespace}-{key.name}"
        if key in self.objects and self.objects[key]["metadata"]["uid"] != uid:
            self.delete(key)
        if key.plural == "pods" and (node := section(self.objects.get(key, {}), "spec").get("nodeName")):
            obj = merge_patch(obj, {"spec": {"nodeName": node}})
        version = str(next(self._versions))
        meta = {"name": key.name, "namespace": key.namespace or None, "uid": uid, "resourceVersion": version}
        self.objects[key] = merge_patch(obj, {"metadata": meta})
        self._changed(key, self.objects[key], False)
        return self.objects[key]

    def create(self, collection: ObjectKey, obj: JsonObject) -> JsonObject:
        meta = section(obj, "metadata")
        key = collection._replace(name=meta.get("name") or f"{meta.get('generateName', '')}{next(self._versions)}")
        if key in self.objects:
            raise ApiError(409, f'{key.plural} "{key.name}" already exists')
        return self.put(key, obj)

    def patch(self, key: ObjectKey, patch: JsonObject) -> JsonObject:
        old = self.get(key)
        if section(patch, "metadata").get("resourceVersion") not in (None, old["metadata"]["resourceVersion"]):
            raise ApiError(409, f'{key.plural} "{key.name}" has been modified')
        return self.put(key, merge_patch(old, patch))

    def delete(self, key: ObjectKey) -> JsonObject:
        self._changed(key, self.get(key), True)
        return self.objects.pop(key)

    def write(self, write: Write) -> Answered:
        """Perform a write of the core."""
        try:
            return Answered(write.id, object=self._write(write))
        except ApiError as error:
            return Answered(write.id, _RESULTS[error.code], error.message, str(error))

    def _write(self, write: Write) -> Any:
        match request := write.request:
            case BindPod():
                self.bind(key_of(request.pod), request.node_name, request.annotations)
            case DeletePod():
                self.delete(key_of(request.pod))
            case PatchPodStatus():
                self._patch_status(request)
            case _:
                meta = request.object.metadata if isinstance(request, CreateObject) else request.metadata
                key = ObjectKey(request.kind.group_version, request.kind.plural, meta.namespace, meta.name)
                if isinstance(request, CreateObject):
                    return decoded(self.create(key, _as_json(request.object)), request.kind.type)
                if isinstance(request, PatchObject):
                    return decoded(self.patch(key, _as_json(request.patch)), request.kind.type)
                self.delete(key)
        return None

    def bind(self, key: ObjectKey, node_name: str, annotations: dict[str, str] | None = None) -> JsonObject:
        old = items(section(self.get(key), "status"), "conditions")
        conditions = with_condition(old, {"type": "PodScheduled", "status": "True"}, self._now())
        status = {"nominatedNodeName": None, "conditions": conditions}
        metadata = {"annotations": annotations} if annotations else {}
        return self.patch(key, {"metadata": metadata, "spec": {"nodeName": node_name}, "status": status})

    def _patch_status(self, request: PatchPodStatus) -> None:
        pod = self.get(key := key_of(request.pod))
        if (patched := with_status_patch(pod, request, self._now())) is not pod:
            self.put(key, patched)

    def _now(self) -> str:
        return rfc3339_at(self._clock())


class WorldApi:
    """Serves `self.api` from the objects of the world. Watches see the writes.

    Attributes:
        calls: the requests of plugins so far.
    """

    def __init__(self, store: ObjectStore) -> None:
        self.calls: list[ApiCall] = []
        self._store = store
        self._answers = dict[tuple[str, str], Any]()

    def answer(self, method: str, path: str, body: Any) -> None:
        """Answer such requests with *body* from now on. An `ApiError` is raised instead, and None ends this."""
        self._answers[method, path] = body

    async def __call__(self, method: str, path: str, body: bytes | None, content_type: str) -> bytes:
        """Answer one request of a plugin. `PluginHost` calls this in place of an HTTP client."""
        call = ApiCall(method, path, msgspec.json.decode(body) if body else None)
        self.calls.append(call)
        answer = self._answers.get((method, path))
        if isinstance(answer, Exception):
            raise answer
        return msgspec.json.encode(self._serve(call, content_type) if answer is None else answer)

    def _serve(self, call: ApiCall, content_type: str) -> JsonObject:
        found = _PATH.fullmatch(call.path)
        store = self._store
        if found is None or (call.method == "PATCH" and content_type != MERGE_PATCH):
            raise ApiError(501, f"a world cannot serve this {call.method} of {call.path}; use world.api.answer")
        key = ObjectKey(*(found[field] or "" for field in ObjectKey._fields))
        if found["subresource"] == "binding":
            return store.bind(key, call.body["target"]["name"], _annotations_of(call.body))
        if call.method == "POST":
            return store.create(key, call.body)
        if call.method == "PATCH":
            return store.patch(key, call.body)
        if call.method == "DELETE":
            return store.delete(key)
        if key.name:
            return store.get(key)
        listed = (each for each in store.objects if each[:2] == key[:2] and key.namespace in ("", each.namespace))
        return {"items": [store.objects[each] for each in listed]}
