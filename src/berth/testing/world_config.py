"""The configuration of a world. It goes through the loader of `berth run`, so both reject the same mistakes."""

import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from berth.core.config.effective import ConfigLoader, EffectiveConfig
from berth.core.config.field_errors import ConfigError, other
from berth.core.config.options import RunOptions
from berth.core.config.types import API_VERSION, KIND, MULTI_POINT
from berth.core.extending.plugin_class import NO_LIMITS, PluginClass, describe
from berth.core.registry import IN_TREE
from berth.tools.configs.plugin_sources import find_plugins
from berth.v1 import Plugin

_PLACEMENT_GATES: Final = {"GenericWorkload": True, "GangScheduling": True, "TopologyAwareWorkloadScheduling": True}


def world_config(
    plugins: Iterable[type[Plugin]],
    args: Mapping[str, Any],
    config: Mapping[str, Any] | Path | str | None,
    kubernetes: str | None,
    gates: Mapping[str, bool],
) -> EffectiveConfig:
    """Return the configuration of a test world. `a_world` describes the arguments."""
    classes: dict[str, PluginClass] = {}
    for each in map(describe, plugins):
        if each.name in IN_TREE or classes.setdefault(each.name, each) is not each:
            raise ValueError(f"a plugin named {each.name} already exists")
    if args and config is not None:
        raise ValueError("a_world got both args and config: want the arguments in the pluginConfig of config")
    if unknown := sorted(args.keys() - classes.keys() - IN_TREE.keys()):
        raise ValueError(f"args has the key {unknown[0]!r}: want the name of a plugin, with its arguments as the value")
    if any(point.startswith("placement") for each in classes.values() for point in each.points):
        gates = {**_PLACEMENT_GATES, **gates}
    if isinstance(config, Path | str):
        return _load(config, classes, kubernetes, gates)
    fields = {"profiles": [_profile(classes, args)]} if config is None else config
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "config.json")
        file.write_bytes(msgspec.json.encode({"apiVersion": API_VERSION, "kind": KIND, **fields}))
        try:
            return _load(file, classes, kubernetes, gates)
        except ConfigError as error:
            raise ConfigError(replace(fault, place="") for fault in error.faults) from None


def _profile(classes: Mapping[str, PluginClass], args: Mapping[str, Any]) -> dict[str, Any]:
    """Return a profile that enables *classes*, and disables the default plugins that they replace.

    A user's binder comes before DefaultBinder, which skips no pod.
    """
    methods = [each.methods for each in classes.values()]
    protects = any(each.protect for each in methods)
    is_replaced = {
        "PrioritySort": any(each.sort_key for each in methods),
        "DefaultPreemption": protects,
        "TopologyPlacementGenerator": any(each.generate_placements for each in methods),
    }
    sets = {
        "postFilter": {"disabled": [{"name": "DefaultPreemption"}] * protects},
        MULTI_POINT: {
            "enabled": [{"name": name} for name in classes],
            "disabled": [{"name": name} for name in is_replaced if is_replaced[name]],
        },
        "bind": {"enabled": [{"name": name} for name, each in classes.items() if "bind" in each.points]},
    }
    return {"plugins": sets, "pluginConfig": [{"name": name, "args": given} for name, given in args.items()]}


def _load(
    file: Path | str, classes: Mapping[str, PluginClass], kubernetes: str | None, gates: Mapping[str, bool]
) -> EffectiveConfig:
    """Load a configuration file. Plugins get no time limit, so that a debugger can stop in them."""

    def find(wanted: set[str]) -> dict[str, PluginClass]:
        installed = find_plugins(options, wanted - classes.keys())
        return {**{name: replace(each, limits=NO_LIMITS) for name, each in installed.items()}, **classes}

    options = RunOptions(config=str(file), feature_gates=dict(gates))
    effective = ConfigLoader(options, IN_TREE, find).for_server(kubernetes)
    if effective.config.extenders:
        raise ConfigError([other("extenders", "a world makes no HTTP requests: want no extenders")])
    return effective
