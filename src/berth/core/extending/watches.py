"""`Watch` and `Event`: the objects that a plugin reads, and the changes that requeue the pods that it has rejected."""

import re
from collections.abc import Callable, Iterator
from copy import copy
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from berth.core.cluster.stores.objects import Kind, Objects
from berth.core.extending.views import Object, Pod, UsageError
from berth.core.framework.events import OF_WATCH

_RESOURCE: Final = re.compile(r"([a-z0-9.-]+/)?v[a-z0-9]+ [a-z0-9-]+")
_NAMESPACE: Final = re.compile(r"[a-z0-9-]*")
_NAME: Final = re.compile(r"[^\s/%,=\\]*")  # without the signs of paths and of field selectors


def watch_kind(group_version: str, plural: str) -> Kind[Object]:
    """Return the kind for a watched resource, named as in upstream's events: ``licences.v1.example.com``."""
    if not _RESOURCE.fullmatch(f"{group_version} {plural}"):
        raise UsageError(f'cannot watch {group_version!r}, {plural!r}: want names such as "apps/v1", "deployments"')
    group, _, version = group_version.rpartition("/")
    name = f"{plural}.{version}.{group}".removesuffix(".")
    return Kind(name, Object, group_version, plural, name + OF_WATCH, may_come_later=True)


def _limited(kind: Kind[Object], namespace: str, name: str) -> Kind[Object]:
    """Return a separate kind for a watch of one namespace or name, so that it shares nothing with a wider watch."""
    if not _NAMESPACE.fullmatch(namespace):
        raise UsageError(f"cannot watch the namespace {namespace!r}: want the name of one namespace")
    if not _NAME.fullmatch(name):
        raise UsageError(f"cannot watch the name {name!r}: want the name of one object, without its namespace")
    if not namespace and not name:
        return kind
    own_name = f"{kind.name}/{namespace or '*'}/{name or '*'}"
    selector = f"metadata.name={name}" if name else ""
    return replace(
        kind, name=own_name, event_resource=own_name, field_selector=selector, namespace=namespace, object_name=name
    )


def _optional(kind: Kind[Object], if_forbidden: str) -> Kind[Object]:
    """Return a separate kind for an optional watch. Kinds that differ need their own names, which key the stores."""
    own_name = f"{kind.name}/optional: {if_forbidden}"
    return replace(kind, name=own_name, if_forbidden=if_forbidden, may_be_stale=True)


class Watch:
    """The objects of a resource, kept up to date. The keywords `namespace` and `name` limit them.

    With `by_node`, each object concerns only the node of its name. Its change drops only that node's cached results.

    With `if_forbidden`, the watch is optional: no pod waits while it is forbidden or fails. Without the
    permission it is empty, and Berth's warning ends with this text, which says what stops working.
    """

    def __init__(
        self,
        group_version: str,
        plural: str,
        *,
        namespace: str = "",
        name: str = "",
        by_node: bool = False,
        if_forbidden: str = "",
    ) -> None:
        kind = _limited(watch_kind(group_version, plural), namespace, name)
        self._kind = _optional(kind, if_forbidden) if if_forbidden else kind
        self._by_node = by_node
        self._objects: Objects | None = None

    def get(self, name: str, namespace: str = "") -> Object | None:
        """One object, or None. Give no namespace if the resource has none, or the watch has one."""
        return self._store().get(self._kind, name, namespace or self._kind.namespace)

    def list(self, namespace: str | None = None) -> tuple[Object, ...]:
        """The objects of one namespace, or of all."""
        return tuple(self._store().list(self._kind, namespace))

    def __iter__(self) -> Iterator[Object]:
        return iter(self.list())

    def _store(self) -> Objects:
        if self._objects is None:
            raise UsageError("a Watch must be declared in the body of the plugin's class, and be read through self")
        return self._objects


def kind_of(watch: Watch) -> Kind[Object]:
    return watch._kind  # noqa: SLF001 - private only for plugins


def is_by_node(watch: Watch) -> bool:
    return watch._by_node  # noqa: SLF001 - private only for plugins


def connected(watch: Watch, objects: Objects) -> Watch:
    watch = copy(watch)
    watch._objects = objects  # noqa: SLF001 - private only for plugins
    return watch


class Event(msgspec.Struct, frozen=True):
    """A change that may help the pods that the plugin has rejected.

    Attributes:
        resource: a `Watch`, or a name such as `Node`, `AssignedPod`, `PersistentVolume` or `licences.v1.example.com`.
        actions: names joined by `|`, such as `Add`, `Delete`, `Update`, `UpdateNodeLabel` or `All`.
        hint: gets the pod, the old object and the new one; a missing object is None. If it returns a true value, or
            raises, the pod is retried. Without a hint, each such change retries the pod.
    """

    resource: Watch | str
    actions: str = "All"
    hint: Callable[[Pod, Any, Any], object] | None = None
