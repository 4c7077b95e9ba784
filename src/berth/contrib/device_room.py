"""The free CPU, memory and devices of nodes as arrays, for DevicePacking.

A node has some *slots*. A slot is a number of devices of one kind, of which each has the same free part. An extended
resource is one slot of whole devices.
"""

from collections.abc import Hashable, Sequence
from functools import cache
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from berth.v1 import Device, DeviceRequest, Node, Nodes

WHOLE: Final = 1000  # parts of a device are whole thousandths, so that sums are exact in any order
_UNFIT: Final = 2 * WHOLE  # the part that a request takes of a device that does not serve it
_MOST_SLOTS: Final = 16  # the largest machines have 16 GPUs; further slots with free devices are not seen
_MOST_KINDS: Final = 200_000  # each device is a kind of its own if it has a UUID, and deleted ones stay until then
_MOST_REQUESTS: Final = 512  # cached requests; more than the shapes of one decision can have
# A slot is one number, to keep the arrays small: its kind, then 20 bits for the devices, then 10 for the free part.
_KIND_SHIFT: Final = 30
_NUMBER_SHIFT: Final = 10
_MOST_DEVICES: Final = 2**20 - 1
_HASH_SHIFT: Final = 11  # a float holds the other 53 bits
_FREE_MASK: Final = 2**10 - 1

Floats = NDArray[np.float32]
Indices = NDArray[np.intp]
States = NDArray[np.float64]


class Shares(NamedTuple):
    """The thousandths that some requests take of each sort of device. Kinds that serve them alike are one sort.

    Attributes:
        row_of: the row of each request in *parts*.
        parts: shape (requests, sorts).
        sort_of: by kind. The sort 0 serves no request.
    """

    row_of: dict[DeviceRequest, int]
    parts: Floats
    sort_of: Indices


class FreeDevices(NamedTuple):
    """The free CPU, memory and devices of several nodes.

    A *slot* is a set of equal devices on one node. *sorts*, *numbers* and *free* have the shape (slots, nodes), and
    give each slot's sort of device (see `Shares`), its device count, and the free thousandths of each device.
    """

    shares: Shares
    cpu: Floats
    memory: Floats
    sorts: Indices
    numbers: Floats
    free: Floats

    def free_devices(self) -> Floats:
        total: Floats = (self.numbers * self.free).sum(axis=0) / WHOLE
        return total

    def before_and_after(self, cpu: int, memory: int, requests: Sequence[DeviceRequest]) -> FreeDevices:
        """Return all nodes twice: as they are, then with a pod that takes the first fitting devices, as in DRA."""
        cpus = np.concatenate([self.cpu, self.cpu - np.float32(cpu)])
        memories = np.concatenate([self.memory, self.memory - np.float32(memory)])
        sorts = np.concatenate([self.sorts, self.sorts], axis=1)
        numbers = np.concatenate([self.numbers, self.numbers], axis=1)
        free = np.concatenate([self.free, self.free], axis=1)
        has_pod = np.arange(len(cpus)) >= len(self.cpu)
        for request in requests:
            parts = self.shares.parts[self.shares.row_of[request]][sorts]
            fitting = numbers * ((free >= parts) & has_pod)
            taken = np.minimum(np.maximum(np.float32(request.number) - fitting.cumsum(axis=0) + fitting, 0), fitting)
            numbers = numbers - taken
            (split,) = (taken * (free - parts)).any(axis=1).nonzero()  # a partly used device moves to a new slot
            if len(split):
                sorts = np.concatenate([sorts, sorts[split]])
                numbers = np.concatenate([numbers, taken[split]])
                free = np.concatenate([free, np.maximum(free - parts, 0)[split]])
        return FreeDevices(self.shares, cpus, memories, sorts, numbers, free)

    def for_needs(self, requests: Sequence[DeviceRequest], starts: Indices) -> tuple[Floats, Floats]:
        """Return, by need and node, the thousandths of devices that are usable, and the thousandths that one pod takes.

        A *need* is all device requests of one pod: the slice of *requests* from one of *starts* to the next. No device
        is usable unless all requests of the need fit on the node.
        """
        parts = self.shares.parts[[self.shares.row_of[each] for each in requests]].take(self.sorts, axis=1)
        wanted = np.array([each.number for each in requests], dtype=np.float32)
        fitting = (self.free >= parts) * self.numbers
        fits = fitting.sum(axis=1) >= wanted[:, None]
        choice = (fitting * self.free).sum(axis=1)
        size = parts.min(axis=1) * wanted[:, None]
        if len(starts) == len(requests):
            return choice * fits, size
        return np.add.reduceat(choice, starts) * np.logical_and.reduceat(fits, starts), np.add.reduceat(size, starts)


class Distinct(NamedTuple):
    """Deduplicated node states, as `FreeDevicesReader.distinct` returns them.

    Attributes:
        index_of: for each input state, the index of the equivalent node in *resources* and *traits*.
        cpu_beside_devices: for each input state, the free CPU, or 0 if the node has no matching device, free or used.
    """

    resources: FreeDevices
    traits: NDArray[np.bool_]
    index_of: Indices
    cpu_beside_devices: NDArray[np.int64]


class FreeDevicesReader:
    """Encodes the free resources of nodes as arrays, and re-reads only the nodes that have changed.

    The extended resources named in *resources* count as devices. With *with_all*, all extended resources do.

    Attributes:
        version: incremented when the encoding changes, which invalidates all earlier states.
    """

    def __init__(self, resources: Sequence[str], *, with_all: bool) -> None:
        self._resources = resources
        self._with_all = with_all
        self.version = 0
        self._forget()

    def _forget(self) -> None:
        self.version += 1
        self._width = 1  # the most slots of a node so far
        self._kinds: dict[Hashable, int] = {"": 0}  # kind 0 marks an empty slot
        self._examples: list[Device | str | None] = [None]
        self._parts: dict[DeviceRequest, list[int]] = {}
        self._shares = Shares({}, np.zeros((0, 1), dtype=np.float32), np.zeros(1, dtype=np.intp))

    def states(self, nodes: Nodes) -> States:
        """Return a column for each node: a hash of all the rest, the free CPU and memory, and the slots."""
        if len(self._examples) > _MOST_KINDS:
            self._forget()
        return nodes.cached(self._read, self.version)

    def distinct(self, states: States, traits: NDArray[np.bool_], requests: Sequence[DeviceRequest]) -> Distinct:
        """Deduplicate the node *states* that are equivalent for *requests* and have equal *traits*.

        Nodes with different kinds of devices, such as those with a UUID, are mostly equal in this sense.
        """
        shares = self._shares_of(requests)
        is_wanted = shares.parts.take([shares.row_of[each] for each in requests], axis=0).min(axis=0) < _UNFIT
        columns = states[1 : 3 + self._width].astype(np.int64)
        sorts = shares.sort_of.take(columns[2:] >> _KIND_SHIFT)
        is_used = is_wanted.take(sorts)
        sorts *= is_used
        amounts = (columns[2:] & (1 << _KIND_SHIFT) - 1) * is_used
        has_free = amounts.any(axis=0)  # the others are all alike, whatever CPU and memory they have
        keys = hashes(np.concatenate([columns[:2], amounts + (sorts << _KIND_SHIFT), traits])) * has_free
        firsts, inverse = equals(keys)
        cpu, memory = columns[:2].take(firsts, axis=1).astype(np.float32)
        amounts = amounts.take(firsts, axis=1)
        numbers = (amounts >> _NUMBER_SHIFT).astype(np.float32)
        free = (amounts & _FREE_MASK).astype(np.float32)
        resources = FreeDevices(shares, cpu, memory, sorts.take(firsts, axis=1), numbers, free)
        return Distinct(resources, traits.take(firsts, axis=1), inverse, columns[0] * is_used.any(axis=0))

    def _read(self, nodes: Nodes) -> NDArray[np.float64]:
        states = np.zeros((3 + _MOST_SLOTS, len(nodes)))
        for index, node in enumerate(nodes):
            offered = node.allocatable
            requested = node.requested
            slots = self._slots(node)[:_MOST_SLOTS]
            self._width = max(self._width, len(slots))
            column = offered["cpu"] - requested["cpu"], offered["memory"] - requested["memory"], *slots
            states[: 1 + len(column), index] = hash(column) >> _HASH_SHIFT | 1, *column
        return states

    def _slots(self, node: Node) -> list[int]:
        """Return the slots with free devices, then an empty one for each kind that is used up."""
        offered = node.allocatable
        numbers: dict[tuple[int, int], int] = {}
        for name in sorted(name for name in offered if "/" in name) if self._with_all else self._resources:
            if offered[name] > 0:
                left = offered[name] - node.requested[name]
                numbers[self._kind(name, name), WHOLE * (left > 0)] = left
        for device in node.devices:
            slot = self._kind(device.kind, device), _thousandths(device.free_share)
            numbers[slot] = numbers.get(slot, 0) + 1
        with_free = [
            kind << _KIND_SHIFT | min(number, _MOST_DEVICES) << _NUMBER_SHIFT | free
            for (kind, free), number in numbers.items()
            if free
        ]
        free_kinds = {kind for kind, free in numbers if free}
        return with_free + [kind << _KIND_SHIFT for kind, _ in numbers if kind not in free_kinds]

    def _kind(self, key: Hashable, example: Device | str) -> int:
        if key not in self._kinds:
            self._examples.append(example)
            self._kinds[key] = len(self._examples) - 1
        return self._kinds[key]

    def _shares_of(self, requests: Sequence[DeviceRequest]) -> Shares:
        shares = self._shares
        if len(shares.sort_of) == len(self._examples) and all(each in shares.row_of for each in requests):
            return shares
        if len(self._parts) > _MOST_REQUESTS:
            self._parts = {each: self._parts[each] for each in requests if each in self._parts}
        row_of = {each: row for row, each in enumerate(dict.fromkeys(requests))}
        for request in row_of:
            parts = self._parts.setdefault(request, [])
            for example in self._examples[len(parts) :]:  # one by one, so that progress survives a timeout
                parts.append(_part(example, request))
        by_kind = np.array([self._parts[each] for each in row_of], dtype=np.int64)
        keys = hashes(_UNFIT - by_kind).view(np.uint64)  # the least is 0, that of an empty slot
        firsts, sort_of = equals(keys)
        self._shares = Shares(row_of, by_kind[:, firsts].astype(np.float32), sort_of)
        return self._shares


def _part(example: Device | str | None, request: DeviceRequest) -> int:
    if isinstance(example, Device):
        share = example.share_for(request)
        return _UNFIT if share is None else max(_thousandths(share), 1)
    return WHOLE if example == request.resource else _UNFIT


def _thousandths(share: float) -> int:
    return int(share * WHOLE + 1e-6)  # 0.29 * 1000 is just below 290


def equals(keys: NDArray[np.integer[Any]]) -> tuple[Indices, Indices]:
    """Return an index for each distinct key, from the least up, and for each key its place among these.

    `np.unique` would take three times as long.
    """
    order = keys.argsort()
    ordered = keys.take(order)
    is_new = np.ones(len(keys), dtype=np.bool_)
    np.not_equal(ordered[1:], ordered[:-1], out=is_new[1:])
    places = np.empty_like(order)
    places[order] = is_new.cumsum() - 1
    return order[is_new], places


def hashes(columns: NDArray[Any]) -> NDArray[np.int64]:
    """Return a hash of 64 bits for each column of integers. It is a polynomial, with Knuth's MMIX factor."""
    keys: NDArray[np.int64] = (columns * _factors(len(columns))).sum(axis=0)
    return keys


@cache
def _factors(count: int) -> NDArray[np.int64]:
    return np.full((count, 1), 6364136223846793005).cumprod(axis=0)
