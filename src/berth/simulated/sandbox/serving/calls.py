"""Requests and responses, and the parsing of bodies and query parameters."""

from typing import Final

import msgspec
import yaml

from berth.api.json_objects import JsonObject, section, without_nulls
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.routes import Route
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.kinds.server_behaviours import ServerBehaviour, has_behaviour
from berth.simulated.apiserver.kinds.yaml_values import load_yaml
from berth.simulated.apiserver.storage.object_registry import DeleteOptions, Preconditions
from berth.simulated.apiserver.storage.store import Entry, Key

_DELETE_OPTIONS: Final = ServedResource(group="meta.k8s.io", kind="DeleteOptions", plural="deleteoptions")
_POLICIES: Final = ("Foreground", "Background", "Orphan")
_JSON_TYPES: Final = ("application/json", "")
_YAML_TYPE: Final = "application/yaml"
_decode = msgspec.json.Decoder().decode


class Call(msgspec.Struct, frozen=True):
    """A parsed request.

    Attributes:
        content_type: media type of the body, without parameters.
        accept: the Accept header.
    """

    route: Route
    query: dict[str, str]
    body: bytes
    content_type: str
    accept: str

    @property
    def key(self) -> Key:
        return (self.route.namespace, self.route.name)

    @property
    def dry_run(self) -> bool:
        return self.query.get("dryRun", "") == "All"


class ApiResponse(msgspec.Struct, frozen=True):
    """A response: status code, JSON body and warnings."""

    code: int
    body: bytes
    warnings: tuple[str, ...] = ()


def decode_body(call: Call) -> JsonObject:
    """Decode a JSON or YAML body, and drop its nulls.

    Raises:
        StatusError: 400, 415.
    """
    if call.content_type not in (*_JSON_TYPES, _YAML_TYPE):
        raise errors.unsupported_media_type()
    try:
        value = load_yaml(call.body) if call.content_type == _YAML_TYPE else _decode(call.body)
    except (msgspec.DecodeError, yaml.YAMLError) as error:
        raise errors.bad_request(f"the object provided is unrecognized (must be of type Object): {error}") from error
    if not isinstance(value, dict):
        raise errors.bad_request("the object provided is unrecognized (must be of type Object)")
    result: JsonObject = without_nulls(value) if b"null" in call.body else value
    return result


def number(query: dict[str, str], name: str) -> int:
    """Read a query parameter as a non-negative number. A missing parameter is 0.

    Raises:
        StatusError: 400.
    """
    text = query.get(name, "")
    if not text:
        return 0
    if not text.isdecimal():
        raise errors.bad_request(f'strconv.ParseInt: parsing "{text}": invalid syntax')
    return int(text)


def version_number(query: dict[str, str], *, watch: bool) -> int:
    """Read the query's resource version as a number. A missing version is 0.

    Raises:
        StatusError: it is not a number. As in kube-apiserver, the code is 500 for a watch, and otherwise 400.
    """
    text = query.get("resourceVersion", "")
    if text and not text.isdecimal():
        message = f'resourceVersion: Invalid value: "{text}": strconv.ParseUint: parsing "{text}": invalid syntax'
        raise (
            errors.StatusError(500, "", message)
            if watch
            else errors.bad_request(f"invalid resource version: {message}")
        )
    return int(text or 0)


def delete_options(call: Call) -> DeleteOptions:
    """Read the options of a deletion from the request's body, or else from its query.

    Raises:
        StatusError: 400.
    """
    return options_from(decode_body(call) if call.body else {}, call)


def options_from(given: JsonObject, call: Call) -> DeleteOptions:
    """Read delete options from *given*. Missing ones come from the query.

    Raises:
        StatusError: 400.
    """
    grace = given.get("gracePeriodSeconds", call.query.get("gracePeriodSeconds"))
    wanted = section(given, "preconditions")
    try:
        grace_s = None if grace is None else int(grace)
    except (TypeError, ValueError) as error:
        raise errors.bad_request(f"gracePeriodSeconds must be an integer, got {grace!r}") from error
    return DeleteOptions(
        grace_s=grace_s,
        preconditions=Preconditions(wanted.get("uid"), wanted.get("resourceVersion")),
        policy=_policy(given, call),
        dry_run=call.dry_run or "All" in given.get("dryRun", ()),
    )


def _policy(given: JsonObject, call: Call) -> str:
    if (orphan := given.get("orphanDependents")) is not None:
        return "Orphan" if orphan else "Background"
    policy = given.get("propagationPolicy") or call.query.get("propagationPolicy", "")
    if policy not in ("", *_POLICIES):
        fault = errors.unsupported("propagationPolicy", policy, (*_POLICIES, "nil"))
        raise errors.invalid(_DELETE_OPTIONS, "", [fault])
    return str(policy)


def success(minor: str, written: Entry, details: JsonObject | None = None, code: int = 0) -> JsonObject:
    """A `metav1.Status` that reports the success of a write. *written* is the object's last state."""
    status: JsonObject = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success"}
    if has_behaviour(minor, ServerBehaviour.VERSION_IN_STATUS):
        status["metadata"]["resourceVersion"] = written.obj["metadata"]["resourceVersion"]
    if details is not None:
        status["details"] = details
    if code:
        status["code"] = code
    return status
