"""Repairs JSON that Go accepts and msgspec rejects: lone surrogates, and very deep nesting.

The API server stores some fields exactly as the user wrote them, such as the parameters of a device driver. One such
object would make a whole list unreadable. So if a list or a watch event cannot be decoded, it is repaired and decoded
again.
"""

import re
from typing import Final

import numpy as np

TOO_DEEP: Final = b'"berth: nested too deep"'
"""Replaces a value that is nested too deep. An object with this text is incomplete."""

_DEEPEST: Final = 200  # levels; our types have at most 20, and Python's recursion limit is 1000
_PIECE: Final = 1 << 20  # bytes per step, to save memory with large lists
_MARK: Final = b"\x01"  # a byte that valid JSON does not contain
_HIGH: Final = rb"\\u[dD][89abAB][0-9a-fA-F]{2}"
_LOW: Final = rb"\\u[dD][c-fC-F][0-9a-fA-F]{2}"
_SURROGATE: Final = re.compile(rb"\\u[dD]")
_OTHER_BYTES: Final = bytes(set(range(256)) - set(b'"[]{}'))
_HALF: Final = re.compile(rb"%s(?!%s)|(?<!%s)%s" % (_HIGH, _LOW, _HIGH, _LOW))

_STEPS: Final = np.zeros(256, dtype=np.int8)  # the change of depth at each byte
_STEPS[list(b"[{")] = 1
_STEPS[list(b"]}")] = -1


def repaired(raw: bytes) -> bytes:
    """Return the JSON with U+FFFD for lone surrogates, as in Go, and `TOO_DEEP` for values beyond 200 levels.

    Runs in linear time, because users write these texts and the event loop waits.
    """
    whole = _without_lone_surrogates(raw) if _SURROGATE.search(raw) else raw
    if whole.count(b"{") + whole.count(b"[") < _DEEPEST:
        return whole
    brackets = _brackets(whole)
    return whole if _shallow(brackets) == brackets else _shallow(whole)


def _brackets(raw: bytes) -> bytes:
    """Reduce the JSON to its brackets and the quotes that enclose brackets. That keeps its depth, in few bytes."""
    plain = raw.replace(rb"\\", b"").replace(rb"\"", b"") if b"\\" in raw else raw
    return plain.translate(None, _OTHER_BYTES).replace(b'""', b"")


def _without_lone_surrogates(raw: bytes) -> bytes:
    # Once escaped backslashes are masked, every other backslash begins an escape.
    return _HALF.sub(rb"\\ufffd", raw.replace(rb"\\", _MARK * 2)).replace(_MARK * 2, rb"\\")


def _shallow(raw: bytes) -> bytes:
    """Replace each value that is nested too deep by `TOO_DEEP`."""
    plain = raw.replace(rb"\\", b"__").replace(rb"\"", b"__")  # same length; each quote left begins or ends a string
    kept: list[bytes] = []
    depth = 0
    is_in_text = False
    for start in range(0, len(raw), _PIECE):
        piece = np.frombuffer(plain, np.uint8, count=min(_PIECE, len(raw) - start), offset=start)
        in_text = np.logical_xor.accumulate(piece == ord('"')) ^ is_in_text
        steps = _STEPS[piece]
        steps[in_text] = 0
        depths = np.cumsum(steps, dtype=np.int32) + depth
        is_shallow = max(depth, int(depths.max())) < _DEEPEST
        depth = int(depths[-1])
        is_in_text = bool(in_text[-1])
        if is_shallow:
            kept.append(raw[start : start + _PIECE])
            continue
        begins = (depths == _DEEPEST) & (steps == 1)
        found = np.frombuffer(raw, np.uint8, count=len(piece), offset=start).copy()
        found[begins] = _MARK[0]
        ends = (depths == _DEEPEST - 1) & (steps == -1)
        kept.append(found[begins | (depths < _DEEPEST) & ~ends].tobytes().replace(_MARK, TOO_DEEP))
    return b"".join(kept)
