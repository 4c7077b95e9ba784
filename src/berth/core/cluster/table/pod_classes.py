"""Equivalence classes of pods. A rule is evaluated once per class, not once per pod."""

from array import array
from collections.abc import Callable, Hashable, Sequence
from itertools import compress
from operator import attrgetter
from typing import Final

import numpy as np

from berth.api.pod import Pod
from berth.core.cluster.columns import Indices
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import LazySamples

_NO_POD: Final = PodInfo(Pod())


class PodClasses:
    """Groups pods into numbered equivalence classes, so that a plugin can evaluate one pod for its whole class.

    Pods are in the same class if *key_of* returns the same key, as it does by default for identical replicas.

    A class is dropped with its last pod, so that its sample pod does not leak memory. Its number is then reused.

    Attributes:
        samples: the first pod of each class, by number, even if it is gone; an empty pod for unused numbers.
    """

    def __init__(self, key_of: Callable[[PodInfo], Hashable] = attrgetter("class_key")) -> None:
        self._key_of = key_of
        self.samples: list[PodInfo] = []
        self._numbers: dict[Hashable, int] = {}
        self._sizes: list[int] = []  # number of pods of each class
        self._free: list[int] = []

    def __len__(self) -> int:
        return len(self._numbers)

    def number(self, pod: PodInfo) -> int:
        """Add *pod* to its class, and return the number of the class. Call `release` when the pod is gone.

        Raises:
            QuantityError: a resource request is malformed.
        """
        number = self._numbers.get(key := self._key_of(pod))
        if number is None:
            number = self._numbers[key] = self._new_number()
            self._begin(number, pod)
        self._sizes[number] += 1
        return number

    def release(self, number: int) -> None:
        """Remove one pod from the equivalence class *number*, and drop the class if that was its last pod."""
        self._sizes[number] -= 1
        if not self._sizes[number]:
            self._end(number)

    def compact(self, numbers: Indices, *, lazy: bool = False) -> tuple[Indices, Sequence[PodInfo]]:
        """Renumber the pod equivalence classes in *numbers* without gaps: 7, 2, 7 becomes 1, 0, 1.

        Return the new numbers, and one sample pod per class. If *lazy*, the samples are valid only until a class is
        released.
        """
        if not len(numbers):
            return numbers, []
        used = np.zeros(len(self.samples), dtype=np.bool_)
        used[numbers] = True
        samples = compress(self.samples, used.tobytes())
        count = int(np.count_nonzero(used))
        renumbered = numbers if count == len(used) else (np.cumsum(used) - 1)[numbers]
        return renumbered, LazySamples(count, lambda: samples) if lazy else list(samples)

    def _begin(self, number: int, pod: PodInfo) -> None:
        self.samples[number] = pod

    def _end(self, number: int) -> None:
        del self._numbers[self._key_of(self.samples[number])]
        self.samples[number] = _NO_POD
        self._free.append(number)

    def _new_number(self) -> int:
        if self._free:
            return self._free.pop()
        self.samples.append(_NO_POD)
        self._sizes.append(0)
        return len(self.samples) - 1


class PodClassesInFamilies(PodClasses):
    """Equivalence classes of pods, grouped into coarser *families* that ignore PVCs and index labels.

    Each pod of a StatefulSet is in a class of its own. Most plugins treat these pods alike, and can evaluate their
    family once.
    """

    def __init__(self) -> None:
        super().__init__()
        self._families = PodClasses(PodInfo.family_key)
        self._family_of = array("q")

    def families(self, numbers: Indices) -> tuple[Indices, Sequence[PodInfo]] | None:
        """Merge the pod equivalence classes in *numbers* into families that ignore PVCs and pod index labels.

        Return the family index of each class, and one sample pod per family. Return None if no classes can be merged.
        """
        if len(self._families) == len(self):
            return None
        return self._families.compact(np.frombuffer(self._family_of, dtype=np.int64)[numbers])

    def _begin(self, number: int, pod: PodInfo) -> None:
        super()._begin(number, pod)
        if number == len(self._family_of):
            self._family_of.append(0)
        self._family_of[number] = self._families.number(pod)

    def _end(self, number: int) -> None:
        super()._end(number)
        self._families.release(self._family_of[number])
