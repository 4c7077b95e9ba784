"""Shortens lists of names for messages."""

from collections.abc import Sequence


def short_list(names: Sequence[str], most: int = 3, joint: str = "and") -> str:
    """Join the first *most* names and count the others, as in ``n1, n2, n3 and 5 more``."""
    more = f" {joint} {len(names) - most} more" if len(names) > most else ""
    return ", ".join(names[:most]) + more
