"""Selectors, taints and quantities on plain JSON, independent of the scheduler's code."""

from collections.abc import Iterable, Mapping
from decimal import Decimal
from typing import Any

from berth.api.json_objects import JsonObject

_SUFFIXES = {
    "n": Decimal("1e-9"),
    "u": Decimal("1e-6"),
    "m": Decimal("1e-3"),
    "": Decimal(1),
    **{letter: Decimal(1000) ** power for power, letter in enumerate("kMGTPE", 1)},
    **{f"{letter}i": Decimal(1024) ** power for power, letter in enumerate("KMGTPE", 1)},
}


def quantity(text: str | int) -> Decimal:
    """Parse a Kubernetes quantity."""
    digits = str(text).rstrip("numkKMGTPEi")
    return Decimal(digits) * _SUFFIXES[str(text)[len(digits) :]]


def selects(selector: Mapping[str, Any] | None, labels: Mapping[str, str]) -> bool:
    """Match a label selector. None matches nothing, and an empty selector matches everything."""
    if selector is None:
        return False
    wanted = selector.get("matchLabels") or {}
    if any(labels.get(key) != value for key, value in wanted.items()):
        return False
    return all(satisfies(each, labels) for each in selector.get("matchExpressions") or [])


def satisfies(requirement: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    """Match labels or fields against one requirement."""
    key = requirement["key"]
    operator = requirement["operator"]
    values = requirement.get("values") or []
    if operator == "In":
        return labels.get(key) in values
    if operator == "NotIn":
        return labels.get(key) not in values
    if operator == "Exists":
        return key in labels
    if operator == "DoesNotExist":
        return key not in labels
    if operator in {"Gt", "Lt"}:
        return _compares(operator, labels.get(key, ""), values[0])
    raise ValueError(f"no such operator: {operator!r}")


def term_matches(term: Mapping[str, Any], node: JsonObject) -> bool:
    """Match a node selector term. An empty term matches no node."""
    expressions = term.get("matchExpressions") or []
    fields = term.get("matchFields") or []
    if not (expressions or fields):
        return False
    labels = node["metadata"].get("labels", {})
    return all(satisfies(each, labels) for each in expressions) and all(
        satisfies(each, {"metadata.name": node["metadata"]["name"]}) for each in fields
    )


def _compares(operator: str, text: str, bound: str) -> bool:
    try:
        have = int(text)
        limit = int(bound)
    except ValueError:
        return False
    return have > limit if operator == "Gt" else have < limit


def untolerated(pod: Mapping[str, Any], taints: Iterable[Mapping[str, str]]) -> list[Mapping[str, str]]:
    """The untolerated taints that keep a pod off a node."""
    tolerations = pod["spec"].get("tolerations") or []
    keeping = [taint for taint in taints if taint["effect"] in {"NoSchedule", "NoExecute"}]
    return [taint for taint in keeping if not any(_tolerates(each, taint) for each in tolerations)]


def _tolerates(toleration: Mapping[str, str], taint: Mapping[str, str]) -> bool:
    if toleration.get("effect") and toleration["effect"] != taint["effect"]:
        return False
    if toleration.get("key") and toleration["key"] != taint["key"]:
        return False
    if toleration.get("operator", "Equal") == "Exists":
        return True
    return bool(toleration.get("key")) and toleration.get("value", "") == taint.get("value", "")
