"""Other orders for the search among a node's devices, for a cluster in which two schedulers allocate them.

kube-scheduler takes the first free device of a slice. If Berth takes the last, both choose the same only when the slice
is nearly full. For example, two small devices and two large ones are listed as s0, s1, l0, l1. Berth tries s1, s0, l1,
l0, because a driver lists the devices that it prefers first.
"""

from collections import defaultdict
from collections.abc import Container, Hashable, Sequence
from copy import copy

from berth.core.plugins.dynamic_resources.allocator_types import DeviceInfo
from berth.core.plugins.dynamic_resources.slices import NodePools


def last_first(pools: NodePools) -> NodePools:
    """Return the pools with the equal devices of each slice in reverse order."""
    kinds = list(map(_kind, pools.devices))
    equals = defaultdict[Hashable, list[DeviceInfo]](list)
    for kind, info in zip(kinds, pools.devices, strict=True):
        equals[kind].append(info)
    return _in_order(pools, [equals[kind].pop() for kind in kinds])


def slices_first(pools: NodePools, devices: Container[tuple[str, str, str]]) -> NodePools:
    """Return the pools with the slices of these *devices* first. Old versions of kube-scheduler begin with any."""
    names = {info.slice.metadata.name for info in pools.devices if info.id in devices}
    return _in_order(pools, sorted(pools.devices, key=lambda info: info.slice.metadata.name not in names))


def _kind(info: DeviceInfo) -> Hashable:
    """Return a key that is equal for equal devices. Attributes do not count, since most devices have a unique one."""
    device = info.device
    capacity = frozenset((name, amount.value) for name, amount in device.capacity.items())
    counters = tuple(sorted(counter.value for use in device.consumes_counters for counter in use.counters.values()))
    return (
        info.slice.metadata.name,
        capacity,
        counters,
        info.is_shareable,
        device.binding_conditions,
        bool(device.taints),
    )


def _in_order(pools: NodePools, devices: Sequence[DeviceInfo]) -> NodePools:
    ordered = copy(pools)
    ordered.devices = list(devices)
    return ordered
