"""`Writer`: repeats the write for each changed object until it works."""

import asyncio
import logging
from abc import ABC, abstractmethod
from typing import ClassVar, Final

from berth.kube.clock import SYSTEM_CLOCK, Backoff, Clock
from berth.kube.errors import KubeError
from berth.kube.rate_limit import TokenBucket
from berth.kube.reflector import Key
from berth.kube.session import Api

_LOG = logging.getLogger(__name__)

_SETTLE_S: Final = 0.2  # changes within this time become one write


class Writer[T](ABC):
    """Writes for each changed object in a task of its own, so that a slow request delays no other.

    Attributes:
        path: of the written object, with the fields ``namespace`` and ``name``.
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
    async def _write(self, key: Key, path: str) -> None:
        """Send the request that an object needs, if any. After a `KubeError`, it is called again."""

    def check(self, key: Key) -> None:
        """Write for an object soon, if it needs that."""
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
