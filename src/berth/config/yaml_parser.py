"""Parses one YAML or JSON document into plain values, and reports repeated keys.

Scalars resolve as in upstream's YAML reader: there are no sexagesimal numbers and no timestamps.
"""

from __future__ import annotations

import json
import re
from typing import Any

import yaml

from berth.config.faults import ConfigError, Fault, FaultKind, other


def parse_document(text: str, faults: list[Fault]) -> Any:
    """Parse the one document in *text*. Returns None if it is empty.

    Args:
        text: YAML or JSON.
        faults: receives a fault for each repeated key. The last value of such a key counts.

    Raises:
        ConfigError: *text* is neither YAML nor JSON, or holds several documents.
    """
    if text.lstrip().startswith("{"):
        repeated: list[str] = []
        try:
            value = _parse_json(text, repeated)
        except (ValueError, RecursionError):
            pass  # a YAML flow mapping also starts with a brace
        else:
            if repeated:
                _build(text.expandtabs(1), _Builder(faults))  # the YAML parser reports the lines of repeated keys
            return value
    return _build(text, _Builder(faults))


def line_numbers(text: str) -> dict[str, int]:
    """Map the path of each value in *text* to its line, counted from 1.

    If a key is repeated, its last line counts. The map is empty if *text* cannot be parsed.
    """
    builder = _Builder([])
    try:
        _build(text.expandtabs(1) if text.lstrip().startswith("{") else text, builder)
    except ConfigError:
        return {}
    return builder.lines


def _parse_json(text: str, repeated: list[str]) -> Any:
    def pairs(items: list[tuple[str, Any]]) -> dict[str, Any]:
        members = dict(items)
        if len(members) < len(items):
            repeated.extend(members)
        return members

    def constant(name: str) -> Any:
        raise ValueError(f"{name} is not a number")

    return json.loads(text, object_pairs_hook=pairs, parse_constant=constant)


def _build(text: str, builder: _Builder) -> Any:
    try:
        loader = _Loader(text)
        node = loader.get_single_node()
        return None if node is None else builder.build(loader, node, "")
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        place = f"line {mark.line + 1}: " if mark else ""
        said = ": ".join(part for part in (error.context, error.problem) if part)
        raise ConfigError([other("", f"yaml: {place}{said}")]) from error
    except yaml.YAMLError as error:
        raise ConfigError([other("", f"yaml: {' '.join(str(error).split())}")]) from error
    except RecursionError:
        raise ConfigError([other("", "yaml: values are nested too deep")]) from None
    except ValueError as error:  # a number without digits, such as 0x_
        raise ConfigError([other("", str(error))]) from error


class _Loader(yaml.SafeLoader):
    """PyYAML's safe loader with the scalar forms of upstream."""


_TAG = "tag:yaml.org,2002:"
_BOOL = r"yes|Yes|YES|no|No|NO|true|True|TRUE|false|False|FALSE|on|On|ON|off|Off|OFF"
_INT = r"[-+]?(?:0b[01_]+|0x[0-9a-fA-F_]+|0[0-7_]+|0|[1-9][0-9_]*)"
_FLOAT = r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN)"
_NULL = r"~|null|Null|NULL|"
_MERGE = r"<<"

_Loader.yaml_implicit_resolvers = {}
for _name, _form, _first in (
    ("bool", _BOOL, "yYnNtTfFoO"),
    ("int", _INT, "-+0123456789"),
    ("float", _FLOAT, "-+.0123456789"),
    ("null", _NULL, ["~", "n", "N", ""]),
    ("merge", _MERGE, "<"),
):
    _Loader.add_implicit_resolver(_TAG + _name, re.compile(f"(?:{_form})$"), list(_first))


class _Builder:
    """Converts the node tree of one document into values, and records lines and repeated keys."""

    def __init__(self, faults: list[Fault]) -> None:
        self.lines: dict[str, int] = {}
        self._faults = faults
        self._open: set[int] = set()  # nodes being built: an alias to one of them would never end

    def build(self, loader: _Loader, node: yaml.Node, path: str) -> Any:
        if isinstance(node, yaml.ScalarNode):
            return loader.construct_object(node)
        if id(node) in self._open:
            raise yaml.YAMLError(f"anchor at {path} contains itself")
        self._open.add(id(node))
        try:
            if isinstance(node, yaml.MappingNode):
                return self._mapping(loader, node, path)
            return [self._member(loader, item, f"{path}[{index}]") for index, item in enumerate(node.value)]
        finally:
            self._open.remove(id(node))

    def _member(self, loader: _Loader, node: yaml.Node, path: str) -> Any:
        self.lines[path] = node.start_mark.line + 1
        return self.build(loader, node, path)

    def _mapping(self, loader: _Loader, node: yaml.MappingNode, path: str) -> dict[str, Any]:
        self._note_repeated(node, path)
        loader.flatten_mapping(node)
        result = {}
        for key_node, value_node in node.value:
            key = _key(key_node)
            here = f"{path}.{key}" if path else key
            self.lines[here] = key_node.start_mark.line + 1
            result[key] = self.build(loader, value_node, here)
        return result

    def _note_repeated(self, node: yaml.MappingNode, path: str) -> None:
        seen: set[str] = set()
        for key_node, _ in node.value:
            key = _key(key_node)
            if key in seen and key_node.tag != _TAG + "merge":
                line, where = key_node.start_mark.line + 1, f" at {path}" if path else ""
                detail = f'line {line}: key "{key}" already set in map{where}'
                self._faults.append(Fault(f"{path}.{key}" if path else key, FaultKind.STRICT, detail=detail))
            seen.add(key)


def _key(node: yaml.Node) -> str:
    if not isinstance(node, yaml.ScalarNode):
        raise yaml.YAMLError(f"a key must be a scalar (line {node.start_mark.line + 1})")
    return str(node.value)
