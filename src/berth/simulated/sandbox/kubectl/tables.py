"""The response formats `as=Table` and `as=PartialObjectMetadata`, for get, list and watch.

The Accept header selects the format.

Source: k8s apiserver/pkg/endpoints/handlers/response.go; apimachinery/pkg/apis/meta/v1/types.go (`Table`).
"""

from collections.abc import Callable
from datetime import datetime
from typing import Final, Literal

from berth.api.json_objects import JsonObject
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.storage.store import Change, Entry, encode, watch_line
from berth.simulated.sandbox.kubectl.custom_columns import custom_columns
from berth.simulated.sandbox.kubectl.kind_columns import COLUMNS, PLAIN, TableColumn
from berth.simulated.sandbox.kubectl.pod_columns import POD_COLUMNS, row_conditions
from berth.simulated.sandbox.serving.calls import ApiResponse, Call
from berth.simulated.sandbox.serving.verbs import Verbs
from berth.simulated.sandbox.serving.watch import Encoder

Form = Literal["plain", "table", "metadata"]

_META: Final = "meta.k8s.io/v1"
_FORMS: Final[dict[str, Form]] = {
    "as=Table": "table",
    "as=PartialObjectMetadata": "metadata",
    "as=PartialObjectMetadataList": "metadata",
}


def form_of(accept: str) -> Form:
    """Return the first response format in an Accept header that the server supports."""
    if "as=" not in accept:
        return "plain"
    for allocatable_patch in accept.split(","):
        kind, *parameters = (part.strip() for part in allocatable_patch.split(";"))
        if kind != "application/json":
            continue
        wanted = [parameter for parameter in parameters if parameter.startswith("as=")]
        if not wanted:
            return "plain"
        if wanted[0] in _FORMS and "v=v1" in parameters:
            return _FORMS[wanted[0]]
    return "plain"


def read(verbs: Verbs, call: Call) -> ApiResponse:
    """Answer a get or list request that asks for a table, or for metadata only."""
    route = call.route
    registry = verbs.registry
    if route.name:
        entry = registry.get(route.resource, call.key)
        metadata = {"resourceVersion": str(entry.version)}
        entries = [entry]
    else:
        page = verbs.lists.page(call)
        metadata = page.metadata()
        entries = page.entries
    if form_of(call.accept) == "table":
        tables = Tables(route.resource, call.query.get("includeObject", ""), registry.clock)
        return ApiResponse(200, encode(tables.table(metadata, entries)))
    return ApiResponse(200, encode(partial(entries[0].obj) if route.name else partial_list(metadata, entries)))


def watch_encoder(call: Call, clock: Callable[[], datetime]) -> Encoder:
    resource = call.route.resource
    form = form_of(call.accept)
    if form == "table":
        return TableEncoder(resource, call.query.get("includeObject", ""), clock)
    return PartialEncoder(resource) if form == "metadata" else Encoder(resource)


def columns_of(resource: ServedResource) -> tuple[TableColumn, ...]:
    if resource.typed_items:
        return custom_columns(resource.printer_columns)
    return POD_COLUMNS if resource.built_in_kind == "Pod" else COLUMNS.get(resource.kind, PLAIN)


class Tables:
    """Builds the Table objects that `kubectl get` prints for one kind.

    Args:
        resource: the kind.
        include: what each row carries besides its cells: `Metadata` (also for an empty string), `Object` or `None`.
        clock: the time, for ages.
    """

    def __init__(self, resource: ServedResource, include: str, clock: Callable[[], datetime]) -> None:
        self._resource = resource
        self._columns = columns_of(resource)
        self._include = include or "Metadata"
        self._clock = clock

    def table(self, metadata: JsonObject, entries: list[Entry], *, with_columns: bool = True) -> JsonObject:
        """Build a Table object with one row for each entry.

        Args:
            metadata: of the list, or of the object.
            entries: one row each.
            with_columns: True to include the column definitions. A watch sends them once.
        """
        now = self._clock()
        return {
            "kind": "Table",
            "apiVersion": _META,
            "metadata": metadata,
            "columnDefinitions": [column.definition() for column in self._columns] if with_columns else None,
            "rows": [self._row(entry.obj, now) for entry in entries],
        }

    def _row(self, obj: JsonObject, now: datetime) -> JsonObject:
        row: JsonObject = {"cells": [column.cell(obj, now) for column in self._columns]}
        if self._resource.built_in_kind == "Pod" and (conditions := row_conditions(obj)):
            row["conditions"] = conditions
        if self._include == "Object":
            typed = {"kind": self._resource.kind, "apiVersion": self._resource.api_version}
            shown = obj if self._resource.from_stored is None else self._resource.from_stored(obj)
            row["object"] = {**typed, **shown}
        elif self._include == "Metadata":
            row["object"] = partial(obj)
        return row


def partial(obj: JsonObject) -> JsonObject:
    """Convert to a PartialObjectMetadata."""
    return {"kind": "PartialObjectMetadata", "apiVersion": _META, "metadata": obj["metadata"]}


def partial_list(metadata: JsonObject, entries: list[Entry]) -> JsonObject:
    partials = [partial(entry.obj) for entry in entries]
    return {"kind": "PartialObjectMetadataList", "apiVersion": _META, "metadata": metadata, "items": partials}


class _FormEncoder(Encoder):
    """Encodes watch events with converted objects."""

    def change(self, change: Change, kind: str, entry: Entry | None) -> bytes:
        return watch_line(kind, encode(self._formed(entry or change.entry)))

    def added(self, entry: Entry) -> bytes:
        return watch_line("ADDED", encode(self._formed(entry)))

    def bookmark(self, version: int, annotations: JsonObject | None = None) -> bytes:
        obj = {"metadata": self.bookmark_metadata(version, annotations)}
        return watch_line("BOOKMARK", encode(self._formed(Entry(obj, b"", version))))

    def _formed(self, entry: Entry) -> JsonObject:
        raise NotImplementedError


class TableEncoder(_FormEncoder):
    """Encodes each event as a table with one row. Only the first has the column definitions."""

    def __init__(self, resource: ServedResource, include: str, clock: Callable[[], datetime]) -> None:
        super().__init__(resource)
        self._tables = Tables(resource, include, clock)
        self._told = False

    def _formed(self, entry: Entry) -> JsonObject:
        told = self._told
        self._told = True
        metadata = {"resourceVersion": str(entry.version)}
        return self._tables.table(metadata, [entry], with_columns=not told)


class PartialEncoder(_FormEncoder):
    """Encodes each watch event with only the metadata of its object."""

    def _formed(self, entry: Entry) -> JsonObject:
        return partial(entry.obj)
