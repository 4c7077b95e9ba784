"""Infers the network topology settings from a cluster's objects, if the scheduler's configuration is unknown."""

from collections.abc import Collection, Iterator, Sequence
from typing import Any, Final, NamedTuple

from berth.api import topology
from berth.api.json_objects import JsonObject
from berth.api.selectors import label_key_fault
from berth.core.cluster.jobs.custom_group_apis import CUSTOM_FORMS
from berth.core.plugins.gang_plugins import GANG_PLUGINS
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.explain.formatting import listed
from berth.tools.explain.messages.last_attempt import mentions_missing_topology_plugin

PLUGIN: Final = "NetworkTopology"


class AssumedNetwork(NamedTuple):
    """The plugins to enable, the argument of NetworkTopology, and a sentence on the source of the levels."""

    plugins: list[str]
    levels: list[str]
    note: str


def assumed_network(snapshot: Snapshot) -> AssumedNetwork | None:
    """Infer the topology settings from HyperNodes, or from the topology levels that gangs require.

    Returns None if there are neither, or if a pod's condition says that the NetworkTopology plugin is disabled.
    """
    objects = snapshot.objects
    limits = {limit for each in objects for limit in _required_levels(each)}
    has_hyper_nodes = any(each["apiVersion"] == topology.GROUP_VERSION for each in objects)
    if not (limits or has_hyper_nodes) or _is_plugin_disabled(objects):
        return None
    plugins = [*_gang_plugins(objects), PLUGIN]
    if has_hyper_nodes:
        return AssumedNetwork(plugins, [], "HyperNodes give the levels.")
    if levels := _levels_widest_first(objects, limits):
        return AssumedNetwork(plugins, levels, f"Only the levels that gangs name are known: {listed(levels)}.")
    lack = "You may not list hypernodes" if "hypernodes" in snapshot.refused else "No source describes the network"
    return AssumedNetwork([PLUGIN], [], f"{lack}, so gangs with a required topology may wait only here.")


def _is_plugin_disabled(objects: Sequence[JsonObject]) -> bool:
    """Return whether a pod's condition says that the cluster's scheduler runs without NetworkTopology."""
    pods = (each for each in objects if each["kind"] == "Pod")
    return any(mentions_missing_topology_plugin(str(_at(pod, "status", "conditions"))) for pod in pods)


def _gang_plugins(objects: Sequence[JsonObject]) -> list[str]:
    """Return the names of the plugins that the custom PodGroups among *objects* need."""
    kinds = {f"{each['kind']}.{each['apiVersion'].partition('/')[0]}" for each in objects}
    return [GANG_PLUGINS[form] for form, row in CUSTOM_FORMS.items() if row.asks_for_gang and row.kind.name in kinds]


def _levels_widest_first(objects: Sequence[JsonObject], limits: Collection[tuple[str, bool]]) -> list[str]:
    """Return the node labels that *limits* name, those with the fewest values first. See `_required_levels`.

    A label that no node has is left out, unless there are no nodes at all.
    """
    nodes = [each for each in objects if each["kind"] == "Node"]
    names = sorted({name for name, _ in limits if name and not label_key_fault(name)})
    values = {name: {str(it) for each in nodes if (it := _at(each, "metadata", "labels", name))} for name in names}
    levels = [name for name in names if values[name] or not nodes]
    # The names of racks may repeat between blocks, so a level that only segments name goes last in any case.
    return sorted(levels, key=lambda name: ((name, False) not in limits, len(values[name])))


def _required_levels(obj: JsonObject) -> Iterator[tuple[str, bool]]:
    """Yield each topology level that *obj* requires, and whether it applies to segments instead of the whole gang.

    The level's name is empty if the object gives only a tier number.
    """
    for annotations in (obj["metadata"].get("annotations"), _at(obj, "spec", "template", "metadata", "annotations")):
        for key in (topology.LEVEL_ANNOTATION, topology.SEGMENT_LEVEL_ANNOTATION):
            if isinstance(annotations, dict) and (name := annotations.get(key)):
                yield str(name), key == topology.SEGMENT_LEVEL_ANNOTATION
    if obj["kind"] != "PodGroup":
        return
    spec = obj.get("spec")
    policies = _at(spec, "subGroupPolicy")
    for each in (spec, *(policies if isinstance(policies, list) else ())):
        limit = _at(each, "networkTopology")
        name = _at(limit, "highestTierName")
        if _at(limit, "mode") != "soft" and (name or _at(limit, "highestTierAllowed") is not None):
            yield str(name or ""), each is not spec


def _at(value: Any, *path: str) -> Any:
    """Return a field of an unchecked object, or None."""
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value
