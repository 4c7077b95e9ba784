"""The protobuf encoding of a CEL syntax tree, which is the only form in which the evaluator shows or takes a tree.

Source: the numbers of the fields are those of cel-spec proto/cel/expr/syntax.proto. All are below 16.
"""

from collections.abc import Iterable
from typing import Final

Field = tuple[int, bytes]
"""A text or a nested message, with the number of its field."""

# The kinds of an expression.
LITERAL: Final = 3
NAME: Final = 4
SELECT: Final = 5
CALL: Final = 6
LIST: Final = 7
MAP: Final = 8
LOOP: Final = 9

_INT: Final = 3  # the fields of a literal
_TEXT: Final = 6

_MORE: Final = 0x80  # in a byte of a varint
_DOUBLE: Final = 1  # wire types
_WITH_LENGTH: Final = 2


def split(message: bytes) -> tuple[list[Field], bytes]:
    """Return the texts and nested messages of a message, and its numbers and truths, which stay encoded."""
    found = []
    scalars = b""
    at = 0
    while at < len(message):
        start = at
        number, wire_type = divmod(message[at], 8)
        if wire_type == _DOUBLE:
            at += 9
            scalars += message[start:at]
            continue
        value = message[at + 1] % _MORE
        shift = 7
        at = at + 2
        while message[at - 1] >= _MORE:
            value = value | message[at] % _MORE << shift
            shift = shift + 7
            at = at + 1
        if wire_type == _WITH_LENGTH:
            found.append((number, message[at : at + value]))
            at += value
        else:
            scalars += message[start:at]
    return found, scalars


def fields_of(message: bytes) -> list[Field]:
    """Return the texts and nested messages of a message."""
    return split(message)[0]


def joined(fields: Iterable[Field], scalars: bytes = b"") -> bytes:
    """Encode a message. This undoes `split`."""
    encoded = bytearray(scalars)
    for number, value in fields:
        encoded.append(number * 8 + _WITH_LENGTH)
        length = len(value)
        while length >= _MORE:
            length, low = divmod(length, _MORE)
            encoded.append(low | _MORE)
        encoded.append(length)
        encoded += value
    return bytes(encoded)


def among(fields: Iterable[Field], *numbers: int) -> list[bytes]:
    """Return the values of the fields with these *numbers*, in order."""
    return [value for number, value in fields if number in numbers]


def literal_text(term: bytes) -> str | None:
    """Return the text of a term that is a string literal, or else None."""
    ((kind, body),) = fields_of(term)
    text = dict(fields_of(body)).get(_TEXT) if kind == LITERAL else None
    return None if text is None else text.decode()


def literal_count(term: bytes) -> int | None:
    """Return the value of a term that is an integer literal, or else None. A negative one counts as very large."""
    ((kind, body),) = fields_of(term)
    if kind != LITERAL or body[0] != _INT * 8:
        return None
    return sum(byte % _MORE << 7 * at for at, byte in enumerate(body[1:]))
