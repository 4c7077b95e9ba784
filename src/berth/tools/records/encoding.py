"""Encodes the lines of a recording as JSON without secrets, and decodes them. Decoding never executes code.

Berth's API types have only the fields that the scheduler reads. Four such fields may contain arbitrary text, and are
redacted: an object's original JSON (`raw`), the annotations that Berth does not read, condition messages, and device
drivers' parameters. From a `PodScheduled` message, only the clause that Berth's commands parse is preserved, such as
the one that names a reservation.
"""

import re
import secrets
from functools import cache
from hashlib import blake2b
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from berth.api import job_operators, kueue, storage, topology, volcano
from berth.api.dra import EXTENDED_RESOURCE_CLAIM, DeviceClass, OpaqueDeviceConfiguration, ResourceClaim
from berth.api.eviction_marks import DO_NOT_DISRUPT, SAFE_TO_EVICT
from berth.api.meta import ApiStruct, Condition, ObjectMeta
from berth.api.placeholders import FOR_POD
from berth.api.pod import Pod
from berth.api.spread_wait import RELAX_SPREAD_ANNOTATION
from berth.core.cluster.jobs.group_specs import ELASTIC_ANNOTATION
from berth.core.cluster.reservations.wait_cause_messages import cause_in
from berth.core.framework.preemption.victim_wait import victim_wait_in
from berth.core.scheduling.exports_for_tools import POLICY_ANNOTATION
from berth.tools.explain.facts.scheduler_name_policy import CLAIM_PODS_ANNOTATION, SENT_TO_ANNOTATION
from berth.tools.records import lines
from berth.tools.records.lines import KINDS, AssumedLine, Line, ObjectLine

DIGEST_ANNOTATION: Final = "berth.dev/other-annotations"
PRESERVED_ANNOTATIONS: Final = frozenset(
    {
        storage.BIND_COMPLETED,
        storage.BOUND_BY_CONTROLLER,
        storage.SELECTED_NODE,
        storage.LEGACY_CLASS,
        storage.MIGRATED_PLUGINS,
        EXTENDED_RESOURCE_CLAIM,
        ELASTIC_ANNOTATION,
        POLICY_ANNOTATION,
        FOR_POD,
        RELAX_SPREAD_ANNOTATION,
        CLAIM_PODS_ANNOTATION,
        SENT_TO_ANNOTATION,
        SAFE_TO_EVICT,
        DO_NOT_DISRUPT,
        *job_operators.CREATION_ORDER_ANNOTATIONS,
        *job_operators.SIZE_ANNOTATIONS,
        *kueue.READ_ANNOTATIONS,
        kueue.POD_GROUP_KEY,
        kueue.PREBUILT_KEY,
        *topology.READ_ANNOTATIONS,
        *volcano.READ_ANNOTATIONS,
        "batch.kubernetes.io/job-index-failure-count",
        "batch.kubernetes.io/job-index-ignored-failure-count",
        "kubernetes.io/config.mirror",
        "preemption-toleration.scheduling.x-k8s.io/minimum-preemptable-priority",
        "preemption-toleration.scheduling.x-k8s.io/toleration-seconds",
        "storageclass.kubernetes.io/is-default-class",
    }
)
_OBJECT_FIELDS: Final[dict[type, tuple[str, ...]]] = {
    ObjectLine: ("now", "gone"),
    AssumedLine: ("object",),
    lines.NodeLine: ("node",),
    lines.QueuedLine: ("queued",),
    lines.PlacedLine: ("pod",),
}
_TYPES: Final[dict[str, Any]] = {
    "in": ObjectLine,
    "out": lines.DecisionLine,
    "placed": lines.PlacedLine,
    "assumed": AssumedLine,
    "nominated": lines.NominatedLine,
    "stuck": lines.StuckLine,
    "pasts": lines.UsageLine,
    "row": lines.NodeLine,
    "queued": lines.QueuedLine,
    "manifest": lines.ManifestLine,
    "rows": lines.RowsLine,
    "images": lines.StateEnd,
    "v": lines.Header,
}
_OBJECT_LINE: Final = re.compile(rb'\{"in":"([a-z0-9.-]+)",')
_encode = msgspec.json.Encoder().encode
_fields = msgspec.json.Decoder(dict[str, msgspec.Raw]).decode


class LineEncoder:
    """Encodes the lines of a recording as JSON. Free text is removed, and unknown annotations become a digest.

    The digest has a random key that is never written, so it shows a change but cannot confirm a guessed value.
    """

    def __init__(self) -> None:
        self._key = secrets.token_bytes(16)

    def encode(self, line: Line) -> bytes:
        """Return the JSON of a line, with its line break."""
        for name in _OBJECT_FIELDS.get(type(line), ()):
            if (obj := getattr(line, name)) is not None and (safe := self._without_secrets(obj)) is not obj:
                line = replace(line, **{name: safe})
        if type(line) is lines.NominatedLine:  # `isinstance` is slow for structs that do not match
            line = replace(line, pods=tuple(map(self._without_secrets, line.pods)))
        return _encode(line) + b"\n"

    def _without_secrets(self, obj: Any) -> Any:
        if getattr(obj, "raw", None):
            obj = replace(obj, raw=b"")
        if isinstance(obj.metadata, ObjectMeta) and obj.metadata.annotations:  # a `SucceededPod` has only group names
            obj = replace(obj, metadata=self.metadata(obj.metadata))
        if type(obj) in (ResourceClaim, DeviceClass, kueue.Workload):
            return _without_texts(obj)
        conditions = getattr(getattr(obj, "status", None), "conditions", ())
        for condition in conditions:
            if getattr(condition, "message", ""):  # Job conditions are decoded without a message
                return replace(obj, status=replace(obj.status, conditions=_without_texts(conditions)))
        return obj

    def metadata(self, meta: ObjectMeta) -> ObjectMeta:
        """Return the metadata with the annotations that Berth reads, and one digest in place of all others."""
        annotations = meta.annotations
        preserved = {key: value for key, value in annotations.items() if key in PRESERVED_ANNOTATIONS}
        if others := [pair for pair in annotations.items() if pair[0] not in preserved]:
            preserved[DIGEST_ANNOTATION] = blake2b(_encode(sorted(others)), digest_size=8, key=self._key).hexdigest()
        return replace(meta, annotations=preserved)


def _without_texts(value: Any) -> Any:
    if isinstance(value, Condition) and value.type == "PodScheduled":
        cause = cause_in(value.message)
        return replace(value, message=cause.clause if cause else victim_wait_in(value.message))
    if isinstance(value, Condition | kueue.AdmissionCheckState):
        return replace(value, message="")
    if isinstance(value, tuple):
        return tuple(map(_without_texts, value))
    if isinstance(value, OpaqueDeviceConfiguration):
        return OpaqueDeviceConfiguration(driver=value.driver)
    if isinstance(value, ApiStruct):
        return replace(value, **{name: _without_texts(getattr(value, name)) for name in value.__struct_fields__})
    return value


def decode_line(text: bytes) -> Line:
    """Parse one line of JSON. Raises `msgspec.DecodeError`, whose text names the field and the rule."""
    key, kind = _type_of(text)
    line: Line = _decoder(key, kind).decode(text)
    _check_objects(line)
    return line


def _type_of(text: bytes) -> tuple[str, str | None]:
    """Return the key that identifies a line's type, and the kind of its object if the type has several."""
    if (start := _OBJECT_LINE.match(text)) and (name := start[1].decode()) in KINDS:  # saves a pass over most lines
        return "in", name
    fields = _fields(text)
    key = next((key for key in _TYPES if key in fields), None)
    if key is None:
        raise msgspec.ValidationError(f"want one of the keys {', '.join(_TYPES)}")
    if key == "v" and (version := msgspec.json.decode(fields[key], type=int)) != lines.FORMAT_VERSION:
        raise msgspec.ValidationError(f"this release reads version {lines.FORMAT_VERSION} of the format, got {version}")
    kind = msgspec.json.decode(fields[key], type=str) if key in ("in", "assumed") else None
    if kind is not None:
        is_known_kind = kind in KINDS or (key, kind) == ("assumed", lines.ALLOCATION)
        if not is_known_kind:
            raise msgspec.ValidationError(f'"{key}" must be a kind that the scheduler reads, got {kind[:64]!r}')
    return key, kind


class _ManifestHead(msgspec.Struct, rename="camel"):
    api_version: str
    kind: str
    metadata: ObjectMeta


class _ConfigHead(msgspec.Struct):
    """The part of a recorded configuration that a replay reads even if it loads another configuration."""

    extenders: list[dict[str, Any]] = []


def _check_objects(line: Line) -> None:
    if type(line) is lines.Header:
        msgspec.convert(line.config, _ConfigHead)
    if type(line) is ObjectLine and (line.now is None) == (line.gone is None):
        raise msgspec.ValidationError('want either "now" or "gone"')
    objects = [getattr(line, name) for name in _OBJECT_FIELDS.get(type(line), ())]
    if type(line) is lines.ManifestLine:
        objects = [msgspec.convert(line.manifest, _ManifestHead)]
    may_be_new = type(line) is AssumedLine  # the claim for extended resources gets its name later
    for obj in filter(None, objects):
        if not (may_be_new or obj.metadata.name):
            raise msgspec.ValidationError("metadata.name is missing")
        if type(obj) is Pod and not obj.metadata.namespace:
            raise msgspec.ValidationError("metadata.namespace of a pod is missing")


@cache
def _decoder(key: str, kind: str | None) -> msgspec.json.Decoder[Any]:
    return msgspec.json.Decoder(_TYPES[key][lines.kind_of_assumption(kind).type] if kind else _TYPES[key])
