"""The versions of Kubernetes that Berth supports, and the lookup in tables whose rows say "since version X".

Gates, behaviours, default plugins, metrics and served APIs each have such a table. A row has a name, a version and a
value. The value holds from that version until the next row of the same name, and None means "removed":

    ("GangScheduling", "1.36", alpha)     1.35 and older lack it
    ("GangScheduling", "1.37", None)      1.37 and newer lack it too

So another version is one more entry in `NEWEST_PATCHES`, and one more row for each thing that it changes.
"""

from collections.abc import Hashable, Sequence
from typing import Final

NEWEST_PATCHES: Final = {
    "1.34": 13,
    "1.35": 12,
    "1.36": 8,
    "1.37": 4,
    "1.38": 0,
}
"""The served minor versions, oldest first, each with the newest patch release whose decisions are known."""

MINORS: Final = tuple(NEWEST_PATCHES)

DEFAULT_MINOR: Final = "1.37"
"""The version whose rules apply if neither the user nor an API server names one."""

ALWAYS: Final = "1.0"
"""The version in a row for something that is older than all versions that people still run."""


def numbers_of(version: str) -> tuple[int, ...]:
    """Turn a version such as ``1.36`` or ``1.36.3`` into numbers that sort as versions do."""
    return tuple(int(part) for part in version.split("."))


def in_force[Name: Hashable, Value](version: str, rows: Sequence[tuple[Name, str, Value | None]]) -> dict[Name, Value]:
    """Return the values that hold in *version*, by name, in the order of their rows."""
    reached = [row for row in rows if numbers_of(row[1]) <= numbers_of(version)]
    latest = {name: since for name, since, _ in sorted(reached, key=lambda row: numbers_of(row[1]))}
    return {name: value for name, since, value in reached if since == latest[name] and value is not None}
