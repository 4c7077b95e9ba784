"""Collects all that depends on the version of Kubernetes into a `VersionRow`, and chooses the row for a cluster."""

import re
from collections.abc import Mapping

import msgspec
from msgspec.structs import replace

from berth.core.config.features import Behaviours, FeatureGates, GateSpec
from berth.core.config.field_errors import ConfigError, other
from berth.core.config.gate_table import gates_of
from berth.core.config.releases import DEFAULT_MINOR, MINORS, NEWEST_PATCHES, in_force, numbers_of
from berth.core.config.version_tables import (
    BEHAVIOURS,
    DEFAULT_PLUGINS,
    EXTENSION_POINTS,
    METRIC_FORMS,
    METRIC_LABELS,
    METRIC_STAGES,
    UNKNOWN_FIELDS,
)


class DefaultPlugin(msgspec.Struct, frozen=True):
    """An entry of the default multiPoint list.

    Weight 0 means unset. A plugin with a *gate* is a default only while that gate is on.
    """

    name: str
    weight: int = 0
    gate: str | None = None


class MetricForms(msgspec.Struct, frozen=True, kw_only=True):
    """Names, labels and label values of metrics that are not the same in every version."""

    resourceclaim_creates: str
    """Full name of the counter of claims made for extended resources."""
    pending_pods_queues: tuple[str, ...]
    """Values of ``queue`` that ``scheduler_pending_pods`` shows from the start."""
    resizes: bool
    """Preemption for resizes shows in the queue, and brings the metrics of victim searches, as pod groups do."""
    stages: Mapping[str, str]
    """By name: absent, alpha, beta, or hidden. Hidden ones show with ``--show-hidden-metrics-for-version``."""
    labels: Mapping[str, tuple[str, ...]]
    """The labels of the metrics that have other ones in the newest version."""


class VersionRow(msgspec.Struct, frozen=True, kw_only=True):
    """The gates, behaviours, default plugins and metrics of one minor version of Kubernetes."""

    minor: str
    patch: int
    gates: Mapping[str, GateSpec]
    behaviours: Behaviours
    extension_points: tuple[str, ...]
    """Keys of ``plugins`` in a profile, in the order of the API type."""
    unknown_fields: frozenset[str]
    """Fields of the configuration that only other versions know."""
    multi_point: tuple[DefaultPlugin, ...]
    metrics: MetricForms

    @property
    def previous_minor(self) -> str:
        """The minor version before this one, which ``--show-hidden-metrics-for-version`` accepts."""
        major, minor = numbers_of(self.minor)
        return f"{major}.{minor - 1}"

    @property
    def binary_minor(self) -> str:
        """The version of a kube-scheduler that emulates this one: the default version, unless this one is newer."""
        return max(DEFAULT_MINOR, self.minor, key=numbers_of)

    @property
    def reference(self) -> str:
        """The release of Kubernetes whose decisions Berth follows with this row. ``--version`` prints it."""
        return f"v{self.minor}.{self.patch}"

    def at_patch(self, patch: int | None) -> VersionRow:
        """Return the row for an older patch release, with the bugs that Kubernetes fixed later.

        For an unknown or newer patch release, return this row.
        """
        if patch is None or patch >= self.patch:
            return self
        return replace(self, patch=patch, behaviours=_behaviours_of(self.minor, patch))

    def __repr__(self) -> str:
        """Show only the version, because the row holds hundreds of gates."""
        return f"VersionRow({self.minor})"

    def default_multi_point(self, gates: FeatureGates) -> tuple[tuple[str, int], ...]:
        """The names and weights of the default plugins under *gates*, in order."""
        return tuple(
            (plugin.name, plugin.weight)
            for plugin in self.multi_point
            if plugin.gate is None or gates.enabled(plugin.gate)
        )


def _behaviours_of(minor: str, patch: int) -> Behaviours:
    return Behaviours(**in_force(f"{minor}.{patch}", BEHAVIOURS))


def _row_of(minor: str) -> VersionRow:
    patch = NEWEST_PATCHES[minor]
    return VersionRow(
        minor=minor,
        patch=patch,
        gates=gates_of(minor),
        behaviours=_behaviours_of(minor, patch),
        extension_points=tuple(in_force(minor, EXTENSION_POINTS)),
        unknown_fields=frozenset(in_force(minor, UNKNOWN_FIELDS)),
        multi_point=tuple(DefaultPlugin(name, **fields) for name, fields in in_force(minor, DEFAULT_PLUGINS).items()),
        metrics=MetricForms(
            **in_force(minor, METRIC_FORMS),
            stages=in_force(minor, METRIC_STAGES),
            labels=in_force(minor, METRIC_LABELS),
        ),
    )


ROWS: tuple[VersionRow, ...] = tuple(map(_row_of, MINORS))
"""The served minors, oldest first."""

OLDEST = ROWS[0]
NEWEST = ROWS[-1]
DEFAULT = ROWS[MINORS.index(DEFAULT_MINOR)]

EMULATED_BACKWARDS = 3
"""The number of minor versions that upstream can emulate backwards. Source: k8s component-base compatibility."""

_VERSION = re.compile(r"v?(\d+)\.(\d+)(?:\.(\d+))?")


def resolve_version(emulated: str | None, server: str | None) -> tuple[VersionRow, str | None]:
    """Choose the version of Kubernetes to follow. Return its row, and a warning if it is not the requested version.

    Args:
        emulated: ``--emulated-version``, such as ``1.36``. If given, *server* is ignored, and the newest patch counts.
        server: the API server's version (``1.37``, ``v1.37.2``, ``v1.36.5+k3s1``). None for the default.

    Raises:
        ConfigError: *emulated* is not a version we can emulate.
    """
    if emulated is not None:
        return _emulated_row(emulated)
    if server is None:
        return DEFAULT, None
    minor = _parse(server)
    if minor is None:
        return DEFAULT, f"API server reports version {server!r}, which is not understood; acting as {DEFAULT.minor}"
    for row in ROWS:
        if numbers_of(row.minor) == minor:
            return row.at_patch(_patch_of(server)), None
    row = NEWEST if minor > numbers_of(NEWEST.minor) else OLDEST
    age = "newer" if row is NEWEST else "older"
    return row, f"API server version {server} is {age} than the versions served here; acting as {row.minor}"


def _emulated_row(emulated: str) -> tuple[VersionRow, str | None]:
    """The row for ``--emulated-version``.

    If upstream can emulate a version that has no row here, the oldest row is used.
    """
    asked = _parse(emulated)
    for row in ROWS:
        if numbers_of(row.minor) == asked:
            return row, None
    major, minor = numbers_of(OLDEST.minor)
    floor = (major, minor - EMULATED_BACKWARDS)
    if asked is not None and floor <= asked < numbers_of(OLDEST.minor):
        return OLDEST, f"emulation version {emulated} is older than the versions served here; acting as {OLDEST.minor}"
    detail = f"emulation version {emulated} is not between [{floor[0]}.{floor[1]}, {NEWEST.minor}.0]"
    raise ConfigError([other("--emulated-version", detail)])


def _patch_of(version: str) -> int | None:
    found = _VERSION.match(version.strip())
    return int(found[3]) if found and found[3] else None


def _parse(version: str) -> tuple[int, int] | None:
    found = _VERSION.match(version.strip())
    return (int(found[1]), int(found[2])) if found else None


def is_served(version: str) -> bool:
    return resolve_version(None, version)[1] is None


def unserved_version(emulated: str | None, server: str | None) -> str:
    """Return the API server's version if Berth does not support it, or "" if it is supported, unknown or overridden."""
    return server if server and not emulated and not is_served(server) else ""


def notes_on_version(server: str, minor: str) -> tuple[str, ...]:
    """Return a note that Berth emulates *minor* in place of the unsupported version *server*, unless that is empty."""
    if not server:
        return ()
    row, warning = resolve_version(None, server)
    if warning and row.minor == minor:
        return (f"{warning}.",)
    return (f"API server version {server} was not served; acting as {minor}.",)
