"""Array types, and dictionary-encoded columns: a small integer per node, and a list of the distinct values.

Thousands of nodes have only a few distinct zones and sets of taints. So a rule is evaluated once per distinct value.
"""

from collections.abc import Callable, Hashable, Iterable
from typing import Final, Self

import msgspec
import numpy as np
from numpy.typing import NDArray

from berth.api.number_parsing import parse_int64

Rows = NDArray[np.intp]  # shape (n,): indices of rows of the node table
Indices = NDArray[np.intp]  # shape (n,): indices into any other array
Codes = NDArray[np.int32]
Mask = NDArray[np.bool_]
Amounts = NDArray[np.int64]

ABSENT: Final = 0  # the code of rows without a value, such as nodes that lack a label
_SLACK: Final = 1024  # unused values that may pile up, so that small clusters seldom renumber their codes


def distinct[T: np.generic](values: NDArray[T]) -> NDArray[T]:
    """Return the distinct values of an array, ascending.

    The counts are requested only because `np.unique` otherwise imports `numpy.ma`, which costs 60 ms and 10 MiB.
    """
    found: NDArray[T] = np.unique(values, return_counts=True)[0]
    return found


class CodedColumn[V: Hashable]:
    """One attribute of all nodes, such as the zone, stored as a dictionary-encoded array.

    Each node holds a code, which is an index into the list of distinct values.

    Attributes:
        codes: int32, shape (capacity,); index into ``values``. Rows without a node hold code 0.
        values: the distinct values; the first one stands for `ABSENT`.
        version: grows with each change of ``codes``.
    """

    def __init__(self, absent: V, capacity: int) -> None:
        self.codes: Codes = np.zeros(capacity, dtype=np.int32)
        self.values: list[V] = [absent]
        self.version = 0
        self._code_of: dict[V, int] = {absent: 0}
        self._integers: tuple[int, Mask, Amounts] | None = None  # the version, and the result of `integers`
        self._indices: tuple[int, Rows, Indices, Amounts] | None = (
            None  # the version, argument and result of `indices_of`
        )

    def set(self, row: int, value: V) -> bool:
        """Set the value of the node at index *row* of the node table. Return True if the value changed."""
        code = self._code_of.get(value)
        if code is None:
            code = len(self.values)
            self.values.append(value)
            self._code_of[value] = code
        changed = bool(self.codes[row] != code)
        if changed:
            self.codes[row] = code
            self.version += 1
        if len(self.values) > 2 * len(self.codes) + _SLACK:
            self._drop_unused()
        return changed

    def fill(self, rows: Rows, values: Iterable[V]) -> None:
        """Initialize an empty column with one value for each of the node *rows*."""
        code_of = self._code_of
        codes = [code_of.setdefault(value, len(code_of)) for value in values]
        self.codes[rows] = codes
        self.values = list(code_of)
        self.version += 1

    def get(self, row: int) -> V:
        return self.values[int(self.codes[row])]

    def codes_of(self, rows: Rows) -> Codes:
        """Return, for each of the node *rows*, the index of its value in `values`."""
        return self.codes.take(rows)  # at thousands of rows twice as fast as an index

    def indices_of(self, rows: Rows) -> tuple[Indices, Amounts]:
        """Return the index in `values` for each of the node *rows*, and how many of these nodes have each value.

        For example, three nodes with the value indices 1, 2 and 1 give `([1, 2, 1], [0, 2, 1])`. The indices have
        NumPy's fastest index type, `intp`.

        The last result is cached by the identity of *rows*, because identical pods usually pass the same array. Do not
        modify *rows* or the result.
        """
        last = self._indices
        if last is None or last[0] != self.version or last[1] is not rows:
            codes = self.codes_of(rows).astype(np.intp)
            last = self._indices = self.version, rows, codes, np.bincount(codes, minlength=len(self.values))
        return last[2:]

    def code_of(self, value: V) -> int | None:
        """Return the index of *value* in the list of distinct values, or None if it is not in the list."""
        return self._code_of.get(value)

    def grow(self, capacity: int) -> None:
        self.codes = grown(self.codes, capacity)
        self.version += 1

    def mask(self, predicate: Callable[[V], bool], rows: Rows) -> Mask:
        """Return `predicate(value)` for each of the node *rows*.

        The predicate runs once per distinct value or once per row, whichever needs fewer calls.
        """
        if len(rows) < len(self.values):
            return np.fromiter(
                (predicate(self.values[c]) for c in self.codes_of(rows)), dtype=np.bool_, count=len(rows)
            )
        by_value = np.fromiter(map(predicate, self.values), dtype=np.bool_, count=len(self.values))
        return by_value.take(self.codes_of(rows))

    def numbers(self, function: Callable[[V], int], rows: Rows) -> Amounts:
        """Return `function(value)` for each of the node *rows*, as int64.

        The function runs once per distinct value or once per row, whichever needs fewer calls.
        """
        if len(rows) < len(self.values):
            found = (function(self.values[code]) for code in self.codes_of(rows))
            return np.fromiter(found, dtype=np.int64, count=len(rows))
        by_value = np.fromiter(map(function, self.values), dtype=np.int64, count=len(self.values))
        return by_value.take(self.codes_of(rows))

    def integers(self) -> tuple[Mask, Amounts]:
        """Parse each node's value as an integer, for numeric comparisons of labels.

        Return two arrays with one entry per row of the node table: whether the value is an integer, and that integer or
        0.
        """
        if self._integers is None or self._integers[0] != self.version:
            parsed = [parse_int64(value) if isinstance(value, str) else None for value in self.values]
            is_integer = np.array([each is not None for each in parsed], dtype=np.bool_)
            integers = np.array([each or 0 for each in parsed], dtype=np.int64)
            self._integers = self.version, is_integer.take(self.codes), integers.take(self.codes)
        return self._integers[1:]

    def _drop_unused(self) -> None:
        used, codes = np.unique(np.append(self.codes, [ABSENT]), return_inverse=True)
        self.values = [self.values[code] for code in used]
        self._code_of = {value: code for code, value in enumerate(self.values)}
        self.codes = codes[:-1].astype(np.int32)
        self.version += 1


def is_prefix(rows: Rows) -> bool:
    """Return True if the sorted node indices *rows* are exactly 0, 1, 2 and so on, and not empty.

    The caller can then read an array with a slice, which is faster than indexing it with *rows*.
    """
    return len(rows) > 0 and rows.item(-1) == len(rows) - 1


def read_only[T: np.generic](array: NDArray[T]) -> NDArray[T]:
    """A read-only view of *array*. Later changes of *array* show in the view."""
    view = array.view()
    view.flags.writeable = False
    return view


def grown[T: np.generic](array: NDArray[T], capacity: int) -> NDArray[T]:
    """A copy of *array* with its last axis lengthened to *capacity*, zeros at the end."""
    wider = np.zeros((*array.shape[:-1], capacity), dtype=array.dtype)
    wider[..., : array.shape[-1]] = array
    return wider


class RowSet(msgspec.Struct, frozen=True):
    """An immutable set of node indices, stored as bits so that every pending pod can keep thousands of them."""

    bits: bytes

    @classmethod
    def of(cls, rows: Rows) -> Self:
        mask = np.zeros(rows.max(initial=-1) + 1, dtype=np.bool_)
        mask[rows] = True
        return cls(np.packbits(mask, bitorder="little").tobytes())

    def __contains__(self, row: int | None) -> bool:
        return row is not None and row >> 3 < len(self.bits) and bool(self.bits[row >> 3] >> (row & 7) & 1)
