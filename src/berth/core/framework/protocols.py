"""`implements`: whether a plugin is an instance of a protocol.

Building a profile asks this hundreds of times. `isinstance` is slow for protocols, and most answers are no.
"""

from collections.abc import Callable
from functools import cache
from typing import TypeGuard, TypeVar, cast

_P = TypeVar("_P")


def implements(plugin: object, protocol: Callable[..., _P]) -> TypeGuard[_P]:
    """Return `isinstance(plugin, protocol)`, but at once if one of the protocol's methods is missing."""
    for name in _methods(protocol):
        if getattr(plugin, name, None) is None:
            return False
    return isinstance(plugin, cast("type", protocol))


@cache
def _methods(protocol: Callable[..., object]) -> tuple[str, ...]:
    return tuple(name for name in dir(protocol) if not name.startswith("_") and callable(getattr(protocol, name)))
