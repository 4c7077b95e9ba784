"""The watches of `berth shadow`.

Unlike the scheduler's informers, they fail at once without a permission, and report the interruption of any kind.
"""

import asyncio
import logging
import time
from collections import Counter
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from typing import Any, Final

from berth.core.cluster.stores.kinds import NODE, POD
from berth.core.cluster.stores.objects import Kind
from berth.kube.discovery import discover
from berth.kube.errors import ForbiddenError, KubeError
from berth.kube.json_retaining_decoders import RawJsonDecoders
from berth.kube.list_watch_json import decode_raw_page
from berth.kube.reflector import ListWatch, Reflector
from berth.kube.session import Api
from berth.process.runtime.asyncio_tasks import end
from berth.process.runtime.ignored_objects import LeftOut
from berth.process.runtime.logs import RepeatedWarnings
from berth.simulated.worlds.snapshot import InputError
from berth.tools.explain.formatting import listed, quoted
from berth.tools.shadow.shadow import Shadow

_LOG = logging.getLogger(__name__)

_LIST_TIMEOUT_S: Final = 600.0  # for the largest clusters over a slow line
_PROBE_S: Final = 30.0  # a loaded API server opens a watch within this time


class Watches:
    """Passes the objects that the *shadow* needs to it, and tells it about outages."""

    def __init__(self, session: Api, shadow: Shadow) -> None:
        self._session = session
        self._shadow = shadow
        self._reflectors: dict[Kind[Any], Reflector[Any]] = {}
        self._warnings = RepeatedWarnings(_LOG)
        self._unreadable: Counter[str] = Counter()
        self._left_out = LeftOut(lambda resource: self._unreadable.update([resource]), time.monotonic)
        self._lists: dict[Kind[Any], ListWatch[Any]] = {}
        self._forbidden: set[Kind[Any]] = set()
        self._problem = "no answer from the API server"
        self._is_started = False

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """List all objects, start the shadow, and watch until the block ends.

        Raises:
            InputError: a permission is missing, or the lists take too long.
        """
        kinds = self._shadow.kinds
        discovery = await discover(self._session, dict.fromkeys(each for kind in kinds for each in kind.group_versions))
        self._lists = {kind: _list_watch(served) for kind in kinds if (served := kind.as_served(discovery.serves))}
        self._reflectors = {kind: self._reflector(kind) for kind in self._lists}
        await self._check_permissions()
        tasks = [asyncio.create_task(each.run()) for each in self._reflectors.values()]
        try:
            await self._wait_listed()
            self._shadow.start(time.monotonic())
            self._is_started = True
            yield
        finally:
            for task in tasks:
                await end(task)

    def check_outage(self) -> None:
        """Tell the shadow whether a watch is interrupted."""
        if not self._is_started:
            return
        for kind, reflector in self._reflectors.items():
            if not reflector.is_fresh:
                cause = f"the watch of {_resource(kind)}, with {quoted(reflector.interruption_reason)}"
                self._shadow.outages.begin(time.monotonic(), cause)
                return
        self._shadow.outages.end(time.monotonic())

    def unsupported(self) -> Iterator[str]:
        if self._unreadable:
            yield f"Objects that Berth cannot read, among the {listed(sorted(self._unreadable))}."
        for kind in sorted(self._forbidden, key=lambda each: each.name):
            yield f"Possibly {_resource(kind)}, which you may not list and watch."

    async def _check_permissions(self) -> None:
        """Try a list and a watch of each kind. Without the second, all decisions would be undecided."""
        allowed = await asyncio.gather(*map(self._may_read, self._reflectors))
        self._forbidden = {kind for kind, is_allowed in zip(self._reflectors, allowed, strict=True) if not is_allowed}
        if required := sorted(_resource(kind) for kind in self._forbidden if not kind.if_forbidden):
            raise InputError(f"permission to list and watch in all namespaces is needed for: {', '.join(required)}")
        for kind in self._forbidden:
            del self._reflectors[kind]

    async def _may_read(self, kind: Kind[Any]) -> bool:
        resource = self._lists[kind]
        try:
            page = decode_raw_page(await self._session.request("GET", resource.list_path(1, "")))
            async with self._session.stream(
                resource.watch_path(page.metadata.resource_version, 1), idle_timeout_s=_PROBE_S
            ):
                return True
        except ForbiddenError:
            return False

    async def _wait_listed(self) -> None:
        try:
            async with asyncio.timeout(_LIST_TIMEOUT_S):
                for reflector in self._reflectors.values():
                    await reflector.wait_synced()
        except TimeoutError:
            raise InputError(f"the cluster was not listed within {_LIST_TIMEOUT_S:g}s: {self._problem}") from None

    def _reflector(self, kind: Kind[Any]) -> Reflector[Any]:
        reflector = Reflector(
            self._session,
            self._lists[kind],
            _Handler(kind, self._shadow),
            on_left_out=self._left_out,
            on_problem=self._failed,
            on_recovery=self._warnings.recovered,
            on_freshness=self.check_outage,
        )
        if kind in (NODE, POD) and any(each.needs_raw_json for each in self._shadow.schedulers):
            reflector.decode_with(RawJsonDecoders(kind.type))
        return reflector

    def _failed(self, what: str, error: KubeError) -> None:
        self._problem = f"{what}: {error}"
        self._warnings.failed(what, error)


class _Handler:
    def __init__(self, kind: Kind[Any], shadow: Shadow) -> None:
        self._kind = kind
        self._shadow = shadow

    def updated(self, obj: Any) -> None:
        self._shadow.take(self._kind, obj, time.monotonic())

    def deleted(self, obj: Any) -> None:
        self._shadow.take(self._kind, obj, time.monotonic(), is_deleted=True)


def _list_watch(kind: Kind[Any]) -> ListWatch[Any]:
    return ListWatch(path=kind.watched_path, kind=kind.type, field_selector=kind.field_selector)


def _resource(kind: Kind[Any]) -> str:
    """Return the name of a kind as kubectl and RBAC errors give it, such as ``replicasets.apps``."""
    group = kind.group_version.rpartition("/")[0]
    return f"{kind.plural}.{group}" if group else kind.plural
