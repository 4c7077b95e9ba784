"""Finds the smallest sizes at which a combination of candidate remedies makes a pod fit, by bisection.

Example: a pod requests 2 CPUs, and the emptiest node has 1750m free. The candidate "request less" has the sizes 1 to
1999, in milli-cores. Size 1999 helps, so bisection narrows it down: 249 fails and 250 helps. So 250 is the threshold.

Two candidates can have several thresholds: "request 250m less and add one node", or "request 100m less and add two".
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator
from functools import reduce

from berth.tools.remedies.verification import Outcome

Sizes = tuple[int, ...]
SizedAttempt = Callable[[Sizes], Outcome]


def _with_size(sizes: Sizes, index: int, size: int) -> Sizes:
    return (*sizes[:index], size, *sizes[index + 1 :])


def thresholds(most: Sizes, attempt: SizedAttempt) -> Iterator[Sizes]:
    """Yield the smallest sizes at which a combination of candidate remedies makes the pending pod fit.

    A result has one size for each candidate, such as (250, 1) for "request 250m less and add one node". *most* has the
    upper bounds, and *attempt* simulates the given sizes. Sizes are minimal if one step less makes the pod
    unschedulable, or changes which pods are evicted.
    """
    while max(most) > 1 and attempt(most).may_need_less:
        most = tuple(-(-size // 2) for size in most)
    *others, last = [index for index, size in enumerate(most) if size > 1] or [0]
    while min(most) > 0 and attempt(most).node:
        needed = 0
        for sizes in _steps(most, last, attempt):
            least = sizes
            for index in others:
                least = _lowered(least, index, attempt)
            needed = max(needed, least[others[0]]) if others else 0
            yield least
        if not others:
            return
        most = _with_size(most, others[0], needed - 1)


def least_sizes(most: Sizes, is_enough: Callable[[Sizes], bool], guess: Sizes | None = None) -> Sizes:
    """Return the smallest sizes of a remedy's changes for which *is_enough* holds, by bisecting one after the other.

    A size is the extent of a change, such as the number of added nodes. The starting sizes *most* must be enough. A
    right *guess* replaces the bisection of a size with two calls of *is_enough*.
    """

    def least(sizes: Sizes, index: int) -> Sizes:
        def is_enough_at(size: int) -> bool:
            return is_enough(_with_size(sizes, index, size))

        lowest = 1
        highest = sizes[index]
        likely_sizes = (guess[index], guess[index] - 1) if guess else ()
        for size in likely_sizes:
            if lowest <= size < highest:
                lowest, highest = (lowest, size) if is_enough_at(size) else (size + 1, highest)
        return _with_size(sizes, index, bisect_left(range(highest), True, lowest, key=is_enough_at))

    return reduce(least, range(len(most)), most)


def _steps(most: Sizes, index: int, attempt: SizedAttempt) -> Iterator[Sizes]:
    """Yield the sizes at which the pod fits, varying the candidate remedy at *index*. The others stay at *most*.

    A size is the extent of a change, such as the number of added nodes. The first result is the smallest size that
    helps. If the pod must preempt there, each larger size that changes the victims follows, until one needs no victim.
    """

    def differs(other: int) -> bool:
        return attempt(_with_size(most, index, other)).key != outcome.key

    size = 1
    while size <= most[index]:
        outcome = attempt(_with_size(most, index, size))
        if outcome.node:
            yield _with_size(most, index, size)
            if not outcome.displaced or not differs(most[index]):
                return
        size = bisect_left(range(most[index] + 1), True, size + 1, key=differs)


def _lowered(sizes: Sizes, index: int, attempt: SizedAttempt) -> Sizes:
    def is_same(size: int) -> bool:
        return attempt(_with_size(sizes, index, size)).key == attempt(sizes).key

    return _with_size(sizes, index, bisect_left(range(sizes[index]), True, 1, key=is_same))
