"""Finds pods by a part of their names."""

from collections.abc import Iterable
from heapq import nsmallest
from typing import Final

_MAX_MATCHES: Final = 12  # as many as fit below the search field


def best_matches(text: str, keys: Iterable[str]) -> list[str]:
    """Return up to 12 pod *keys* that contain *text*: first the pods with exactly that name, then the shortest keys."""
    exact = f"/{text}"
    matches = (key for key in keys if text in key)
    return nsmallest(_MAX_MATCHES, matches, key=lambda key: (not key.endswith(exact), len(key)))
