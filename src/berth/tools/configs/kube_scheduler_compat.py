"""Finds the parts of a valid configuration file that kube-scheduler would reject."""

from collections.abc import Iterator
from typing import Any, Final

from berth.core.config.field_errors import ConfigError, Fault, other
from berth.core.config.load import ConfigFile
from berth.core.config.versions import VersionRow

OWN_FIELDS: Final = {
    "heldRoom": "--held-room",
    "autoscaler": "--cluster-grows and its like",
    "groupsForOwners": "",
    "preemption": "",
    "reportPluginRefusals": "",
}
"""The fields of the file that only Berth has, each with the flag that can replace it, if any."""


def refused_by_kube_scheduler(file: ConfigFile, row: VersionRow) -> list[str]:
    """Return a note, with its place, for each part of *file* that only Berth understands. Berth must accept *file*."""
    return list(map(str, file.locate(ConfigError(_notes(file, row))).faults))


def _notes(file: ConfigFile, row: VersionRow) -> Iterator[Fault]:
    note = f"note: kube-scheduler {row.minor} would"
    for phrase in file.tolerated:
        yield other("", f"{note} refuse {phrase}")
    for field, flag in OWN_FIELDS.items():
        if field in file.document:
            instead = f"; Berth also takes it as the flag {flag}" if flag else ""
            yield other(field, f"{note} refuse this field{instead}")
    known = {plugin.name for plugin in row.multi_point}  # each of its plugins is a default one, some behind a gate
    own = file.enabled_names() - known
    for index, profile in enumerate(file.document.get("profiles") or ()):
        for point, plugins in (_member(profile, "plugins") or {}).items():
            for place, name in _names(_member(plugins, "enabled")):
                if name in own:
                    path = f"profiles[{index}].plugins.{point}.enabled[{place}]"
                    yield other(path, f"{note} refuse the plugin {name}, which it does not have")
        for place, name in _names(_member(profile, "pluginConfig")):
            if name in own:
                path = f"profiles[{index}].pluginConfig[{place}]"
                yield other(path, f"{note} ignore the arguments of {name}, which it does not have")


def _names(entries: list[Any] | None) -> Iterator[tuple[int, str]]:
    return ((place, name) for place, entry in enumerate(entries or ()) if (name := _member(entry, "name")))


def _member(parent: dict[str, Any] | None, key: str) -> Any:
    """The value of *key*. In a valid file, null may stand for any object."""
    return (parent or {}).get(key)
