"""Applies the four types of patch: JSON (RFC 6902), merge (RFC 7386), strategic merge, and apply.

The original is never modified, but the result may share parts with it.

jsonpatch does the first type. Merge patches need only a few lines, and no library has strategic ones.
"""

from typing import Any, Final

import jsonpatch
import msgspec
import yaml

from berth.api.json_objects import JsonObject, merge_patch, without_nulls
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.fields import message_of
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.kinds.yaml_values import load_yaml
from berth.simulated.apiserver.storage import strategic_merge

JSON_PATCH: Final = "application/json-patch+json"
MERGE_PATCH: Final = "application/merge-patch+json"
STRATEGIC_PATCH: Final = "application/strategic-merge-patch+json"
APPLY: Final = "application/apply-patch+yaml"
ACCEPTED: Final = (JSON_PATCH, MERGE_PATCH, STRATEGIC_PATCH, APPLY)

_MAX_OPERATIONS: Final = 10_000  # kube-apiserver's limit for a JSON patch
_decode = msgspec.json.Decoder().decode


class JsonPatchError(ValueError):
    """An operation of a JSON patch that cannot be carried out."""


def patched(obj: JsonObject, body: bytes, content_type: str, resource: ServedResource) -> JsonObject:
    """Apply a patch.

    Args:
        obj: the object with `kind` and `apiVersion`; read only.
        body: the patch.
        content_type: any patch type but apply.
        resource: the kind. Custom resources do not support strategic merge.

    Raises:
        StatusError: 400 for a patch that cannot be read, 415 for an unknown form, 422 for one that cannot be applied.
    """
    if content_type not in ACCEPTED or (content_type == STRATEGIC_PATCH and resource.typed_items):
        raise errors.unsupported_media_type()
    try:
        patch = _decode(body)
    except msgspec.DecodeError as error:
        raise errors.bad_request(f"error decoding patch: {error}") from error
    result = _apply(obj, patch, content_type, resource)
    if not isinstance(result, dict):
        raise errors.bad_request("the patched object is no object")
    return result


def _apply(obj: JsonObject, patch: Any, content_type: str, resource: ServedResource) -> Any:
    if content_type == JSON_PATCH:
        if not isinstance(patch, list):
            raise errors.bad_request("error decoding patch: a JSON patch is a list of operations")
        try:
            return without_nulls(json_patch(obj, patch))
        except JsonPatchError as error:
            raise errors.unprocessable() from error
    if not isinstance(patch, dict):
        raise errors.bad_request("error decoding patch: want an object")
    if content_type == MERGE_PATCH:
        return merge_patch(obj, patch)
    try:
        return strategic_merge.merge(obj, patch, message_of(resource))
    except strategic_merge.StrategicPatchError as error:
        raise errors.unprocessable() from error


def json_patch(original: Any, operations: list[JsonObject]) -> Any:
    """Apply a JSON patch.

    Raises:
        JsonPatchError: an operation cannot be carried out; nothing is changed then.
    """
    if len(operations) > _MAX_OPERATIONS:
        raise JsonPatchError(f"a JSON patch may have {_MAX_OPERATIONS} operations, got {len(operations)}")
    # A deep copy would keep two fields that share one dict tied together.
    copy = _decode(msgspec.json.encode(original))
    try:
        return jsonpatch.apply_patch(copy, operations, in_place=True)
    except (jsonpatch.JsonPatchException, jsonpatch.JsonPointerException) as error:
        raise JsonPatchError(str(error)) from error


def decode_applied(body: bytes) -> JsonObject:
    """Decode the object in the body of an apply request, which may be JSON or YAML.

    Raises:
        StatusError: 400.
    """
    try:
        applied = _decode(body) if body.lstrip().startswith(b"{") else load_yaml(body)
    except (msgspec.DecodeError, yaml.YAMLError, UnicodeDecodeError) as error:
        raise errors.bad_request(f"error decoding YAML: {error}") from error
    if not isinstance(applied, dict):
        raise errors.bad_request("error decoding YAML: want an object")
    return applied


def applied(obj: JsonObject, wanted: JsonObject, resource: ServedResource) -> JsonObject:
    """Return *obj* with the fields of an apply request set.

    Field ownership is not tracked, so fields from an earlier apply are never removed.
    """
    if resource.typed_items:
        return dict(merge_patch(obj, wanted))
    return strategic_merge.merge(obj, wanted, message_of(resource))
