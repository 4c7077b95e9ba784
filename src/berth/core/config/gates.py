"""Parses ``--feature-gates``, and applies the settings to the gates of a version.

One string may serve clusters of several versions. A gate that only another supported version knows causes a warning. A
gate that no version knows is an error.
"""

from collections.abc import Iterable, Mapping
from types import MappingProxyType

from msgspec.structs import replace

from berth.core.config.features import FeatureGates, GateSpec, Stage
from berth.core.config.field_errors import Fault, closest, other, refuse
from berth.core.config.releases import MINORS, numbers_of
from berth.core.config.versions import ROWS, VersionRow

FLAG = "--feature-gates"
_TRUE = frozenset({"1", "t", "T", "true", "TRUE", "True"})
_FALSE = frozenset({"0", "f", "F", "false", "FALSE", "False"})
_GROUPS = {"AllAlpha": Stage.ALPHA, "AllBeta": Stage.BETA}
MERGED_GATES = {
    "GangScheduling": "GenericWorkload",
    "WorkloadAwarePreemption": "GenericWorkload",
    "PodGroupPreemptionPolicy": "GenericWorkload",
}
LACKING_GATES = (
    "DRADerivedAttributes",
    "DRADeviceCompatibilityGroups",
    "DRAExtendedResourceCapacity",
    "DRAPreemption",
    "DRASharedConsumableCapacity",
    "DynamicContainers",
)
"""Gates of features that Berth does not have, or has only in part."""
_IGNORED_GATES = {
    "ClientsAllowCBOR": "it speaks only JSON",
    "ClientsPreferCBOR": "it speaks only JSON",
    "CoordinatedLeaderElection": "it competes for the lease itself, and creates no LeaseCandidate",
    "InterPodAffinityHostnameFastPath": "it keeps counts of pods for every topology key",
    "SchedulerAsyncAPICalls": "its cycles never wait for a write",
    "SchedulerPreQueueingHints": "it has its own way to find the pods that an event concerns",
}
"""Gates of kube-scheduler that change no decision, and what Berth does instead."""


def parse_bool(text: str) -> bool:
    """Parse a boolean in one of the spellings that flags allow.

    Raises:
        ValueError: *text* is none of the spellings.

    Source: Go package strconv, ParseBool.
    """
    if text in _TRUE:
        return True
    if text in _FALSE:
        return False
    raise ValueError(f'strconv.ParseBool: parsing "{text}": invalid syntax')


def parse_settings(text: str) -> dict[str, bool]:
    """Parse gate settings such as ``A=true,kube:B=false``. If a name occurs twice, the later value counts.

    Raises:
        ConfigError: an entry has no ``=``, no boolean, or names a component that is not ``kube``.
    """
    settings: dict[str, bool] = {}
    faults: list[Fault] = []
    for entry in (part.strip() for part in text.split(",")):
        if not entry:
            continue
        try:
            name, value = _setting(entry)
        except ValueError as error:
            faults.append(other(FLAG, str(error)))
        else:
            settings[name] = value
    refuse(faults)
    return settings


def _setting(entry: str) -> tuple[str, bool]:
    component, colon, pair = entry.rpartition(":")
    name, equals, value = (part.strip() for part in pair.partition("="))
    if colon and component != "kube":
        raise ValueError(f"component not registered: {component}")
    if not equals:
        raise ValueError(f"missing bool value for {name}")
    try:
        return name, parse_bool(value)
    except ValueError as error:
        raise ValueError(f"invalid value of {name}={value}, err: {error}") from error


def resolve_gates(
    row: VersionRow, settings: Mapping[str, bool], min_compatibility: str | None = None
) -> tuple[FeatureGates, tuple[str, ...]]:
    """Apply *settings* to the gates of a version. Return the resulting gates, and warnings for the log.

    ``AllAlpha`` and ``AllBeta`` move every unlocked gate of their stage that is not set by name.
    *min_compatibility* is the value of ``--min-compatibility-version``.

    Raises:
        ConfigError: with an error for each unknown name, each locked gate set otherwise, and each enabled gate that
            lacks another it needs.

    Source: k8s component-base featuregate/feature_gate.go.
    """
    faults: list[Fault] = []
    notices: list[str] = []
    chosen: dict[str, bool] = {}
    for name, value in settings.items():
        spec = row.gates.get(name)
        if spec is None:
            _report_unknown(row, name, value, faults, notices)
        elif spec.locked and value is not spec.default:
            locked = f"cannot set feature gate {name} to {_go(value)}, feature is locked to {_go(spec.default)}"
            faults.append(other(FLAG, locked))
        else:
            chosen[name] = value
            notices += _removal_warnings(spec, value)
    no_rollback = min_compatibility is not None and numbers_of(min_compatibility) >= numbers_of(row.minor)
    own = {name: _value(spec, chosen, no_rollback=no_rollback) for name, spec in row.gates.items()}
    faults += _unmet_needs(row.gates.values(), own)
    refuse(faults)
    notices += [
        f"feature gate {name} is on, but Berth lacks this feature and may decide otherwise than kube-scheduler"
        for name in _lacking(row)
        if own.get(name)
    ]
    notices += [
        f"feature gate {name} is on, but Berth ignores it: {instead}"
        for name, instead in _IGNORED_GATES.items()
        if own.get(name) and not row.gates[name].default
    ]
    return FeatureGates(specs=row.gates, values=_values(row, own)), tuple(notices)


def _lacking(row: VersionRow) -> list[str]:
    """Return the gates of the features that Berth lacks in this version. Of some, it lacks only the first forms."""
    has = {
        "DRANodeAllocatableResources": row.behaviours.dra_extra_node_resources,
        "GenericWorkload": row.behaviours.has_pod_group_api,
        "InPlacePodVerticalScalingSchedulerPreemption": row.behaviours.resize_preemption_is_beta,
    }
    return [*LACKING_GATES, *(name for name, is_there in has.items() if not is_there)]


def _report_unknown(row: VersionRow, name: str, value: bool, faults: list[Fault], notices: list[str]) -> None:
    known = {gate for served in ROWS for gate in served.gates}
    if name not in known:
        faults.append(replace(other(FLAG, f"unrecognized feature gate: {name}"), meant=closest(name, known)))
        return
    advice = f"; use {MERGED_GATES[name]}" if name in MERGED_GATES else ""
    notices.append(f"feature gate {name}={_go(value)} is not known to Kubernetes {row.minor} and has no effect{advice}")


def _removal_warnings(spec: GateSpec, value: bool) -> list[str]:
    if spec.stage is Stage.GA:
        return [f"Setting GA feature gate {spec.name}={_go(value)}. It will be removed in a future release."]
    if spec.stage is Stage.DEPRECATED:
        return [f"Setting deprecated feature gate {spec.name}={_go(value)}. It will be removed in a future release."]
    return []


def _value(spec: GateSpec, chosen: Mapping[str, bool], *, no_rollback: bool) -> bool:
    if spec.name in chosen:
        return chosen[spec.name]
    for group, stage in _GROUPS.items():
        if group in chosen and spec.stage is stage and not spec.locked and spec.name not in _GROUPS:
            return chosen[group]
    return spec.default or (no_rollback and spec.on_unless_rolled_back)


def _unmet_needs(specs: Iterable[GateSpec], values: Mapping[str, bool]) -> list[Fault]:
    faults = []
    for spec in specs:
        missing = [need for need in spec.needs if not values[need]]
        if values[spec.name] and missing:
            listed = " ".join(missing)
            text = f"{spec.name} is enabled, but depends on features that are disabled: [{listed}]"
            faults.append(other(FLAG, text))
    return faults


def _values(row: VersionRow, own: Mapping[str, bool]) -> Mapping[str, bool]:
    """Return the values of this version's *own* gates, and of the gates that only other supported versions know."""
    values = dict(own)
    position = MINORS.index(row.minor)
    for older in reversed(ROWS[:position]):
        for name, spec in older.gates.items():
            if name not in values:  # its feature became permanent, or part of another
                values[name] = own[MERGED_GATES[name]] if name in MERGED_GATES else spec.default
    for newer in ROWS[position + 1 :]:
        for name in newer.gates:
            values.setdefault(name, False)
    return MappingProxyType(values)


def _go(value: bool) -> str:
    return "true" if value else "false"
