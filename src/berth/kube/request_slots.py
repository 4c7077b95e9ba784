"""Shares the streams of an HTTP/2 connection among requests, so that slow ones crowd out nothing else.

An API server allows 100 streams on a connection. Some are set aside for lists, watches, the lease and probes, which
never wait. All other requests need a slot.

Whether a request is slow shows only after it has taken its slot. So no set of requests may take all slots. A set
gets another slot only while the number that it holds is below a factor times the number of free slots. Each binding is
in three sets: the bindings of its workload (a *group*, see `group_of`), of its namespace, and of the cluster. The other
requests form three such sets of their own.

For example, beside 20 watches there are 68 slots. The bindings of one Deployment may take 41, those of its namespace
49, and all bindings 59. The factors are higher for a group without a running request. So that group still gets a slot
beside dozens of slow groups, and the last two limits become 54 and 62.

Source: Choudhury and Hahne, Dynamic Queue Length Thresholds for Shared-Memory Packet Switches (1998).
"""

import asyncio
from collections import Counter, deque
from collections.abc import Callable
from typing import Final, NamedTuple

from berth.kube.in_flight_limits import group_of

STREAMS: Final = 100  # the default of kube-apiserver, and the least that RFC 9113 recommends
_SET_ASIDE: Final = 12  # streams besides one for each kind: for the lease, a probe, and the second pages of lists
_FEWEST_SLOTS: Final = 16  # with more than 72 kinds, libcurl opens another connection for the rest
_GROUP_FACTOR: Final = 1.5
_NAMESPACE_FACTOR: Final = 2.5
_CLUSTER_FACTOR: Final = 6.0
_FIRST_REQUEST_FACTOR: Final = 1.5


class _Sets(NamedTuple):
    """The names of the three sets that a request belongs to."""

    group: str
    in_namespace: str
    in_cluster: str


def _sets_of(path: str) -> _Sets:
    operation = "bindings" if path.endswith("/binding") else "others"
    namespace = path.partition("/namespaces/")[2].partition("/")[0]
    return _Sets(group_of(path), f"{operation} in {namespace}", operation)


class RequestSlots:
    """The slots of one connection. *kinds* returns the number of kinds that are being listed or watched."""

    def __init__(self, kinds: Callable[[], int]) -> None:
        self._kinds = kinds
        self._running = 0
        self._counts = Counter[str]()  # by set
        self._uncounted: list[str] = []  # paths of running requests, which enter `_counts` when slots are scarce
        self._waiting: dict[_Sets, deque[asyncio.Future[None]]] = {}  # the group that has waited longest is first

    def try_take(self, path: str) -> bool:
        """Take a slot if no set can have reached its share. `release` must follow."""
        if self._running >= _GROUP_FACTOR * self._free() or self._waiting:
            return False
        self._running += 1
        self._uncounted.append(path)
        return True

    async def take(self, path: str) -> None:
        """Wait for a slot, and take it. `release` must follow."""
        sets = _sets_of(path)
        waiter = asyncio.get_running_loop().create_future()
        self._waiting.setdefault(sets, deque()).append(waiter)
        self._admit()
        try:
            await waiter
        except asyncio.CancelledError:
            if not waiter.cancelled():
                self.release(path)
            raise

    def release(self, path: str) -> None:
        self._running -= 1
        if path in self._uncounted:
            self._uncounted.remove(path)
        else:
            for name in _sets_of(path):
                self._counts[name] -= 1
                if not self._counts[name]:
                    del self._counts[name]
        if self._waiting:
            self._admit()

    def _free(self) -> int:
        return max(_FEWEST_SLOTS, STREAMS - _SET_ASIDE - self._kinds()) - self._running

    def _admit(self) -> None:
        """Give slots to waiting requests, one group after the other."""
        while self._uncounted:
            self._count(_sets_of(self._uncounted.pop()))
        while (sets := self._next_in_turn()) is not None:
            waiters = self._waiting.pop(sets)
            waiter = waiters.popleft()
            if waiters:
                self._waiting[sets] = waiters
            if not waiter.cancelled():
                waiter.set_result(None)
                self._running += 1
                self._count(sets)

    def _next_in_turn(self) -> _Sets | None:
        counts = self._counts
        free_slots = self._free()
        for sets in self._waiting:
            free = free_slots if sets.group in counts else _FIRST_REQUEST_FACTOR * free_slots
            if (
                counts.get(sets.in_cluster, 0) < _CLUSTER_FACTOR * free
                and counts.get(sets.in_namespace, 0) < _NAMESPACE_FACTOR * free
                and counts.get(sets.group, 0) < _GROUP_FACTOR * free
            ):
                return sets
        return None

    def _count(self, sets: _Sets) -> None:
        for name in sets:
            self._counts[name] += 1
