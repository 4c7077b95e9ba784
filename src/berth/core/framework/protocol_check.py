"""`implements`: whether a plugin is an instance of a protocol.

Building a profile asks this hundreds of times. `isinstance` looks each member up statically, which is slow.
"""

from collections.abc import Callable
from functools import cache
from typing import Final, TypeGuard, cast, get_protocol_members

_MISSING: Final = object()


def implements[P](plugin: object, protocol: Callable[..., P]) -> TypeGuard[P]:
    """Return whether a plugin has all members of a protocol. A method that is set to None is missing."""
    methods, attributes = _members(protocol)
    for name in methods:
        if getattr(plugin, name, None) is None:
            return False
    return all(getattr(plugin, name, _MISSING) is not _MISSING for name in attributes)


@cache
def _members(protocol: Callable[..., object]) -> tuple[list[str], list[str]]:
    """Return the names of a protocol's methods, and of its other attributes."""
    names = sorted(get_protocol_members(cast("type", protocol)))
    methods = [name for name in names if callable(getattr(protocol, name, None))]
    return methods, [name for name in names if name not in methods]
