"""Keeps the list of the queues' namespaces current, so that the chart's admission policies protect them.

The chart creates the list without content, and only the leader writes it. An error never stops scheduling.
"""

import asyncio
import contextlib
import logging
from collections.abc import Callable
from typing import Final

import msgspec

from berth.core.cluster.stores.quota_kinds import DEFAULT_CLASSES, default_priority
from berth.core.scheduler import Scheduler
from berth.kube.clock import Clock
from berth.kube.errors import ForbiddenError, KubeError, NotFoundError
from berth.kube.namespace_list import (
    NamespaceList,
    list_annotations,
    list_name,
    lists_path,
)
from berth.kube.reflector import ListWatch, Reflector
from berth.kube.session import Api
from berth.kube.transport import MERGE_PATCH
from berth.process.runtime.asyncio_tasks import end
from berth.process.runtime.logs import RepeatedWarnings

_LOG = logging.getLogger(__name__)

_LOOK_AGAIN_S: Final = 60.0  # for a missing list; an installation without the chart never gets one
_RETRY_S: Final = 5.0  # after a failed request
_PAUSE_S: Final = 0.5  # after a write, so that many new queues cost few writes


class NamespaceListWriter:
    """Writes the list while quotas are on, and *may_write* says that this replica leads, and has all objects."""

    def __init__(self, session: Api, scheduler: Scheduler, may_write: Callable[[], bool], clock: Clock) -> None:
        election = scheduler.config.leader_election
        self._session = session
        self._quotas = scheduler.dry_runs().quotas
        self._objects = scheduler.dry_runs().cluster.objects
        self._may_write = may_write
        self._clock = clock
        self._name = list_name(election.resource_name)
        self._collection = lists_path(election.resource_namespace)
        self._title = f"the list of the queues' namespaces, ServiceAccount {election.resource_namespace}/{self._name}"
        self._warnings = RepeatedWarnings(_LOG, monotonic=clock.monotonic)
        self._is_reported_missing = False
        self._is_idle = True
        self._has_changed = asyncio.Event()

    def wake(self, *_changed: object) -> None:
        """Check the list again, because a watched object, the leadership or the configuration has changed."""
        self._has_changed.set()

    def wake_if_idle(self) -> None:
        """Check again whether this replica may write. Unlike `wake`, this never repeats a request."""
        if self._is_idle:
            self.wake()

    def updated(self, _obj: object, /) -> None:
        self.wake()

    def deleted(self, _obj: object, /) -> None:
        self.wake()

    async def run(self) -> None:
        """Run until cancelled."""
        self._quotas.spec_changes.follow(self.wake)
        self._objects.feed(DEFAULT_CLASSES).follow(self.wake)
        while True:
            self._is_idle = not self._is_needed()
            if not self._is_idle and await self._finds_list():
                await self._keep_current()
            await self._wait_for_change(_LOOK_AGAIN_S)

    def _is_needed(self) -> bool:
        return self._quotas.reader is not None and self._may_write()

    async def _wait_for_change(self, timeout_s: float | None) -> None:
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self._has_changed.wait(), timeout_s)
        self._has_changed.clear()

    async def _finds_list(self) -> bool:
        try:
            await self._session.request("GET", f"{self._collection}/{self._name}")
        except (NotFoundError, ForbiddenError) as error:
            if not self._is_reported_missing:
                _LOG.info("pods can bypass Berth and its quotas, unless the chart creates %s: %s", self._title, error)
            self._is_reported_missing = True
            return False
        except KubeError as error:
            await self._retry_later(error)
            return False
        return True

    async def _keep_current(self) -> None:
        lists = Reflector(
            self._session,
            ListWatch(path=self._collection, kind=NamespaceList, field_selector=f"metadata.name={self._name}"),
            self,
            clock=self._clock,
            on_problem=self._warnings.failed,
            on_recovery=self._warnings.recovered,
        )
        async with asyncio.TaskGroup() as group:
            watching = group.create_task(lists.run())
            while self._is_needed():
                wanted = list_annotations(self._quotas.named_namespaces(), default_priority(self._objects))
                if any(not wanted.items() <= each.metadata.annotations.items() for each in lists.store.values()):
                    await self._write(wanted)
                await self._wait_for_change(None)
            await end(watching)

    async def _write(self, annotations: dict[str, str]) -> None:
        body = msgspec.json.encode({"metadata": {"annotations": annotations}})
        try:
            await self._session.request("PATCH", f"{self._collection}/{self._name}", body, content_type=MERGE_PATCH)
        except KubeError as error:
            await self._retry_later(error)
        else:
            self._warnings.recovered(self._title)
            await self._clock.sleep(_PAUSE_S)

    async def _retry_later(self, error: KubeError) -> None:
        self._warnings.failed(self._title, error)
        await self._clock.sleep(_RETRY_S)
        self.wake()
