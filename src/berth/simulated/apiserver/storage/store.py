"""Versioned objects in memory. Takes the place of etcd and the watch cache.

One counter gives every write its resource version. A `Collection` holds the objects of one kind, and a log of recent
changes from which watches resume. An object is encoded once, when it is written.

Objects are JSON dicts. They are not copied, so they must never be modified: a writer builds a new dict that shares the
unchanged parts. Not thread-safe.
"""

from bisect import bisect_left, insort
from collections.abc import Callable
from typing import Final, Literal

import msgspec

from berth.api.json_objects import JsonObject
from berth.simulated.apiserver.kinds.served_resources import ServedResource

Key = tuple[str, str]  # (namespace, name); the namespace is empty for cluster-scoped objects
ChangeKind = Literal["ADDED", "MODIFIED", "DELETED"]

DEFAULT_HISTORY: Final = 10_000  # changes kept per kind
encode = msgspec.json.Encoder().encode


class ExpiredError(Exception):
    """A reader has asked for a change that is no longer in the log.

    Attributes:
        version: the version asked for.
        oldest: the oldest version from which a reader can still resume.
    """

    def __init__(self, version: int, oldest: int) -> None:
        super().__init__(f"too old resource version: {version} ({oldest})")
        self.version = version
        self.oldest = oldest


class Entry(msgspec.Struct, frozen=True, eq=False):
    """One version of one object.

    Attributes:
        obj: the object without `kind` and `apiVersion`; read only.
        raw: `obj` as JSON; empty in a store that serves no requests.
        version: its `metadata.resourceVersion` as a number.
    """

    obj: JsonObject
    raw: bytes
    version: int


class Change(msgspec.Struct, frozen=True, eq=False):
    """One write to one object.

    Attributes:
        kind: as a watch without selector reports it.
        entry: the object after the write. For a deletion, its last state with the deletion's resource version.
        previous: the object before the write; None if there was none.
    """

    version: int
    kind: ChangeKind
    key: Key
    entry: Entry
    previous: Entry | None
    _lines: dict[tuple[str, str], bytes] = msgspec.field(default_factory=dict)

    def line(self, resource: ServedResource, kind: str, entry: Entry | None = None) -> bytes:
        """Encode this change as a line of a watch stream of *resource*.

        The line is made once, and shared by all watchers.

        Args:
            resource: the watched resource.
            kind: the type to report, which depends on the watcher's selector.
            entry: replaces the change's own entry. The line is then not cached.
        """
        if entry is not None:
            return watch_line(kind, encode_entry(resource, entry))
        name = (resource.api_version, kind)
        line = self._lines.get(name)
        if line is None:
            line = self._lines[name] = watch_line(kind, encode_entry(resource, self.entry))
        return line


def watch_line(kind: str, body: bytes) -> bytes:
    """Wrap an encoded object into one event of a watch stream."""
    return b'{"type":"%b","object":%b}\n' % (kind.encode(), body)


def encode_entry(resource: ServedResource, entry: Entry) -> bytes:
    """Encode a stored object as *resource* shows it, with `kind` and `apiVersion`."""
    if resource.from_stored is None:
        return resource.head + entry.raw[1:]
    return resource.head + encode(resource.from_stored(entry.obj))[1:]


class Collection:
    """All objects of one kind, in the order of their keys, and the log of their latest changes."""

    def __init__(self, history: int) -> None:
        self._entries: dict[Key, Entry] = {}
        self._keys: list[Key] = []  # sorted; the same keys as `_entries`
        self._changes: list[Change] = []  # oldest first; trimmed in bulk to keep the cost of a write constant
        self._dropped = 0  # changes trimmed so far: the position of `_changes[0]`
        self._oldest = 0  # a reader that saw this version, or a newer one, can resume
        self._history = history
        self._wakers: set[Callable[[], None]] = set()

    def get(self, key: Key) -> Entry | None:
        return self._entries.get(key)

    def entries(self, namespace: str | None = None) -> list[Entry]:
        """The objects, sorted by namespace and name. *namespace* restricts them to one namespace."""
        keys = self._keys
        if namespace is not None:
            keys = keys[bisect_left(keys, (namespace, "")) : bisect_left(keys, (namespace + "\0", ""))]
        entries = self._entries
        return [entries[key] for key in keys]

    def end(self) -> int:
        """The position in the log after the latest change."""
        return self._dropped + len(self._changes)

    def position_after(self, version: int) -> int:
        """The log position of the first change after *version*.

        Raises:
            ExpiredError: changes after *version* were trimmed.
        """
        if version < self._oldest:
            raise ExpiredError(version, self._oldest)
        return self._dropped + bisect_left(self._changes, version + 1, key=lambda change: change.version)

    def changes_from(self, position: int) -> list[Change]:
        """The changes at *position* and later.

        Raises:
            ExpiredError: the log was trimmed past *position*.
        """
        if position < self._dropped:
            raise ExpiredError(position, self._oldest)
        return self._changes[position - self._dropped :]

    def subscribe(self, wake: Callable[[], None]) -> Callable[[], None]:
        """Call *wake* after every change. Returns a function that unsubscribes."""
        self._wakers.add(wake)
        return lambda: self._wakers.discard(wake)

    def compact(self) -> None:
        """Forget all changes, so that readers have to list again."""
        self._trim(len(self._changes))

    def write(self, change: Change) -> None:
        """Apply a change to the objects and append it to the log. Only `Store` calls this method."""
        key = change.key
        if change.kind == "DELETED":
            del self._entries[key]
            del self._keys[bisect_left(self._keys, key)]
        else:
            if change.kind == "ADDED":
                insort(self._keys, key)
            self._entries[key] = change.entry
        self._changes.append(change)
        if len(self._changes) >= 2 * self._history:
            self._trim(self._history)
        for wake in list(self._wakers):
            wake()

    def _trim(self, count: int) -> None:
        if count == 0:
            return
        self._oldest = self._changes[count - 1].version
        self._dropped += count
        del self._changes[:count]


class Store:
    """The collections of all kinds, with the one counter that gives each write its resource version.

    Args:
        history: changes kept per kind, at least; a watch older than that gets 410.
        first_version: where the counter starts.
    """

    def __init__(self, history: int = DEFAULT_HISTORY, first_version: int = 1) -> None:
        self._collections: dict[str, Collection] = {}
        self._history = history
        self._observers: list[Callable[[ServedResource, Change], None]] = []
        self.version = first_version

    def observe(self, tell: Callable[[ServedResource, Change], None]) -> None:
        """Call *tell* for every change of any kind, in order. *tell* must not write to the store."""
        self._observers.append(tell)

    def collection(self, resource: ServedResource) -> Collection:
        collection = self._collections.get(resource.collection)
        if collection is None:
            collection = self._collections[resource.collection] = Collection(self._history)
        return collection

    def compact(self) -> None:
        """Forget the changes of all kinds: every watch that resumes from a version gets 410."""
        for collection in self._collections.values():
            collection.compact()

    def put(self, resource: ServedResource, key: Key, obj: JsonObject) -> Entry:
        """Create or replace an object.

        Args:
            resource: the kind.
            key: namespace and name.
            obj: the whole object; its resource version is set here. Not to be changed by the caller afterwards.

        Returns:
            The stored entry.
        """
        collection = self.collection(resource)
        previous = collection.get(key)
        entry = self._next(obj)
        kind: ChangeKind = "ADDED" if previous is None else "MODIFIED"
        self._write(resource, Change(entry.version, kind, key, entry, previous))
        return entry

    def remove(self, resource: ServedResource, key: Key) -> Entry:
        """Remove an object.

        Returns:
            Its last state, under the version of the deletion.

        Raises:
            KeyError: there is no such object.
        """
        collection = self.collection(resource)
        previous = collection.get(key)
        if previous is None:
            raise KeyError(key)
        entry = self._next(previous.obj)
        self._write(resource, Change(entry.version, "DELETED", key, entry, previous))
        return entry

    def _write(self, resource: ServedResource, change: Change) -> None:
        # Call the observers first, because watchers woken by the collection may write at once.
        for tell in self._observers:
            tell(resource, change)
        self.collection(resource).write(change)

    def _next(self, obj: JsonObject) -> Entry:
        self.version += 1
        return self._entry(obj)

    def _entry(self, obj: JsonObject) -> Entry:
        return entry_of(obj, self.version)


def entry_of(obj: JsonObject, version: int) -> Entry:
    """Make a stored entry of an object: set its resource version, and encode it."""
    stamped = stamp(obj, version)
    return Entry(stamped, encode(stamped), version)


def stamp(obj: JsonObject, version: int) -> JsonObject:
    """Return a copy of the object with another resource version, and with its metadata as the first field."""
    metadata = {**obj.get("metadata", {}), "resourceVersion": str(version)}
    stamped = {"metadata": None, **obj}
    stamped["metadata"] = metadata
    return stamped
