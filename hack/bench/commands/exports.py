"""Writes objects as `kubectl get -o json` and `-o yaml` do. `json` and PyYAML would take minutes for 5000 nodes."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
from hack.bench.realistic import Json

from berth.api.yaml_scalars import scalar_of

_PLAIN = re.compile(r"[\w/][\w./@:-]*[\w/]")


def write_json(file: Path, content: Any) -> None:
    file.write_bytes(msgspec.json.format(msgspec.json.encode(content, order="sorted"), indent=4))


def write_yaml(file: Path, content: Json) -> None:
    with file.open("w", encoding="utf-8") as stream:
        stream.writelines(_lines(content, "", ""))


def _lines(mapping: Json, first_indent: str, indent: str) -> Iterator[str]:
    """Yield a mapping in block style. As an item of a list, it has the dash in its *first_indent*."""
    for index, (key, value) in enumerate(sorted(mapping.items())):
        start = f"{indent if index else first_indent}{_scalar(key)}:"
        if not (value and isinstance(value, dict | list)):
            yield f"{start} {_scalar(value)}\n"
            continue
        yield f"{start}\n"
        if isinstance(value, dict):
            yield from _lines(value, f"{indent}  ", f"{indent}  ")
            continue
        for item in value:
            if item and isinstance(item, dict):
                yield from _lines(item, f"{indent}- ", f"{indent}  ")
            else:
                yield f"{indent}- {_scalar(item)}\n"


def _scalar(value: Any) -> str:
    is_plain = isinstance(value, str) and _PLAIN.fullmatch(value) and scalar_of(value) == value
    return value if is_plain else json.dumps(value)
