"""The line types of dumps and recordings: those that the scheduler emits, plus `Header` and `ManifestLine`.

Each line is one JSON object, whose first key after the time ``t`` identifies its type. A recording file has a `Header`,
the scheduler's state up to `StateEnd`, and then changes and decisions. A dump has no changes or decisions.

``t`` is the Unix time in seconds. A decision has its outcome in ``out``: ``bind``, ``preempt``, ``wait`` or ``error``.
For example, this command lists the preemptions of a recording:

    zstdcat records/*.zst | jq -c 'select(.out == "preempt") | {pod, node, victims}'
"""

from typing import Final

from berth.api.json_objects import JsonObject
from berth.core.scheduling.recording.lines import (
    ALLOCATION,
    KINDS,
    AssumedLine,
    DecisionLine,
    HistoryLine,
    LineFields,
    NodeLine,
    NominatedLine,
    ObjectLine,
    PlacedLine,
    QueuedLine,
    RowsLine,
    StateEnd,
    StuckLine,
    Time,
    UsageLine,
    kind_of_assumption,
)
from berth.simulated.worlds.snapshot import AssumedScheduler

__all__ = [
    "ALLOCATION",
    "FORMAT_VERSION",
    "KINDS",
    "AssumedLine",
    "DecisionLine",
    "Header",
    "Line",
    "ManifestLine",
    "NodeLine",
    "NominatedLine",
    "ObjectLine",
    "PlacedLine",
    "QueuedLine",
    "RowsLine",
    "StateEnd",
    "StuckLine",
    "UsageLine",
    "kind_of_assumption",
    "time_of",
]

FORMAT_VERSION: Final = 1


class Header(LineFields, frozen=True, kw_only=True):
    """The first line of a recording file or a dump, which describes how the scheduler was configured.

    Attributes:
        v: the version of the file format.
        berth: the Berth release that wrote the file.
        minor: the Kubernetes version whose scheduling behaviour was in effect, such as ``1.37``.
        gates: the feature gates that differ from their defaults. The enabled ones of `MERGED_GATES` are listed too, so
            that a replay as an older Kubernetes version enables them.
        kinds: the watched kinds besides pods and nodes.
        gap: the number of lines that the recording has dropped before this file.
        server: the API server's version. Only set if Berth used *minor* as a fallback for that version.
        assumed_scheduler: set if `berth dump` knew no configuration, so that *config* is a guess. See `Snapshot`.
    """

    v: int
    berth: str
    minor: str
    patch: int = 2  # of Kubernetes; files without it followed 1.36.2 or 1.37.2
    seed: int
    t: Time
    config: JsonObject
    gates: dict[str, bool] = {}  # noqa: RUF012 - msgspec copies it
    kinds: tuple[str, ...] = ()
    gap: int = 0
    server: str = ""
    assumed_scheduler: AssumedScheduler = ""


class ManifestLine(LineFields, frozen=True):
    """A line of a dump file, with a manifest that only simulations need, such as a DaemonSet.

    If the scheduler's state in the dump has an object with the same UID, this more complete manifest replaces it.
    """

    manifest: JsonObject


Line = Header | ManifestLine | HistoryLine


def time_of(line: Line) -> float:
    """Return the time of a line in seconds since 1970, or 0 for a line without a time."""
    return getattr(line, "t", 0.0)
