"""The types of flag values: parsing, combining repeated flags, and formatting.

Error messages follow Go's pflag, because users search for them.
"""

import csv
import ipaddress
import re
from collections.abc import Callable
from typing import Any

import msgspec

from berth.api.durations import Duration
from berth.api.quantity import parse_quantity
from berth.core.config.field_errors import ConfigError
from berth.core.config.gates import parse_bool, parse_settings
from berth.core.config.options import HELD_ROOM_FIELDS

_INT64 = 2**63
_INT32 = 2**31


class FlagKind(msgspec.Struct, frozen=True, kw_only=True):
    """One type of flag value.

    ``read`` parses a string, or raises `ValueError`. ``fold`` combines the value so far (None at first) with that of a
    repeated flag; without it the last value wins. ``bare`` is the value of a flag without one; None if one is required.
    """

    word: str
    read: Callable[[str], Any]
    fold: Callable[[Any, Any], Any] | None = None
    bare: str | None = None
    show: Callable[[Any], str] = str


def _read_int(text: str, limit: int = _INT64) -> int:
    try:
        number = int(text, 0)
    except ValueError:
        raise ValueError(f'strconv.ParseInt: parsing "{text}": invalid syntax') from None
    if not -limit <= number < limit:
        raise ValueError(f'strconv.ParseInt: parsing "{text}": value out of range')
    return number


def _read_int32(text: str) -> int:
    return _read_int(text, _INT32)


def _read_float(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        raise ValueError(f'strconv.ParseFloat: parsing "{text}": invalid syntax') from None


def _read_ip(text: str) -> str:
    try:
        return str(ipaddress.ip_address(text))
    except ValueError:
        raise ValueError(f'failed to parse IP: "{text}"') from None


def _read_list(text: str) -> tuple[str, ...]:
    return tuple(next(csv.reader([text]), ())) if text else ()


def _read_ints(text: str) -> tuple[int, ...]:
    return tuple(_read_int32(part.strip()) for part in _read_list(text))


def _read_gates(text: str) -> dict[str, bool]:
    try:
        return parse_settings(text)
    except ConfigError as error:
        raise ValueError("; ".join(fault.detail for fault in error.faults)) from error


def _read_held_room(text: str) -> dict[str, Duration]:
    durations = {}
    for entry in filter(None, map(str.strip, text.split(","))):
        name, equals, duration = entry.partition("=")
        if not equals or name not in HELD_ROOM_FIELDS:
            raise ValueError(f'want NAME=DURATION with one of the names {", ".join(HELD_ROOM_FIELDS)}, got "{entry}"')
        durations[name] = Duration.parse(duration)
    return durations


def _read_component_version(text: str) -> str:
    found = re.fullmatch(r"(?:([A-Za-z][A-Za-z0-9.-]*)=)?v?([0-9]+\.[0-9]+)(?:\.[0-9]+)?", text)
    if found is None:
        raise ValueError(f"want [kube=]MAJOR.MINOR, got {text}")
    if found[1] not in (None, "kube"):
        raise ValueError(f"component not registered: {found[1]}")
    return found[2]


def _read_vmodule(text: str) -> tuple[tuple[str, int], ...]:
    pairs = []
    for entry in filter(None, text.split(",")):
        pattern, equals, level = entry.partition("=")
        if not (pattern and equals and re.fullmatch(r"[0-9]+", level)):
            raise ValueError("syntax error: expect comma-separated list of filename=N")
        pairs.append((pattern, int(level)))
    return tuple(pairs)


def _read_metric_labels(text: str) -> dict[tuple[str, str], frozenset[str]]:
    place, equals, values = text.partition("=")
    metric, comma, label = place.partition(",")
    if not (metric and comma and label and equals):
        raise ValueError(f"{text} must be formatted as metric,label=value1,value2")
    return {(metric.strip(), label.strip()): frozenset(part.strip() for part in values.split(","))}


def _read_sni(text: str) -> tuple[tuple[str, str, tuple[str, ...]], ...]:
    files, _, domains = text.partition(":")
    certificate, comma, key = files.partition(",")
    if not (certificate and comma and key):
        raise ValueError("expected comma separated certificate and key file paths")
    return ((certificate, key, tuple(filter(None, domains.split(",")))),)


def _read_quantity(text: str) -> str:
    parse_quantity(text)
    return text


def _read_version(text: str) -> str:
    """Parse ``--version``: ``true`` and ``raw`` print the version, and ``vX.Y.Z`` changes the reported one."""
    if text == "raw" or re.fullmatch(r"v[0-9]+\.[0-9]+\.[0-9]+.*", text):
        return text
    return "true" if parse_bool(text) else ""


def _append(before: tuple[Any, ...] | None, more: tuple[Any, ...]) -> tuple[Any, ...]:
    return (*(before or ()), *more)


def _merge(before: dict[Any, Any] | None, more: dict[Any, Any]) -> dict[Any, Any]:
    return {**(before or {}), **more}


def _show_bool(value: bool) -> str:
    return "true" if value else "false"


def _show_float(value: float) -> str:
    return f"{value:g}"


def _show_list(values: tuple[Any, ...]) -> str:
    return f"[{','.join(str(value) for value in values)}]"


def _show_gates(settings: dict[str, bool]) -> str:
    return ",".join(f"{name}={_show_bool(value)}" for name, value in sorted(settings.items()))


def _show_durations(durations: dict[str, Duration]) -> str:
    return ",".join(f"{name}={duration}" for name, duration in sorted(durations.items()))


def _show_vmodule(pairs: tuple[tuple[str, int], ...]) -> str:
    return ",".join(f"{pattern}={level}" for pattern, level in pairs)


def _show_sni(certificates: tuple[tuple[str, str, tuple[str, ...]], ...]) -> str:
    return ";".join(f"{cert},{key}" + (f":{','.join(names)}" if names else "") for cert, key, names in certificates)


def _show_metric_labels(allowed: dict[tuple[str, str], frozenset[str]]) -> str:
    return ";".join(f"{metric},{label}={','.join(sorted(values))}" for (metric, label), values in allowed.items())


STRING = FlagKind(word="string", read=str)
BOOL = FlagKind(word="bool", read=parse_bool, bare="true", show=_show_bool)
INT = FlagKind(word="int", read=_read_int)
INT32 = FlagKind(word="int32", read=_read_int32)
FLOAT = FlagKind(word="float32", read=_read_float, show=_show_float)
DURATION = FlagKind(word="duration", read=Duration.parse)
IP = FlagKind(word="ip", read=_read_ip)
STRINGS = FlagKind(word="strings", read=_read_list, fold=_append, show=_show_list)
INTS = FlagKind(word="int32s", read=_read_ints, fold=_append, show=_show_list)
GATES = FlagKind(word="name=bool,...", read=_read_gates, fold=_merge, show=_show_gates)
HELD_ROOM = FlagKind(word="name=duration,...", read=_read_held_room, fold=_merge, show=_show_durations)
COMPONENT_VERSION = FlagKind(word="[kube=]MAJOR.MINOR", read=_read_component_version)
VMODULE = FlagKind(word="pattern=N,...", read=_read_vmodule, fold=_append, show=_show_vmodule)
METRIC_LABELS = FlagKind(word="metric,label=values", read=_read_metric_labels, fold=_merge, show=_show_metric_labels)
SNI = FlagKind(word="cert,key[:domains]", read=_read_sni, fold=_append, show=_show_sni)
QUANTITY = FlagKind(word="quantity", read=_read_quantity)
VERSION = FlagKind(word="how", read=_read_version, bare="true")
