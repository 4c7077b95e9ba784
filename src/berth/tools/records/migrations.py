"""Converts what earlier releases stored in dumps and recordings into what this release reads.

A change that would keep a stored file from opening, or from giving the same decisions, gets a step here, so that no
other module needs to know about earlier releases. A field that was only added needs no step, but a default.
"""

import re
from typing import Any, Final

import msgspec

from berth.api.json_objects import JsonObject, without
from berth.api.move_taints import MOVE_TAINT_KEY
from berth.tools.records.lines import Header

_REMOVED_SETTINGS: Final = ("jobRules",)

# Berth 0.1 reserved nodes with this taint. Up to 0.10, its pods tolerated the taint without saying so in their spec.
_RESERVATION_KEY: Final = "status-taint.cluster-autoscaler.kubernetes.io/berth-hold"
_FIRST_MOVE_KEY: Final = "berth/held-for"  # `berth move` of 0.1 set it, and releases up to 0.10 recognized it
_UP_TO_0_10: Final = re.compile(r"0\.(\d|10)\.")


def migrated_config(header: Header) -> JsonObject:
    """Return the configuration in a file's or a leader's *header*, without the settings that Berth has removed."""
    return without(header.config, *_REMOVED_SETTINGS)


def migration_notes(header: Header) -> tuple[str, ...]:
    """Return a note for each setting that was in effect, and that `migrated_config` drops."""
    return tuple(
        f"Berth {header.berth} ran with the setting {name}. This release ignores it, so decisions may differ."
        for name in _REMOVED_SETTINGS
        if header.config.get(name)
    )


def migrated_line(text: bytes, header: Header) -> bytes:
    """Return the JSON of a line that follows *header*, as this release would have written it.

    In the file of a later release, the taints of 0.1 stay, because that scheduler treated them like any other taint.
    Raises `msgspec.DecodeError`.
    """
    has_old_key = _RESERVATION_KEY.encode() in text or _FIRST_MOVE_KEY.encode() in text
    if not (has_old_key and _UP_TO_0_10.match(header.berth)):
        return text
    return msgspec.json.encode(_with_current_taints(msgspec.json.decode(text)))


def _with_current_taints(value: Any, field: str = "") -> Any:
    """Drop the reservation's taint, and rename the taint of moves, also in the tolerations of pods and templates."""
    if isinstance(value, list):
        kept = (each for each in value if not (field == "taints" and _has_key(each, _RESERVATION_KEY)))
        return [_with_current_taints(each, field) for each in kept]
    if field in ("taints", "tolerations") and _has_key(value, _FIRST_MOVE_KEY):
        return {**value, "key": MOVE_TAINT_KEY}
    if isinstance(value, dict):
        return {name: _with_current_taints(each, name) for name, each in value.items()}
    return value


def _has_key(taint: Any, key: str) -> bool:
    return isinstance(taint, dict) and taint.get("key") == key
