"""The fields of built-in kinds: names, protobuf numbers, types and merge keys.

`fields.txt` has one message per line: its name, the version since which the line holds, then `name=number:type` for
each field. A type is a single letter (see `Letter`) or the name of a message. The name `~` marks an inlined message.

Before the type, `*` marks a pointer, whose zero differs from its absence. `!` marks a field that is always written.
`[]` is a list, and `{}` a map with string keys.

After the type, `@key` gives the merge key of a list. `@` alone marks a set of scalars. `@!` marks an object that a
patch replaces as a whole.

Source: the struct tags of the types in k8s.io/api and k8s.io/apimachinery.
"""

from functools import cache
from importlib.resources import files
from typing import Final

import msgspec

from berth.core.config.releases import DEFAULT_MINOR, in_force
from berth.simulated.apiserver.kinds.served_resources import ServedResource


class Letter:
    """The scalar types."""

    TEXT: Final = "s"
    BOOL: Final = "b"
    INT: Final = "i"
    LONG: Final = "l"
    DOUBLE: Final = "d"
    BYTES: Final = "y"
    QUANTITY: Final = "q"
    TIME: Final = "t"
    MICRO_TIME: Final = "u"
    DURATION: Final = "n"
    INT_OR_TEXT: Final = "x"
    RAW: Final = "r"


class Field(msgspec.Struct, frozen=True):
    """One field of a protobuf message.

    Attributes:
        number: on the wire.
        kind: a `Letter`, or the name of a message.
        repeated, mapped: whether it is a list, or a map from text.
        pointer: True if zero differs from absence.
        always: whether it is written even when it is zero.
        merge: merge key; "" for a set of plain values, "!" for an object that is replaced, None for neither.
        minor: the version of Kubernetes that has this field.
    """

    name: str
    number: int
    kind: str
    repeated: bool
    mapped: bool
    pointer: bool
    always: bool
    merge: str | None
    minor: str

    @property
    def message(self) -> Message:
        """The type of the value or its items, if they are messages."""
        return message(self.kind, self.minor)

    @property
    def is_message(self) -> bool:
        """True if the value or its items are messages."""
        return len(self.kind) > 1


class Message(msgspec.Struct, frozen=True):
    """A protobuf message type: the fields of a kind of object, or of a part of such an object.

    Attributes:
        fields: by name, including those of inlined messages.
        by_number: its own fields, by number.
        inlined: inlined messages, by number.
        always: the fields that are always written.
        texts: the names of the fields that hold one string. Most values of an object are such fields.
    """

    name: str
    fields: dict[str, Field]
    by_number: dict[int, Field]
    inlined: dict[int, Message]
    always: tuple[Field, ...] = ()
    texts: frozenset[str] = frozenset()

    def __post_init__(self) -> None:
        msgspec.structs.force_setattr(self, "always", tuple(each for each in self.fields.values() if each.always))
        single = (each for each in self.fields.values() if not (each.repeated or each.mapped))
        msgspec.structs.force_setattr(self, "texts", frozenset(it.name for it in single if it.kind == Letter.TEXT))


@cache
def _lines(minor: str) -> dict[str, list[str]]:
    text = files("berth.simulated.apiserver.kinds").joinpath("fields.txt").read_text(encoding="utf-8")
    lines = (line.split(" ") for line in text.splitlines())
    return in_force(minor, [(name, since, parts) for name, since, *parts in lines])


@cache
def message(name: str, minor: str = DEFAULT_MINOR) -> Message:
    """Look up a protobuf message type of the version *minor* by name.

    Raises:
        KeyError: there is none.
    """
    fields: dict[str, Field] = {}
    by_number: dict[int, Field] = {}
    inlined: dict[int, Message] = {}
    for part in _lines(minor)[name]:
        label, _, rest = part.partition("=")
        number_text, _, type_text = rest.partition(":")
        number = int(number_text)
        if label == "~":
            inlined[number] = message(type_text, minor)
            fields.update(inlined[number].fields)
        else:
            fields[label] = by_number[number] = _field(label, number, type_text, minor)
    return Message(name, fields, by_number, inlined)


def _field(name: str, number: int, text: str, minor: str) -> Field:
    text, _, merge = text.partition("@") if "@" in text else (text, "", None)
    pointer = text.startswith("*")
    text = text.removeprefix("*")
    always = text.startswith("!")
    text = text.removeprefix("!")
    repeated = text.startswith("[]")
    mapped = text.startswith("{}")
    kind = text[2:] if repeated or mapped else text
    return Field(name, number, kind, repeated, mapped, pointer, always, merge, minor)


def message_of(resource: ServedResource) -> Message | None:
    """Return the message type of a kind. Custom resources have None, because their fields are not known here."""
    if resource.typed_items:
        return None
    return message_at(resource.api_version, resource.kind, resource.minor)


@cache
def message_at(api_version: str, kind: str, minor: str) -> Message | None:
    """Return the message type of a kind in an API version such as `v1` or `apps/v1`, or None if it is unknown."""
    if kind.endswith("Options") and f"meta.{kind}" in _lines(minor):
        return message(f"meta.{kind}", minor)
    group, _, version = api_version.rpartition("/")
    package = group.partition(".")[0] or "core"
    name = f"{package}.{kind}" if version == "v1" else f"{package}.{version}.{kind}"
    return message(name, minor) if name in _lines(minor) else None
