"""`Inventory`: the devices of each node, and what claims leave of them. It only reads, and searches nothing."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

from berth.api.dra import DeviceClass, DeviceSelector, DeviceTaintRule, ResourceClaim, ResourceSlice
from berth.api.node import Node, Taint
from berth.api.pod import Toleration
from berth.api.quantity import QuantityError, nano_value
from berth.api.tolerations import DO_NOT_SCHEDULE, tolerates_all
from berth.core.cluster.stores.kinds import DEVICE_CLASS, DEVICE_TAINT_RULE, RESOURCE_CLAIM, RESOURCE_SLICE
from berth.core.cluster.stores.objects import Follow, Kind
from berth.core.framework.handle import Handle
from berth.core.plugins.dynamic_resources.allocated_state import AllocatedState
from berth.core.plugins.dynamic_resources.allocator_types import AllocationError, AllocatorFeatures, DeviceInfo
from berth.core.plugins.dynamic_resources.capacity import consumption, own_name, with_own_names
from berth.core.plugins.dynamic_resources.device_constraints import PoolCounters
from berth.core.plugins.dynamic_resources.device_search import selects
from berth.core.plugins.dynamic_resources.slices import ANY_NODE, Pool, SliceIndex


class DeviceRequest(NamedTuple):
    """A pod's request for some equal devices. It is hashable.

    Attributes:
        resource: the extended resource; empty for the request of a claim.
        device_class: the class that a claim names; empty for an extended resource.
        number: how many devices. The mode `All` counts as 32. Of `firstAvailable`, the first subrequest counts.
        selectors: the request's own selectors.
        capacity: the amounts for each device, as pairs of name and quantity.
        tolerations: those for the taints of devices.
    """

    resource: str
    device_class: str
    number: int
    selectors: tuple[DeviceSelector, ...] = ()
    capacity: tuple[tuple[str, str], ...] = ()
    tolerations: tuple[Toleration, ...] = ()


class Stock(NamedTuple):
    """One device at one moment. *consumed* is in billionths, and None if no part of the device can be allocated."""

    info: DeviceInfo
    taints: tuple[Taint, ...]
    consumed: Mapping[str, int] | None


class Inventory:
    """Tracks the devices of each node and their free capacity, from ResourceSlices, DeviceClasses and claims.

    *changed* is called with the names of the nodes whose devices have changed. `ANY_NODE` stands for all nodes.
    """

    def __init__(self, handle: Handle, changed: Callable[[set[str]], None]) -> None:
        self._features = AllocatorFeatures.of(handle)
        self._cluster = handle.cluster
        self._changed = changed
        self._slices = SliceIndex(self._features, partial(self._cluster.objects.get, DEVICE_CLASS))
        self._allocated = AllocatedState(knows_shares=self._features.consumable_capacity)

    def kinds(self) -> Sequence[Kind[Any]]:
        kinds = (RESOURCE_CLAIM, RESOURCE_SLICE, DEVICE_CLASS)
        return (*kinds, DEVICE_TAINT_RULE) if self._features.taint_rules else kinds

    def follows(self) -> Sequence[Follow]:
        follows = (
            Follow(self._cluster.ordered_slices, self._slice_changed),
            Follow(self._cluster.device_claims.feed, self._claim_changed),
            Follow(self._cluster.device_claims.hidden, self._claim_changed),
            Follow(DEVICE_CLASS, self._class_changed),
        )
        return (*follows, Follow(DEVICE_TAINT_RULE, self._rule_changed)) if self._features.taint_rules else follows

    @property
    def classes_version(self) -> int:
        return self._cluster.objects.version(DEVICE_CLASS)

    def of(self, node: Node) -> Iterator[Stock]:
        """Yield the devices of the slices that name *node*, in the order in which the allocator tries them."""
        for pool in self._slices.pools_of(node).by_id.values():
            counters = self._counters(pool)
            for info in pool.devices:
                if info.slice.spec.node_name:
                    yield Stock(info, self._taints(info), self._consumed(info, counters))

    def share(self, stock: Stock, request: DeviceRequest) -> float | None:
        """Return the part of an empty device that *request* takes, or None if the device does not serve it.

        An invalid request gives None too. The attempt of its own pod reports the error.
        """
        info = stock.info
        name = request.device_class or self._cluster.device_classes.class_for(request.resource) or ""
        device_class = self._cluster.objects.get(DEVICE_CLASS, name)
        if device_class is None or (stock.taints and not tolerates_all(request.tolerations, stock.taints)):
            return None
        selectors = (*device_class.spec.selectors, *request.selectors)
        try:
            return self._part(info, request) if selects(selectors, info, name, detailed=False) else None
        except AllocationError:
            return None

    def _part(self, info: DeviceInfo, request: DeviceRequest) -> float | None:
        if not (info.is_shareable or request.capacity):
            return 1.0
        requested = with_own_names(info, dict(request.capacity))
        taken = consumption(info, requested, fractional=self._features.fractional_capacity)
        sizes = capacity_nano(info)
        if taken is None or any(each.nano > sizes[name] for name, each in taken.items()):
            return None
        parts = (each.nano / sizes[name] for name, each in taken.items() if each.nano)
        return max(parts, default=0.0) if info.is_shareable else 1.0

    def _taints(self, info: DeviceInfo) -> tuple[Taint, ...]:
        taints = self._slices.taints(info) if self._features.device_taints else ()
        return tuple(each for each in taints if each.effect in DO_NOT_SCHEDULE) if taints else ()

    def _counters(self, pool: Pool) -> PoolCounters | None:
        if pool.counters is None:
            return None
        allocated = (it.device for it in (*pool.devices, *pool.elsewhere) if self._allocated.is_allocated(it.id))
        return PoolCounters(pool.id, pool.counters, allocated)

    def _consumed(self, info: DeviceInfo, counters: PoolCounters | None) -> Mapping[str, int] | None:
        if info.id in self._allocated.exclusive:
            return None
        if counters is not None and not self._allocated.is_allocated(info.id):
            if not counters.consume(info.device):
                return None
            counters.release(info.device)
        consumed: dict[str, int] = {}
        for name, nano in self._allocated.consumed.get(info.id, {}).items():
            own = own_name(info, name)
            consumed[own] = consumed.get(own, 0) + nano
        return consumed

    def _slice_changed(self, old: ResourceSlice | None, new: ResourceSlice | None) -> None:
        self._changed(self._slices.slice_changed(old, new) - {ANY_NODE})

    def _claim_changed(self, old: ResourceClaim | None, new: ResourceClaim | None) -> None:
        for pool in self._allocated.change(old, new):
            self._changed(self._slices.nodes_of(pool) - {ANY_NODE})

    def _class_changed(self, old: DeviceClass | None, new: DeviceClass | None) -> None:
        del old, new
        self._changed({ANY_NODE})

    def _rule_changed(self, old: DeviceTaintRule | None, new: DeviceTaintRule | None) -> None:
        self._slices.rule_changed(old, new)
        self._changed({ANY_NODE})


def capacity_nano(info: DeviceInfo) -> dict[str, int]:
    """Return the capacities of a device in billionths. A malformed capacity counts as 0, so nothing fits in it."""
    sizes = {}
    for name, each in info.device.capacity.items():
        try:
            sizes[name] = nano_value(each.value)
        except QuantityError:
            sizes[name] = 0
    return sizes
