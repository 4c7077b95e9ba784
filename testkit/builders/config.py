"""Builders of minimal configuration documents and decoded configurations."""

from collections.abc import Mapping
from functools import cache
from typing import Any

from berth.core.config.features import FeatureGates, Features
from berth.core.config.field_errors import ConfigError, Fault
from berth.core.config.gates import resolve_gates
from berth.core.config.load import decode_config
from berth.core.config.types import API_VERSION, KIND, KubeSchedulerConfiguration, KubeSchedulerProfile
from berth.core.config.validation import validated
from berth.core.config.versions import ROWS, VersionRow


def a_document(**fields: Any) -> dict[str, Any]:
    """A v1 object with these fields and nothing else."""
    return {"apiVersion": API_VERSION, "kind": KIND, **fields}


def with_profile(**fields: Any) -> dict[str, Any]:
    """A v1 object whose only profile has these fields."""
    return a_document(profiles=[fields])


def with_args(plugin: str, args: Any) -> dict[str, Any]:
    """A v1 object that gives *plugin* these arguments."""
    return with_profile(pluginConfig=[{"name": plugin, "args": args}])


def decoded(
    document: Any, *, minor: str = "1.37", gates: Mapping[str, bool] | None = None
) -> KubeSchedulerConfiguration:
    row = row_of(minor)
    resolved = features_of(row, gates).gates
    faults: list[Fault] = []
    return validated(decode_config(document, row, resolved, faults), row, resolved, faults)


def decoded_profile(minor: str = "1.37", /, **fields: Any) -> KubeSchedulerProfile:
    return decoded(with_profile(**fields), minor=minor).profiles[0]


def faults_of(document: Any, *, minor: str = "1.37", gates: Mapping[str, bool] | None = None) -> list[str]:
    """The error lines for a document; empty if it is valid."""
    try:
        decoded(document, minor=minor, gates=gates)
    except ConfigError as error:
        return str(error).splitlines()
    return []


def names(*plugins: str) -> list[dict[str, str]]:
    """A plugin list without weights."""
    return [{"name": plugin} for plugin in plugins]


def forced_gates(row: VersionRow, values: Mapping[str, bool]) -> FeatureGates:
    """The default gates with other *values*, even for gates that are locked or depend on others."""
    gates, _ = resolve_gates(row, {})
    assert values.keys() <= gates.values.keys(), "a gate is misspelt"
    return FeatureGates(specs=gates.specs, values={**gates.values, **values})


def row_of(minor: str) -> VersionRow:
    """Also takes a patch release, such as ``1.36.2``."""
    major, number, *patch = minor.split(".")
    return {row.minor: row for row in ROWS}[f"{major}.{number}"].at_patch(int(patch[0]) if patch else None)


def features_of(row: VersionRow, settings: Mapping[str, bool] | None = None) -> Features:
    gates = _resolved_gates(row.minor, row.patch, tuple((settings or {}).items()))
    return Features(gates=gates, behaviours=row.behaviours, patch=row.patch)


@cache
def _resolved_gates(minor: str, patch: int, settings: tuple[tuple[str, bool], ...]) -> FeatureGates:
    return resolve_gates(row_of(f"{minor}.{patch}"), dict(settings))[0]


def default_gates(row: VersionRow) -> FeatureGates:
    return features_of(row).gates
