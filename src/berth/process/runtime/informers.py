"""Watches the kinds that the core needs, and passes each change to it as an event.

A kind is *unserved* if the API server lacks it, and then counts as empty. A served kind is *missing* until its first
list is complete. Once nodes and pods are listed, scheduling waits five seconds for the missing kinds, and waits again
if one of them has delivered more objects meanwhile. A kind that is still missing then counts as *stale*, like one whose
watch was interrupted, so it holds only the pods that need it.

Source: k8s pkg/scheduler/eventhandlers.go, ``addAllEventHandlers``.
"""

import asyncio
import logging
import math
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from typing import Any, Final

from berth.core.cluster.stores.kinds import DEVICE_TAINT_RULE, NODE, POD
from berth.core.cluster.stores.objects import Kind
from berth.core.framework.interface import Lookups
from berth.core.messages.core_events import AuditEnded, CoreEvent, ObjectDeleted, ObjectUpdated
from berth.core.scheduler import Scheduler
from berth.kube.clock import Backoff, Clock
from berth.kube.discovery import Discovery, discover, is_starting
from berth.kube.errors import ForbiddenError, KubeError
from berth.kube.json_retaining_decoders import RawJsonDecoders
from berth.kube.list_watch_json import Decoders
from berth.kube.reflector import ListWatch, Reflector
from berth.kube.session import Api
from berth.process.runtime.asyncio_tasks import end
from berth.process.runtime.garbage_collection import collect_rarely, freeze_first_lists
from berth.process.runtime.ignored_objects import LeftOut
from berth.process.runtime.logs import RepeatedWarnings

_LOG = logging.getLogger(__name__)

LIST_TIMEOUT_S: Final = 30.0  # for the kinds that a reload adds; a missing permission must not block reloads forever
_DISCOVERY_FIRST_S: Final = 0.4  # short, because an API server that has just started answers soon
_DISCOVERY_CAP_S: Final = 2.0  # short, because scheduling waits for discovery
_STARTING_S: Final = 60.0  # longest wait for a starting API server; then its incomplete discovery has to do
_DISCOVER_AGAIN_S: Final = 5.0  # while a custom resource is not installed; its pods wait this long after it is
_CATCH_UP_S: Final = 5.0  # a healthy server sends a page within this time, and a fresher replica takes a free lease
_CATCH_UP_POLL_S: Final = 0.01  # adds no noticeable delay to a takeover
_AUDIT_AT_ONCE: Final = 500  # objects that are compared before other tasks run
# The only kind that kube-scheduler has begun to read by default within the versions that Berth serves.
_WITHOUT_TAINT_RULES: Final = (
    "the role of a kube-scheduler before 1.37 lacks this right; "
    "add it, or let Berth ignore DeviceTaintRules with --emulated-version=1.36 and their feature gates off"
)


class NotListedError(Exception):
    """The objects that a new configuration needs could not be listed in time. The text names the failed request."""


class Informers:
    """Lists and watches each kind that the core needs, with one reflector per kind.

    *take* passes an event to the scheduler. *set_stale* gets the stale kinds, at once whenever they change.

    Attributes:
        pods: the reflector of pods.
        synced: True once the wait for the first lists is over.
        stale: the kinds that are missing, or were interrupted and are not proven fresh yet. Those that have become
            forbidden or absent are left out, and so are those that may be stale.
    """

    def __init__(
        self,
        session: Api,
        scheduler: Scheduler,
        take: Callable[[CoreEvent], None],
        set_stale: Callable[[frozenset[Kind[Any]]], None],
        left_out: LeftOut,
        clock: Clock,
    ) -> None:
        self._session = session
        self._scheduler = scheduler
        self._take = take
        self._set_stale = set_stale
        self.stale: frozenset[Kind[Any]] = frozenset()
        self._left_out = left_out
        self._clock = clock
        self._warnings = RepeatedWarnings(_LOG, monotonic=clock.monotonic)
        self._wanted = asyncio.Event()
        self._discovered = asyncio.Event()
        self._started = asyncio.Event()
        self._reflectors: dict[Kind[Any], Reflector[Any]] = {}
        self._group = asyncio.TaskGroup()
        self._tasks: dict[Kind[Any], asyncio.Task[None]] = {}
        self._unserved: set[Kind[Any]] = set()
        self._is_discovery_stale = False
        self._problem = ""  # the last failed request
        self._nodes, self.pods = self._add(NODE, NODE.watched_path), self._add(POD, POD.watched_path)
        self.synced = False
        self._keeps_raw_json = False
        self._choose_decoders(raw_json=scheduler.needs_raw_json)

    async def start_missing(self) -> None:
        """Start reading the kinds, and the raw JSON, that a new configuration needs.

        If the informers are running, wait until the core has all these objects.

        Raises:
            NotListedError: a new kind could not be listed in time.
        """
        self._choose_decoders(raw_json=self._scheduler.needs_raw_json)
        if not self._wanted.is_set():
            return
        self._problem = ""
        try:
            async with asyncio.timeout(LIST_TIMEOUT_S):
                await self._discovered.wait()
                await self._start_served()
                new = set(self._scheduler.kinds) - self._scheduler.active_kinds  # a missing kind must not block reloads
                await self._listed(new & self._reflectors.keys())
        except TimeoutError:
            problem = self._problem or "no answer from the API server"
            raise NotListedError(f"new resources were not listed within {LIST_TIMEOUT_S:g}s: {problem}") from None
        await self._listed((NODE, POD))

    async def stop_unused(self) -> None:
        """Stop watching the kinds that the core no longer needs, and delete their objects from the core."""
        self._choose_decoders(raw_json=self._scheduler.needs_raw_json)
        for kind in self._tasks.keys() - {NODE, POD, *self._scheduler.kinds}:
            reflector = self._reflectors.pop(kind)
            self._report_stale()
            await end(self._tasks.pop(kind))
            await reflector.clear()
        self._report_stale()

    def _choose_decoders(self, *, raw_json: bool) -> None:
        if raw_json != self._keeps_raw_json:
            self._keeps_raw_json = raw_json
            for kind in (NODE, POD):
                self._reflectors[kind].decode_with((RawJsonDecoders if raw_json else Decoders)(kind.type))

    async def run(self) -> None:
        """List and watch, from the first call of `sync` or `sync_nodes_and_pods` until cancelled."""
        await self._wanted.wait()
        async with self._group:
            self._tasks = {kind: self._group.create_task(self._reflectors[kind].run()) for kind in (POD, NODE)}
            await self._start_served()
            self._discovered.set()
            self._group.create_task(self._await_first_lists())
            while True:
                await self._clock.sleep(_DISCOVER_AGAIN_S)
                if self._is_discovery_stale or any(kind.may_come_later for kind in self._unserved):
                    self._is_discovery_stale = False
                    await self._start_served()

    def discover_again(self) -> None:
        """Look once more for the kinds that were not served."""
        self._is_discovery_stale = True

    def is_unserved(self, kind: Kind[Any]) -> bool:
        """True if the core needs *kind*, and the API server does not serve it."""
        return kind in self._unserved

    def failing_for_s(self, kinds: Iterable[Kind[Any]] = ()) -> dict[str, float]:
        """Return the times for which the watches of nodes, pods and *kinds* have failed, by resource."""
        times_s: dict[str, float] = {}
        shown: list[Kind[Any]] = [NODE, POD, *kinds]
        for kind in shown:  # several APIs have a resource called podgroups
            times_s[kind.plural] = max(times_s.get(kind.plural, 0.0), self._reflectors[kind].failing_for_s)
        return times_s

    def has_listed(self, kinds: Iterable[Kind[Any]]) -> bool:
        """Return True if the core has all objects of those *kinds* that are needed and served."""
        return self.synced and all(self._reflectors[kind].has_listed for kind in kinds if kind in self._reflectors)

    def missing_required(self) -> list[Kind[Any]]:
        """Return the missing kinds that are not optional."""
        return [kind for kind in self._missing() if not kind.if_forbidden]

    def _missing(self) -> list[Kind[Any]]:
        """Return the kinds of the active configuration that await their first list."""
        missing = [kind for kind, reflector in self._reflectors.items() if reflector.is_missing]
        active = self._scheduler.active_kinds if missing else ()
        return [kind for kind in missing if kind in active]

    async def sync_nodes_and_pods(self) -> None:
        """Start all watches, and wait for the first lists of nodes and pods."""
        if not self._wanted.is_set():
            collect_rarely()
            self._wanted.set()
        await self._discovered.wait()
        await self._listed((NODE, POD))

    async def sync(self) -> None:
        """Start all watches, and wait until scheduling may begin."""
        if not self.synced:
            await self.sync_nodes_and_pods()
            await self._started.wait()

    async def _await_first_lists(self) -> None:
        await self._listed((NODE, POD))
        is_growing = True
        while is_growing:
            sizes = {kind: len(self._reflectors[kind].store) for kind in self._missing()}
            await self._wait_while(self._missing)
            is_growing = any(len(self._reflectors[kind].store) > sizes.get(kind, 0) for kind in self._missing())
        freeze_first_lists()
        self.synced = True
        self._report_stale()
        self._started.set()
        _LOG.info("synced: %d nodes, %d pods", len(self._nodes.store), len(self.pods.store))
        if names := ", ".join(kind.name for kind in self._missing()):
            _LOG.warning("not listed yet, so the pods that need them wait: %s", names)

    def _report_stale(self) -> None:
        interrupted = (kind for kind, reflector in self._reflectors.items() if reflector.is_stale)
        missing = self._missing() if self.synced else ()
        stale = frozenset(kind for kind in (*interrupted, *missing) if not kind.may_be_stale)
        if stale != self.stale:
            self.stale = stale
            self._set_stale(stale)

    async def catch_up(self) -> None:
        """Before a takeover, retry the failed watches, and leave the lease to a fresher replica for a moment.

        A stale kind holds its pods in any case. As the leader, this replica can tell them why they wait.
        """
        for reflector in self._reflectors.values():
            reflector.retry_now()
        await self._wait_while(lambda: self.stale & {NODE, POD} or self.missing_required())

    async def _wait_while(self, awaited: Callable[[], Collection[Kind[Any]]]) -> None:
        until_s = self._clock.monotonic() + _CATCH_UP_S
        while awaited() and self._clock.monotonic() < until_s:
            await self._clock.sleep(_CATCH_UP_POLL_S)

    async def audit(self, period_s: float) -> None:
        """Compare the core's state with the informers' stores every *period_s* seconds.

        A standby replica does so too.
        """
        await self._started.wait()
        while True:
            await self._clock.sleep(period_s)
            for kind, reflector in list(self._reflectors.items()):
                for count, difference in enumerate(self._scheduler.differences(kind, reflector.store), 1):
                    if self._reflectors.get(kind) is not reflector:  # a reload has stopped it
                        break
                    if difference is not None:
                        self._take(difference)
                    if count % _AUDIT_AT_ONCE == 0:
                        await asyncio.sleep(0)
            self._take(AuditEnded())

    async def _listed(self, kinds: Iterable[Kind[Any]]) -> None:
        for reflector in [self._reflectors[kind] for kind in kinds]:
            await reflector.wait_synced()

    def _add(self, kind: Kind[Any], path: str) -> Reflector[Any]:
        self._reflectors[kind] = Reflector(
            self._session,
            ListWatch(
                path=path,
                kind=kind.type,
                field_selector=kind.field_selector,
                is_optional=bool(kind.if_forbidden),
            ),
            _Handler(kind, self._take),
            clock=self._clock,
            on_left_out=self._left_out,
            on_problem=partial(self._read_failed, kind),
            on_recovery=self._warnings.recovered,
            on_freshness=self._report_stale,
        )
        return self._reflectors[kind]

    def _read_failed(self, kind: Kind[Any], what: str, error: KubeError) -> None:
        is_first = kind in self._missing()
        if kind.if_forbidden and isinstance(error, ForbiddenError):
            self._warnings.failed(what, f"{error}; Berth goes on without {kind.plural}, so {kind.if_forbidden}")
        elif kind is DEVICE_TAINT_RULE and isinstance(error, ForbiddenError) and is_first:
            self._failed(what, f"{error}; {_WITHOUT_TAINT_RULES}")  # later, a 403 comes from a starting server
        elif isinstance(error, ForbiddenError) and (plugins := self._user_plugins_reading(kind)):
            readers = (
                f"the plugin {plugins[0]} needs" if len(plugins) == 1 else f"the plugins {', '.join(plugins)} need"
            )
            effect = "; the pods that depend on them wait until it is granted" if is_first else ""
            self._failed(what, f"{error}; {readers} the permission to list and watch {kind.plural}{effect}")
        else:
            self._failed(what, error)

    def _user_plugins_reading(self, kind: Kind[Any]) -> list[str]:
        """Return the names of the `berth.v1` plugins that read *kind*, whose permissions the default role may lack."""
        names = {
            name
            for profile in self._scheduler.profiles.values()
            for name, plugin in profile.plugins.items()
            if profile.traits[name].is_users and isinstance(plugin, Lookups) and kind in plugin.kinds()
        }
        return sorted(names)

    def _failed(self, what: str, error: KubeError | str) -> None:
        self._problem = f"{what}: {error}"
        self._warnings.failed(what, error)

    async def _start_served(self) -> None:
        """Start the missing reflectors of the kinds that the API server serves."""
        missing = [kind for kind in self._scheduler.kinds if kind not in self._reflectors]
        if not missing:
            return
        discovery = await self._discover(missing)
        served = []
        for kind in missing:
            if as_served := kind.as_served(discovery.serves):
                served.append(kind)
                if kind not in self._reflectors:  # a reload and a repeated discovery may overlap
                    self._tasks[kind] = self._group.create_task(self._add(kind, as_served.watched_path).run())
            elif kind not in self._unserved:
                effect = "it is read once it is installed" if kind.may_come_later else "plugins ignore such objects"
                _LOG.warning("the API server does not serve %s: %s", kind.name, effect)
        self._unserved = set(missing) - set(served)
        self._report_stale()

    async def _discover(self, kinds: Sequence[Kind[Any]]) -> Discovery:
        """Discover which of *kinds* the API server serves.

        A starting API server may not list all of its kinds yet, and most are asked for only once. So if one is missing,
        wait until the server is ready and ask again. After a minute, accept the last answer.
        """
        backoff = Backoff(initial_s=_DISCOVERY_FIRST_S, cap_s=_DISCOVERY_CAP_S, clock=self._clock)
        patient_until_s = math.inf
        is_ready = False
        versions = tuple(dict.fromkeys(version for kind in kinds for version in kind.group_versions))
        built_in = {version for kind in kinds if not kind.may_come_later for version in kind.group_versions}
        while True:
            try:
                found = await discover(self._session, versions, may_fail=set(versions) - built_in)
                patient_until_s = min(patient_until_s, self._clock.monotonic() + _STARTING_S)
                if is_ready or all(kind.as_served(found.serves) for kind in kinds):
                    return found
                if self._clock.monotonic() >= patient_until_s:
                    return found
                is_ready = not await is_starting(self._session)
                if is_ready:
                    continue
                self._warnings.failed("discovery", "the API server is starting and does not serve everything yet")
            except KubeError as fault:
                self._failed("discovery", fault)
            await backoff.wait()


class _Handler:
    def __init__(self, kind: Kind[Any], take: Callable[[CoreEvent], None]) -> None:
        self._kind = kind
        self._take = take

    def updated(self, obj: Any) -> None:
        self._take(ObjectUpdated(self._kind, obj))

    def deleted(self, obj: Any) -> None:
        self._take(ObjectDeleted(self._kind, obj))
