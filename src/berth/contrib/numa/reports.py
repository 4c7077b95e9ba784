"""`Report`: a node's NodeResourceTopology object, checked and in numbers.

The plugin logs and ignores a report that is malformed or has more than 16 NUMA zones. A simulation never updates a
report. A report shows neither the topology manager's policy options nor the zones that the memory manager has joined,
so a kubelet can still reject a pod that the plugin has accepted.
"""

import re
import struct
from collections.abc import Collection, Iterable, Mapping
from functools import lru_cache
from typing import Any, Final, NamedTuple

import msgspec
from xxhash import xxh64_hexdigest, xxh64_intdigest

from berth.v1 import quantity

Table = tuple[tuple[int, ...], ...]
"""Amounts by resource, then by zone."""

SINGLE: Final = "single-numa-node"
RESTRICTED: Final = "restricted"
_POLICIES: Final = {"SingleNUMANode": SINGLE, "Restricted": RESTRICTED, "BestEffort": "best-effort", "None": "none"}
_OLD_POLICY: Final = re.compile(f"({'|'.join(_POLICIES)})(PodLevel|ContainerLevel)?")
_MOST_ZONES: Final = 16  # the sets of zones are tried one by one, and each further zone doubles their number
_FAR: Final = 255  # the distance of zones without a cost: the largest that firmware can state

_amount = lru_cache(maxsize=4096)(quantity)  # most nodes report the same few amounts


class _Resource(msgspec.Struct):
    name: str
    capacity: str | int
    allocatable: str | int
    available: str | int


class _Named(msgspec.Struct):
    name: str
    value: str | int


class _Zone(msgspec.Struct):
    name: str
    type: str
    resources: tuple[_Resource, ...] | None = None
    costs: tuple[_Named, ...] | None = None


class _Fields(msgspec.Struct, rename="camel"):
    zones: tuple[_Zone, ...]
    attributes: tuple[_Named, ...] | None = None
    topology_policies: tuple[str, ...] | None = None


class Machine(NamedTuple):
    """The resources that a kubelet aligns, and its policy. *sizes* decide how many zones a request needs."""

    policy: str
    is_by_pod: bool
    resources: tuple[str, ...]
    sizes: Table


class Report(NamedTuple):
    """A report. Its tables have the resources of *machine*.

    Attributes:
        listed: for each zone, the available amounts of all resources that it lists. Scores read these.
        fingerprint: that of the pods that the report covers, or empty.
        covers_all: False if the fingerprint leaves out the pods without exclusive resources.
    """

    machine: Machine
    allocatable: Table
    available: Table
    listed: tuple[Mapping[str, int], ...]
    distances: Table
    most_zones: int
    fingerprint: str
    covers_all: bool


def is_memory(resource: str) -> bool:
    return resource == "memory" or resource.startswith("hugepages-")


def read_report(whole: Mapping[str, Any], ignored: Collection[str]) -> Report:
    """Return the report in an object's fields. Raises `ValueError` if it is malformed."""
    fields = msgspec.convert(whole, _Fields)
    attributes = _old_attributes(fields) | {each.name: str(each.value) for each in fields.attributes or ()}
    zones = sorted((each for each in fields.zones if each.type == "Node" and not _is_empty(each)), key=_number)
    if not 0 < len(zones) <= _MOST_ZONES:
        raise ValueError(f"it has {len(zones)} zones of the type Node with resources: want 1 to {_MOST_ZONES}")
    capacity, allocatable, available = (
        [{it.name: _amount(it.name, str(getattr(it, field))) for it in zone.resources or ()} for zone in zones]
        for field in ("capacity", "allocatable", "available")
    )
    names = tuple(sorted({name for zone in available for name in zone if name not in ignored}))

    def row(amounts: list[dict[str, int]], name: str) -> tuple[int, ...]:
        return tuple(max(zone.get(name, 0), 0) for zone in amounts)

    costs = [{each.name: int(each.value) for each in zone.costs or ()} for zone in zones]
    most_zones = attributes.get("topologyManagerMaxNUMANodes", "")
    return Report(
        Machine(
            _one_of(attributes, "topologyManagerPolicy", "none", "best-effort", RESTRICTED, SINGLE),
            _one_of(attributes, "topologyManagerScope", "container", "pod") == "pod",
            names,
            tuple(row(allocatable if is_memory(name) else capacity, name) for name in names),
        ),
        tuple(row(allocatable, name) for name in names),
        tuple(row(available, name) for name in names),
        tuple(available),
        tuple(tuple(each.get(zone.name, _FAR) for zone in zones) for each in costs),
        int(most_zones) if most_zones.isdecimal() and int(most_zones) > 1 else 8,
        attributes.get("nodeTopologyPodsFingerprint", ""),
        attributes.get("nodeTopologyPodsFingerprintMethod") != "with-exclusive-resources",
    )


def _is_empty(zone: _Zone) -> bool:
    """Grace machines list dozens of zones that have nothing."""
    return not any(_amount(each.name, str(each.capacity)) for each in zone.resources or ())


def _old_attributes(fields: _Fields) -> dict[str, str]:
    found = _OLD_POLICY.fullmatch((fields.topology_policies or ("",))[0])
    if found is None:
        return {}
    scope = "pod" if found[2] == "PodLevel" else "container"
    return {"topologyManagerPolicy": _POLICIES[found[1]], "topologyManagerScope": scope}


def _one_of(attributes: Mapping[str, str], name: str, *values: str) -> str:
    value = attributes.get(name) or values[0]
    if value not in values:
        raise ValueError(f"{name} is {value!r:.40}: want one of {', '.join(values)}")
    return value


def _number(zone: _Zone) -> int:
    if not re.fullmatch(r"node-[0-9]{1,4}", zone.name):
        raise ValueError(f"a zone has the name {zone.name!r:.40}: want one such as node-0")
    return int(zone.name.removeprefix("node-"))


def pod_hash(namespace: str, name: str) -> int:
    return xxh64_intdigest(name.encode(), xxh64_intdigest(namespace.encode()))


def fingerprint(pod_hashes: Iterable[int]) -> str:
    """Return the fingerprint of some pods. Source of the format: k8stopologyawareschedwg/podfingerprint."""
    ordered = sorted(pod_hashes)
    return f"pfp0v001{xxh64_hexdigest(struct.pack(f'<{len(ordered)}Q', *ordered))}"
