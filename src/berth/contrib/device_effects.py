"""Caches what a pod would do to the free devices of a node, for DevicePacking.

The effect depends only on the pod's shape and the node's state, and both repeat. For example, 2000 equal pods of 1 GPU
fill equal nodes of 8 GPUs. These nodes go through nine states, so nine effects are calculated.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from berth.contrib.device_room import Floats, Indices
from berth.v1 import Shape

_SPARE_COLUMNS: Final = 64  # for the states through which equal pods take a few kinds of nodes
_MOST_SHAPES: Final = 96  # as many as the demand has
_MOST_BYTES: Final = 16 << 20  # a small part of what a plugin may keep

Keys = NDArray[np.int64]


class Effects(NamedTuple):
    """The devices of some node states, before and after one pod. Equivalent states share a column, the last axis.

    Attributes:
        usable: shape (shapes, columns); the thousandths of devices that each shape can use before the pod.
        smoothed: shape (shapes, 2, columns); the same before and after the pod, less a part that lacks CPU or memory.
        free: shape (2, columns); the free devices before and after the pod.
        column_of: the column of each state.
        cpu: for each state, the free CPU, or 0 if the node has no matching device, free or used.
    """

    usable: NDArray[np.int64]
    smoothed: Floats
    free: Floats
    column_of: Indices
    cpu: NDArray[np.int64]

    def of_states(self, states: Indices) -> Effects:
        return Effects(self.usable, self.smoothed, self.free, self.column_of.take(states), self.cpu.take(states))

    def followed_by(self, other: Effects) -> Effects:
        return Effects(
            np.concatenate([self.usable, other.usable], axis=-1),
            np.concatenate([self.smoothed, other.smoothed], axis=-1),
            np.concatenate([self.free, other.free], axis=-1),
            np.concatenate([self.column_of, other.column_of + self.num_columns]),
            np.concatenate([self.cpu, other.cpu]),
        )

    @property
    def num_columns(self) -> int:
        return int(self.free.shape[-1])

    @property
    def size_bytes(self) -> int:
        return sum(array.nbytes for array in self)


class _Known(NamedTuple):
    """The effects of one pod shape on the node states with the ascending *keys*."""

    keys: Keys
    effects: Effects
    most_columns: int


class EffectsCache:
    """The `Effects` of recent pod shapes, by the key of the node state."""

    def __init__(self) -> None:
        self._known: dict[Shape, _Known] = {}
        self._stored_bytes = 0

    def of(self, shape: Shape, keys: Keys, calculate: Callable[[Indices], Effects]) -> Effects:
        """Return the effects of *shape* on the states with these *keys*. The result may have further columns.

        *calculate* gets the positions in *keys* of the states that are not cached.
        """
        known = self._known.get(shape)
        # The caller weighs all columns, so those of past states must not pile up.
        if known is None or known.effects.num_columns > known.most_columns:
            effects = calculate(np.arange(len(keys)))
            self._store(shape, keys, effects, 2 * effects.num_columns + _SPARE_COLUMNS)
            return effects
        places = known.keys.searchsorted(keys)
        (missing,) = (known.keys.take(places, mode="clip") != keys).nonzero()
        effects = known.effects
        if len(missing):
            effects = effects.followed_by(calculate(missing))
            self._store(shape, np.concatenate([known.keys, keys.take(missing)]), effects, known.most_columns)
            places[missing] = len(known.keys) + np.arange(len(missing))
        return effects.of_states(places)

    def _store(self, shape: Shape, keys: Keys, effects: Effects, most_columns: int) -> None:
        if replaced := self._known.pop(shape, None):
            self._stored_bytes -= replaced.effects.size_bytes
        if len(self._known) >= _MOST_SHAPES or self._stored_bytes > _MOST_BYTES:
            self._known.clear()
            self._stored_bytes = 0
        self._stored_bytes += effects.size_bytes
        order = keys.argsort(kind="stable")  # fastest for keys that are almost sorted
        self._known[shape] = _Known(keys.take(order), effects.of_states(order), most_columns)
