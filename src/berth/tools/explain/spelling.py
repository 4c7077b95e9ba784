"""Recognizes misspelt names, label keys and label values."""

import re
from difflib import SequenceMatcher
from typing import Final

_SIMILAR: Final = 0.8  # "workers" for "worker" is above it, "highcpu" for "highmem" below
_SHORTEST_WORD: Final = 3  # shorter ones tell things apart, as in "pool-a" and "pool-b"
_RENAMED: Final = {"node-role.kubernetes.io/master": "node-role.kubernetes.io/control-plane"}


def difference(one: str, other: str) -> float:
    """Return how much two strings differ, from 0 to 1. A typing error gives a small number."""
    return 1 - SequenceMatcher(None, one.lower(), other.lower()).ratio()


def is_typo(written: str, right: str) -> bool:
    """Return True if *written* looks like a misspelling of *right*.

    "disk-type" for "diskType" and "sdd" for "ssd" count, but "zone-1" for "zone-2" does not.
    """
    ones, others = (re.findall(r"[a-z]+|[0-9]+", each.lower()) for each in (written, right))
    if "".join(ones) == "".join(others):
        return written != right
    if [*filter(str.isdigit, ones)] != [*filter(str.isdigit, others)]:
        return False
    if len(ones) != len(others):
        return False
    return all(one == other or _is_misspelt(one, other) for one, other in zip(ones, others, strict=True))


def _is_misspelt(one: str, other: str) -> bool:
    if min(len(one), len(other)) < _SHORTEST_WORD or one[0] != other[0]:
        return False
    has_one_wrong_letter = len(one) == len(other) and sum(map(str.__ne__, one, other, strict=True)) == 1
    return has_one_wrong_letter or sorted(one) == sorted(other) or 1 - difference(one, other) >= _SIMILAR


def is_key_typo(written: str, right: str) -> bool:
    """Return True if *written* is a misspelling of the key *right*, or has a wrong or outdated prefix."""
    has_same_name = written != right and written.rpartition("/")[2] == right.rpartition("/")[2]
    return has_same_name or _RENAMED.get(written) == right or is_typo(written, right)
