"""Formats ages as kubectl shows them: `5s`, `3m12s`, `2d4h`.

Source: k8s apimachinery/pkg/util/duration/duration.go, `HumanDuration`.
"""

from datetime import datetime

from berth.api.json_objects import parse_time

_MINUTE = 60
_HOUR = 60 * _MINUTE
_DAY = 24 * _HOUR
_YEAR = 365 * _DAY

# (below this many seconds, unit, letter, smaller unit to show besides or None, its letter)
_STEPS = (
    (2 * _MINUTE, 1, "s", None, ""),
    (10 * _MINUTE, _MINUTE, "m", 1, "s"),
    (3 * _HOUR, _MINUTE, "m", None, ""),
    (8 * _HOUR, _HOUR, "h", _MINUTE, "m"),
    (2 * _DAY, _HOUR, "h", None, ""),
    (8 * _DAY, _DAY, "d", _HOUR, "h"),
    (2 * _YEAR, _DAY, "d", None, ""),
    (8 * _YEAR, _YEAR, "y", _DAY, "d"),
)


def human(seconds: float) -> str:
    """Format a duration, rounded down."""
    whole = int(seconds)
    if whole < -1:
        return "<invalid>"
    if whole < 0:
        return "0s"
    for limit, unit, letter, smaller, small_letter in _STEPS:
        if whole < limit:
            text = f"{whole // unit}{letter}"
            rest = whole % unit // smaller if smaller else 0
            return f"{text}{rest}{small_letter}" if rest else text
    return f"{whole // _YEAR}y"


def since(moment: str | None, now: datetime) -> str:
    """Format the time since an RFC 3339 timestamp."""
    if not moment:
        return "<unknown>"
    return human((now - parse_time(moment)).total_seconds())
