"""`SliceIndex`: all ResourceSlices, and the pools that each node sees.

Nodes that see the same slices share one `NodePools`, and with it the results of searches.

Pools of two drivers stay apart even if they have the same name. Some old releases of upstream mix them up.

Source: k8s dynamic-resource-allocation/structured/internal/incubating/pools_incubating.go, ``GatherPools``.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple
from weakref import WeakValueDictionary

import msgspec

from berth.api.dra import (
    CounterSet,
    Device,
    DeviceClass,
    DeviceCounter,
    DeviceSelector,
    DeviceTaintRule,
    ResourceSlice,
    ResourceSliceSpec,
)
from berth.api.node import Node, Taint
from berth.api.node_selectors import compile_node_selector
from berth.api.quantity import QuantityError, nano_value
from berth.core.plugins.dynamic_resources.allocator_types import (
    AllocationError,
    AllocatorFeatures,
    DeviceId,
    DeviceInfo,
    PoolId,
)
from berth.core.plugins.dynamic_resources.cel import CelDevice, ExpressionError, is_unsupported

ANY_NODE: Final = ""  # stands for the node of a slice without nodeName

_SKIPS_OPERATIONS: Final = "DRAOptionalNodeOperations"  # a feature that nodes declare
_encode = msgspec.json.Encoder(order="deterministic").encode
_MAX_NODES: Final = 20_000  # deleted nodes stay in the cache until it is full
_NO_IDS: Final = frozenset[DeviceId]()  # shared, because each empty set takes 216 bytes
_GATHER_FAILED: Final = "gather pool information: failed to perform node selection for"


class _Slice(NamedTuple):
    name: str
    pool_id: PoolId
    spec: ResourceSliceSpec
    devices: tuple[DeviceInfo, ...]
    unreachable: frozenset[DeviceId] = frozenset()  # from the node in question


class Pool(msgspec.Struct, frozen=True, eq=False):
    """A pool as a node sees it. An invalid pool has no devices, nor has an incomplete one if pools are checked."""

    id: PoolId
    is_incomplete: bool = False
    is_invalid: bool = False
    duplicate: str = ""  # the name of two devices, if pools are not checked and this makes the pool invalid
    devices: tuple[DeviceInfo, ...] = ()  # in the order of the search
    unreachable: frozenset[DeviceId] = frozenset()  # devices whose own node selection excludes the node
    elsewhere: tuple[DeviceInfo, ...] = ()  # devices of other nodes; they consume the same counters
    counters: Mapping[tuple[str, str], str] | None = None  # quantities by counter set and name


class NodePools:
    """The pools that some nodes see, and their devices, both in the order of the search."""

    __slots__ = ("by_id", "can_skip_operations", "devices", "has_invalid", "searches", "what_ifs")

    def __init__(self, pools: Sequence[Pool], *, can_skip_operations: bool) -> None:
        self.can_skip_operations = can_skip_operations  # the kubelets honour ``skipNodeOperations``
        self.by_id: dict[tuple[str, str], Pool] = {}
        self.devices: list[DeviceInfo] = []
        self.has_invalid = False
        for pool in sorted(pools, key=_search_order) if len(pools) > 1 else pools:
            self.by_id[pool.id] = pool
            self.devices += pool.devices
            self.has_invalid |= pool.is_invalid
        self.searches: dict[bytes, Any] = {}  # the allocator's cache; it must end with this object
        self.what_ifs: dict[object, bool] = {}  # likewise


class SliceIndex:
    """Slices by node and by pool, and the rules that taint their devices."""

    def __init__(self, features: AllocatorFeatures, class_of: Callable[[str], DeviceClass | None]) -> None:
        self.features = features
        self._class_of = class_of
        self._by_node: dict[str, dict[str, _Slice]] = {}
        self._by_pool: dict[PoolId, dict[str, _Slice]] = {}
        self._taint_rules: dict[str, DeviceTaintRule] = {}
        self._cel_devices: WeakValueDictionary[bytes, CelDevice] = WeakValueDictionary()
        self._gathered: dict[str, dict[object, NodePools]] = {}  # by node with slices, then by the other slices it sees
        self._pools_of: dict[str, tuple[Node, NodePools]] = {}

    def slice_changed(self, old: ResourceSlice | None, new: ResourceSlice | None) -> set[str]:
        """Update the index, and return the nodes that may see other pools now."""
        nodes: set[str] = set()
        if old is not None:
            nodes |= self.nodes_of(_pool_id(old.spec))
            _discard(self._by_pool, _pool_id(old.spec), old.metadata.name)
            _discard(self._by_node, old.spec.node_name or ANY_NODE, old.metadata.name)
        if new is not None:
            devices = tuple(self._info(new, each) for each in new.spec.devices)
            added = _Slice(new.metadata.name, _pool_id(new.spec), new.spec, devices)
            self._by_pool.setdefault(added.pool_id, {})[added.name] = added
            self._by_node.setdefault(new.spec.node_name or ANY_NODE, {})[added.name] = added
            nodes |= self.nodes_of(added.pool_id)
        self._invalidate(nodes)
        return nodes

    def rule_changed(self, old: DeviceTaintRule | None, new: DeviceTaintRule | None) -> None:
        if old is not None:
            self._taint_rules.pop(old.metadata.name, None)
        if new is not None:
            self._taint_rules[new.metadata.name] = new
        self._invalidate({ANY_NODE})

    def nodes_of(self, pool: PoolId) -> set[str]:
        return {each.spec.node_name or ANY_NODE for each in self._by_pool.get(pool, {}).values()}

    def taints(self, info: DeviceInfo) -> Sequence[Taint]:
        """The taints of a device, from its slice and from rules."""
        if not self._taint_rules:
            return info.device.taints
        rules = [each for each in self._taint_rules.values() if self._is_tainted_by(each, info)]
        return (*info.device.taints, *(each.spec.taint for each in rules))

    def _is_tainted_by(self, rule: DeviceTaintRule, info: DeviceInfo) -> bool:
        selector = rule.spec.device_selector
        if selector is None:
            return self.features.behaviours.dra_rule_without_selector_taints_all
        wanted = (selector.driver, selector.pool, selector.device)
        if not all(each is None or each == actual for each, actual in zip(wanted, info.id, strict=True)):
            return False
        if selector.device_class_name is not None:
            device_class = self._class_of(selector.device_class_name)
            if device_class is None or not _rule_selects(device_class.spec.selectors, info.cel):
                return False
        return _rule_selects(selector.selectors, info.cel)

    def pools_of(self, node: Node) -> NodePools:
        """Return the pools that *node* sees. Raises `AllocationError` if a node selector cannot be parsed."""
        name = node.metadata.name
        cached = self._pools_of.get(name)
        if cached is not None and cached[0] is node:
            return cached[1]
        can_skip = self.features.optional_node_operations and _SKIPS_OPERATIONS in node.status.declared_features
        if cached is not None and ANY_NODE not in self._by_node and cached[1].can_skip_operations is can_skip:
            return cached[1]
        shared = list(self._shared_slices(node)) if ANY_NODE in self._by_node else []
        gathered = self._gathered.setdefault(name if name in self._by_node else ANY_NODE, {})
        key = (can_skip, *[(each.name, each.unreachable) for each in shared]) if shared else can_skip
        if key not in gathered:
            pools = list(self._gather([*self._supported_slices(name), *shared]))
            gathered[key] = NodePools(pools, can_skip_operations=can_skip)
        if len(self._pools_of) >= _MAX_NODES:
            self._pools_of.clear()
        self._pools_of[name] = node, gathered[key]
        return gathered[key]

    def devices_for_score(self, node: Node) -> Iterator[DeviceInfo]:
        """Return the devices of a node that count for resource scores. As upstream, invalid pools count too."""
        for name in (node.metadata.name, ANY_NODE):
            for each in self._by_node.get(name, {}).values():
                if each.spec.per_device_node_selection:
                    yield from (info for info in each.devices if _selects_node(info.device, node))
                elif each.spec.node_selector is None or _selects_node(each.spec, node):
                    yield from each.devices

    def _info(self, parent: ResourceSlice, device: Device) -> DeviceInfo:
        driver = parent.spec.driver
        is_shareable = bool(device.allow_multiple_allocations) and not self.features.is_basic
        key = _encode((driver, device.attributes, device.capacity, is_shareable))
        cel = self._cel_devices.get(key)
        if cel is None:
            seen = msgspec.structs.replace(device, allow_multiple_allocations=is_shareable)
            cel = self._cel_devices[key] = CelDevice(driver, seen, reads_lists=self.features.lists_in_selectors)
        device_id = DeviceId(driver, parent.spec.pool.name, device.name)
        return DeviceInfo(device_id, device, parent, cel, is_shareable and self.features.consumable_capacity)

    def _invalidate(self, nodes: set[str]) -> None:
        for cache in (self._gathered, self._pools_of):
            if ANY_NODE in nodes:
                cache.clear()
            for name in nodes:
                cache.pop(name, None)

    def _supported_slices(self, node_name: str) -> Iterable[_Slice]:
        slices = self._by_node.get(node_name, {}).values()
        if self.features.partitionable_devices:
            return slices
        plain = [each for each in slices if each.spec.per_device_node_selection is None]
        return [each for each in plain if not self._is_for_counters(each)]

    def _is_for_counters(self, each: _Slice) -> bool:
        """Return whether a slice holds counters for its whole pool, instead of devices."""
        return bool(each.spec.shared_counters) and self.features.behaviours.dra_pools_are_checked

    def _shared_slices(self, node: Node) -> Iterator[_Slice]:
        """The slices without nodeName that *node* sees."""
        for each in self._supported_slices(ANY_NODE):
            if each.spec.all_nodes or self._is_for_counters(each):
                yield each
            elif each.spec.node_selector is not None:
                if _selects_node(each.spec, node, f"{_GATHER_FAILED} slice {each.name}: "):
                    yield each
            elif each.spec.per_device_node_selection:
                unreachable = [
                    info.id
                    for info in each.devices
                    if not _selects_node(
                        info.device, node, f"{_GATHER_FAILED} device {info.id.device} in slice {each.name}: "
                    )
                ]
                if len(unreachable) < len(each.devices):
                    yield each._replace(unreachable=frozenset(unreachable))

    def _gather(self, slices: Iterable[_Slice]) -> Iterator[Pool]:
        by_pool: dict[PoolId, list[_Slice]] = {}
        for each in slices:
            by_pool.setdefault(each.pool_id, []).append(each)
        for pool_id, all_generations in by_pool.items():
            seen = _newest(all_generations)
            if not self.features.behaviours.dra_pools_are_checked:
                yield _unchecked_pool(pool_id, sorted(seen, key=lambda each: each.name))
                continue
            pool = seen[0].spec.pool
            whole = seen if len(seen) == pool.resource_slice_count else _newest([*self._by_pool[pool_id].values()])
            if whole[0].spec.pool.generation > pool.generation:
                continue  # the node sees only outdated slices
            if len(whole) == pool.resource_slice_count:
                yield self._complete_pool(pool_id, sorted(seen, key=lambda each: each.name), whole)
            else:
                yield Pool(pool_id, is_incomplete=True)

    def _complete_pool(self, pool_id: PoolId, seen: Sequence[_Slice], whole: Sequence[_Slice]) -> Pool:
        devices: list[DeviceInfo] = []
        unreachable: list[DeviceId] = []
        sets: list[CounterSet] = []
        for each in seen:
            sets += each.spec.shared_counters
            if not each.spec.shared_counters:
                devices += each.devices
                unreachable += each.unreachable
        has_duplicates = len({info.device.name for info in devices}) < len(devices)
        if has_duplicates or (self.features.partitionable_devices and not _counters_are_valid(sets, whole)):
            return Pool(pool_id, is_invalid=True)
        if sets and self.features.behaviours.dra_slice_values_are_parsed and any(map(_is_negative, _counters(whole))):
            return Pool(pool_id, is_invalid=True)
        pool = Pool(pool_id, devices=tuple(devices), unreachable=frozenset(unreachable) or _NO_IDS)
        if not sets:
            return pool
        names = {each.name for each in seen}
        return msgspec.structs.replace(
            pool,
            elsewhere=tuple(info for each in whole if each.name not in names for info in each.devices),
            counters=counters_of(sets),
        )


def counters_of(sets: Iterable[CounterSet]) -> dict[tuple[str, str], str]:
    """Return the quantities of counters, by counter set and name."""
    return {(each.name, name): counter.value for each in sets for name, counter in each.counters.items()}


def _unchecked_pool(pool_id: PoolId, seen: Sequence[_Slice]) -> Pool:
    """Return a pool of the slices that a node sees, whatever other slices it has or lacks."""
    devices = tuple(info for each in seen for info in each.devices)
    duplicate = next((name for name, count in Counter(info.id.device for info in devices).items() if count > 1), None)
    return Pool(
        pool_id,
        is_incomplete=len(seen) != seen[0].spec.pool.resource_slice_count,
        is_invalid=duplicate is not None,
        duplicate=duplicate or "",
        devices=devices if duplicate is None else (),
        unreachable=frozenset(device for each in seen for device in each.unreachable) or _NO_IDS,
    )


def _counters(slices: Iterable[_Slice]) -> Iterator[DeviceCounter]:
    """Yield the counters that slices offer, and those that their devices consume."""
    for each in slices:
        for offered in each.spec.shared_counters:
            yield from offered.counters.values()
        for device in each.spec.devices:
            for use in device.consumes_counters:
                yield from use.counters.values()


def _is_negative(counter: DeviceCounter) -> bool:
    try:
        return counter.value.startswith("-") and nano_value(counter.value) < 0
    except QuantityError:
        return True


def _counters_are_valid(sets: Sequence[CounterSet], slices: Iterable[_Slice]) -> bool:
    """True if the sets have distinct names, and devices consume only counters that exist."""
    names = {each.name: each.counters.keys() for each in sets}
    for each in slices:
        for device in each.spec.devices:
            for use in device.consumes_counters:
                if use.counter_set not in names or not use.counters.keys() <= names[use.counter_set]:
                    return False
    return len(names) == len(sets)


def _newest(slices: list[_Slice]) -> list[_Slice]:
    if len(slices) == 1:
        return slices
    generation = max(each.spec.pool.generation for each in slices)
    return [each for each in slices if each.spec.pool.generation == generation]


def _search_order(pool: Pool) -> tuple[bool, PoolId]:
    """Return the sort key of a pool. Pools with binding conditions come last, because they delay the binding."""
    return any(info.device.binding_conditions for info in pool.devices), pool.id


def _selects_node(selection: Device | ResourceSliceSpec, node: Node, error_prefix: str = "") -> bool:
    if selection.node_name:
        return selection.node_name == node.metadata.name
    if selection.all_nodes or selection.node_selector is None:
        return bool(selection.all_nodes)
    compiled = compile_node_selector(selection.node_selector)
    for fault in compiled.faults:
        raise AllocationError(f"{error_prefix}failed to parse node selector: {fault}")
    return compiled.matches(node)


def _rule_selects(selectors: Sequence[DeviceSelector], device: CelDevice) -> bool:
    """As in Kubernetes, a selector that fails selects nothing. One that Berth cannot run keeps the device tainted."""
    try:
        return all(device.matches(each.cel.expression) for each in selectors if each.cel)
    except ExpressionError as error:
        return is_unsupported(error.text(with_hint=False))


def _pool_id(spec: ResourceSliceSpec) -> PoolId:
    return PoolId(spec.driver, spec.pool.name)


def _discard(index: dict[Any, dict[str, _Slice]], key: Any, name: str) -> None:
    index.get(key, {}).pop(name, None)
    if not index.get(key):
        index.pop(key, None)
