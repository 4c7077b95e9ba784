"""Candidate remedies that correct a probable typo in a pod's spec: a key, a value, a unit, or a resource name."""

from collections.abc import Iterable, Iterator
from functools import partial
from itertools import islice
from typing import Any, Final, NamedTuple

import msgspec

from berth.api.json_objects import JsonObject, items, replaced, section
from berth.api.node import Taint
from berth.api.requests import CPU, EPHEMERAL_STORAGE, MEMORY, quantity_text
from berth.api.selectors import EXISTS, IN
from berth.tools.explain.formatting import amount_text, taint_text
from berth.tools.explain.spelling import difference, is_key_typo, is_typo
from berth.tools.remedies.changes import Candidate, pod_candidate
from berth.tools.remedies.closest_nodes import Rejection
from berth.tools.remedies.edits import (
    CONTAINER_LISTS,
    amount_in,
    exact_text,
    pod_spec,
    toleration_for,
    with_field,
    with_renamed_resource,
    with_spec,
)

_Label = tuple[str, str | None]  # without a value, only the key matters

_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_MOST_PODS_READ: Final = 2000  # when looking for the label that an affinity means; more would stall the leader


class _Unit(NamedTuple):
    """Thresholds for detecting a request with the wrong unit, such as 500 CPUs instead of 500m.

    Attributes:
        least: the smallest suspicious amount.
        times: the request must also be at least this multiple of the largest node's allocatable amount.
        factor: the ratio between the written unit and the next smaller one.
    """

    least: int
    times: int
    factor: int


# Models and databases do ask for several times the memory of a usual node, but hardly for so much CPU.
_UNITS: Final = {
    CPU: _Unit(100_000, 4, 1000),
    MEMORY: _Unit(100 * 2**30, 10, 1024),
    EPHEMERAL_STORAGE: _Unit(100 * 2**40, 10, 1024),
}


def _text(label: _Label) -> str:
    return label[0] if label[1] is None else f"{label[0]}={label[1]}"


def _correction(subject: str, old: str, new: str, edit: partial[JsonObject]) -> Candidate:
    text = f"correct {old} to {new} in the {subject}"
    return pod_candidate("typo", f"{subject} {old}", text, edit, {"from": old, "to": new}, difference(old, new))


def _meant(wanted: _Label, labels: Iterable[tuple[str, str]]) -> Iterator[_Label]:
    key, value = wanted
    for other_key, other_value in labels:
        is_key_near = key == other_key or is_key_typo(key, other_key)
        is_value_near = is_key_near and (value is None or value == other_value or is_typo(value, other_value))
        if is_value_near and (found := (other_key, None if value is None else other_value)) != wanted:
            yield found


def _is_on_a_node(rejection: Rejection, label: _Label) -> bool:
    values = (each.metadata.labels.get(label[0]) for each in rejection.all_nodes())
    return any(each is not None and label[1] in (None, each) for each in values)


def _relabelled(part: Any, old: _Label, new: _Label) -> Any:
    """Replace the label *old* by *new* in all selectors within this *part* of a manifest."""
    if isinstance(part, list):
        return [_relabelled(each, old, new) for each in part]
    if not isinstance(part, dict):
        return part
    if part.get("key") == old[0] and "operator" in part:
        values = [new[1] if each == old[1] else each for each in items(part, "values")]
        return {**part, "key": new[0], **({"values": values} if values else {})}
    if old[1] is None and part.get("topologyKey") == old[0]:
        return {**part, "topologyKey": new[0]}
    return dict(new if (key, value) == old else (key, _relabelled(value, old, new)) for key, value in part.items())


def _with_label_in(fields: Iterable[str], old: _Label, new: _Label, obj: JsonObject) -> JsonObject:
    for field in fields:
        obj = with_field(obj, field, _relabelled(pod_spec(obj).get(field), old, new))
    return obj


def node_label_typos(rejection: Rejection) -> Iterator[Candidate]:
    wanted: list[_Label] = [*rejection.unmet_labels()]
    for rule in rejection.unmet_requirements():
        if rule.operator in (IN, EXISTS):
            wanted += [(rule.key, value) for value in sorted(rule.values)] or [(rule.key, None)]
    yield from _of_node_labels(rejection, wanted, "choice of nodes", ("nodeSelector", "affinity"))


def topology_key_typos(rejection: Rejection) -> Iterator[Candidate]:
    spec = rejection.pod.pod.spec
    keys = [each.topology_key for each in spec.topology_spread_constraints]
    keys += [each["topologyKey"] for each in _affinity_terms(rejection)]
    wanted: list[_Label] = [(key, None) for key in dict.fromkeys(keys)]
    yield from _of_node_labels(rejection, wanted, "topology key", ("topologySpreadConstraints", "affinity"))


def _of_node_labels(
    rejection: Rejection, wanted: Iterable[_Label], subject: str, fields: tuple[str, ...]
) -> Iterator[Candidate]:
    for old in wanted:
        for new in _meant(old, rejection.node.metadata.labels.items()):
            if not _is_on_a_node(rejection, old):
                yield _correction(subject, _text(old), _text(new), partial(_with_label_in, fields, old, new))


def _affinity_terms(rejection: Rejection) -> list[JsonObject]:
    affinity = msgspec.json.decode(msgspec.json.encode(rejection.pod.pod.spec.affinity)) or {}
    return items(section(affinity, "podAffinity"), _REQUIRED)


def pod_affinity_typos(rejection: Rejection) -> Iterator[Candidate]:
    """Yield candidate remedies that correct a misspelt label in the pod affinity, or add a forgotten namespace."""
    own_namespace = rejection.pod.pod.metadata.namespace
    on_node = rejection.dry_runs.cluster.table.pods(rejection.row).values()
    for term in _affinity_terms(rejection):
        selector = section(term, "labelSelector")
        wanted = [*section(selector, "matchLabels").items()]
        rules = (each for each in items(selector, "matchExpressions") if each["operator"] == IN)
        wanted += [(rule["key"], value) for rule in rules for value in rule["values"]]
        pods = [each.info.pod.metadata for each in islice(rejection.dry_runs.cluster.placed_pods(), _MOST_PODS_READ)]
        for old in wanted:
            having = {each.namespace for each in pods if each.labels.get(old[0]) == old[1]}
            labels = () if having else {label for each in on_node for label in each.pod.metadata.labels.items()}
            for new in _meant(old, sorted(labels)):
                edit = partial(_with_label_in, ("affinity",), old, new)
                yield _correction("pod affinity", _text(old), _text(new), edit)
            if len(having) == 1 and own_namespace not in having:
                (namespace,) = having
                text = f"name the namespace {namespace} in the affinity to {_text(old)}"
                edit = partial(_with_namespace, term.get("labelSelector"), namespace)
                yield pod_candidate("typo", f"namespace {old}", text, edit, {"from": own_namespace, "to": namespace})


def _with_namespace(selector: JsonObject | None, namespace: str, obj: JsonObject) -> JsonObject:
    terms = items(section(section(pod_spec(obj), "affinity"), "podAffinity"), _REQUIRED)
    named = [{**term, "namespaces": [namespace]} if term.get("labelSelector") == selector else term for term in terms]
    return with_spec(obj, {"affinity": {"podAffinity": {_REQUIRED: named}}}) if terms else obj


def toleration_typos(rejection: Rejection, taint: Taint) -> Iterator[Candidate]:
    """Yield candidate remedies that correct a toleration which nearly matches *taint*, and equals no node's taint."""
    for each in rejection.pod.pod.spec.tolerations:
        is_near = each.key == taint.key and (each.value in ("", taint.value) or is_typo(each.value, taint.value))
        may_be_typo = each.key and (is_near or is_key_typo(each.key, taint.key))
        if not may_be_typo:
            continue
        old = Taint(key=each.key, value=each.value, effect=each.effect)
        if not any(old in node.spec.taints for node in rejection.all_nodes()):
            texts = (":".join(filter(None, (taint_text(shown), shown.effect))) for shown in (old, taint))
            yield _correction("toleration", next(texts), next(texts), partial(_with_toleration_for, old, taint))


def _with_toleration_for(old: Taint, taint: Taint, obj: JsonObject) -> JsonObject:
    def is_old(toleration: JsonObject) -> bool:
        return [toleration.get(name, "") for name in ("key", "value", "effect")] == [old.key, old.value, old.effect]

    tolerations = [toleration_for(taint) if is_old(each) else each for each in items(pod_spec(obj), "tolerations")]
    return with_spec(obj, {"tolerations": tolerations or None})


def resource_typos(rejection: Rejection) -> Iterator[Candidate]:
    """Yield candidate remedies that correct the name or the unit of a request that is too large for every node."""
    for resource in rejection.short:
        asked = rejection.pod.asked[resource]
        corrections = list(_of_resource(rejection, resource, asked))
        if corrections and all(amount_in(each.status.allocatable, resource) < asked for each in rejection.all_nodes()):
            yield from corrections


def _of_resource(rejection: Rejection, resource: str, asked: int) -> Iterator[Candidate]:
    for name in rejection.node.status.allocatable:
        if is_typo(resource, name):
            yield _correction("resources", resource, name, partial(with_renamed_resource, old=resource, new=name))
    if resource in _UNITS:
        least, times, factor = _UNITS[resource]
        containers = (*rejection.pod.pod.spec.init_containers, *rejection.pod.pod.spec.containers)
        largest = max(amount_in(each.resources.requests, resource) for each in containers)
        nodes = (amount_in(each.status.allocatable, resource) for each in rejection.all_nodes())
        if largest >= least and largest >= times * max(nodes) and not _is_meant_to_be_large(rejection):
            meant = _in_smaller_unit(largest, factor)
            text = f"correct the unit from {quantity_text(resource, largest)} to {amount_text(resource, meant)}"
            data = {"resource": resource, "from": asked, "to": asked - largest + meant}
            yield pod_candidate("typo", resource, text, partial(_with_smaller_unit, resource), data)


def corrects_unit(candidate: Candidate) -> bool:
    return candidate.kind == "typo" and candidate.subject in _UNITS


def _is_meant_to_be_large(rejection: Rejection) -> bool:
    """Return True if a request exceeds every node, but is too small for a wrong unit, such as 64 CPU.

    The pod was then written for larger nodes, so its other requests are probably meant as written too.
    """
    for resource in (each for each in rejection.short if each in _UNITS):
        asked = rejection.pod.asked[resource]
        most = max(amount_in(each.status.allocatable, resource) for each in rejection.all_nodes())
        if 0 < most < asked < _UNITS[resource].least:
            return True
    return False


def _in_smaller_unit(amount: int, factor: int) -> int:
    """Return the amount with the next smaller unit: 500 CPU become 500m, 512Gi become 512Mi, and 512G become 512M."""
    return amount // (factor if amount % factor**3 == 0 else 1000)


def _with_smaller_unit(resource: str, obj: JsonObject) -> JsonObject:
    """Correct the unit of the huge amounts of a *resource* in all containers."""
    unit = _UNITS[resource]

    def corrected(container: JsonObject) -> JsonObject:
        for field in ("requests", "limits"):
            if (amount := amount_in(section(section(container, "resources"), field), resource)) >= unit.least:
                meant = exact_text(resource, _in_smaller_unit(amount, unit.factor))
                container = replaced(container, ("resources", field, resource), meant)
        return container

    spec = pod_spec(obj)
    return with_spec(obj, {name: list(map(corrected, spec[name])) for name in CONTAINER_LISTS if spec.get(name)})
