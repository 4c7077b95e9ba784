"""Persists the tenant queues' historical usage in a ConfigMap, so that fair sharing survives a change of leader.

An error in reading or writing the ConfigMap never stops scheduling. The usage is not stored in the quota objects,
because tenants may be able to edit those.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, section
from berth.api.usage_history import SavedHistory
from berth.core.messages.core_events import CoreEvent, HistoryLoaded
from berth.core.scheduler import Scheduler
from berth.kube.clock import Clock
from berth.kube.errors import ForbiddenError, KubeError, NotFoundError
from berth.kube.session import Api
from berth.kube.usage_history_configmap import PASTS_KEY, filled, map_name, maps_path
from berth.process.runtime.asyncio_tasks import end

_LOG = logging.getLogger(__name__)

SAVE_PERIOD_S: Final = 60.0  # a leader that is killed loses so much history
_TIMEOUT_S: Final = 2.0  # of one request; the first pod waits for one, and the end of the process for two
_MOST_BYTES: Final = 900_000  # a ConfigMap holds 1 MiB
_NO_HISTORY: Final = SavedHistory(0.0, ())


class UsageHistoryStore:
    """Loads and saves historical usage, while a half-life is set.

    *take* passes an event to the core. *may_save* says that this replica leads, and knows the usage of all queues.
    """

    def __init__(
        self,
        session: Api,
        scheduler: Scheduler,
        take: Callable[[CoreEvent], None],
        may_save: Callable[[], bool],
        clock: Clock,
    ) -> None:
        election = scheduler.config.leader_election
        self._session = session
        self._scheduler = scheduler
        self._history = scheduler.dry_runs().quotas.history
        self._take = take
        self._may_save = may_save
        self._clock = clock
        self._name = map_name(election.resource_name)
        self._collection = maps_path(election.resource_namespace)
        self._title = f"ConfigMap {election.resource_namespace}/{self._name}"
        self._is_loaded = False
        self._has_warned = False  # since the last successful write

    @asynccontextmanager
    async def kept(self) -> AsyncIterator[None]:
        """Load the historical usage, and save it at intervals until the block ends."""
        await self._load()
        saving = asyncio.create_task(self._keep_saving())
        try:
            yield
        finally:
            await end(saving)

    async def save(self) -> None:
        """Write the historical usage, unless that would overwrite a history that is not loaded yet."""
        if not (self._is_loaded and self._history.half_life_s and self._may_save()):
            return
        try:
            try:
                await self._write("PUT", f"{self._collection}/{self._name}", await self._read())
            except NotFoundError:  # the chart creates it, and gives no permission to do so
                await self._write("POST", self._collection, {"metadata": {"name": self._name}})
        except (KubeError, msgspec.DecodeError) as fault:
            self._warn("the past use of teams is not saved", fault)
        else:
            self._has_warned = False

    async def _keep_saving(self) -> None:
        while True:
            await self._clock.sleep(SAVE_PERIOD_S)
            await (self.save() if self._is_loaded else self._load())

    async def _load(self) -> None:
        if not self._history.half_life_s:
            return
        history = _NO_HISTORY
        try:
            if text := section(await self._read(), "data").get(PASTS_KEY):
                history = msgspec.json.decode(text, type=SavedHistory)
        except (NotFoundError, ForbiddenError, msgspec.DecodeError) as fault:
            self._warn("the past use of teams starts at zero", fault)
        except KubeError as fault:
            self._warn("the past use of teams is not loaded yet", fault)
            return
        self._is_loaded = True
        self._take(HistoryLoaded(history))

    async def _read(self) -> JsonObject:
        body = await self._session.request("GET", f"{self._collection}/{self._name}", timeout_s=_TIMEOUT_S)
        return msgspec.json.decode(body, type=JsonObject)

    async def _write(self, method: str, path: str, old: JsonObject) -> None:
        new = filled(old, _encoded(self._history.save()), self._scheduler.profiles)
        await self._session.request(method, path, msgspec.json.encode(new), timeout_s=_TIMEOUT_S)

    def _warn(self, outcome: str, fault: Exception) -> None:
        if not self._has_warned:
            self._has_warned = True
            _LOG.warning("%s: %s: %s", self._title, outcome, fault)


def _encoded(history: SavedHistory) -> str:
    """Encode the history. If it exceeds a ConfigMap's size, drop the queues with the least usage."""
    while len(data := msgspec.json.encode(history)) > _MOST_BYTES:
        history = replace(history, teams=history.teams[: len(history.teams) * _MOST_BYTES // len(data)])
    return data.decode()
