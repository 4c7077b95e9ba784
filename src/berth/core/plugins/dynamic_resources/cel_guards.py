"""Guards for the evaluator's functions on bytes, for bytes that encode a value of one of Kubernetes' types.

For example, ``size()`` of a version fails in Kubernetes, but the evaluator would count its bytes.
"""

from typing import Final, NoReturn

from berth.core.plugins.dynamic_resources.cel_values import (
    BOOL,
    BYTES,
    CIDR,
    IP,
    NO_OVERLOAD,
    STRING,
    Function,
    type_of,
    unpacked,
)


def _plain(value: bytes) -> bytes:
    if type_of(value) != BYTES:
        raise ValueError(NO_OVERLOAD)
    return bytes(value)


def _equals(one: bytes, other: bytes) -> bool:
    if type_of(one) not in (BYTES, type_of(other)):
        raise ValueError(NO_OVERLOAD)
    return one == other


def _string(value: bytes) -> str:
    kind = type_of(value)
    return unpacked(kind, value) if kind in (IP, CIDR) else _plain(value).decode()


def _fail(text: str) -> NoReturn:
    raise ValueError(text)


FUNCTIONS: Final = (
    Function("__plain", (BYTES,), BYTES, _plain),
    Function("__equals", (BYTES, BYTES), BOOL, _equals),
    Function("__string", (BYTES,), STRING, _string),
    Function("__type", (BYTES,), STRING, type_of),
    Function("__fail", (STRING,), BOOL, _fail),
)
