"""Parses and formats Go durations, such as ``15s``, ``1m30s`` and ``1.5h``, exactly to the nanosecond.

`parse_with_days` reads the wider grammar of the commands' flags and of the annotations for simulations.
"""

import re
from fractions import Fraction

import msgspec

_UNIT_NS = {
    "ns": 1,
    "us": 1_000,
    "µs": 1_000,  # micro sign
    "μs": 1_000,  # Greek mu
    "ms": 1_000_000,
    "s": 1_000_000_000,
    "m": 60_000_000_000,
    "h": 3_600_000_000_000,
}
_MAX_NS = 2**63 - 1
_PART = re.compile(r"([0-9]+\.?[0-9]*|\.[0-9]+)([^0-9.]+)")
_BARE_NUMBER = re.compile(r"[0-9]+(\.[0-9]+)?")
_DAYS = re.compile(r"([0-9]+(?:\.[0-9]+)?)d([0-9].*)?")
_DAY_NS = 24 * _UNIT_NS["h"]
_MAX_DAYS = 3650  # a longer time is a mistake, such as a timestamp

MAX_DAYS_NS = _MAX_DAYS * _DAY_NS
DAYS_RULE = f"want a duration from 0s to {_MAX_DAYS}d, such as 90s, 1h30m or 2d"


class Duration(msgspec.Struct, frozen=True, order=True):
    """A span of time. It may be negative; validation rejects that where needed."""

    ns: int = 0

    @property
    def seconds(self) -> float:
        return self.ns / 1e9

    @classmethod
    def of_seconds(cls, seconds: int) -> Duration:
        return cls(seconds * _UNIT_NS["s"])

    @classmethod
    def parse(cls, text: str) -> Duration:
        """Read a Go duration string.

        Raises:
            ValueError: *text* has no number, no unit, an unknown unit, or more nanoseconds than 64 bits hold.

        Source: Go package time, ParseDuration.
        """
        sign, rest = (-1, text[1:]) if text.startswith("-") else (1, text.removeprefix("+"))
        if rest == "0":
            return cls(0)
        total = 0
        position = 0
        while position < len(rest) or not rest:
            part = _PART.match(rest, position)
            if part is None:
                raise ValueError(_error_message(text, rest[position:]))
            number, unit = part.groups()
            if unit not in _UNIT_NS:
                raise ValueError(f"time: unknown unit {_quote(unit)} in duration {_quote(text)}")
            total += int(Fraction(number) * _UNIT_NS[unit])
            position = part.end()
        if total > _MAX_NS + (sign < 0):
            raise ValueError(f"time: invalid duration {_quote(text)}")
        return cls(sign * total)

    def __str__(self) -> str:
        """The canonical Go form: ``1m30s``, ``5m0s``, ``1.5s``, ``250ms``, ``0s``."""
        magnitude = abs(self.ns)
        sign = "-" if self.ns < 0 else ""
        if magnitude < _UNIT_NS["s"]:
            return sign + _below_a_second(magnitude)
        minutes, ns = divmod(magnitude, _UNIT_NS["m"])
        hours, minutes = divmod(minutes, 60)
        text = _decimal(ns, "s")
        if hours or minutes:
            text = f"{minutes}m{text}"
        return f"{sign}{hours}h{text}" if hours else sign + text


def parse_with_days(text: str) -> Duration:
    """Read a Go duration, which may begin with days, or a bare number of seconds.

    Raises:
        ValueError: *text* is neither, or it has days and exceeds `MAX_DAYS_NS`.
    """
    stripped = text.strip()
    days = _DAYS.fullmatch(stripped)
    rest = (days[2] or "0") if days else stripped
    try:
        duration = Duration.parse(f"{rest}s" if _BARE_NUMBER.fullmatch(stripped) else rest)
    except ValueError:
        raise ValueError(f"want a duration such as 30s or 5m, got {text!r}") from None
    if not days:
        return duration
    total_ns = int(Fraction(days[1]) * _DAY_NS) + duration.ns
    if total_ns > MAX_DAYS_NS:
        raise ValueError(f"{DAYS_RULE}, got {text!r:.80}")
    return Duration(total_ns)


def _below_a_second(ns: int) -> str:
    if ns == 0:
        return "0s"
    return next(_decimal(ns, unit) for unit in ("ms", "µs", "ns") if ns >= _UNIT_NS[unit])


def _decimal(ns: int, unit: str) -> str:
    whole, rest = divmod(ns, _UNIT_NS[unit])
    digits = len(str(_UNIT_NS[unit])) - 1
    fraction = f"{rest:0{digits}d}".rstrip("0") if rest else ""
    return f"{whole}.{fraction}{unit}" if fraction else f"{whole}{unit}"


def _error_message(text: str, rest: str) -> str:
    if re.fullmatch(r"[0-9]+\.?[0-9]*|\.[0-9]+", rest):
        return f"time: missing unit in duration {_quote(text)}"
    return f"time: invalid duration {_quote(text)}"


def _quote(text: str) -> str:
    return f'"{text}"'
