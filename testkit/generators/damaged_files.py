"""Damages input files at random, as slips of the hand, scripts and broken transfers do."""

import copy
import random
import re
from collections.abc import Iterator
from typing import Any, Final

_VALUES: Final[tuple[Any, ...]] = (
    *(None, True, 0, -1, 3, 1.5, 2**63, 10**30, 1e300),
    *(
        "",
        "x",
        "-1",
        "a/b/c",
        "50%",
        "1e999",
        "\u00e9 \u00b2",
    ),
    *("0001-01-01T00:00:00+01:00", "2026-02-30T00:00:00Z", "9999-12-31T23:59:59Z"),
    *([], {}, [None], ["x"], [{}], {"x": "y"}, {"x": None}),
)
_WORDS: Final = (
    *(b"", b" ", b"\n", b"\r", b"\t", b"\0", b"\xff", b"\xc2\xb2", b'"', b"|", b",", b"-", b":", b"{", b"[", b"*a"),
    *(b"0", b"-1", b"1e99", b".nan", b".inf", b"null", b"Unknown", b"NCPUS", b"\\ud800", b"2026-02-30", b"9" * 5000),
)


def with_damaged_bytes(data: bytes, draw: random.Random) -> bytes:
    """Return *data* cut off, or with one byte, word or line changed."""
    position = draw.randrange(len(data))
    word = draw.choice(list(re.finditer(rb"\w+", data)))
    lines = data.splitlines(keepends=True)
    line = draw.randrange(len(lines))
    return draw.choice(
        (
            data[:position],
            data[:position] + draw.randbytes(1) + data[position + 1 :],
            data[:position] + draw.choice(_WORDS) + data[position:],
            data[: word.start()] + draw.choice(_WORDS) + data[word.end() :],
            b"".join([*lines[:line], *lines[line + 1 :]]),
            b"".join([*lines[:line], draw.choice(lines), *lines[line:]]),
        )
    )


def with_damaged_field(documents: list[Any], draw: random.Random) -> list[Any]:
    """Return a copy of *documents* in which one field is missing or has an odd value."""
    documents = copy.deepcopy(documents)
    by_path: dict[str, list[tuple[Any, Any]]] = {}  # so a field that all objects have is no more likely than a rare one
    for path, parent, key in _fields(documents, ""):
        by_path.setdefault(path, []).append((parent, key))
    parent, key = draw.choice(draw.choice(list(by_path.values())))
    alike = [value for value in _VALUES if type(value) is type(parent[key])]  # these pass the checks of types
    if values := draw.choice((_VALUES, alike, alike, [None], [])):
        parent[key] = draw.choice(values)
    else:
        del parent[key]
    return documents


def _fields(value: Any, path: str) -> Iterator[tuple[str, Any, Any]]:
    if isinstance(value, dict):
        for key, member in value.items():
            below = f"{path}{value.get('kind', '')}.{key}"
            yield below, value, key
            yield from _fields(member, below)
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield f"{path}[]", value, index
            yield from _fields(item, f"{path}[]")
