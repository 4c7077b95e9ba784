"""`StatusWriter`: patches the status of each object of one kind until it is right.

A patch names the version of the object that it is based on. So two operators may overlap, as in a rolling update.
"""

import asyncio
import logging
from abc import abstractmethod
from typing import Any, Protocol

import msgspec

from berth.api.log_record import V2
from berth.api.meta import ObjectMeta
from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.kube.errors import ConflictError, NotFoundError
from berth.kube.reflector import Key, KubeObject
from berth.kube.session import Api
from berth.kube.transport import MERGE_PATCH
from berth.process.operator.writer import Writer

_LOG = logging.getLogger(__name__)


class _Observed(Protocol):
    @property
    def metadata(self) -> ObjectMeta: ...

    @property
    def status(self) -> Any: ...


class StatusWriter[T: _Observed](Writer[T]):
    """Writes the status of the objects of one kind."""

    @abstractmethod
    def status_of(self, key: Key, obj: T) -> object:
        """Return the status that an object should have."""

    def shown_status(self, obj: T) -> object:
        """Return the part of an object's status that this writer keeps."""
        return obj.status

    def object_changed(self, obj: T, *, is_deleted: bool = False) -> None:
        key = (obj.metadata.namespace, obj.metadata.name)
        if not is_deleted:
            self.objects[key] = obj
            self.check(key)
        elif key in self.objects and self.objects[key].metadata.uid == obj.metadata.uid:
            del self.objects[key]  # kopf orders events by uid only, so a new object of this name may have come first

    async def _write(self, key: Key, path: str) -> None:
        obj = self.objects.get(key)
        if obj is None or (status := self.status_of(key, obj)) == self.shown_status(obj):
            return
        patch = {"metadata": {"resourceVersion": obj.metadata.resource_version}, "status": status}
        await self._limit.acquire()
        try:
            await self._session.request("PATCH", path, msgspec.json.encode(patch), content_type=MERGE_PATCH)
        except ConflictError:
            _LOG.log(V2, "%s has changed; waiting for its new version", path)
        except NotFoundError:
            self.object_changed(obj, is_deleted=True)
        else:
            _LOG.log(V2, "%s is %s", path, msgspec.json.encode(status).decode())


class GroupWriter[T: _Observed, P: KubeObject](StatusWriter[T]):
    """A writer for PodGroups. It is the handler of a `Reflector` of pods."""

    def __init__(self, session: Api, tasks: asyncio.TaskGroup, clock: Clock = SYSTEM_CLOCK) -> None:
        super().__init__(session, tasks, clock)
        self._members: dict[Key, dict[str, P]] = {}
        self._group_by_pod_uid: dict[str, Key] = {}

    @abstractmethod
    def group_name(self, pod: P) -> str:
        """Return the name of the pod's group, or an empty string."""

    def members(self, key: Key) -> list[P]:
        return list(self._members.get(key, {}).values())

    def updated(self, obj: P) -> None:
        self.deleted(obj)  # it may name another group now
        if name := self.group_name(obj):
            key = self._group_by_pod_uid[obj.metadata.uid] = (obj.metadata.namespace, name)
            self._members.setdefault(key, {})[obj.metadata.uid] = obj
            self.check(key)

    def deleted(self, obj: P) -> None:
        if key := self._group_by_pod_uid.pop(obj.metadata.uid, None):
            del self._members[key][obj.metadata.uid]
            if not self._members[key]:
                del self._members[key]
            self.check(key)
