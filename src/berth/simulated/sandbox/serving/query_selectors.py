"""Label and field selectors of list and watch requests.

A selector is parsed once per request into a predicate, which then runs for each object and event.

Source: k8s apimachinery/pkg/labels/selector.go, apimachinery/pkg/fields/selector.go.
"""

import re
from collections.abc import Callable
from typing import Any, Final

from berth.api.json_objects import JsonObject, section
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.served_resources import ServedResource

_SET_TERM: Final = re.compile(r"\s*([^\s!=<>,()]+)\s+(in|notin)\s*\(([^()]*)\)\s*")
_COMPARED: Final = re.compile(r"\s*([^\s!=<>,()]+)\s*(==|=|!=|<|>)\s*([^\s!=<>,()]*)\s*")
_PRESENCE: Final = re.compile(r"\s*(!?)\s*([^\s!=<>,()]+)\s*")

# Fields that a selector may name besides metadata.name and metadata.namespace, by kind, with their paths.
_FIELDS: Final[dict[str, tuple[str, ...]]] = {
    "Pod": (
        "spec.nodeName",
        "spec.restartPolicy",
        "spec.schedulerName",
        "spec.serviceAccountName",
        "spec.hostNetwork",
        "status.phase",
        "status.podIP",
        "status.nominatedNodeName",
    ),
    "Event": (
        *(f"involvedObject.{name}" for name in ("kind", "namespace", "name", "uid", "apiVersion", "resourceVersion")),
        "involvedObject.fieldPath",
        "reason",
        "reportingComponent",
        "source",
        "type",
    ),
    "Namespace": ("status.phase",),
    "Node": ("spec.unschedulable",),
    "Secret": ("type",),
    "Job": ("status.successful",),
    "ReplicaSet": ("status.replicas",),
    "ReplicationController": ("status.replicas",),
    "Service": ("spec.clusterIP", "spec.type"),
    "ResourceSlice": ("spec.nodeName", "spec.driver"),
}
_BOOLEAN_FIELDS: Final = frozenset({"spec.unschedulable", "spec.hostNetwork"})
# The newer form of the event API has other names for the same fields.
_EVENT_ALIASES: Final = {"regarding": "involvedObject", "reportingController": "reportingComponent"}


def matcher(resource: ServedResource, label_text: str, field_text: str) -> Callable[[JsonObject], bool] | None:
    """Parse a request's selectors into a predicate on stored objects.

    Args:
        resource: what is listed; it decides which fields can be named.
        label_text: `labelSelector` of the request; empty for all.
        field_text: `fieldSelector` of the request; empty for all.

    Returns:
        The predicate, or None where every object matches.

    Raises:
        StatusError: 400 for a selector that cannot be parsed or names an unknown field.
    """
    tests = [*label_tests(label_text), *_field_tests(resource, field_text)]
    if not tests:
        return None
    if len(tests) == 1:
        return tests[0]
    return lambda obj: all(test(obj) for test in tests)


def _split(text: str) -> list[str]:
    """Split a selector into its terms, at the commas outside of parentheses."""
    return [term for term in re.split(r",(?![^(]*\))", text) if term.strip()]


def label_tests(text: str) -> list[Callable[[JsonObject], bool]]:
    return [_label_test(term) for term in _split(text)]


def _label_test(term: str) -> Callable[[JsonObject], bool]:
    if match := _SET_TERM.fullmatch(term):
        key, operator, listed = match.groups()
        values = frozenset(value.strip() for value in listed.split(","))
        if operator == "in":
            return lambda obj: _labels(obj).get(key) in values
        return lambda obj: _labels(obj).get(key) not in values
    if match := _COMPARED.fullmatch(term):
        return _compared(*match.groups())
    if match := _PRESENCE.fullmatch(term):
        absent, key = match.groups()
        if absent:
            return lambda obj: key not in _labels(obj)
        return lambda obj: key in _labels(obj)
    found = (*term.split(), "", "")[1]
    raise errors.bad_request(f"unable to parse requirement: found '{found}', expected: in, notin, =, ==, !=, gt, lt")


def _compared(key: str, operator: str, value: str) -> Callable[[JsonObject], bool]:
    if operator == "!=":
        return lambda obj: _labels(obj).get(key) != value
    if operator in ("<", ">"):
        bound = _integer(value)
        if bound is None:
            raise errors.bad_request(f"for 'Gt', 'Lt' operators, the value must be an integer, got {value!r}")
        sign = 1 if operator == ">" else -1
        return lambda obj: (number := _integer(_labels(obj).get(key, ""))) is not None and sign * (number - bound) > 0
    return lambda obj: _labels(obj).get(key) == value


def _labels(obj: JsonObject) -> JsonObject:
    return obj["metadata"].get("labels") or {}


def _integer(text: str) -> int | None:
    return int(text) if re.fullmatch(r"[+-]?\d+", text) else None


def _field_tests(resource: ServedResource, text: str) -> list[Callable[[JsonObject], bool]]:
    return [_field_test(resource, term, text) for term in _split(text)]


def _field_test(resource: ServedResource, term: str, text: str) -> Callable[[JsonObject], bool]:
    match = re.fullmatch(r"([^!=]+)(==|=|!=)(.*)", term)
    if match is None:
        raise errors.bad_request(f"invalid selector: '{text}'; can't understand '{term}'")
    name, operator, value = match.groups()
    reader = _field_reader(resource, name)
    if operator == "!=":
        return lambda obj: reader(obj) != value
    return lambda obj: reader(obj) == value


def _field_reader(resource: ServedResource, name: str) -> Callable[[JsonObject], str]:
    head, _, rest = name.partition(".")
    stored = (
        ".".join(filter(None, (_EVENT_ALIASES.get(head, head), rest))) if resource.built_in_kind == "Event" else name
    )
    if stored == "metadata.name" or (stored == "metadata.namespace" and resource.namespaced):
        leaf = rest
        return lambda obj: obj["metadata"].get(leaf, "")
    if stored not in _FIELDS.get(resource.built_in_kind, ()):
        raise errors.bad_request(f"field label not supported: {name}")
    if resource.built_in_kind == "Event" and stored == "source":
        return lambda obj: section(obj, "source").get("component") or obj.get("reportingComponent", "")
    path = stored.split(".")
    if stored in _BOOLEAN_FIELDS:
        return lambda obj: "true" if _at(obj, path) else "false"
    return lambda obj: _text(_at(obj, path))


def _at(obj: JsonObject, path: list[str]) -> Any:
    value: Any = obj
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value


def _text(value: Any) -> str:
    return "" if value is None else str(value)
