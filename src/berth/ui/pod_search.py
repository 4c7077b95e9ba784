"""Finds pods by a part of their names."""

from collections.abc import Iterable
from heapq import nsmallest
from typing import Final

_MOST_MATCHES: Final = 12


def best_matches(text: str, keys: Iterable[str]) -> list[str]:
    """The shortest keys come first, so that ``web-1`` is not hidden by ``web-10`` and its like."""
    return nsmallest(_MOST_MATCHES, (key for key in keys if text in key), key=len)
