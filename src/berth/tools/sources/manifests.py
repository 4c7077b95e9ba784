"""Parses YAML and JSON manifests into Kubernetes objects, and records those that a simulation has to skip."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final, TypedDict

import msgspec

from berth.api.documents import DocumentReader, json_documents, may_be_json
from berth.api.json_objects import JsonObject, without, without_nulls
from berth.core.config.types import KIND
from berth.kube.json_repair import repaired
from berth.kube.list_watch_json import UNREADABLE
from berth.simulated.apiserver.kinds.errors import StatusError
from berth.simulated.apiserver.kinds.normalization import MismatchError, conformed
from berth.simulated.apiserver.kinds.rules import metadata_faults
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.worlds.running_pods import RunningPod, SourceItem
from berth.simulated.worlds.skipped import Reason, Skipped
from berth.simulated.worlds.snapshot import InputError, title_of
from berth.tools.explain.formatting import listed
from berth.tools.records.input_budget import InputBudget
from berth.tools.sources import known_kinds, legacy_dra_versions
from berth.tools.sources.command_output import manifest_text
from berth.tools.sources.known_kinds import BUILT_IN, NEEDED, WITH_PODS
from berth.tools.sources.legacy_manifests import in_current_version
from berth.tools.sources.operator_kinds import creates_pods, has_pod_template
from berth.tools.sources.pod_items import lazy_pod_in, plain_value, pod_manifest, trimmed
from berth.tools.sources.skipped_note import short_place

_NAMESPACED: Final = ("PodGroup", "ElasticQuota", "PodMetrics")  # custom kinds that may leave out the namespace
_IGNORED_KINDS: Final = frozenset({"Binding", "CustomResourceDefinition"})
_NOT_SIMULATED: Final[dict[str, Reason]] = {
    "ResourceQuota": "no-effect",
    "VerticalPodAutoscaler": "no-effect",
    "HorizontalPodAutoscaler": "autoscaler",
    "ScaledObject": "autoscaler",
}
_UNKNOWN_KIND_REASONS: Final[tuple[Reason, ...]] = ("unknown", "template")  # these are named by KIND.GROUP
_EXPORT_START: Final = re.compile(rb'\{\s*"(apiVersion|kind)"')
_OBJECT_FIELDS: Final = frozenset({"apiVersion", "kind", "metadata", "spec"})
_ANY_CUSTOM_KIND: Final = ServedResource(group="example.com", kind="Custom", plural="customs")


type _Documents = list[tuple[int, Any, Mapping[int, int]]]
"""Each document's first line, its value, and the lines of its objects by their `id`."""


class _Export(TypedDict, total=False):
    apiVersion: str
    kind: str
    items: list[msgspec.Raw]


class _Meta(msgspec.Struct, rename="camel"):
    name: str | None = None
    generate_name: str | None = None
    namespace: str | None = None
    uid: str | None = None
    annotations: dict[str, Any] | None = None


class _Head(msgspec.Struct, rename="camel"):
    api_version: str
    kind: str
    metadata: _Meta


class ManifestReader:
    """Accumulates the Kubernetes objects of several files. *namespace* is the default for namespaced objects.

    Attributes:
        objects: the objects so far. With *lazy_running_pods*, most running pods are `RunningPod`s.
        places: the ``file:line`` of each object, keyed by `title_of`.
        count: the number of objects and lists found, including skipped ones.
        lists: the number of lists of each kind, such as NodeList.
    """

    def __init__(self, namespace: str, budget: InputBudget, *, lazy_running_pods: bool = False) -> None:
        self.objects: list[SourceItem] = []
        self.places: dict[str, str] = {}
        self.skipped: list[Skipped] = []
        self.count = 0
        self.lists = Counter[str]()
        self._namespace = namespace
        self._budget = budget
        self._lazy_running_pods = lazy_running_pods
        self._conversions: dict[str, None] = {}
        self._workloads: dict[str, JsonObject] = {}  # workloads without a UID, keyed by `title_of`
        self._repeated: dict[str, None] = {}

    def notes(self) -> list[str]:
        """Return notes for the user on converted API versions, and on workloads with conflicting definitions."""
        notes = []
        if self._conversions:
            notes.append(f"Converted to the current API: {listed(self._conversions)}.")
        if self._repeated:
            notes.append(f"Defined more than once, so the last updates the others: {listed(self._repeated)}.")
        return notes

    def read(self, data: bytes, name: str, *, skips_others: bool = False) -> None:
        """Parse *data*, the content of the file *name*, and add its Kubernetes objects to this reader.

        A file that has only other YAML or JSON is an error, unless *skips_others* is set, as for the files of a folder.
        Raises `InputError` and `TextError`.
        """
        if not (documents := _json_export(data)):
            text, logs = manifest_text(data, name)
            self.skipped += [Skipped("log", "")] * logs
            documents = _documents(text)
        count = self.count
        others: list[tuple[Any, str]] = []
        for line, document, lines in documents:
            for written, found in self._flattened(document, name):
                self._budget.spend("objects", 1, name)
                place = f"{name}:{lines.get(id(written), line)}"
                if isinstance(found, RunningPod):
                    self.count += 1
                    self.objects.append(found)
                    self.places[f"Pod {found.pod.key}"] = place
                elif _is_meant_as_object(obj := _with_kind(found, name), is_certain=skips_others):
                    self.count += 1
                    self._add(obj, place)
                else:
                    others.append((obj, place))
        if self.count > count:
            self.skipped += (Skipped("text", short_place(place)) for _, place in others)
        elif others and not skips_others:
            _head(*others[0])

    def _flattened(self, document: Any, name: str, list_kind: str = "") -> Iterator[tuple[Any, Any]]:
        """Yield each object of a document as it is written, and as a value or a `RunningPod`. Lists are unpacked.

        The items of a PodList or the like get its kind.
        """
        if self._lazy_running_pods and (pod := lazy_pod_in(document, list_kind)):
            yield document, RunningPod(pod, partial(pod_manifest, document, name))
            return
        document = plain_value(document, name)
        if isinstance(document, list):
            for each in document:
                yield from self._flattened(each, name, list_kind)
        elif _is_object_list(document):
            kind = document.get("kind") or "List"
            self.count += "kind" in document
            self.lists[kind] += 1
            for written, each in self._flattened(document["items"], name, kind):
                if isinstance(each, dict) and kind != "List":
                    each["kind"] = each.get("kind") or kind.removesuffix("List")
                    each["apiVersion"] = each.get("apiVersion") or document.get("apiVersion")
                yield written, each
        elif document is not None:
            yield document, document

    def _add(self, obj: JsonObject, place: str) -> None:
        try:
            head = _head(obj, place)
        except InputError:
            if not _may_be_skipped(obj):
                raise
            self._skip_object(obj, f"{obj['kind']} at {short_place(place)}", "metadata")
            return
        written = legacy_dra_versions.with_flat_claims(trimmed(obj))
        obj = in_current_version(written)
        group = obj["apiVersion"].rpartition("/")[0]
        resource = BUILT_IN.get((group, obj["kind"]))
        # An exported object proves that its kind exists, even if Berth does not know that kind of the group.
        kind_exists = resource or (head.metadata.uid and "." in group)
        if not kind_exists:
            _check_spelling(head, place)
        should_note_conversion = obj is not written and head.kind in NEEDED and not head.metadata.uid
        if should_note_conversion:
            is_renamed = obj["kind"] != head.kind
            warning = "" if group == legacy_dra_versions.GROUP else " (which clusters reject)"
            form = f"as {obj['kind']}" if is_renamed else f"of {head.api_version}{warning}"
            self._conversions[f"{head.kind} {form}"] = None
        if resource and head.kind in _IGNORED_KINDS:
            return
        is_namespaced = resource.namespaced if resource else (head.kind in _NAMESPACED or head.metadata.namespace)
        if is_namespaced:
            obj["metadata"]["namespace"] = head.metadata.namespace or self._namespace
        else:
            obj["metadata"].pop("namespace", None)
        hook = str((head.metadata.annotations or {}).get("helm.sh/hook", "install"))
        if not (head.metadata.uid or re.search("install|upgrade", hook)):
            self.skipped.append(Skipped("hook", title_of(obj)))
        elif resource and _has_wrong_version(obj, resource):
            self.skipped.append(_in_another_version(obj, resource))
        elif not _is_needed(group, head.kind) and (field := _invalid_field(resource, obj)):
            self._skip_object(obj, f"{title_of(obj)} at {short_place(place)}", field)
        else:
            self._keep(obj, place, _reason_for_no_effect(obj, group, resource))

    def _keep(self, obj: JsonObject, place: str, no_effect: Reason | None) -> None:
        """Store an object that was found at *place* (``file:line``).

        *no_effect* is the reason why the simulator ignores the object, if it does. Such an object is reported as
        skipped, but still stored, because a plugin may read it.
        """
        title = title_of(obj)
        meta = obj["metadata"]
        if no_effect in _UNKNOWN_KIND_REASONS:
            self.skipped.append(Skipped(no_effect, f"{obj['kind']}.{obj['apiVersion'].rpartition('/')[0]}"))
        elif no_effect:
            name = obj["kind"] if no_effect == "custom" else title
            is_namesake = obj["kind"] in NEEDED and "." in obj["apiVersion"]
            self.skipped.append(Skipped(no_effect, f"{name} of {obj['apiVersion']}" if is_namesake else name))
        is_new_workload = obj["kind"] in WITH_PODS and meta.get("name") and not meta.get("uid")
        if is_new_workload and self._workloads.setdefault(title, obj) != obj:
            self._repeated[title] = None
        self.objects.append(obj)
        self.places[title] = place

    def _skip_object(self, obj: JsonObject, name: str, field: str) -> None:
        self.skipped.append(Skipped("invalid", f"{field} of {name}"))
        group = obj["apiVersion"].rpartition("/")[0]
        exists = isinstance(obj.get("metadata"), dict) and bool(obj["metadata"].get("uid"))
        reason = _reason_for_custom(obj, group, exists=exists) if known_kinds.is_custom(group) else "custom"
        if reason != "custom":
            self.skipped.append(Skipped(reason, f"{obj['kind']}.{group}" if reason in _UNKNOWN_KIND_REASONS else name))


def _is_object_list(document: Any) -> bool:
    return isinstance(document, dict) and str(document.get("kind") or "List").endswith("List") and "items" in document


def _has_wrong_version(obj: JsonObject, resource: ServedResource) -> bool:
    return resource.version == "v1" and obj["apiVersion"] != resource.api_version


def _in_another_version(obj: JsonObject, resource: ServedResource) -> Skipped:
    if legacy_dra_versions.is_unread(obj):
        return legacy_dra_versions.skipped(obj)
    name = f"{title_of(obj)} of {obj['apiVersion']}, want {resource.api_version}"
    return Skipped("version" if obj["kind"] in WITH_PODS else "custom", name)


def _check_spelling(head: _Head, place: str) -> None:
    group = head.api_version.rpartition("/")[0]
    if not _is_needed(group, head.kind) and (meant := known_kinds.meant_kind(group, head.kind)):
        raise InputError(
            f"{place}: {head.api_version} has no kind {head.kind}: want {meant.kind} of {meant.api_version}"
        )


def _with_kind(obj: Any, file: str) -> Any:
    if isinstance(obj, dict) and not obj.get("kind") and (resource := known_kinds.implied_kind(obj, file)):
        return {**obj, "apiVersion": resource.api_version, "kind": resource.kind}
    return obj


def _is_meant_as_object(value: Any, *, is_certain: bool) -> bool:
    """Return whether *value* looks like a Kubernetes object, valid or not.

    Normally one typical field, such as ``spec``, is enough. *is_certain* selects a stricter test, for folders that also
    contain unrelated YAML: the value needs ``kind``, and also ``metadata`` unless scheduling needs that kind.
    """
    if not isinstance(value, dict):
        return False
    if is_certain:
        return "kind" in value and ("metadata" in value or str(value["kind"]) in NEEDED)
    return not _OBJECT_FIELDS.isdisjoint(value)


def _is_needed(group: str, kind: str) -> bool:
    return kind in NEEDED and ((group, kind) in BUILT_IN or group in known_kinds.READ_GROUPS)


def _may_be_skipped(obj: JsonObject) -> bool:
    kind = obj.get("kind")
    version = obj.get("apiVersion")
    if not (isinstance(kind, str) and isinstance(version, str)):
        return False
    if "metadata" not in obj or kind == KIND:
        return False
    return known_kinds.meant_kind(version.rpartition("/")[0], kind) is None


def _invalid_field(resource: ServedResource | None, obj: JsonObject) -> str:
    """Return the path of a field that an API server would reject, or "". The value is omitted, as it may be secret."""
    if obj["kind"] == "Event":  # Events are numerous, and the simulator does not store them
        return ""
    body = without(obj, "apiVersion", "kind") if resource else {"metadata": obj["metadata"]}
    try:
        meta = conformed(resource or _ANY_CUSTOM_KIND, without_nulls(body))[0]["metadata"]
    except StatusError as error:
        return error.__cause__.place if isinstance(error.__cause__, MismatchError) else "a field"
    errors = metadata_faults(obj["kind"], meta) if meta.get("name") and not meta.get("uid") else []
    return errors[0].field if errors else ""


def _reason_for_no_effect(obj: JsonObject, group: str, resource: ServedResource | None) -> Reason | None:
    kind = obj["kind"]
    exists = obj["metadata"].get("uid")
    if kind in _NOT_SIMULATED:
        return None if exists else _NOT_SIMULATED[kind]
    if resource and kind == "CronJob":
        return None if exists else "cron-job"
    if resource and kind == "ReplicationController":
        return "exported" if exists else "workload"
    is_custom_kind = resource is None and (known_kinds.is_custom(group) or group in ("", "apps", "batch"))
    if is_custom_kind:
        return _reason_for_custom(obj, group, exists=bool(exists))
    return None


def _reason_for_custom(obj: JsonObject, group: str, *, exists: bool) -> Reason:
    """Classify a custom resource that the simulator skips, by whether pods may be missing as a result.

    *exists* means that the object was exported from a cluster, where its operator has already created any pods.
    """
    has_pods = creates_pods(group, obj["kind"])
    if has_pods:
        return "exported" if exists else "workload"
    is_of_operator = "." in group and known_kinds.is_custom(group)  # an API server demands the dot
    may_lack_pods = has_pods is None and not exists and is_of_operator
    if not may_lack_pods:
        return "custom"
    return "template" if has_pod_template(obj) else "unknown"


def _head(obj: Any, place: str) -> _Head:
    if isinstance(obj, dict) and obj.get("kind") == KIND:
        raise InputError(f"{place}: a {KIND} is no object of a cluster: give it with --config")
    is_kustomization = isinstance(obj, dict) and "metadata" not in obj and obj.keys() & {"resources", "bases"}
    if is_kustomization:
        raise InputError(f"{place}: want manifests, got a kustomization; read the output of kubectl kustomize")
    try:
        head = msgspec.convert(obj, _Head)
    except msgspec.ValidationError as error:
        raise InputError(f"{place}: want a Kubernetes object, as from kubectl get -o yaml: {error}") from error
    has_name = head.metadata.name or (head.metadata.generate_name and not head.metadata.uid)
    if not has_name:
        raise InputError(f"{place}: {head.kind}: metadata.name is missing")
    return head


def _json_export(data: bytes) -> _Documents:
    """Parse a file that is one JSON list of Kubernetes and nothing else. Return no documents for any other file.

    The largest files are of this kind, so the items stay slices of *data* until each is decoded into the type it needs.
    """
    with suppress(*UNREADABLE):  # `_documents` reads what is around the JSON, or reports the error with its line
        if _EXPORT_START.match(data) and _is_object_list(export := msgspec.json.decode(data, type=_Export)):
            return [(1, export, {})]
    return []


def _documents(text: str) -> _Documents:
    """Parse YAML or JSON."""
    if may_be_json(text):
        with suppress(ValueError):  # `DocumentReader` below reports the error with its line
            return [(line, value, {}) for line, value in json_documents(repaired(text.encode()).decode())]
    reader = DocumentReader(text)
    return [(line, value, reader.lines) for line, value in reader]
