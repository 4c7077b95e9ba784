"""`KeyedHeap`: a priority queue whose items can be looked up, replaced and removed by key.

Removal only marks an item as dead. Dead items are dropped when they reach the top, or when they outnumber the others.
So an operation costs O(log n) on average. Items of equal order leave in the order of their arrival.

Source: k8s pkg/scheduler/backend/heap/heap.go.
"""

from collections.abc import Callable, Hashable, Iterator
from heapq import heapify, heappop, heappush
from typing import Any, Final

import msgspec

_MIN_DEAD: Final = 32  # fewer dead items than this are never worth a clean-up


class _Slot[K: Hashable, V](msgspec.Struct):
    key: K
    item: V
    order: Any
    alive: bool = True


class KeyedHeap[K: Hashable, V]:
    """A heap of items with unique keys. The item with the least order leaves first."""

    __slots__ = ("_arrivals", "_heap", "_slots")

    def __init__(self) -> None:
        self._slots: dict[K, _Slot[K, V]] = {}
        self._heap: list[tuple[Any, int, _Slot[K, V]]] = []
        self._arrivals = 0

    def __len__(self) -> int:
        return len(self._slots)

    def __contains__(self, key: object) -> bool:
        return key in self._slots

    def __iter__(self) -> Iterator[V]:
        """The items, in no particular order."""
        return (slot.item for slot in self._slots.values())

    def get(self, key: K) -> V | None:
        slot = self._slots.get(key)
        return slot.item if slot is not None else None

    def put(self, key: K, item: V, order: Any) -> None:
        """Add *item* with the sort key *order*, replacing any item that is stored under *key*.

        If the sort key is unchanged, the replacement keeps the old item's position among equal items.
        """
        slot = self._slots.get(key)
        if slot is not None:
            if slot.order == order:
                slot.item = item
                return
            slot.alive = False
        slot = self._slots[key] = _Slot(key, item, order)
        self._arrivals += 1
        heappush(self._heap, (order, self._arrivals, slot))
        self._clean_up()

    def reorder(self, order_of: Callable[[V], Any]) -> None:
        """Re-sort all items by the keys that *order_of* returns, which need not be comparable with the old keys."""
        self._heap = [(order_of(slot.item), arrival, slot) for _, arrival, slot in self._heap if slot.alive]
        for order, _, slot in self._heap:
            slot.order = order
        heapify(self._heap)

    def remove(self, key: K) -> V | None:
        slot = self._slots.pop(key, None)
        if slot is None:
            return None
        slot.alive = False
        self._clean_up()
        return slot.item

    def peek(self) -> V | None:
        self._drop_dead_head()
        return self._heap[0][2].item if self._heap else None

    def pop(self) -> V | None:
        self._drop_dead_head()
        if not self._heap:
            return None
        slot = heappop(self._heap)[2]
        del self._slots[slot.key]
        return slot.item

    def _drop_dead_head(self) -> None:
        while self._heap and not self._heap[0][2].alive:
            heappop(self._heap)

    def _clean_up(self) -> None:
        dead = len(self._heap) - len(self._slots)
        if dead > max(_MIN_DEAD, len(self._slots)):
            self._heap = [entry for entry in self._heap if entry[2].alive]
            heapify(self._heap)
