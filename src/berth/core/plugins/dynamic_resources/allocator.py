"""`Allocator`: finds the nodes on which claims can be allocated, and builds their allocations.

Results are cached for equal claims at two levels. Arrays by row answer for all nodes at once. Behind them, the result
of a search stays with its `NodePools`, which many nodes may share.

On 1.35 with DRAPartitionableDevices, upstream fails a request for ``All`` devices if another node has an incomplete
pool. Berth places the pod.

Source: k8s dynamic-resource-allocation/structured/internal/incubating/allocator_incubating.go, ``Allocate``.
"""

import logging
import math
from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from hashlib import sha256
from itertools import chain, count, islice
from typing import Any, Final
from uuid import UUID, uuid5
from weakref import WeakValueDictionary

import msgspec
import numpy as np
from msgspec.structs import replace
from numpy.typing import NDArray

from berth.api.affinity import NodeSelector, NodeSelectorTerm
from berth.api.allocation_conflicts import taken_devices
from berth.api.dra import (
    ALL,
    FROM_CLAIM,
    FROM_CLASS,
    MAX_SUBREQUESTS,
    AllocationResult,
    DeviceAllocationConfiguration,
    DeviceAllocationResult,
    DeviceClass,
    DeviceRequest,
    DeviceRequestAllocationResult,
    DeviceTaintRule,
    ResourceClaim,
    ResourceSlice,
)
from berth.api.node import Node
from berth.api.node_selectors import NAME_FIELD
from berth.api.selectors import IN, SelectorRequirement
from berth.core.cluster.columns import Amounts, Mask, Rows
from berth.core.cluster.stores.device_claims import DeviceClaims
from berth.core.cluster.stores.kinds import DEVICE_CLASS, DEVICE_TAINT_RULE, RESOURCE_CLAIM, RESOURCE_SLICE
from berth.core.cluster.stores.objects import Follow, Kind
from berth.core.framework.handle import Handle
from berth.core.plugins.dynamic_resources.allocated_state import AllocatedState
from berth.core.plugins.dynamic_resources.allocator_types import (
    AllocationError,
    AllocatorFeatures,
    ClaimRequests,
    InvalidPoolsError,
    RequestInfo,
)
from berth.core.plugins.dynamic_resources.cel import load_library
from berth.core.plugins.dynamic_resources.device_orders import last_first, slices_first
from berth.core.plugins.dynamic_resources.device_search import ChosenDevice, DeviceSearch, all_mode_fault, selects
from berth.core.plugins.dynamic_resources.slices import ANY_NODE, NodePools, SliceIndex

_LOG = logging.getLogger(__name__)

NO_DEVICES: Final = -1
INVALID_POOLS: Final = -2
UNKNOWN: Final = -3
_TIMED_OUT: Final = -4  # only in the results of pools; a row has `INVALID_POOLS` for it
REASON_INVALID_POOLS: Final = "invalid resource pools were encountered"

# Different claims, at each level; few templates are pending at once, and each costs an array by row.
_MAX_CACHED: Final = 16
_STEP_S: Final = 0.0005  # between two yields; far below the time of a cycle, and far above the cost of a yield
_FREE_STEPS: Final = 256  # a search this short never times out, even if the process stalls
_MAX_CACHED_WHAT_IFS: Final = 64  # for one node; a dry run has about one for each of its pods
_WHAT_IF_STEPS: Final = 5000  # a what-if cannot pause, so a longer search counts as failed
_SHARE_IDS: Final = UUID("6f2dd2f4-6d0e-4e4b-9d55-1a0c6f0b9a3e")
_encode = msgspec.json.Encoder(order="deterministic").encode


class TimeLimit(msgspec.Struct, frozen=True):
    """The time for the search on one node, without its pauses."""

    stopwatch: Callable[[], float]
    seconds: float


_NO_LIMIT: Final = TimeLimit(float, math.inf)


class RowResults:
    """The results of the search on each node, shared by all pods with equal claims.

    Attributes:
        scores: int32 by row: a result of `Allocator.evaluate`, or `UNKNOWN`.
        chosen: the last devices that were found, by row and claim. They are outdated if the row's score is negative.
    """

    def __init__(self, capacity: int) -> None:
        self.scores: NDArray[np.int32] = np.full(capacity, UNKNOWN, dtype=np.int32)
        self.chosen: dict[int, list[list[ChosenDevice]]] = {}


class Allocator:
    """Finds devices for claims, from indexes of slices and claims. Its searches raise `AllocationError`."""

    def __init__(self, handle: Handle) -> None:
        self.features = AllocatorFeatures.of(handle)
        self._cluster = handle.cluster
        self._table = handle.cluster.table
        self._objects = handle.cluster.objects
        self._slices = SliceIndex(self.features, partial(handle.cluster.objects.get, DEVICE_CLASS))
        self._allocated = AllocatedState(knows_shares=self.features.consumable_capacity)
        self._recent: dict[bytes, RowResults] = {}  # the least recently used first
        self._results = WeakValueDictionary[bytes, RowResults]()  # also those that only paused attempts hold
        self._layout = self._table.layout
        self._mark = self._table.mark()

    def kinds(self) -> Sequence[Kind[Any]]:
        kinds = (RESOURCE_CLAIM, RESOURCE_SLICE, DEVICE_CLASS)
        return (*kinds, DEVICE_TAINT_RULE) if self.features.taint_rules else kinds

    def follows(self) -> Sequence[Follow]:
        slices = Follow(self._cluster.ordered_slices, self._slice_changed)
        claims = Follow(self._cluster.device_claims.feed, self._claim_changed)
        hidden = Follow(self._cluster.device_claims.hidden, self._claim_changed)
        rules = Follow(DEVICE_TAINT_RULE, self._rule_changed)
        return (slices, claims, hidden, rules) if self.features.taint_rules else (slices, claims, hidden)

    def requests_of(self, claims: Sequence[ResourceClaim]) -> ClaimRequests:
        """Look up the requests and device classes of *claims*, once for all nodes of an attempt."""
        specs = [claim.spec.devices for claim in claims]
        requests = [[self.request_infos(each, index) for each in spec.requests] for index, spec in enumerate(specs)]
        key = sha256(_encode((self._objects.version(DEVICE_CLASS), specs))).digest()
        return ClaimRequests(tuple(claims), requests, key)

    def request_infos(self, request: DeviceRequest, claim: int = 0) -> list[RequestInfo]:
        """The subrequests of *request*, or else the request itself."""
        get = self._objects.get
        exact = request.exactly
        if exact is not None and not request.first_available:
            device_class = get(DEVICE_CLASS, exact.device_class_name)
            return [RequestInfo(claim, request.name, None, exact, device_class, exact.admin_access)]
        return [
            RequestInfo(claim, request.name, rank, each, get(DEVICE_CLASS, each.device_class_name))
            for rank, each in enumerate(request.first_available)
        ]

    def evaluate(self, wanted: ClaimRequests, rows: Rows, limit: TimeLimit = _NO_LIMIT) -> NDArray[np.int32]:
        """Return an int32 for each row: the score of the chosen subrequests, `NO_DEVICES` or `INVALID_POOLS`."""
        results = self.results_of(wanted)
        deque(self.search_rows(results, wanted, self.unknown(results, rows), limit), maxlen=0)
        return results.scores[rows]

    def results_of(self, wanted: ClaimRequests) -> RowResults:
        self._sync_nodes()
        results = self._recent.pop(wanted.key, None) or self._results.get(wanted.key)
        if results is None:
            results = self._results[wanted.key] = RowResults(len(self._table.live))
        if len(self._recent) >= _MAX_CACHED:
            del self._recent[next(iter(self._recent))]
        self._recent[wanted.key] = results
        return results

    def unknown(self, results: RowResults, rows: Rows) -> list[int]:
        """Return the *rows* that have no result yet."""
        self._sync_nodes()
        rows = rows[results.scores[rows] == UNKNOWN]
        unknown: list[int] = rows[self._table.live[rows]].tolist() if len(rows) else []
        return unknown

    def search_rows(
        self, results: RowResults, wanted: ClaimRequests, rows: Iterable[int], limit: TimeLimit
    ) -> Iterator[None]:
        """Search each of *rows* for devices, and store the outcome in *results*.

        Yields between short steps. If a node's devices change meanwhile, its search restarts.
        """
        table = self._table
        for index, row in enumerate(rows):
            if index:
                yield
            spent_s = 0.0
            while table.live[row]:
                pools = self._slices.pools_of(node := table.node(row))
                if (cached := self._cached(pools, wanted)) is None:
                    spent_s = yield from self._search(node, wanted, limit, spent_s)
                    continue
                _, score, chosen = cached
                results.scores[row] = INVALID_POOLS if score == _TIMED_OUT else score
                if score >= 0:
                    results.chosen[row] = chosen
                break

    def fits_after(self, row: int, released: Sequence[ResourceClaim], wanted: Sequence[ClaimRequests]) -> bool:
        """Return whether all *wanted* claims find devices on a node, in order, once others are *released*."""
        pools = self._slices.pools_of(self._table.node(row))
        uids = frozenset(each.metadata.uid for each in released)
        key = self._allocated.versions(pools.by_id), uids, *(each.key for each in wanted)
        if key not in pools.what_ifs:
            if len(pools.what_ifs) >= _MAX_CACHED_WHAT_IFS:
                pools.what_ifs.clear()
            allocations = filter(None, (each.status.allocation for each in released))
            with self._allocated.pretending([result for each in allocations for result in each.devices.results], -1):
                pools.what_ifs[key] = self._fit_sequentially(pools, wanted)
        return pools.what_ifs[key]

    def _fit_sequentially(self, pools: NodePools, wanted: Sequence[ClaimRequests]) -> bool:
        with ExitStack() as taken:
            for each in wanted:
                try:
                    chosen = self._short_search(pools, each)
                except AllocationError:
                    if each is wanted[-1]:
                        raise
                    continue  # another pod's invalid claim gets no devices, and its own attempt reports that
                if chosen is None:
                    return False
                for claim, devices in zip(each.claims, chosen, strict=True):
                    taken.enter_context(self._allocated.pretending(list(self._device_results(claim, devices)), 1))
        return True

    def _short_search(self, pools: NodePools, wanted: ClaimRequests) -> list[list[ChosenDevice]] | None:
        """Return the devices for each claim, if a search without a pause finds them."""
        search = DeviceSearch(wanted, self._slices, pools, self._allocated)
        deque(islice(search.run(), _WHAT_IF_STEPS), maxlen=0)
        return None if search.chosen is None else _by_claim(wanted, search.chosen, self.features)

    def foresee(
        self,
        row: int,
        lines: Iterable[Iterable[Sequence[ResourceClaim]]],
        unseen: Iterable[ResourceClaim],
        ours: Iterable[ResourceClaim],
    ) -> list[ResourceClaim]:
        """Predict the devices that kube-scheduler could allocate on a node, and return the claims with those devices.

        Args:
            row: the node's index in the node table.
            lines: groups of equivalent pods, each pod given as its claims.
            unseen: claims whose allocations kube-scheduler may not have seen, so their devices count as free.
            ours: claims that Berth has allocated. The search starts in their ResourceSlices.
        """
        first = {(result.driver, result.pool, result.device) for claim in ours for result in taken_devices(claim)}
        pools = slices_first(self._slices.pools_of(self._table.node(row)), first)
        results = (result for claim in unseen for result in taken_devices(claim))
        foreseen = []
        with ExitStack() as taken:
            here = [result for result in results if (result.driver, result.pool) in pools.by_id]
            taken.enter_context(self._allocated.pretending(here, -1))
            for line in lines:
                for claim in self._allocate_sequentially(pools, line):
                    taken.enter_context(self._allocated.pretending(taken_devices(claim), 1))
                    foreseen.append(claim)
        return foreseen

    def _allocate_sequentially(
        self, pools: NodePools, line: Iterable[Sequence[ResourceClaim]]
    ) -> Iterator[ResourceClaim]:
        """Yield the claims of equal pods with their devices, until a pod finds none."""
        for claims in line:
            try:
                chosen = self._short_search(pools, self.requests_of(claims))
            except AllocationError:  # the pod's own scheduler reports that
                return
            if chosen is None:
                return
            for claim, devices in zip(claims, chosen, strict=True):
                results = DeviceAllocationResult(results=tuple(self._device_results(claim, devices)))
                yield replace(claim, status=replace(claim.status, allocation=AllocationResult(devices=results)))

    def pool_fault(self, wanted: ClaimRequests, row: int) -> str:
        """Return the reason for a row whose result is `INVALID_POOLS`: invalid pools, or a search timeout."""
        pools = self._slices.pools_of(self._table.node(row))
        reason = _pool_fault(wanted, pools)
        cached = self._cached(pools, wanted)
        has_timed_out = cached[1] == _TIMED_OUT if cached else reason == REASON_INVALID_POOLS and not pools.has_invalid
        return self._report_timeout() if has_timed_out else reason

    def _report_timeout(self) -> str:
        """Count a search that took too long, and return its reason."""
        self._cluster.device_claims.num_timeouts += 1
        return "timed out trying to allocate devices"

    def allocate(self, node: Node, wanted: ClaimRequests, *, takes_last: bool = False) -> tuple[AllocationResult, ...]:
        """Return an allocation for each claim, or nothing if the claims do not fit on *node* together."""
        chosen = self._chosen(node, wanted)
        if not chosen:
            return ()
        if takes_last:
            with suppress(AllocationError):  # of a device that the usual order does not reach
                last = self._short_search(last_first(self._slices.pools_of(node)), wanted)
                if last and _score(chain(*last)) == _score(chain(*chosen)):
                    chosen = last
        is_compact = self.features.behaviours.dra_compact_config
        return tuple(
            AllocationResult(
                devices=DeviceAllocationResult(
                    results=tuple(self._device_results(claim, devices)),
                    config=tuple(_config(claim, requests, devices, is_compact=is_compact)),
                ),
                node_selector=_node_selector(_node_terms(claim, devices, self.features), node.metadata.name),
            )
            for claim, requests, devices in zip(wanted.claims, wanted.requests, chosen, strict=True)
        )

    def count_devices(self, device_class: DeviceClass, node: Node) -> tuple[int, int]:
        """The numbers of all and of allocated devices of a class, for resource scores. Both are 0 after an error.

        Source: k8s pkg/scheduler/framework/plugins/noderesources/resource_allocation.go.
        """
        selectors = device_class.spec.selectors
        owner = f"class {device_class.metadata.name}"
        devices = self._slices.devices_for_score(node)
        try:
            selected = [info.id for info in devices if selects(selectors, info, owner, detailed=True)]
        except AllocationError as error:
            _LOG.error("devices of node %s are not counted: %s", node.metadata.name, error)
            return 0, 0
        return len(selected), sum(each in self._allocated.exclusive for each in selected)

    def count_free(self, device_class: DeviceClass, row: int) -> int | None:
        """Count the unallocated devices of a class that a node sees. Return None if one of them is shareable."""
        selectors = device_class.spec.selectors
        owner = f"class {device_class.metadata.name}"
        free = [
            info
            for info in self._slices.pools_of(self._table.node(row)).devices
            if info.id not in self._allocated.exclusive and selects(selectors, info, owner, detailed=True)
        ]
        return None if any(info.is_shareable for info in free) else len(free)

    def _chosen(self, node: Node, wanted: ClaimRequests) -> list[list[ChosenDevice]]:
        """Return the devices for each claim on *node*. After Filter, this needs no search."""
        results = self.results_of(wanted)
        row = self._table.row_of(node.metadata.name)
        if row is not None and self._table.node(row) is node and results.scores[row] >= 0:
            return results.chosen[row]
        pools = self._slices.pools_of(node)
        while (cached := self._cached(pools, wanted)) is None:
            deque(self._search(node, wanted, _NO_LIMIT, 0.0), maxlen=0)
        _, score, chosen = cached
        if score == INVALID_POOLS:
            raise InvalidPoolsError(_pool_fault(wanted, pools))
        return chosen

    def _cached(self, pools: NodePools, wanted: ClaimRequests) -> tuple[object, int, list[list[ChosenDevice]]] | None:
        """Return the result of a search in *pools*, or None if there is no valid one.

        A result holds the versions of the pools, a result of `evaluate`, and the devices by claim.
        """
        cached = pools.searches.get(wanted.key)
        return cached if cached and cached[0] == self._allocated.versions(pools.by_id) else None

    def _search(
        self, node: Node, wanted: ClaimRequests, limit: TimeLimit, spent_s: float
    ) -> Generator[None, None, float]:
        """Search one node, and cache the result. Return *spent_s* plus the time of this search.

        If the devices change during a pause, the search ends without a result.
        """
        pools = self._slices.pools_of(node)
        stopwatch = limit.stopwatch
        versions = self._allocated.versions(pools.by_id)
        search = DeviceSearch(wanted, self._slices, pools, self._allocated)
        start_s = stopwatch()
        for steps, _ in enumerate(search.run(), start=_FREE_STEPS if spent_s else 0):
            if (step_s := stopwatch() - start_s) < _STEP_S:
                continue
            spent_s += step_s
            if spent_s > limit.seconds and steps >= _FREE_STEPS:
                if not self.features.behaviours.dra_timeout_rejects_one_node:
                    raise AllocationError(f"node {node.metadata.name}: {self._report_timeout()}")
                pools.searches[wanted.key] = versions, _TIMED_OUT, []
                return spent_s
            yield
            if self._slices.pools_of(node) is not pools or self._allocated.versions(pools.by_id) != versions:
                return spent_s
            start_s = stopwatch()
        if len(pools.searches) >= _MAX_CACHED:
            pools.searches.clear()
        chosen = search.chosen
        if chosen is not None:
            pools.searches[wanted.key] = versions, _score(chosen), _by_claim(wanted, chosen, self.features)
        else:
            pools.searches[wanted.key] = versions, INVALID_POOLS if search.is_pool_at_fault else NO_DEVICES, []
        return spent_s

    def _device_results(
        self, claim: ResourceClaim, devices: Iterable[ChosenDevice]
    ) -> Iterator[DeviceRequestAllocationResult]:
        waits = self.features.binding_conditions
        lists_tolerations = not self.features.behaviours.dra_early_device_taints
        skips = self.features.reads_skipped_operations
        shares = (f"{claim.metadata.uid}/{claim.metadata.resource_version}/{number}" for number in count())
        for chosen in devices:
            request = chosen.request
            info = chosen.info
            yield DeviceRequestAllocationResult(
                request=request.full_name,
                driver=info.id.driver,
                pool=info.id.pool,
                device=info.id.device,
                admin_access=request.admin_access or None,
                tolerations=request.spec.tolerations if lists_tolerations else (),
                binding_conditions=info.device.binding_conditions if waits else (),
                binding_failure_conditions=info.device.binding_failure_conditions if waits else (),
                share_id=None if chosen.share is None else str(uuid5(_SHARE_IDS, f"{next(shares)}/{info.id}")),
                consumed_capacity={name: amount.text for name, amount in (chosen.share or {}).items()},
                skip_node_operations=info.slice.spec.skip_node_operations if skips else (),
            )

    def _sync_nodes(self) -> None:
        """If nodes were added, deleted or relabelled, forget the results of all rows that have changed."""
        table = self._table
        if self._layout != table.layout:
            changed = table.changed_since(self._mark)
            for results in self._results.values():
                if more := len(table.live) - len(results.scores):
                    results.scores = np.pad(results.scores, (0, more), constant_values=UNKNOWN)
                results.scores[slice(None) if changed is None else changed] = UNKNOWN
        self._layout = table.layout
        self._mark = table.mark()

    def _slice_changed(self, old: ResourceSlice | None, new: ResourceSlice | None) -> None:
        self._invalidate(self._slices.slice_changed(old, new))
        load_library()

    def _rule_changed(self, old: DeviceTaintRule | None, new: DeviceTaintRule | None) -> None:
        self._slices.rule_changed(old, new)
        self._invalidate({ANY_NODE})

    def _claim_changed(self, old: ResourceClaim | None, new: ResourceClaim | None) -> None:
        for pool in self._allocated.change(old, new):
            if self._recent:
                self._invalidate(self._slices.nodes_of(pool))

    def _invalidate(self, nodes: set[str]) -> None:
        if not self._recent:
            return
        self._sync_nodes()
        rows = slice(None) if ANY_NODE in nodes else [row for row in map(self._table.row_of, nodes) if row is not None]
        for results in self._results.values():
            results.scores[rows] = UNKNOWN


def subrequest_score(rank: int) -> int:
    """Return 8 for the first subrequest, 7 for the second, and so on. Source: KEP-4816."""
    return max(MAX_SUBREQUESTS - rank, 0)


def _score(chosen: Iterable[ChosenDevice]) -> int:
    ranks = {each.request: each.request.rank for each in chosen if each.request.rank is not None}
    return sum(map(subrequest_score, ranks.values()))


def _pool_fault(wanted: ClaimRequests, pools: NodePools) -> str:
    for request in (each for claim in wanted.requests for subrequests in claim for each in subrequests):
        if request.spec.allocation_mode == ALL:
            for pool in pools.by_id.values():
                if pool.is_incomplete or pool.is_invalid:
                    return all_mode_fault(wanted, request, pool)
    return REASON_INVALID_POOLS


def _by_claim(
    wanted: ClaimRequests, chosen: Iterable[ChosenDevice], features: AllocatorFeatures
) -> list[list[ChosenDevice]]:
    by_claim: list[list[ChosenDevice]] = [[] for _ in wanted.claims]
    for each in chosen:
        by_claim[each.request.claim].append(each)
    for claim, devices in zip(wanted.claims, by_claim, strict=True):
        _node_terms(claim, devices, features)  # upstream reports its error in Filter already
    return by_claim


def _config(
    claim: ResourceClaim, requests: Sequence[Sequence[RequestInfo]], chosen: Sequence[ChosenDevice], *, is_compact: bool
) -> Iterator[DeviceAllocationConfiguration]:
    """Yield the configuration of an allocation: that of each class in use, then that of the claim."""

    def entry(source: str, names: Sequence[str], opaque: Any) -> DeviceAllocationConfiguration:
        listed = () if is_compact and len(names) == len(requests) else tuple(names)  # no names stand for all
        return DeviceAllocationConfiguration(source=source, requests=listed, opaque=opaque)

    by_name = {each.request.request: each.request for each in reversed(chosen)}
    used = [by_name.get(first.request, first) for first, *_ in requests]
    for class_name, device_class in {each.spec.device_class_name: each.device_class for each in used}.items():
        for config in device_class.spec.config if device_class else ():
            users = [each.full_name for each in used if each.spec.device_class_name == class_name]
            yield entry(FROM_CLASS, users, config.opaque)
    for own in claim.spec.devices.config:
        num_users = sum(each.request in own.requests or each.full_name in own.requests for each in used)
        copies = min(num_users, 1) if is_compact else num_users
        yield from [entry(FROM_CLAIM, own.requests, own.opaque)] * (copies if own.requests else 1)


def _node_terms(
    claim: ResourceClaim, chosen: Iterable[ChosenDevice], features: AllocatorFeatures
) -> list[NodeSelectorTerm] | None:
    """Return the terms that a node must match to use the devices, or None if a device is tied to one node."""
    found: list[NodeSelectorTerm] = []
    for each in chosen:
        device = each.info.device
        spec = each.info.slice.spec
        selection = device if spec.per_device_node_selection else spec
        if selection.node_name is not None or (device.binds_to_node and not features.is_basic):
            return None
        terms = selection.node_selector.node_selector_terms if selection.node_selector else ()
        if len(terms) > 1:
            fault = f"unsupported ResourceSlice.NodeSelector with {len(terms)} terms"
            raise AllocationError(f"create NodeSelector for claim {claim.metadata.name}: {fault}")
        found += terms
    return found


def _node_selector(terms: Sequence[NodeSelectorTerm] | None, node_name: str) -> NodeSelector | None:
    if terms is None:
        joined = NodeSelectorTerm(match_fields=(SelectorRequirement(key=NAME_FIELD, operator=IN, values=(node_name,)),))
    else:
        joined = NodeSelectorTerm(
            match_fields=_distinct(each for term in terms for each in term.match_fields),
            match_expressions=_distinct(each for term in terms for each in term.match_expressions),
        )
    return NodeSelector(node_selector_terms=(joined,)) if joined.match_fields or joined.match_expressions else None


def _distinct(requirements: Iterable[SelectorRequirement]) -> tuple[SelectorRequirement, ...]:
    first: dict[object, SelectorRequirement] = {}
    for each in requirements:
        first.setdefault((each.key, each.operator, frozenset(each.values)), each)
    return tuple(first.values())


def are_equal_and_unshared(by_member: Sequence[Sequence[ResourceClaim]], known: DeviceClaims) -> bool:
    """Return whether all members ask for the same devices, each through unallocated claims of its own."""
    specs = [each.spec for each in by_member[0]]
    claims = [each for own in by_member for each in own]
    return (
        0 < len(claims) == len({each.metadata.uid for each in claims})
        and not any(each.status.allocation or known.pending_allocation(each.metadata.uid) for each in claims)
        and all([each.spec for each in own] == specs for own in by_member)
    )


def count_slots(
    allocator: Allocator, wanted: ClaimRequests, rows: Rows, fits: Mask, num_members: int, *, counts_all: bool
) -> Amounts:
    """Return for each node row an upper bound on the gang members that can get devices there, as int64.

    *fits* marks the rows where one member fits. Unless *counts_all* is set, counting stops once all members may fit.
    The remaining marked rows then get *num_members*.
    """
    slots = np.where(fits, num_members, 0)
    least = int(np.count_nonzero(fits))
    exact = (each[0] for claim in wanted.requests for each in claim if len(each) == 1 and not each[0].admin_access)
    request = max(exact, key=lambda each: each.spec.count, default=None)
    if request is None or request.device_class is None:
        return slots
    for index in np.flatnonzero(fits).tolist():
        if least >= num_members and not counts_all:
            break
        if (free := allocator.count_free(request.device_class, rows.item(index))) is not None:
            slots[index] = free // max(1, request.spec.count)
        least += slots.item(index) - 1
    return slots
