"""The differences between versions of kube-apiserver that no feature gate controls."""

from enum import Enum, auto
from functools import cache
from typing import Final

from berth.core.config.releases import in_force


class ServerBehaviour(Enum):
    """A behaviour that only newer API servers have."""

    VERSION_IN_STATUS = auto()
    """The Status of a successful binding, eviction or deletion has the resource version of that write."""
    STATUS_FOR_UNKNOWN_PATHS = auto()
    """An unknown path gets a Status instead of plain text."""
    INVALID_PRIORITY_CHANGE = auto()
    """A changed value of a PriorityClass is reported as invalid instead of forbidden."""


_ROWS: Final = (
    (ServerBehaviour.VERSION_IN_STATUS, "1.38", True),
    (ServerBehaviour.STATUS_FOR_UNKNOWN_PATHS, "1.38", True),
    (ServerBehaviour.INVALID_PRIORITY_CHANGE, "1.38", True),
)


@cache
def has_behaviour(minor: str, behaviour: ServerBehaviour) -> bool:
    """Return whether an API server of the version *minor* has *behaviour*."""
    return behaviour in in_force(minor, _ROWS)
