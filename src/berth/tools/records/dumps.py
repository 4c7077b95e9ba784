"""Encodes a dump: a scheduler's state, plus the objects that only simulations need, such as DaemonSets."""

from collections.abc import Iterable, Iterator
from typing import Any, Final

import msgspec

from berth.api.json_objects import JsonObject, items, section, without, without_nulls
from berth.api.meta import ObjectMeta
from berth.api.pod import PodSpec, Volume
from berth.api.requests import exact_quantity
from berth.simulated.worlds.simulated_api_server import naming
from berth.simulated.worlds.snapshot import METRICS_HEAD
from berth.tools.explain.facts.measured_usage import containers_in
from berth.tools.records.encoding import LineEncoder
from berth.tools.records.lines import Line, ManifestLine

_SIMULATED: Final = {
    "v1": ("LimitRange",),
    "apps/v1": ("DaemonSet", "Deployment", "ReplicaSet", "StatefulSet"),
    "batch/v1": ("Job",),
    "node.k8s.io/v1": ("RuntimeClass",),
    "policy/v1": ("PodDisruptionBudget",),
    "resource.k8s.io/v1": ("ResourceClaimTemplate",),
    "scheduling.k8s.io/v1": ("PriorityClass",),
    "scheduling.x-k8s.io/v1alpha1": ("ElasticQuota",),  # so that users can simulate them before enabling them
    "topology.volcano.sh/v1alpha1": ("HyperNode",),  # likewise
    "topology.node.k8s.io/v1alpha2": ("NodeResourceTopology",),  # the state omits objects of a plugin's `Watch`
}


def dump_lines(
    state: Iterable[Line], manifests: Iterable[JsonObject], metrics: Iterable[JsonObject] = ()
) -> Iterator[bytes]:
    """Yield the JSON lines of a dump, a file with the scheduler's state at one time, without free text or secrets.

    *state* comes from `capture`. Of the *manifests*, only the kinds that simulations need are written, such as
    DaemonSets. *metrics* are PodMetrics objects. Raises `InputError`.
    """
    encoder = LineEncoder()
    yield from map(encoder.encode, state)
    for each in manifests:
        if each["kind"] in _SIMULATED.get(each["apiVersion"], ()):
            with naming(each):
                yield encoder.encode(ManifestLine(_without_secrets(without_nulls(each), encoder)))
    yield from (encoder.encode(ManifestLine(_only_amounts(each))) for each in metrics)


def _only_amounts(metrics: JsonObject) -> JsonObject:
    head = {**METRICS_HEAD, "metadata": {name: metrics["metadata"].get(name) or "" for name in ("name", "namespace")}}
    try:
        containers = containers_in(metrics)
    except ValueError:  # keep the object invalid, so that explanations from the dump still report it
        return {**head, "containers": "invalid"}
    usages = {
        name: {key: exact_quantity(key, used) for key, used in usage.items()} for name, usage in containers.items()
    }
    return {**head, "containers": [{"name": name, "usage": usage} for name, usage in usages.items()]}


def _without_secrets(value: Any, encoder: LineEncoder, key: str = "") -> Any:
    if isinstance(value, list):
        return [_without_secrets(each, encoder) for each in value]
    if not isinstance(value, dict) or key in ("matchLabels", "nodeSelector"):
        return value
    if key == "metadata":
        return msgspec.to_builtins(encoder.metadata(msgspec.convert(value, ObjectMeta)))
    if key == "template":
        value = {"metadata": section(value, "metadata"), "spec": _pod_spec(section(value, "spec"))}
    fields = {} if key == "parameters" else without(value, "message", "description")
    return {name: _without_secrets(each, encoder, name) for name, each in fields.items()}


def _pod_spec(spec: JsonObject) -> JsonObject:
    """Reduce a pod's spec to the fields that matter for scheduling, directly or through admission and controllers."""
    reduced: JsonObject = msgspec.to_builtins(msgspec.convert(without(spec, "volumes"), PodSpec))
    reduced |= {name: spec[name] for name in ("restartPolicy", "runtimeClassName") if name in spec}
    for each in items(spec, "volumes"):
        if (volume := msgspec.convert(each, Volume)).is_storage or volume.image:
            reduced.setdefault("volumes", []).append(each if volume.ephemeral else msgspec.to_builtins(volume))
    return reduced
