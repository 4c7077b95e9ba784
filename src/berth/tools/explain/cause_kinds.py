"""Classifies causes by their kind. The text reports use this module, so it must not import the scheduler core."""

from typing import Final

from berth.tools.explain.document import HELD_ROOM, KEPT_ROOM, TURN, Because
from berth.tools.explain.kinds import CauseKind

_TEMPORARY_KINDS: Final[tuple[CauseKind, ...]] = (
    "quota-limit",
    HELD_ROOM,
    TURN,
    KEPT_ROOM,
    "group-room",
    "group-later",
)
_SHORTAGE_KINDS: Final[tuple[CauseKind, ...]] = ("full", "pieces", "combination", "group-room", "group-topology")


def is_too_full(because: Because) -> bool:
    """Return True if the pod is pending because nodes lack free resources.

    That includes a pod whose node selector matches only full nodes. Its `Because.kind` then names the restriction, such
    as ``label``, so the shortage is recognized by `Because.free` being set. A queue at its limit does not count.
    """
    is_short = because.kind in _SHORTAGE_KINDS or (because.free is not None and because.kind != "quota-limit")
    return is_short and not because.exceeds_nodes


def may_pass(because: Because) -> bool:
    """Return True if the cause is temporary: it may disappear when other pods finish."""
    return is_too_full(because) or because.kind in _TEMPORARY_KINDS
