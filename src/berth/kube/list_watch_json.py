"""The JSON of lists and watches: list pages, watch lines, and the metadata of unreadable objects."""

from collections.abc import Callable
from functools import cached_property
from typing import Any

import msgspec

from berth.api.zero_values import with_zero_values
from berth.kube.errors import ApiError, ApiStatus, ServerError, error_from_status
from berth.kube.json_repair import repaired

_LONGEST_HEAD_BYTES = 4096  # of a page, before its items; a token has the namespace and name of one object


class ListMeta(msgspec.Struct, rename="camel"):
    """The metadata of a list."""

    resource_version: str = ""
    continue_: str = msgspec.field(name="continue", default="")


class ObjectList[AnyT](msgspec.Struct):
    """One page of a list."""

    metadata: ListMeta
    items: list[AnyT] | None = None  # null where Go has an empty list


class WatchEvent[AnyT](msgspec.Struct, gc=False):
    """One line of a watch."""

    type: str
    object: AnyT


class PartialMetadata(msgspec.Struct, rename="camel"):
    """The identity of an object."""

    name: str = ""
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""


class _PartialObject(msgspec.Struct):
    metadata: PartialMetadata = msgspec.field(default_factory=PartialMetadata)


decode_raw_page = msgspec.json.Decoder(ObjectList[msgspec.Raw]).decode
decode_raw_event = msgspec.json.Decoder(WatchEvent[msgspec.Raw]).decode
_decode_partial = msgspec.json.Decoder(_PartialObject).decode
_decode_status = msgspec.json.Decoder(ApiStatus).decode

UNREADABLE = (msgspec.MsgspecError, UnicodeDecodeError, RecursionError)
"""The errors of decoding JSON that is malformed, has another shape, or is nested too deep."""


class Decoders[AnyT]:
    """Decodes pages, watch events and single objects of one kind.

    Each decoder is built on first use: that takes up to some milliseconds, and many kinds have no objects.
    """

    def __init__(self, kind: type[AnyT]) -> None:
        self._kind = kind

    def page(self, body: bytes) -> ObjectList[AnyT]:
        if b'"items":[]}' in body[-16:] and not (raw := decode_raw_page(body)).items:
            return ObjectList(raw.metadata)
        return self._page(body)

    @cached_property
    def _page(self) -> Callable[[bytes], ObjectList[AnyT]]:
        kind: Any = self._kind
        return msgspec.json.Decoder(ObjectList[kind], dec_hook=_construct).decode

    @cached_property
    def event(self) -> Callable[[bytes], WatchEvent[AnyT]]:
        kind: Any = self._kind
        return msgspec.json.Decoder(WatchEvent[kind], dec_hook=_construct).decode

    def object(self, raw: msgspec.Raw) -> AnyT:
        """Decode one object. A null is read as the zero value, as in Go."""
        try:
            return self._object(raw)
        except msgspec.ValidationError:
            return self._object(with_zero_values(raw, self._kind))

    @cached_property
    def _object(self) -> Callable[[msgspec.Raw], AnyT]:
        return msgspec.json.Decoder(self._kind, dec_hook=_construct).decode


def _construct(kind: type[Any], fields: Any) -> Any:
    """Build an object of a type that is no msgspec struct from its plain JSON values."""
    return kind(fields)


class LineSplitter:
    """Cuts a stream of chunks into lines; a line may span any number of chunks."""

    def __init__(self) -> None:
        self._parts: list[bytes] = []

    def feed(self, chunk: bytes) -> list[bytes]:
        """The lines that *chunk* completes, without line ends and blank lines."""
        lines = chunk.split(b"\n")
        if len(lines) > 1 and self._parts:
            lines[0] = b"".join((*self._parts, lines[0]))
            self._parts.clear()
        if tail := lines.pop():
            self._parts.append(tail)
        return [line for line in lines if line]


def early_token(body: bytes) -> str:
    """The continue token of a list page, read without the items. Empty if it has none, or none before the items."""
    end = body.find(b',"items":[', 0, _LONGEST_HEAD_BYTES)
    try:
        return decode_raw_page(body[:end] + b"}").metadata.continue_ if end > 0 else ""
    except UNREADABLE:
        return ""


def decode_again[AnyT](decode: Callable[[bytes], AnyT], raw: bytes) -> AnyT:
    """Decode *raw*. If that fails, repair it and decode it again."""
    try:
        return decode(raw)
    except UNREADABLE:
        return decode(repaired(raw))


def partial_metadata(raw: bytes | msgspec.Raw) -> PartialMetadata:
    """The identity of an object that cannot be decoded; fields that are unreadable too are empty."""
    try:
        return _decode_partial(raw).metadata
    except UNREADABLE:
        return PartialMetadata()


def error_of(raw: msgspec.Raw) -> ApiError:
    """The API error in an ERROR event."""
    try:
        return error_from_status(_decode_status(raw))
    except UNREADABLE:
        return ServerError(500, "", f"unreadable ERROR event: {bytes(raw)[:200]!r}")
