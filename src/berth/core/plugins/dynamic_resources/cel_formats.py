"""Kubernetes' named formats, as in ``format.dns1123Label().validate(text)``.

For an invalid text, ``validate`` gives one message in Berth's words. Kubernetes may give several.

Source: k8s apiserver/pkg/cel/library/format.go.
"""

import re
from collections.abc import Callable, Mapping
from datetime import date
from functools import partial
from typing import Final

from berth.core.plugins.dynamic_resources.cel_network import parse_url
from berth.core.plugins.dynamic_resources.cel_values import (
    BYTES,
    DYN,
    FORMAT,
    STRING,
    STRINGS,
    Function,
    packed,
    succeeds,
    unpacked,
)

_LABEL: Final = r"[a-z0-9](?:[-a-z0-9]*[a-z0-9])?"
_SHORT: Final = r"(?=.{1,63}$)"
_SUBDOMAIN: Final = rf"(?=[^/]{{1,253}}(?:/|$)){_LABEL}(?:\.{_LABEL})*"
_NAME: Final = rf"{_SHORT}[A-Za-z0-9](?:[-A-Za-z0-9_.]*[A-Za-z0-9])?"
_TIME: Final = r"(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:.\d+)?(?:z|[+-]\d\d:\d\d)"
_CALENDAR_YEARS: Final = 400  # after which leap years repeat; Go has the year 0, and Python does not
_NAME_PATTERNS: Final = {
    "dns1123Label": _SHORT + _LABEL,
    "dns1123Subdomain": _SUBDOMAIN,
    "dns1035Label": rf"{_SHORT}(?=[a-z]){_LABEL}",
}


def _matches(pattern: str, text: str) -> bool:
    return re.fullmatch(pattern, text, re.ASCII) is not None


def _is_prefix(pattern: str, text: str) -> bool:
    """A prefix may end with a dash. Kubernetes then tests it with one letter in place of the last two characters."""
    return _matches(pattern, text[:-2] + "a" if len(text) > 1 and text.endswith("-") else text)


def _is_date(text: str) -> bool:
    if not _matches(r"\d{4}-\d\d-\d\d", text):
        return False
    year, month, day = map(int, text.split("-"))
    return succeeds(date, year or _CALENDAR_YEARS, month, day)


def _is_datetime(text: str) -> bool:
    day, _, rest = text.lower().partition("t")
    return _is_date(day) and _matches(_TIME, rest.partition("t")[0])


_FORMATS: Final[Mapping[str, Callable[[str], bool]]] = {
    **{name: partial(_matches, pattern) for name, pattern in _NAME_PATTERNS.items()},
    **{f"{name}Prefix": partial(_is_prefix, pattern) for name, pattern in _NAME_PATTERNS.items()},
    "qualifiedName": partial(_matches, rf"(?:{_SUBDOMAIN}/)?{_NAME}"),
    "labelValue": partial(_matches, rf"(?:{_NAME})?"),
    "uri": partial(succeeds, parse_url),
    "uuid": partial(_matches, r"(?i)[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}"),
    "byte": partial(_matches, r"(?=.)(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?"),
    "date": _is_date,
    "datetime": _is_datetime,
}


def _faults(value: bytes, text: str) -> list[str]:
    name = unpacked(FORMAT, value)
    return [] if _FORMATS[name](text) else [f"want the format {name}"]


FUNCTIONS: Final = (
    *(Function(f"format.{name}", (), FORMAT, partial(packed, FORMAT, name), is_method=False) for name in _FORMATS),
    Function("format.named", (STRING,), DYN, is_method=False),  # an optional type cannot be declared
    Function("validate", (FORMAT, STRING), DYN),
    Function("__named", (STRING,), BYTES, lambda name: packed(FORMAT, name) if name in _FORMATS else b""),
    Function("__faults", (FORMAT, STRING), STRINGS, _faults),
)
