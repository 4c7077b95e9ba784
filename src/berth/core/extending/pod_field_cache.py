"""`ByReads`: a cache that shares a plugin's result among pods that agree in the fields that the plugin has read.

For example, if a filter reads only the label ``team``, 1000 pods of 3 teams need 3 entries. Berth records the fields as
they are read, because a list that the plugin declares could miss one.
"""

from collections import Counter, OrderedDict
from collections.abc import Iterable
from hashlib import blake2b
from typing import Any

import msgspec

from berth.core.cluster.pods import PodInfo

FieldPath = tuple[str, ...]
"""Attributes and keys that lead from a `PodInfo` to a value."""

_Key = tuple[tuple[FieldPath, ...], bytes]
_encode = msgspec.msgpack.Encoder().encode


class ByReads[T]:
    """A cache whose keys are the fields of a pod that a plugin has read.

    Beyond *most* entries, the least recently used one is evicted. Values must be hashable and distinct.
    """

    def __init__(self, most: int) -> None:
        self._most = most
        self._keys: OrderedDict[T, _Key] = OrderedDict()
        self._values: dict[_Key, T] = {}
        self._paths: Counter[tuple[FieldPath, ...]] = Counter()

    def values(self) -> Iterable[T]:
        return self._keys

    def find(self, pod: PodInfo) -> T | None:
        for paths in self._paths:
            value = self._values.get(_key(pod, paths))
            if value is not None:
                self._keys.move_to_end(value)
                return value
        return None

    def put(self, value: T, pod: PodInfo, reads: set[FieldPath]) -> None:
        """Store *value* for the pods that equal *pod* in the fields *reads*.

        If the value is stored already, these fields are added to those that it depends on.
        """
        known = self._keys.get(value)
        if known and reads.issubset(known[0]):
            return
        key = _key(pod, tuple(sorted(reads.union(known[0] if known else ()))))
        self.drop(value)
        self.drop(self._values.get(key, value))
        self._keys[value] = key
        self._values[key] = value
        self._paths[key[0]] += 1
        if len(self._keys) > self._most:
            self.drop(next(iter(self._keys)))

    def drop(self, value: T) -> None:
        if key := self._keys.pop(value, None):
            del self._values[key]
            self._paths[key[0]] -= 1
            if not self._paths[key[0]]:
                del self._paths[key[0]]


def digest_of(pod: PodInfo, reads: set[FieldPath]) -> bytes:
    """Return a key that is equal for pods that are equal in some fields."""
    return _key(pod, tuple(sorted(reads)))[1] if reads else b""


def _key(pod: PodInfo, paths: tuple[FieldPath, ...]) -> _Key:
    """Return a digest of the pod's values at some fields. The values themselves may be huge."""
    return paths, blake2b(_encode([_value(pod, path) for path in paths]), digest_size=16).digest()


def _value(value: Any, path: FieldPath) -> Any:
    for step in path:
        value = value.get(step) if isinstance(value, dict) else getattr(value, step)
    return value
