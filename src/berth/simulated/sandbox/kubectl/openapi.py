"""The OpenAPI documents, limited to what kubectl needs.

`kubectl apply` looks for the PATCH operation of a kind, with its `fieldValidation` parameter. `kubectl explain` reads
the schema of a kind. Both are generated from the resource table and the field table, which have no descriptions.

Source: k8s cli-runtime/pkg/resource/query_param_verifier_v3.go; kubectl/pkg/explain/v2.
"""

from collections.abc import Iterable
from typing import Final

from berth.api.json_objects import JsonObject
from berth.simulated.apiserver.kinds.fields import Field, Letter, Message, message_of
from berth.simulated.apiserver.kinds.served_resources import ResourceTable, ServedResource

_PATCHES: Final = (
    "application/apply-patch+yaml",
    "application/json-patch+json",
    "application/merge-patch+json",
)
_DESCRIPTION: Final = "Not described in this sandbox: see https://kubernetes.io/docs/reference/kubernetes-api/"
_TYPES: Final[dict[str, JsonObject]] = {
    Letter.TEXT: {"type": "string"},
    Letter.BOOL: {"type": "boolean"},
    Letter.INT: {"type": "integer", "format": "int32"},
    Letter.LONG: {"type": "integer", "format": "int64"},
    Letter.DOUBLE: {"type": "number", "format": "double"},
    Letter.BYTES: {"type": "string", "format": "byte"},
    Letter.QUANTITY: {"type": "string"},
    Letter.TIME: {"type": "string", "format": "date-time"},
    Letter.MICRO_TIME: {"type": "string", "format": "date-time"},
    Letter.DURATION: {"type": "string"},
    Letter.INT_OR_TEXT: {"type": "string", "format": "int-or-string"},
    Letter.RAW: {"type": "object"},
}


def answer(table: ResourceTable, minor: str, path: str, accept: str) -> JsonObject | bytes | None:
    """Return the document at a path below `/openapi`, or None if there is none."""
    path = path.rstrip("/")
    if path == "/openapi/v2":
        return legacy_message(minor) if "protobuf" in accept else legacy_document(minor)
    if path == "/openapi/v3":
        bases = sorted({resource.base_path for resource in table})
        return {"paths": {base[1:]: {"serverRelativeURL": path + base} for base in bases}}
    members = [resource for resource in table if path == f"/openapi/v3{resource.base_path}"]
    return document(sorted(members, key=lambda resource: resource.plural), minor) if members else None


def legacy_document(minor: str) -> JsonObject:
    """Build the OpenAPI v2 document. It lists no kinds, because the v3 documents have them.

    kubectl reads it before it applies a `kind: List`. If a kind is missing, kubectl lets the server validate it.
    """
    return {"swagger": "2.0", "info": {"title": "Kubernetes", "version": minor}, "paths": {}}


def legacy_message(minor: str) -> bytes:
    """Encode the OpenAPI v2 document as a protobuf message, which is the form that kubectl asks for.

    Source: github.com/google/gnostic-models/openapiv2/OpenAPIv2.proto, `Document`.
    """
    shown = legacy_document(minor)
    info = _text(1, shown["info"]["title"]) + _text(2, shown["info"]["version"])
    return _text(1, shown["swagger"]) + _text(2, info)


def _text(number: int, value: str | bytes) -> bytes:
    """Encode a short text or message as field *number* of a protobuf message."""
    raw = value.encode() if isinstance(value, str) else value
    return bytes((number << 3 | 2, len(raw))) + raw


def document(resources: Iterable[ServedResource], minor: str) -> JsonObject:
    """Build the OpenAPI v3 document of one group version.

    Args:
        resources: its kinds.
        minor: the Kubernetes version, such as `1.37`.
    """
    paths: JsonObject = {}
    schemas: JsonObject = {}
    for resource in resources:
        if "patch" in resource.verbs:
            paths[_item_path(resource)] = {"patch": _patch_operation(resource)}
        if (known := message_of(resource)) is not None:
            _add_schema(known, schemas)
            schemas[_name(known.name)]["x-kubernetes-group-version-kind"] = [_kind_of(resource)]
    return {
        "openapi": "3.0.0",
        "info": {"title": "Kubernetes", "version": minor},
        "paths": paths,
        "components": {"schemas": schemas},
    }


def _item_path(resource: ServedResource) -> str:
    scope = "/namespaces/{namespace}" if resource.namespaced else ""
    return f"{resource.base_path}{scope}/{resource.plural}/{{name}}"


def _kind_of(resource: ServedResource) -> JsonObject:
    return {"group": resource.group, "version": resource.version, "kind": resource.kind}


def _patch_operation(resource: ServedResource) -> JsonObject:
    parameters = [{"name": name, "in": "query", "schema": {"type": "string"}} for name in ("dryRun", "fieldValidation")]
    return {
        "operationId": f"patch{resource.kind}",
        "parameters": parameters,
        "requestBody": {"content": {form: {"schema": {"type": "object"}} for form in _PATCHES}, "required": True},
        "responses": {"200": {"description": "OK"}},
        "x-kubernetes-action": "patch",
        "x-kubernetes-group-version-kind": _kind_of(resource),
    }


def _add_schema(known: Message, schemas: JsonObject) -> None:
    name = _name(known.name)
    if name in schemas:
        return
    schemas[name] = {}  # a message may contain itself
    properties = {field.name: _property(field) for field in known.fields.values()}
    required = [field.name for field in known.always if _is_required(field)]
    schemas[name] |= {"type": "object", "description": _DESCRIPTION, "properties": properties}
    if required:
        schemas[name]["required"] = required
    for field in known.fields.values():
        if field.is_message:
            _add_schema(field.message, schemas)


def _property(field: Field) -> JsonObject:
    inner: JsonObject = _TYPES.get(field.kind) or {"$ref": f"#/components/schemas/{_name(field.kind)}"}
    if field.mapped:
        return {"type": "object", "additionalProperties": inner}
    shown: JsonObject = {"type": "array", "items": inner} if field.repeated else inner
    if field.merge and field.repeated:
        marks = {"x-kubernetes-patch-merge-key": field.merge, "x-kubernetes-patch-strategy": "merge"}
        return {**shown, **marks}
    return shown


def _is_required(field: Field) -> bool:
    return (not field.is_message and field.kind not in (Letter.TIME, Letter.MICRO_TIME)) or field.repeated


def _name(message_name: str) -> str:
    package, _, kind = message_name.rpartition(".")
    if package == "meta":
        return f"io.k8s.apimachinery.pkg.apis.meta.v1.{kind}"
    group, _, version = package.partition(".")
    return f"io.k8s.api.{group}.{version or 'v1'}.{kind}"
