"""`implements`: whether a plugin has the members of a protocol.

Building a profile asks this hundreds of times. With `isinstance`, that would take most of its time.
"""

from collections.abc import Callable
from functools import cache
from typing import TypeGuard, TypeVar, get_type_hints

_P = TypeVar("_P")


def implements(plugin: object, protocol: Callable[..., _P]) -> TypeGuard[_P]:
    """Return whether *plugin* has all members of *protocol*. A method that is set to None counts as missing."""
    methods, attributes = _members(protocol)
    for name in methods:
        if getattr(plugin, name, None) is None:
            return False
    return all(hasattr(plugin, name) for name in attributes)


@cache
def _members(protocol: Callable[..., object]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the names of the protocol's methods, and those of its attributes and properties."""
    names = [name for name in (*dir(protocol), *get_type_hints(protocol)) if not name.startswith("_")]
    methods = tuple(name for name in names if callable(getattr(protocol, name, None)))
    return methods, tuple(name for name in names if name not in methods)
