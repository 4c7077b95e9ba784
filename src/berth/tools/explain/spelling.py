"""Recognizes misspelt names, label keys and label values, and finds the nearest existing name."""

import re
from collections.abc import Iterable
from difflib import SequenceMatcher, get_close_matches
from itertools import islice
from typing import Final

_SIMILAR: Final = 0.8  # "workers" for "worker" is above it, "highcpu" for "highmem" below
_SHORTEST_WORD: Final = 3  # shorter ones tell things apart, as in "pool-a" and "pool-b"
_RENAMED: Final = {"node-role.kubernetes.io/master": "node-role.kubernetes.io/control-plane"}
_MOST_READ: Final = 5000  # names; scheduling pauses during the comparison
_MOST_COMPARED: Final = 200  # names, letter by letter, which is much slower


def nearest_name(written: str, existing: Iterable[str]) -> str:
    """Return the existing name that the author of *written* has most probably meant, or "" if none is near.

    A near name is spelt almost alike, has the same words in another order, or differs by a suffix, such as a domain.
    "data-0" is not near "data-1", because a number tells equal things apart.
    """
    words = _words(written)
    others = {name: _words(name) for name in islice(existing, _MOST_READ) if name != written}
    equally_numbered = [name for name, other in others.items() if _numbers(other) == _numbers(words)][:_MOST_COMPARED]
    near = [name for name in equally_numbered if is_typo(written, name) or sorted(others[name]) == sorted(words)]
    near = near or [name for name, other in others.items() if _differ_by_suffix(words, other)][:_MOST_COMPARED]
    near = near or get_close_matches(written, equally_numbered, 1, _SIMILAR)
    return min(near, key=lambda name: (difference(written, name), name), default="")


def difference(one: str, other: str) -> float:
    """Return how much two strings differ, from 0 to 1. A typing error gives a small number."""
    return 1 - SequenceMatcher(None, one.lower(), other.lower()).ratio()


def is_typo(written: str, right: str) -> bool:
    """Return True if *written* looks like a misspelling of *right*.

    "disk-type" for "diskType" and "sdd" for "ssd" count, but "zone-1" for "zone-2" does not.
    """
    ones = _words(written)
    others = _words(right)
    if "".join(ones) == "".join(others):
        return written != right
    if _numbers(ones) != _numbers(others) or len(ones) != len(others):
        return False
    return all(one == other or _is_misspelt(one, other) for one, other in zip(ones, others, strict=True))


def is_key_typo(written: str, right: str) -> bool:
    """Return True if *written* is a misspelling of the key *right*, or has a wrong or outdated prefix."""
    has_same_name = written != right and written.rpartition("/")[2] == right.rpartition("/")[2]
    return has_same_name or _RENAMED.get(written) == right or is_typo(written, right)


def _words(name: str) -> list[str]:
    return re.findall(r"[a-z]+|[0-9]+", name.lower())


def _numbers(words: list[str]) -> list[str]:
    return list(filter(str.isdigit, words))


def _differ_by_suffix(ones: list[str], others: list[str]) -> bool:
    shorter, longer = sorted((ones, others), key=len)
    suffix = longer[len(shorter) :]
    return bool(shorter and suffix) and longer[: len(shorter)] == shorter and not suffix[0].isdigit()


def _is_misspelt(one: str, other: str) -> bool:
    if min(len(one), len(other)) < _SHORTEST_WORD or one[0] != other[0]:
        return False
    has_one_wrong_letter = len(one) == len(other) and sum(map(str.__ne__, one, other, strict=True)) == 1
    return has_one_wrong_letter or sorted(one) == sorted(other) or 1 - difference(one, other) >= _SIMILAR
