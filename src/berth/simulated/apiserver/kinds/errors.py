"""The errors of the embedded API server, each with its `metav1.Status`.

The wording is kube-apiserver's, because clients branch on the reason and people read the message.
"""

import json
from collections.abc import Sequence
from typing import Any

from berth.api.json_objects import JsonObject
from berth.simulated.apiserver.kinds.served_resources import ServedResource


class StatusError(Exception):
    """The rejection of a request, with the Status object for the response.

    Attributes:
        code: HTTP status code.
        reason: machine-readable word of `metav1.StatusReason`; empty for none.
        message: the sentence for people.
        details: `metav1.StatusDetails` as JSON, or None.
        headers: extra response headers, such as `Retry-After`.
    """

    def __init__(
        self,
        code: int,
        reason: str,
        message: str,
        details: JsonObject | None = None,
        headers: dict[str, str] | None = None,
    ) -> None:
        super().__init__(message)
        self.code = code
        self.reason = reason
        self.message = message
        self.details = details
        self.headers = headers or {}

    def status(self) -> JsonObject:
        """The error as a `metav1.Status` object."""
        status: JsonObject = {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": {},
            "status": "Failure",
            "message": self.message,
        }
        if self.reason:
            status["reason"] = self.reason
        if self.details is not None:
            status["details"] = self.details
        status["code"] = self.code
        return status


class NotServedError(Exception):
    """The path is unknown. The form of the response depends on the version of Kubernetes."""


class FieldError:
    """One validation error.

    Args:
        kind: word of `metav1.CauseType`, such as `FieldValueInvalid`.
        field: path, such as `spec.containers[0].name`.
        message: as printed after the path.
    """

    __slots__ = ("field", "kind", "message")

    def __init__(self, kind: str, field: str, message: str) -> None:
        self.kind = kind
        self.field = field
        self.message = message

    def __str__(self) -> str:
        return f"{self.field}: {self.message}"

    def cause(self) -> JsonObject:
        """Convert to a `metav1.StatusCause`."""
        return {"reason": self.kind, "message": self.message, "field": self.field}


def quote(value: Any) -> str:
    """Format a value for a field error, as JSON."""
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def required(field: str, detail: str = "") -> FieldError:
    return FieldError("FieldValueRequired", field, f"Required value: {detail}" if detail else "Required value")


def invalid_value(field: str, value: Any, detail: str) -> FieldError:
    return FieldError("FieldValueInvalid", field, f"Invalid value: {quote(value)}: {detail}")


def unsupported(field: str, value: Any, allowed: Sequence[str]) -> FieldError:
    words = ", ".join(quote(word) for word in allowed)
    return FieldError("FieldValueNotSupported", field, f"Unsupported value: {quote(value)}: supported values: {words}")


def duplicate(field: str, value: Any, detail: str = "") -> FieldError:
    text = f"Duplicate value: {quote(value)}"
    return FieldError("FieldValueDuplicate", field, f"{text}: {detail}" if detail else text)


def forbidden_field(field: str, detail: str) -> FieldError:
    """Make the error for a field that may not be set, or not be changed."""
    return FieldError("FieldValueForbidden", field, f"Forbidden: {detail}")


def _details(resource: ServedResource, name: str, kind: str | None = None) -> JsonObject:
    details: JsonObject = {"name": name} if name else {}
    if resource.group:
        details["group"] = resource.group
    details["kind"] = kind or resource.plural
    return details


def not_found(resource: ServedResource, name: str) -> StatusError:
    """Make the error 404, for an object that does not exist."""
    return StatusError(404, "NotFound", f'{resource.qualified} "{name}" not found', _details(resource, name))


def already_exists(resource: ServedResource, name: str, *, leaving: bool = False) -> StatusError:
    """Make the error 409 for a name that is taken. An object that is being deleted still holds its name."""
    message = f'{resource.qualified} "{name}" already exists'
    message = f"object is being deleted: {message}" if leaving else message
    return StatusError(409, "AlreadyExists", message, _details(resource, name))


def conflict(resource: ServedResource, name: str, why: str, *, subresource: str = "", named: str = "") -> StatusError:
    """Make the error 409 for an object that has changed, or whose state forbids the operation.

    Args:
        resource: the kind.
        name: of the object.
        why: the reason.
        subresource: the target of the operation, if any.
        named: what to call the resource instead of its plural.
    """
    called = named or (f"{resource.plural}/{subresource}" if subresource else resource.plural)
    qualified = f"{called}.{resource.group}" if resource.group else called
    message = f'Operation cannot be fulfilled on {qualified} "{name}": {why}'
    return StatusError(409, "Conflict", message, _details(resource, name, called))


def stale(resource: ServedResource, name: str) -> StatusError:
    """Make the error 409 for a writer that has not seen the newest version of the object."""
    why = "the object has been modified; please apply your changes to the latest version and try again"
    return conflict(resource, name, why)


def invalid(resource: ServedResource, name: str, faults: Sequence[FieldError], *, named: str = "") -> StatusError:
    """Make the error 422 for an invalid object. The error lists all faulty fields.

    Args:
        resource: the kind.
        name: of the object.
        faults: at least one.
        named: what to call the resource instead of its kind.
    """
    kind = named or resource.kind
    qualified = f"{kind}.{resource.group}" if resource.group else kind
    text = str(faults[0]) if len(faults) == 1 else "[" + ", ".join(map(str, faults)) + "]"
    details = _details(resource, name, kind)
    details["causes"] = [fault.cause() for fault in faults]
    return StatusError(422, "Invalid", f'{qualified} "{name}" is invalid: {text}', details)


def unprocessable() -> StatusError:
    """Make the error 422 for a patch that cannot be applied. Like kube-apiserver, it gives no reason."""
    return StatusError(422, "Invalid", "the server rejected our request due to an error in our request", {})


def strict_patch(patch: str, faults: Sequence[str]) -> StatusError:
    """Make the error 422 for a patch that would set fields which the type does not have."""
    fault = invalid_value("patch", patch, f"strict decoding error: {', '.join(faults)}")
    return StatusError(422, "Invalid", f' "" is invalid: {fault}', {"causes": [fault.cause()]})


def bad_request(message: str) -> StatusError:
    """Make the error 400, for a request that cannot be understood."""
    return StatusError(400, "BadRequest", message)


def forbidden(resource: ServedResource, name: str, why: str) -> StatusError:
    """Make the error 403, for a request that is not allowed."""
    message = f'{resource.qualified} "{name}" is forbidden: {why}'
    return StatusError(403, "Forbidden", message, _details(resource, name))


def expired(message: str) -> StatusError:
    """Make the error 410, for a resource version that was compacted. The client has to list again."""
    return StatusError(410, "Expired", message)


def unauthorized() -> StatusError:
    """Make the error 401, for missing or wrong credentials."""
    return StatusError(401, "Unauthorized", "Unauthorized")


def method_not_allowed() -> StatusError:
    """Make the error 405, for a verb that the resource does not support."""
    message = "the server does not allow this method on the requested resource"
    return StatusError(405, "MethodNotAllowed", message, {})


def unsupported_media_type() -> StatusError:
    """Make the error 415, for a content type that is not supported."""
    return StatusError(415, "UnsupportedMediaType", "415: Unsupported Media Type", {})


def initial_events_need_match() -> StatusError:
    """Make the error 422 for `sendInitialEvents` without the `resourceVersionMatch` that it requires."""
    detail = "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan"
    fault = forbidden_field("resourceVersionMatch", detail)
    details: JsonObject = {"group": "meta.k8s.io", "kind": "ListOptions", "causes": [fault.cause()]}
    return StatusError(422, "Invalid", f'ListOptions.meta.k8s.io "" is invalid: {fault}', details)


def too_large(limit_bytes: int) -> StatusError:
    """Make the error 413, for a body that exceeds the size limit."""
    return StatusError(413, "RequestEntityTooLarge", f"Request entity too large: limit is {limit_bytes}", {})


def too_large_version(asked: int, current: int) -> StatusError:
    """Make the error 504, for a list at a resource version that does not exist yet."""
    message = f"Too large resource version: {asked}, current: {current}"
    details: JsonObject = {
        "causes": [{"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}],
        "retryAfterSeconds": 1,
    }
    return StatusError(504, "Timeout", f"Timeout: {message}", details, {"Retry-After": "1"})
