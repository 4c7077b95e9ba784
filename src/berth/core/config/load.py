"""Loads a `KubeSchedulerConfiguration` from a file, a mapping, or the defaults alone.

The text is parsed, decoded strictly and defaulted. Then ``config.validation`` checks the result. A value that cannot be
decoded gets its default, so that one run reports all errors of a file. The commands apply flags before the validation.
"""

from collections.abc import Collection, Mapping
from operator import itemgetter
from typing import Any

from msgspec import json
from msgspec.structs import replace

from berth.core.config.decode import StrictDecoder
from berth.core.config.defaults import set_defaults
from berth.core.config.document import Document, read_bytes
from berth.core.config.features import FeatureGates
from berth.core.config.field_errors import (
    ConfigError,
    Fault,
    FaultKind,
    closest,
    independent,
    invalid,
    no_such_plugin,
    other,
)
from berth.core.config.plugin_args import ARGS_BY_PLUGIN
from berth.core.config.types import (
    API_VERSION,
    DEFAULT_SCHEDULER_NAME,
    KIND,
    MULTI_POINT,
    KubeSchedulerConfiguration,
    KubeSchedulerProfile,
    PluginConfig,
)
from berth.core.config.user_args import with_user_args
from berth.core.config.versions import VersionRow

_ARGS_KINDS = frozenset(cls.__name__ for cls in ARGS_BY_PLUGIN.values())

# Plugins of kubernetes-sigs/scheduler-plugins. A hint at a typo or at --plugin-dir would mislead their users.
_UNSUPPORTED_PLUGINS = frozenset(
    {"CrossNodePreemption", "NetworkOverhead", "NodeMetadata", "Peaks", "SySched", "TopologicalSort"}
)


def default_config(row: VersionRow, gates: FeatureGates) -> KubeSchedulerConfiguration:
    """The configuration in use when none is given."""
    return set_defaults(KubeSchedulerConfiguration(), {}, row, gates)


class ConfigFile:
    """A configuration file, read and parsed once. The path may be a pipe, which cannot be read again.

    Attributes:
        document: the content as plain values.
        faults: those of its text, such as repeated keys.
        warnings: name what is left out.
        tolerated: see `Document`.

    Raises:
        ConfigError: the file cannot be read or parsed.
    """

    def __init__(self, path: str, content: Mapping[str, Any] | bytes | None = None) -> None:
        """Read the file at *path*. If *content* is given, parse that instead, and use *path* only in errors."""
        self._path = path
        self._lines: Mapping[str, int] = {}
        try:
            data = read_bytes(path) if content is None else content
        except OSError as error:
            raise ConfigError([other("", f"cannot read configuration file {path}: {error.strerror}")]) from error
        try:
            parsed = Document(data if isinstance(data, bytes) else json.encode(data))
        except ConfigError as error:
            raise self.locate(error) from error
        self._lines = parsed.lines
        self.document = parsed.value
        self.faults = parsed.faults
        self.tolerated = parsed.tolerated
        ignored = f"{path}:{parsed.ignored_line}: the rest of the file is ignored: only the first document counts"
        self.warnings = (ignored,) if parsed.ignored_line else ()

    def enabled_names(self) -> set[str]:
        """Return the names of the plugins that the file enables. Invalid parts of the file are skipped."""
        names = set()
        for profile in _member(self.document, "profiles", list):
            for point in _member(profile, "plugins", dict).values():
                names |= {_member(entry, "name", str) for entry in _member(point, "enabled", list)}
        return names

    def locate(self, error: ConfigError) -> ConfigError:
        """Sort the field errors in *error* by line. Add file and line to each error that has no place yet."""
        placed = [(_line(self._lines, fault.path), fault) for fault in error.faults]
        return ConfigError(
            fault if fault.place else replace(fault, place=f"{self._path}:{line}" if line else self._path)
            for line, fault in sorted(placed, key=itemgetter(0))
        )


def _member(parent: Any, key: str, kind: type) -> Any:
    value = parent.get(key) if isinstance(parent, dict) else None
    return value if isinstance(value, kind) else kind()


def _line(lines: Mapping[str, int], path: str) -> int:
    """Return the line of the value at *path*. For a missing value, return the line of its closest parent, or 0."""
    while path and path not in lines:
        path = path[: max(path.rfind("."), path.rfind("["), 0)]
    return lines.get(path, 0)


def decode_config(
    document: Any,
    row: VersionRow,
    gates: FeatureGates,
    faults: list[Fault],
    plugins: Collection[str] | None = None,
    arg_types: Mapping[str, Any] | None = None,
) -> KubeSchedulerConfiguration:
    """Decode and default a parsed file. The result is not validated yet.

    Args:
        document: the content of the file.
        row: the Kubernetes version whose rules apply.
        gates: the feature gates of this version.
        faults: receives the errors. Invalid values get their defaults.
        plugins: the plugins that may be enabled; None for any.
        arg_types: the types of the arguments of users' plugins, by plugin.

    Raises:
        ConfigError: the document is no KubeSchedulerConfiguration.
    """
    _check_identity(document)
    decoder = StrictDecoder(row.extension_points, row.unknown_fields)
    fields = {key: value for key, value in document.items() if key not in ("apiVersion", "kind")}
    given = decoder.decode(fields, KubeSchedulerConfiguration)
    faults += decoder.faults
    profiles = []
    for index, profile in enumerate(given.profiles):
        path = f"profiles[{index}]"
        entries = tuple(
            replace(entry, args=_decode_args(entry, f"{path}.pluginConfig[{position}].args", row, faults))
            for position, entry in enumerate(profile.plugin_config)
        )
        profiles.append(replace(profile, plugin_config=entries))
        if arg_types:
            profiles[-1] = with_user_args(profiles[-1], path, arg_types, faults)
        if plugins is not None:
            faults += independent(_unknown_plugins(profile, path, plugins), faults)
    return set_defaults(replace(given, profiles=tuple(profiles)), document, row, gates)


def _check_identity(document: Any) -> None:
    if document is None:
        document = {}
    if not isinstance(document, dict):
        raise ConfigError([invalid("", document, "the document must be an object")])
    kind = document.get("kind") or ""
    version = document.get("apiVersion") or ""
    if not kind:
        detail = "Object 'Kind' is missing"
    elif not version:
        detail = "Object 'apiVersion' is missing"
    elif version == API_VERSION and str(kind) in _ARGS_KINDS:
        detail = f"couldn't decode as {KIND}, got {kind}"
    elif version != API_VERSION or kind != KIND:
        detail = f'no kind "{kind}" is registered for version "{version}"'
    else:
        return
    raise ConfigError([other("", detail)])


def _unknown_plugins(profile: KubeSchedulerProfile, path: str, known: Collection[str]) -> list[Fault]:
    """Report each enabled plugin that does not exist, in the words of kube-scheduler."""
    creating = f"creating profile for scheduler name {profile.scheduler_name or DEFAULT_SCHEDULER_NAME}"
    faults = []
    for point, plugins in profile.plugins.items():
        first = "preFilter" if point == MULTI_POINT else point  # multiPoint plugins fail here first
        for index, plugin in enumerate(plugins.enabled):
            if plugin.name not in known:
                said = no_such_plugin(first, plugin.name)
                fault = other(f"{path}.plugins.{point}.enabled[{index}].name", f"{creating}: {said}")
                if plugin.name in _UNSUPPORTED_PLUGINS:
                    detail = f"{fault.detail}; it is a plugin of scheduler-plugins that Berth does not implement"
                    faults.append(replace(fault, detail=detail))
                else:
                    faults.append(replace(fault, meant=closest(plugin.name, known)))
    return faults


def _decode_args(entry: PluginConfig, path: str, row: VersionRow, faults: list[Fault]) -> Any:
    """Decode the arguments of an in-tree plugin. Those of other plugins stay plain values."""
    cls = ARGS_BY_PLUGIN.get(entry.name)
    if cls is None:
        return entry.args
    fields = entry.args
    if isinstance(fields, dict):
        fields = dict(fields)
        kind = fields.pop("kind", None) or cls.__name__
        version = fields.pop("apiVersion", None) or API_VERSION
        if kind != cls.__name__:
            faults.append(
                invalid(f"{path}.kind", kind, f"args for plugin {entry.name} were not of type {cls.__name__}")
            )
        if version != API_VERSION:
            faults.append(invalid(f"{path}.apiVersion", version, f"args for plugin {entry.name} must be {API_VERSION}"))
    decoder = StrictDecoder(unknown_fields=row.unknown_fields)
    args = decoder.decode(fields, cls)
    faults += [_below(path, fault) for fault in decoder.faults]
    return args


def _below(path: str, fault: Fault) -> Fault:
    """Add *path* to an error in plugin arguments.

    Upstream names an unknown argument without its path, so there the path follows the message.
    """
    detail = f"{fault.detail} in {path}" if fault.kind is FaultKind.STRICT else fault.detail
    return replace(fault, path=f"{path}.{fault.path}" if fault.path else path, detail=detail)
