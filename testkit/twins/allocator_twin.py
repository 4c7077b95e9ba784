"""The simplest device allocator, without caches and without undo.

The choices so far are a tuple, which alone decides whether another device fits. Selectors are not parsed: each
expression maps to a Python function. It follows the versions since 1.37 with their default gates.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from itertools import combinations
from typing import NamedTuple

from testkit.twins.toleration_twin import tolerates

from berth.api.affinity import NodeSelector
from berth.api.dra import (
    ALL,
    Device,
    DeviceAttribute,
    DeviceCapacity,
    DeviceClass,
    DeviceConstraint,
    DeviceSelector,
    DeviceSubRequest,
    DeviceTaintRule,
    ExactDeviceRequest,
    ResourceClaim,
    ResourceSlice,
)
from berth.api.node import Node, Taint
from berth.api.node_selectors import compile_node_selector
from berth.api.quantity import parse_quantity
from berth.core.config.features import Behaviours

MOST = 32


class FaultError(Exception):
    """No decision is possible."""


class NodeFaultError(Exception):
    """The node's devices are at fault."""


class DevicePosition(NamedTuple):
    """A device in a slice."""

    slice: ResourceSlice
    device: Device

    @property
    def id(self) -> str:
        return f"{self.slice.spec.driver}/{self.slice.spec.pool.name}/{self.device.name}"


class Pick(NamedTuple):
    """A device for a request of a claim."""

    claim: int
    request: str
    way: str
    wish: ExactDeviceRequest | DeviceSubRequest
    place: DevicePosition

    @property
    def full_name(self) -> str:
        return f"{self.request}/{self.way}" if self.way else self.request


Picks = tuple[Pick, ...]


@dataclass
class Twin:
    """The allocator for one node."""

    slices: Sequence[ResourceSlice]
    classes: Mapping[str, DeviceClass]
    rules: Sequence[DeviceTaintRule]
    allocated: Sequence[ResourceClaim]
    selectors: Mapping[str, Callable[[str, Device], bool]]
    node: Node
    behaviours: Behaviours
    knows_lists: bool
    knows_skipped_operations: bool
    claims: Sequence[ResourceClaim] = ()
    everything: dict[tuple[int, str, str], list[DevicePosition]] = field(default_factory=dict)

    def give(self, claims: Sequence[ResourceClaim]) -> Picks | None:
        """The first full solution; None if there is none."""
        self.claims = claims
        self.everything = {}
        for number, claim in enumerate(claims):
            self._look_over(number, claim)
        found = next(self._solutions((), 0, 0), None)
        if found is None and any(pool is None for pool in self._pools().values()):
            raise NodeFaultError
        return found

    # -- pools ------------------------------------------------------------------------------------------------------

    def _concerns(self, each: ResourceSlice) -> bool:
        spec = each.spec
        if spec.node_name:
            return spec.node_name == self.node.metadata.name
        if spec.shared_counters:
            return True
        if spec.per_device_node_selection:
            return any(self._is_at_hand(DevicePosition(each, device)) for device in spec.devices)
        return bool(spec.all_nodes) or self._selected(spec.node_selector)

    def _is_at_hand(self, place: DevicePosition) -> bool:
        if not place.slice.spec.per_device_node_selection:
            return True
        device = place.device
        if device.node_name:
            return device.node_name == self.node.metadata.name
        return bool(device.all_nodes) or self._selected(device.node_selector)

    def _selected(self, selector: NodeSelector | None) -> bool:
        return selector is not None and compile_node_selector(selector).matches(self.node)

    def _pools(self) -> dict[tuple[str, str], list[DevicePosition] | str | None]:
        """Each pool with the devices that concern the node; None where it is invalid, a text where it is incomplete."""
        pools: dict[tuple[str, str], list[DevicePosition] | str | None] = {}
        names = sorted({(each.spec.driver, each.spec.pool.name) for each in self.slices})
        for name in names:
            whole = [each for each in self.slices if (each.spec.driver, each.spec.pool.name) == name]
            near = [each for each in whole if self._concerns(each)]
            if not near:
                continue
            newest = max(each.spec.pool.generation for each in near)
            near = sorted(
                (each for each in near if each.spec.pool.generation == newest), key=lambda each: each.metadata.name
            )
            whole_newest = [each for each in whole if each.spec.pool.generation == newest]
            count = near[0].spec.pool.resource_slice_count
            if len(near) != count:
                if max(each.spec.pool.generation for each in whole) > newest:
                    continue
                if len(whole_newest) != count:
                    pools[name] = "incomplete"
                    continue
            looked_at = near if len(near) == count else whole_newest
            pools[name] = self._checked(near, looked_at)
        return pools

    @staticmethod
    def _checked(near: list[ResourceSlice], whole: list[ResourceSlice]) -> list[DevicePosition] | None:
        places = [DevicePosition(each, d) for each in near if not each.spec.shared_counters for d in each.spec.devices]
        sets = [one for each in near for one in each.spec.shared_counters]
        known = {(one.name, counter) for one in sets for counter in one.counters}
        draws = [draw for each in whole for d in each.spec.devices for draw in d.consumes_counters]
        is_valid = (
            len({place.device.name for place in places}) == len(places)
            and len({one.name for one in sets}) == len(sets)
            and all((draw.counter_set, counter) in known for draw in draws for counter in draw.counters)
        )
        return places if is_valid else None

    def _pools_in_order(self) -> list[list[DevicePosition] | str | None]:
        def is_late(places: list[DevicePosition] | str | None) -> bool:
            return isinstance(places, list) and any(place.device.binding_conditions for place in places)

        return sorted(self._pools().values(), key=is_late)

    def _places(self) -> list[DevicePosition]:
        return [place for places in self._pools_in_order() if isinstance(places, list) for place in places]

    # -- requests ---------------------------------------------------------------------------------------------------

    def _all_selected(self, wish: ExactDeviceRequest | DeviceSubRequest) -> list[DevicePosition]:
        """Go through the pools in order, so the first fault counts: that of a pool, or that of a selector."""
        selected = []
        for places in self._pools_in_order():
            if not isinstance(places, list):
                raise NodeFaultError if self.behaviours.dra_all_mode_rejects_one_node else FaultError
            selected += [place for place in places if self._is_selected(wish, place)]
        return selected

    def _look_over(self, number: int, claim: ResourceClaim) -> None:
        total = 0
        for request in claim.spec.devices.requests:
            counts = []
            for way, wish in ways(request):
                if wish.device_class_name not in self.classes:
                    raise FaultError
                if wish.allocation_mode == ALL:
                    selected = self._all_selected(wish)
                    is_idle = self.behaviours.dra_all_mode_lists_full_devices
                    fitting = [place for place in selected if self._has_capacity((), wish, place, is_idle=is_idle)]
                    self.everything[number, request.name, way] = fitting
                    counts.append(len(fitting))
                else:
                    counts.append(wish.count)
            total += min(counts)
            if total > MOST:
                raise FaultError

    def _is_selected(self, wish: ExactDeviceRequest | DeviceSubRequest, place: DevicePosition) -> bool:
        of_class = self.classes[wish.device_class_name].spec.selectors
        return self._passes(of_class, place) and self._passes(wish.selectors, place) and self._is_at_hand(place)

    def _passes(self, selectors: Sequence[DeviceSelector], place: DevicePosition) -> bool:
        texts = (selector.cel.expression for selector in selectors if selector.cel)
        return all(self.selectors[text](place.slice.spec.driver, place.device) for text in texts)

    # -- solutions --------------------------------------------------------------------------------------------------

    def _solutions(self, picks: Picks, claim: int, request: int) -> Iterator[Picks]:
        if claim == len(self.claims):
            yield picks
            return
        requests = self.claims[claim].spec.devices.requests
        if request == len(requests):
            yield from self._solutions(picks, claim + 1, 0)
            return
        for way, wish in ways(requests[request]):
            for more in self._met(picks, claim, requests[request].name, way, wish, 0):
                yield from self._solutions(more, claim, request + 1)

    def _met(
        self, picks: Picks, claim: int, request: str, way: str, wish: ExactDeviceRequest | DeviceSubRequest, start: int
    ) -> Iterator[Picks]:
        mine = [pick for pick in picks if (pick.claim, pick.request) == (claim, request)]
        wants_all = wish.allocation_mode == ALL
        candidates = self.everything[claim, request, way] if wants_all else self._places()
        wanted = len(candidates) if wants_all else wish.count
        if wants_all and not wanted:
            return
        if len(mine) == wanted:
            yield picks
            return
        if sum(pick.claim == claim for pick in picks) + wanted - len(mine) > MOST:
            return
        window = range(len(mine), len(mine) + 1) if wants_all else range(start, len(candidates))
        for index in window:
            pick = Pick(claim, request, way, wish, candidates[index])
            if self._will_do(picks, pick):
                yield from self._met((*picks, pick), claim, request, way, wish, index + 1)

    def _will_do(self, picks: Picks, pick: Pick) -> bool:
        wish = pick.wish
        place = pick.place
        wants_all = wish.allocation_mode == ALL
        if self._is_in_use(picks, pick):
            return False
        if not wants_all and not (self._is_selected(wish, place) and self._has_capacity(picks, wish, place)):
            return False
        consuming = tuple(each for each in picks if not self._only_looks(each.wish))
        if not (self._only_looks(wish) or self._counters_suffice(consuming, place)):
            return False
        if not (self._is_tolerated(wish, place) and self._is_supported(wish, place)):
            return False
        for constraint in self.claims[pick.claim].spec.devices.constraints:
            if not self._is_kept(constraint, [each for each in (*picks, pick) if each.claim == pick.claim]):
                if wants_all:
                    raise FaultError
                return False
        return self._has_capacity(picks, wish, place)

    def _is_in_use(self, picks: Picks, pick: Pick) -> bool:
        if pick.place.device.allow_multiple_allocations:
            return not getattr(pick.wish, "admin_access", None) and pick.place.id in self._taken()
        same = [each for each in picks if each.place.id == pick.place.id]
        if getattr(pick.wish, "admin_access", None):
            return any(each.claim == pick.claim for each in same)
        if self.behaviours.dra_admin_access_leaves_device_free:
            same = [each for each in same if each.claim == pick.claim or not getattr(each.wish, "admin_access", None)]
        return bool(same) or pick.place.id in self._taken()

    def _only_looks(self, wish: ExactDeviceRequest | DeviceSubRequest) -> bool:
        return bool(getattr(wish, "admin_access", None)) and self.behaviours.dra_admin_access_consumes_nothing

    def _is_supported(self, wish: ExactDeviceRequest | DeviceSubRequest, place: DevicePosition) -> bool:
        is_whole = not (place.device.allow_multiple_allocations or getattr(wish, "admin_access", None))
        if (
            is_whole
            and self.behaviours.dra_shares_block_whole_device
            and place.id in {one for one, *_ in self._given()}
        ):
            return False
        if self.knows_skipped_operations and place.slice.spec.skip_node_operations:
            return "DRAOptionalNodeOperations" in self.node.status.declared_features
        return True

    def _given(self) -> Iterator[tuple[str, str | None, Mapping[str, str]]]:
        for claim in self.allocated:
            for result in claim.status.allocation.devices.results if claim.status.allocation else ():
                if not result.admin_access:
                    device = f"{result.driver}/{result.pool}/{result.device}"
                    yield device, result.share_id, result.consumed_capacity

    def _taken(self) -> set[str]:
        return {device for device, share, _ in self._given() if share is None}

    def _counters_suffice(self, picks: Picks, place: DevicePosition) -> bool:
        if not place.device.consumes_counters:
            return True
        given = {device for device, _, _ in self._given()}
        before = [pick.place for pick in picks if in_same_pool(pick.place, place)]
        charged: dict[str, Device] = {}
        exclusive = [each.device for each in (*before, place) if not each.device.allow_multiple_allocations]
        for each in (*before, place):
            if each.device.allow_multiple_allocations and each.id not in given:
                charged[each.id] = each.device
        if place.device.allow_multiple_allocations and place.id in {*given, *(each.id for each in before)}:
            return True
        held = [each.device for each in self._of_pool(place) if each.id in given]
        left = self._counters_of_pool(place)
        for device in (*exclusive, *charged.values(), *held):
            left.subtract(draws_of(device))
        return all(amount >= 0 for amount in left.values())

    def _slices_of_pool(self, place: DevicePosition) -> list[ResourceSlice]:
        spec = place.slice.spec
        pool = [each for each in self.slices if (each.spec.driver, each.spec.pool) == (spec.driver, spec.pool)]
        near = [each for each in pool if self._concerns(each)]
        return near if len(near) == spec.pool.resource_slice_count else pool

    def _of_pool(self, place: DevicePosition) -> Iterator[DevicePosition]:
        for each in self._slices_of_pool(place):
            yield from (DevicePosition(each, device) for device in each.spec.devices)

    def _counters_of_pool(self, place: DevicePosition) -> Counter[tuple[str, str]]:
        total: Counter[tuple[str, str]] = Counter()
        for each in self._slices_of_pool(place):
            for one in each.spec.shared_counters:
                total.update({(one.name, name): int(counter.value) for name, counter in one.counters.items()})
        return total

    def _is_tolerated(self, wish: ExactDeviceRequest | DeviceSubRequest, place: DevicePosition) -> bool:
        taints: list[Taint] = [*place.device.taints]
        for rule in self.rules:
            selector = rule.spec.device_selector
            if selector is not None and all(
                wanted in {None, actual}
                for wanted, actual in zip(
                    (selector.driver, selector.pool, selector.device), place.id.split("/"), strict=True
                )
            ):
                taints.append(rule.spec.taint)
        return all(
            any(tolerates(toleration, taint) for toleration in wish.tolerations)
            for taint in taints
            if taint.effect in {"NoSchedule", "NoExecute"}
        )

    def _is_kept(self, constraint: DeviceConstraint, picks: list[Pick]) -> bool:
        names = set(constraint.requests)
        concerned = [pick for pick in picks if not names or names & {pick.request, pick.full_name}]
        name = constraint.match_attribute or constraint.distinct_attribute or ""
        sets = [_values(pick.place, name, knows_lists=self.knows_lists) for pick in concerned]
        if not all(sets):
            return False
        if constraint.match_attribute:
            return not sets or bool(set.intersection(*sets))
        return not any(one & other for one, other in combinations(sets, 2))

    def _short[Value](self, place: DevicePosition, by_name: Mapping[str, Value]) -> dict[str, Value]:
        """The same capacities without the driver's domain in their names, if that makes no difference."""
        domain = f"{place.slice.spec.driver}/" if self.behaviours.dra_qualified_capacity_names else ""
        return {name.removeprefix(domain): value for name, value in by_name.items()}

    def _asked(self, wish: ExactDeviceRequest | DeviceSubRequest, place: DevicePosition) -> dict[str, str]:
        return self._short(place, wish.capacity.requests if wish.capacity else {})

    def _has_capacity(
        self, picks: Picks, wish: ExactDeviceRequest | DeviceSubRequest, place: DevicePosition, *, is_idle: bool = False
    ) -> bool:
        capacities = self._short(place, place.device.capacity)
        left = {name: parse_quantity(each.value) for name, each in capacities.items()}
        asked = self._asked(wish, place)
        if self._only_looks(wish):
            return all(name in left and parse_quantity(text) <= left[name] for name, text in asked.items())
        taken = consumption(asked, capacities)
        if taken is None:
            return False
        shares = {share: consumed for device, share, consumed in self._given() if device == place.id and share}
        for consumed in () if is_idle else shares.values():
            for name, text in self._short(place, consumed).items():
                if name in left:
                    left[name] -= parse_quantity(text)
        for each in picks:
            if (
                each.place.id == place.id
                and place.device.allow_multiple_allocations
                and not self._only_looks(each.wish)
            ):
                for name, amount in (consumption(self._asked(each.wish, place), capacities) or {}).items():
                    left[name] -= amount
        return all(taken[name] <= left[name] for name in taken)


def ways(request: object) -> list[tuple[str, ExactDeviceRequest | DeviceSubRequest]]:
    """The subrequests of a request, by name. An exact request has one, with an empty name."""
    alternatives = [(sub.name, sub) for sub in request.first_available]  # type: ignore[attr-defined]  # DeviceRequest
    return alternatives or [("", request.exactly)]  # type: ignore[attr-defined]  # the same


def in_same_pool(one: DevicePosition, other: DevicePosition) -> bool:
    return one.id.rpartition("/")[0] == other.id.rpartition("/")[0]


def draws_of(device: Device) -> Counter[tuple[str, str]]:
    drawn: Counter[tuple[str, str]] = Counter()
    for draw in device.consumes_counters:
        for name, counter in draw.counters.items():
            drawn[draw.counter_set, name] += int(counter.value)
    return drawn


def consumption(asked: Mapping[str, str], capacities: Mapping[str, DeviceCapacity]) -> dict[str, Fraction] | None:
    """The capacity that a subrequest consumes of a device; None if the device cannot provide it."""
    if any(name not in capacities for name in asked):
        return None
    taken: dict[str, Fraction] = {}
    for name, capacity in capacities.items():
        policy = capacity.request_policy
        if name not in asked:
            taken[name] = parse_quantity(policy.default if policy and policy.default else capacity.value)
            continue
        amount = parse_quantity(asked[name])
        if policy and policy.valid_range and policy.valid_range.min:
            least = parse_quantity(policy.valid_range.min)
            step = parse_quantity(policy.valid_range.step or "0")
            while step and least < amount:
                least += step
            amount = max(least, amount)
            if policy.valid_range.max and amount > parse_quantity(policy.valid_range.max):
                return None
        elif policy and policy.valid_values:
            fitting = [each for each in map(parse_quantity, policy.valid_values) if each >= amount]
            if not fitting:
                return None
            amount = fitting[0]
        taken[name] = amount
    return taken


def _values(place: DevicePosition, name: str, *, knows_lists: bool) -> set[tuple[type, object]]:
    own = name.removeprefix(place.slice.spec.driver + "/")
    found = place.device.attributes.get(name) or place.device.attributes.get(own) or DeviceAttribute()
    values: list[object] = [found.int_value, found.bool_value, found.string_value, found.version_value]
    if knows_lists:
        values += [*found.int_values, *found.bool_values, *found.string_values, *found.version_values]
    return {(type(value), value) for value in values if value is not None}
