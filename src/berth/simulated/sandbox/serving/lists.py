"""List requests, with selectors and pagination.

A paginated list keeps a snapshot, so that all its pages have the same resource version. The number of snapshots is
limited. If a snapshot was dropped, its remaining pages get 410.

Source: k8s apiserver/pkg/registry/generic/registry/store.go, apiserver/pkg/storage/continue.go.
"""

import base64
from collections import OrderedDict
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject
from berth.simulated.apiserver.kinds import errors
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.storage.store import Entry, Key, Store, encode, encode_entry
from berth.simulated.sandbox.serving.calls import Call, number, version_number
from berth.simulated.sandbox.serving.query_selectors import matcher

_MAX_SNAPSHOTS: Final = 64  # bounds the memory for lists that clients never read to the end
_decode = msgspec.json.Decoder().decode


class ListPage(msgspec.Struct, frozen=True):
    """One page of a list, with its continue token."""

    version: int
    entries: list[Entry]
    token: str
    remaining: int

    def metadata(self) -> JsonObject:
        """The page as `metav1.ListMeta`."""
        metadata: JsonObject = {"resourceVersion": str(self.version)}
        if self.token:
            metadata["continue"] = self.token
        if self.remaining:
            metadata["remainingItemCount"] = self.remaining
        return metadata

    def encode(self, resource: ServedResource) -> bytes:
        """Encode the page as a list object. Reuses the stored bytes of the items."""
        if resource.typed_items:
            items = [encode_entry(resource, entry) for entry in self.entries]
        elif resource.from_stored is None:
            items = [entry.raw for entry in self.entries]
        else:
            items = [encode(resource.from_stored(entry.obj)) for entry in self.entries]
        head = encode({"kind": resource.list_kind, "apiVersion": resource.api_version, "metadata": self.metadata()})
        return b'%b,"items":[%b]}' % (head[:-1], b",".join(items))


class Lists:
    """Answers the list requests for one store, and keeps the snapshots of paginated lists."""

    def __init__(self, store: Store) -> None:
        self._store = store
        # (collection, namespace, version) -> all objects of a list whose later pages were not fetched yet
        self._snapshots: OrderedDict[tuple[str, str, int], list[Entry]] = OrderedDict()

    def page(self, call: Call) -> ListPage:
        """Select the objects for a list request.

        Raises:
            StatusError: 400 for a bad selector, number or token, 410 for a page of an expired list, 504 for
                a version that does not exist yet.
        """
        route = call.route
        query = call.query
        matches = matcher(route.resource, query.get("labelSelector", ""), query.get("fieldSelector", ""))
        limit = number(query, "limit")
        start, version, everything = self._from(call)
        entries = everything if matches is None else [entry for entry in everything if matches(entry.obj)]
        if start is not None:
            entries = [entry for entry in entries if key_of(entry) > start]
        if not limit or len(entries) <= limit:
            return ListPage(version, entries, "", 0)
        self._keep((route.resource.collection, route.namespace, version), everything)
        token = _make_token(version, key_of(entries[limit - 1]))
        return ListPage(version, entries[:limit], token, 0 if matches else len(entries) - limit)

    def _from(self, call: Call) -> tuple[Key | None, int, list[Entry]]:
        route = call.route
        token = call.query.get("continue", "")
        if token:
            version, start = _read_token(token)
            snapshot = self._snapshots.get((route.resource.collection, route.namespace, version))
            if snapshot is None:
                raise errors.expired(
                    "The provided continue parameter is too old to display a consistent list result. "
                    "You can start a new list without the continue parameter."
                )
            return start, version, snapshot
        asked = version_number(call.query, watch=False)
        current = self._store.version
        if asked > current:
            raise errors.too_large_version(asked, current)
        if asked < current and call.query.get("resourceVersionMatch") == "Exact":
            raise errors.expired("The resourceVersion for the provided list is too old.")
        return None, current, self._store.collection(route.resource).entries(route.namespace or None)

    def _keep(self, name: tuple[str, str, int], entries: list[Entry]) -> None:
        self._snapshots[name] = entries
        if len(self._snapshots) > _MAX_SNAPSHOTS:
            self._snapshots.popitem(last=False)

    def forget(self) -> None:
        """Drop all snapshots, so that all continue tokens expire."""
        self._snapshots.clear()


def key_of(entry: Entry) -> Key:
    metadata = entry.obj["metadata"]
    return (metadata.get("namespace", ""), metadata["name"])


def _make_token(version: int, last: Key) -> str:
    text = encode({"v": "meta.k8s.io/v1", "rv": version, "start": list(last)})
    return base64.urlsafe_b64encode(text).decode().rstrip("=")


def _read_token(token: str) -> tuple[int, Key]:
    try:
        content = _decode(base64.urlsafe_b64decode(token + "=" * (-len(token) % 4)))
        namespace, name = content["start"]
        return int(content["rv"]), (str(namespace), str(name))
    except (ValueError, KeyError, TypeError, msgspec.DecodeError) as error:
        raise errors.bad_request(f"invalid continue token: continue key is not valid: {error}") from error
