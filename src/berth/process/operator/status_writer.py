"""`StatusWriter`: patches the status of each object of one kind until it is right.

A patch names the version of the object that it is based on. So two operators may overlap, as in a rolling update.
"""

import asyncio
import logging
from abc import ABC, abstractmethod
from typing import Any, ClassVar, Final, Generic, Protocol, TypeVar

import msgspec

from berth.api.log_record import V2
from berth.api.meta import ObjectMeta
from berth.kube.clock import SYSTEM_CLOCK, Backoff, Clock
from berth.kube.errors import ConflictError, KubeError, NotFoundError
from berth.kube.rate_limit import TokenBucket
from berth.kube.reflector import Key, KubeObject
from berth.kube.session import Api
from berth.kube.transport import MERGE_PATCH

_LOG = logging.getLogger(__name__)

_SETTLE_S: Final = 0.2  # changes within this time become one patch


class _Observed(Protocol):
    @property
    def metadata(self) -> ObjectMeta: ...

    @property
    def status(self) -> Any: ...


T = TypeVar("T", bound=_Observed)
P = TypeVar("P", bound=KubeObject)


class StatusWriter(ABC, Generic[T]):
    """Writes the status of each changed object in a task of its own, so that a slow patch delays no other.

    Attributes:
        path: where the patch goes, with the fields ``namespace`` and ``name``.
    """

    path: ClassVar[str]

    def __init__(self, session: Api, tasks: asyncio.TaskGroup, clock: Clock = SYSTEM_CLOCK) -> None:
        self._session = session
        self._tasks = tasks
        self._clock = clock
        self._limit = TokenBucket(qps=50, burst=100, clock=clock)
        self.objects: dict[Key, T] = {}
        self._is_due: dict[Key, bool] = {}  # has the objects whose task runs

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

    def check(self, key: Key) -> None:
        """Write the status of an object soon, if it differs."""
        if key in self.objects:
            if key not in self._is_due:
                self._tasks.create_task(self._catch_up(key))
            self._is_due[key] = True

    async def _catch_up(self, key: Key) -> None:
        path = self.path.format(namespace=key[0], name=key[1])
        backoff = Backoff(initial_s=0.5, cap_s=60.0, clock=self._clock)
        while self._is_due[key]:
            await self._clock.sleep(_SETTLE_S)
            self._is_due[key] = False
            try:
                await self._write(key, path)
            except KubeError as error:
                _LOG.warning("%s was not written: %s", path, error)
                self._is_due[key] = True
                await backoff.wait(error.retry_after_s)
        del self._is_due[key]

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


class GroupWriter(StatusWriter[T], Generic[T, P]):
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
