"""`bounded_cache`: caches the results of a function of API objects, because the pods of a workload have equal ones.

Results for arguments above a kilobyte are not cached, so that large objects of users cannot fill the memory.
"""

from collections.abc import Callable
from functools import lru_cache, wraps
from typing import Any, Final, TypeVarTuple

import msgspec

A = TypeVarTuple("A")

_MOST_RESULTS: Final = 4096  # more workloads than wait at a time; with the next limit, the keys take a few megabytes
_LARGEST_BYTES: Final = 1024  # of the arguments in MessagePack; ordinary terms and selectors are far smaller
_encode = msgspec.msgpack.Encoder().encode


class _TooLargeToCache(Exception):  # noqa: N818 - not an error: `lru_cache` does not cache a call that raises
    """An exception that holds a result. It is raised so that `lru_cache` does not keep the result."""

    def __init__(self, result: Any) -> None:
        super().__init__()
        self.result = result


def bounded_cache[*A, R](function: Callable[[*A], R]) -> Callable[[*A], R]:
    """Cache the latest results of *function* for small arguments, which must be hashable."""

    @lru_cache(maxsize=_MOST_RESULTS)
    def cached(*args: Any) -> R:
        result = function(*args)
        if len(_encode(args)) > _LARGEST_BYTES:
            raise _TooLargeToCache(result)
        return result

    @wraps(function)
    def result(*args: *A) -> R:
        try:
            return cached(*args)
        except _TooLargeToCache as large:
            found: R = large.result
            return found

    return result
