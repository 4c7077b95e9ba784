"""Kubernetes' CEL functions for quantities and semantic versions.

Unlike upstream, ``isInteger()`` and ``asInteger()`` accept every quantity with a whole value, such as ``1.5Gi``.

Source: k8s apiserver/pkg/cel/library/quantity.go and semverlib.go.
"""

import re
from functools import lru_cache, partial
from typing import Any, Final, NamedTuple

from berth.api.number_parsing import MAX_INT64, MIN_INT64
from berth.api.quantity import nano_value
from berth.core.plugins.dynamic_resources.cel_values import (
    BOOL,
    DOUBLE,
    INT,
    QUANTITY,
    STRING,
    TAGS,
    VERSION,
    Function,
    packed,
    succeeds,
    unpacked,
)

_NANO: Final = 10**9
_MAX_DIGITS: Final = 21  # one digit more than any 64-bit number has
_MAX_UINT64: Final = 2**64 - 1
_NUMBER: Final = r"(0|[1-9][0-9]*)"
_WORDS: Final = r"[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*"
_SEMVER: Final = re.compile(rf"{_NUMBER}\.{_NUMBER}\.{_NUMBER}(?:-({_WORDS}))?(?:\+({_WORDS}))?", re.ASCII)


class _Semver(NamedTuple):
    """A semantic version without its build metadata."""

    major: int
    minor: int
    patch: int
    pre_release: tuple[tuple[int, int, str], ...]

    @property
    def rank(self) -> tuple[int, int, int, bool, tuple[tuple[int, int, str], ...]]:
        """The sort key: a pre-release comes before its release."""
        return self.major, self.minor, self.patch, not self.pre_release, self.pre_release


@lru_cache(maxsize=256)  # a selector's literal is converted for each device
def quantity(text: str) -> bytes:
    return packed(QUANTITY, str(nano_value(text)))


def version(text: str) -> bytes:
    _parse_version(text)
    return packed(VERSION, text.partition("+")[0])


def normalized_version(text: str, is_loose: bool) -> bytes:
    """Normalize a loose version, which may have a ``v`` in front, missing parts and leading zeros."""
    if not is_loose:
        return version(text)
    parts = [_normalized_part(part) for part in text.removeprefix("v").split(".", 2)]
    return version(".".join([*parts, "0", "0"][:3]))


def _normalized_part(part: str) -> str:
    """Remove the leading zeros. As in Kubernetes, a longer part that then has no number gets a 0."""
    if len(part) <= 1:
        return part
    rest = part.lstrip("0")
    return rest if rest[:1].isdecimal() else "0" + rest


@lru_cache(maxsize=4096)
def _parse_version(text: str) -> _Semver:
    match = _SEMVER.fullmatch(text)
    if match is None:
        raise ValueError(f"want a semantic version such as 1.2.3, got {text!r}")
    words = match[4].split(".") if match[4] else []
    if any(len(word) > 1 and word[0] == "0" and word.isdecimal() for word in words):
        raise ValueError(f"numeric parts of a pre-release must not start with 0, got {text!r}")
    ranked = tuple((0, _uint64(word), "") if word.isdecimal() else (1, 0, word) for word in words)
    return _Semver(_uint64(match[1]), _uint64(match[2]), _uint64(match[3]), ranked)


def _uint64(digits: str) -> int:
    number = int(digits[:_MAX_DIGITS])
    if len(digits) >= _MAX_DIGITS or number > _MAX_UINT64:
        raise ValueError(f"numbers of a version must fit 64 bits, got one of {len(digits)} digits")
    return number


def _nano(value: bytes) -> int:
    return int(unpacked(QUANTITY, value))


def _version(value: bytes) -> _Semver:
    return _parse_version(unpacked(VERSION, value))


def _compare(one: bytes, other: bytes) -> int:
    if one.startswith(TAGS[VERSION]):
        return _sign_of(_version(one).rank, _version(other).rank)
    return _sign_of(_nano(one), _nano(other))


def _sign_of(one: Any, other: Any) -> int:
    return int(one > other) - int(one < other)


def _as_integer(value: bytes) -> int:
    if not _is_integer(value):
        raise ValueError("cannot convert value to integer")
    return _nano(value) // _NANO


def _is_integer(value: bytes) -> bool:
    nano = _nano(value)
    return nano % _NANO == 0 and MIN_INT64 <= nano // _NANO <= MAX_INT64


def _sum_of(one: bytes, nano: int) -> bytes:
    return packed(QUANTITY, str(_nano(one) + nano))


FUNCTIONS: Final = (
    Function("quantity", (STRING,), QUANTITY, quantity, is_method=False),
    Function("isQuantity", (STRING,), BOOL, partial(succeeds, quantity), is_method=False),
    Function("sign", (QUANTITY,), INT, lambda value: _sign_of(_nano(value), 0), is_method=False),
    Function("isInteger", (QUANTITY,), BOOL, _is_integer),
    Function("asInteger", (QUANTITY,), INT, _as_integer),
    Function("asApproximateFloat", (QUANTITY,), DOUBLE, lambda value: _nano(value) / _NANO),
    Function("add", (QUANTITY, QUANTITY), QUANTITY, lambda one, other: _sum_of(one, _nano(other))),
    Function("add", (QUANTITY, INT), QUANTITY, lambda one, number: _sum_of(one, number * _NANO)),
    Function("sub", (QUANTITY, QUANTITY), QUANTITY, lambda one, other: _sum_of(one, -_nano(other))),
    Function("sub", (QUANTITY, INT), QUANTITY, lambda one, number: _sum_of(one, -number * _NANO)),
    Function("semver", (STRING,), VERSION, version, is_method=False),
    Function("semver", (STRING, BOOL), VERSION, normalized_version, is_method=False),
    Function("isSemver", (STRING,), BOOL, partial(succeeds, version), is_method=False),
    Function("isSemver", (STRING, BOOL), BOOL, partial(succeeds, normalized_version), is_method=False),
    Function("major", (VERSION,), INT, lambda value: _version(value).major),
    Function("minor", (VERSION,), INT, lambda value: _version(value).minor),
    Function("patch", (VERSION,), INT, lambda value: _version(value).patch),
    *(
        Function(name, (kind, kind), gives, call)
        for kind in (QUANTITY, VERSION)
        for name, gives, call in (
            ("compareTo", INT, _compare),
            ("isGreaterThan", BOOL, lambda one, other: _compare(one, other) > 0),
            ("isLessThan", BOOL, lambda one, other: _compare(one, other) < 0),
        )
    ),
)
