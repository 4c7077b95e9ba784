"""Replaces the selectors that read the inside of names, which would reveal those names and match no hidden one.

A device selector may call any string function on an attribute, so no renaming can preserve its results. Each selector
is therefore evaluated for each device, and replaced by a table of its results. Devices for which all selectors agree
form a group, and a new attribute has the group's number. A HyperNode's pattern becomes a list of names.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final

import msgspec

from berth.api.dra import Device
from berth.api.json_objects import JsonObject, items, section, without
from berth.core.cluster.stores.kinds import RESOURCE_SLICE
from berth.core.cluster.topology.hyper_nodes import HYPER_NODE
from berth.core.plugins.dynamic_resources.cel import CelDevice, ExpressionError
from berth.tools.records.public_terms import SELECTOR_GROUP

_DOMAIN, _, _ATTRIBUTE = SELECTOR_GROUP.partition("/")
# The string has one letter for each group. The map lacks the letter of an error, so the selector fails as it did.
_LOOKUP: Final = '{{"y": true, "n": false}}["{}".charAt(device.attributes["' + _DOMAIN + '"].' + _ATTRIBUTE + ")]"
_INVALID: Final = "invalid"  # does not compile either


def tabulate_device_selectors(lines: Sequence[JsonObject]) -> dict[str, str]:
    """Give each device in a dump's *lines* its group, and return the replacement of each CEL expression."""
    expressions = sorted(set(_expressions_in(list(lines))))
    valid = list(filter(_compiles, expressions))
    if not valid:
        return dict.fromkeys(expressions, _INVALID)
    specs = [section(line["now"], "spec") for line in lines if line.get("in") == RESOURCE_SLICE.name.lower()]
    distinct: dict[bytes, tuple[CelDevice, list[JsonObject]]] = {}
    for spec in specs:
        for device in items(spec, "devices"):
            driver = spec.get("driver", "")
            key = msgspec.json.encode(
                (driver, *map(device.get, ("attributes", "capacity", "allowMultipleAllocations")))
            )
            if key not in distinct:
                distinct[key] = CelDevice(driver, msgspec.convert(device, Device)), []
            distinct[key][1].append(device)
    # Selectors are the outer loop, because only a limited number of compiled ones is cached.
    results = ["".join(_result(device, each) for device, _ in distinct.values()) for each in valid]
    groups: dict[str, int] = {}
    for index, (_, devices) in enumerate(distinct.values()):
        group = groups.setdefault("".join(each[index] for each in results), len(groups))
        for device in devices:
            device["attributes"] = {**section(device, "attributes"), SELECTOR_GROUP: {"int": group}}
    tables = {each: _LOOKUP.format("".join(group[index] for group in groups)) for index, each in enumerate(valid)}
    return dict.fromkeys(expressions, _INVALID) | tables


def _expressions_in(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        if isinstance(expression := value.get("expression"), str) and len(value) == 1:
            yield expression
        value = [each for key, each in value.items() if key != "metadata"]
    for each in value:
        if isinstance(each, dict | list):
            yield from _expressions_in(each)


def _compiles(expression: str) -> bool:
    try:
        CelDevice("", Device()).matches(expression)
    except ExpressionError as error:
        return error.is_runtime
    return True


def _result(device: CelDevice, expression: str) -> str:
    try:
        return "y" if device.matches(expression) else "n"
    except ExpressionError:
        return "e"


def expand_patterns(lines: Sequence[JsonObject]) -> None:
    """Replace each `regexMatch` selector of the HyperNodes in a dump's *lines* with `exactMatch` selectors."""
    hyper_nodes = [item["now"] for item in lines if item.get("in") == HYPER_NODE.name.lower()]
    hyper_nodes += [item["manifest"] for item in lines if section(item, "manifest").get("kind") == "HyperNode"]
    objects = {"Node": [item["node"] for item in lines if "row" in item], "HyperNode": hyper_nodes}
    names = {kind: sorted({item["metadata"]["name"] for item in found}) for kind, found in objects.items()}
    for each in hyper_nodes:
        if not items(section(each, "spec"), "members"):
            continue
        members = each["spec"]["members"]
        each["spec"]["members"] = [new for item in members for new in _by_name(item, names.get(item.get("type"), ()))]


def _by_name(member: JsonObject, names: Sequence[str]) -> list[JsonObject]:
    selector = section(member, "selector")
    if "exactMatch" in selector or "regexMatch" not in selector:
        return [{**member, "selector": without(selector, "regexMatch")}]
    import re2  # noqa: PLC0415 - few trees have patterns

    options = re2.Options()
    options.log_errors = False
    try:
        pattern = re2.compile(section(selector, "regexMatch").get("pattern", ""), options)
    except re2.error:  # substitute another invalid pattern, so that the HyperNode stays invalid
        return [{**member, "selector": {"regexMatch": {"pattern": "("}}}]
    return [{**member, "selector": {"exactMatch": {"name": name}}} for name in names if pattern.search(name)]
