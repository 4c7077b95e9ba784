"""The values of Kubernetes' own CEL types, and the record that declares a function for them.

The evaluator has no custom types. So these values are bytes at run time: a tag for the type, then a canonical text.
`cel_calls` keeps the evaluator's own functions for bytes away from them.
"""

from collections.abc import Callable
from typing import Any, Final, NamedTuple

# The types in the signatures of functions.
STRING: Final = "string"
INT: Final = "int"
BOOL: Final = "bool"
DOUBLE: Final = "double"
BYTES: Final = "bytes"
LIST: Final = "list<dyn>"
STRINGS: Final = "list<string>"
MAP: Final = "map<dyn,dyn>"
DYN: Final = "dyn"
QUANTITY: Final = "kubernetes.Quantity"
VERSION: Final = "kubernetes.Semver"
IP: Final = "net.IP"
CIDR: Final = "net.CIDR"
URL: Final = "kubernetes.URL"
FORMAT: Final = "kubernetes.NamedFormat"

TAGS: Final = {QUANTITY: b"\1q", VERSION: b"\1v", IP: b"\1i", CIDR: b"\1c", URL: b"\1u", FORMAT: b"\1f"}
NO_OVERLOAD: Final = "no such overload"
_TAG_BYTES: Final = 2
_TYPES: Final = {tag: kind for kind, tag in TAGS.items()}


class Function(NamedTuple):
    """One overload of a CEL function. For a method, the first parameter is the receiver.

    Without *call*, the overload is only for the type check: the evaluator has it, or `cel_calls` replaces it.
    If the name begins with ``__``, the overload is only for these replacements.
    """

    name: str
    takes: tuple[str, ...]
    gives: str
    call: Callable[..., Any] | None = None
    is_method: bool = True


def packed(kind: str, text: str) -> bytes:
    return TAGS[kind] + text.encode()


def unpacked(kind: str, value: bytes) -> str:
    """Return the text of a value. Raises `ValueError` if the value has another type than *kind*."""
    if not value.startswith(TAGS[kind]):
        raise ValueError(NO_OVERLOAD)
    return value[_TAG_BYTES:].decode()


def type_of(value: bytes) -> str:
    return _TYPES.get(bytes(value[:_TAG_BYTES]), BYTES)


def succeeds(call: Callable[..., Any], *arguments: Any) -> bool:
    try:
        call(*arguments)
    except ValueError:
        return False
    return True
