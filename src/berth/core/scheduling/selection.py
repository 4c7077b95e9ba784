"""Selects one of the nodes with the highest score.

Upstream breaks ties at random. Here they depend only on the seed, the pod and the attempt, so that a decision can be
repeated.
"""

import zlib
from typing import Final

from berth.core.cluster.columns import Indices, Rows
from berth.core.framework.interface import Totals

_MASK: Final = (1 << 64) - 1


def select(rows: Rows, totals: Totals, seed: int, uid: str, attempt: int) -> tuple[int, Indices]:
    """Pick one of the *rows* with the highest total.

    Returns that row, and the indices of all rows that tie. *rows* must not be empty.
    """
    best = (totals == totals[totals.argmax()]).nonzero()[0]
    drawn = draw(seed, uid, attempt) % len(best) if len(best) > 1 else 0
    return rows.item(best.item(drawn)), best


def draw(seed: int, uid: str, attempt: int) -> int:
    """A well-mixed 64-bit number, the same for the same arguments on every machine."""
    mixed = (seed * 0x9E3779B97F4A7C15 + zlib.crc32(uid.encode()) + (attempt << 32)) & _MASK
    mixed = ((mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9) & _MASK
    mixed = ((mixed ^ (mixed >> 27)) * 0x94D049BB133111EB) & _MASK
    return mixed ^ (mixed >> 31)
