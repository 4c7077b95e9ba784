"""Encodes the configuration for ``--write-config-to``, ``/configz`` and the log.

The result reads back as the same configuration. multiPoint is not expanded. pluginConfig lists only enabled plugins.
"""

from collections.abc import Mapping
from typing import Any

import msgspec
import yaml
from msgspec.structs import fields

from berth.api.durations import Duration
from berth.api.meta import ApiStruct
from berth.api.yaml_scalars import LETTERS, scalar_of
from berth.core.config.plugin_args import ARGS_BY_PLUGIN
from berth.core.config.redaction import redacted
from berth.core.config.types import (
    API_VERSION,
    KIND,
    Extender,
    ExtenderManagedResource,
    ExtenderTLSConfig,
    KubeSchedulerConfiguration,
    KubeSchedulerProfile,
    PluginSet,
)
from berth.core.config.user_args import plain_args


def encode_config(config: KubeSchedulerConfiguration) -> dict[str, Any]:
    """Convert the configuration to its v1 form as plain values, ready for JSON or YAML."""
    document = {"apiVersion": API_VERSION, "kind": KIND, **_plain(config)}
    document["profiles"] = [_profile(profile) for profile in config.profiles]
    return document


def to_yaml(config: KubeSchedulerConfiguration, *, with_secrets: bool = False) -> str:
    """Write the configuration in its v1 form as YAML, with sorted keys."""
    document = encode_config(config)
    shown = document if with_secrets else redacted(document)
    return yaml.dump(shown, Dumper=_Dumper, sort_keys=True, allow_unicode=True)


class _Dumper(yaml.SafeDumper):
    """A YAML writer that also quotes texts such as ``1e3`` and ``n``, which Kubernetes would not read as texts."""

    def represent_str(self, data: str) -> yaml.ScalarNode:
        is_text = isinstance(scalar_of(data), str) and data not in LETTERS
        return self.represent_scalar("tag:yaml.org,2002:str", data, None if is_text else "'")


_Dumper.add_representer(str, _Dumper.represent_str)


def _profile(profile: KubeSchedulerProfile) -> dict[str, Any]:
    enabled = profile.enabled_names()
    args = {name: value for name, value in profile.args_by_plugin().items() if name in enabled}
    encoded: dict[str, Any] = {
        "schedulerName": profile.scheduler_name,
        "plugins": {point: _plain(plugins) for point, plugins in profile.plugins.items()},
        "pluginConfig": [{"name": name, "args": _args(name, args[name])} for name in sorted(args)],
    }
    if profile.percentage_of_nodes_to_score is not None:
        encoded["percentageOfNodesToScore"] = profile.percentage_of_nodes_to_score
    if profile.percentage_of_placements_to_score is not None:
        encoded["percentageOfPlacementsToScore"] = profile.percentage_of_placements_to_score
    return encoded


def _args(plugin: str, args: Any) -> Any:
    cls = ARGS_BY_PLUGIN.get(plugin)
    if cls is None:
        return plain_args(args)
    return {"apiVersion": API_VERSION, "kind": cls.__name__, **_plain(args)}


def _plain(value: Any) -> Any:
    if isinstance(value, Duration):
        return str(value)
    if isinstance(value, ApiStruct):
        return msgspec.to_builtins(value)
    if isinstance(value, msgspec.Struct):
        return _object(value)
    if isinstance(value, float) and value.is_integer():
        return int(value)
    if isinstance(value, tuple):
        return [_plain(member) for member in value]
    return value


def _object(struct: msgspec.Struct) -> Mapping[str, Any]:
    """Encode the fields of *struct* that kube-scheduler writes: all that are set, except empty lists."""
    terse = isinstance(struct, Extender | ExtenderManagedResource | ExtenderTLSConfig | PluginSet)
    encoded = {}
    for field in fields(struct):
        value = getattr(struct, field.name)
        usual = value is None or value == () or ((terse or field.name in _TERSE) and value == field.default)
        if not usual or field.name in _ALWAYS_WRITTEN:
            encoded[field.encode_name] = _plain(value)
    return encoded


_ALWAYS_WRITTEN = frozenset({"filter_timeout", "url_prefix"})  # even if null or empty
# These are written unless they have the default, as in an extender.
_TERSE = frozenset(
    {
        "delay_cache_until_active",
        "group_priority_preempts",
        "groups_for_owners",
        "interrupted_gangs_preempt",
        "preemption",
        "report_plugin_refusals",
    }
)
