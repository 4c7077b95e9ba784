"""Informers turn lists and watches into events, and start the self-audit."""

import asyncio
import json
from typing import Any

import pytest
from testkit.drivers.scheduler_core import DEFAULT, a_scheduler
from testkit.fakes.cluster_api import ClusterApi
from testkit.fakes.virtual_time import in_virtual_time, loop_clock

from berth.core.cluster.jobs.group_kinds import CUSTOM_POD_GROUP, JOB
from berth.core.cluster.stores import kinds
from berth.core.messages.core_events import AuditEnded, CoreEvent, Difference, ObjectDeleted, ObjectUpdated
from berth.kube.errors import ForbiddenError, ServerError
from berth.process.runtime.asyncio_tasks import end, run_together
from berth.process.runtime.ignored_objects import LeftOut
from berth.process.runtime.informers import Informers
from berth.testing.builders import a_node, a_pod


def informers_of(api: ClusterApi, events: list[CoreEvent]) -> Informers:
    """Informers whose events never reach their scheduler."""
    clock = loop_clock()
    return Informers(
        api, a_scheduler({DEFAULT: ()}), events.append, lambda _: None, LeftOut(print, clock.monotonic), clock
    )


@in_virtual_time
async def test_finished_pods_are_not_watched() -> None:
    resources = [reflector._resource for reflector in informers_of(ClusterApi(), [])._reflectors.values()]
    assert [(each.path, each.field_selector) for each in resources] == [
        ("/api/v1/nodes", ""),
        ("/api/v1/pods", "status.phase!=Succeeded,status.phase!=Failed"),
    ]


@in_virtual_time
async def test_changes_become_events_and_a_new_uid_is_a_deletion_first() -> None:
    events: list[CoreEvent] = []
    reflector = informers_of(ClusterApi(), events).pods
    first = a_pod()
    second = a_pod(metadata={"resource_version": "2"})
    successor = a_pod(uid="new")
    for pod in (first, second, successor):
        reflector._take(pod)
    assert events == [
        ObjectUpdated(kinds.POD, first),
        ObjectUpdated(kinds.POD, second),
        ObjectDeleted(kinds.POD, second),
        ObjectUpdated(kinds.POD, successor),
    ]


class LateCrd(ClusterApi):
    is_installed = False

    def _answer(self, method: str, path: str, content: Any) -> Any:
        if self.is_installed and path == "/apis":
            return {"groups": [{"versions": [{"groupVersion": CUSTOM_POD_GROUP.group_version}]}]}
        if path == f"/apis/{CUSTOM_POD_GROUP.group_version}":
            self._objects[CUSTOM_POD_GROUP.path] = {"g": {"metadata": {"name": "g"}}}
            self._watches[CUSTOM_POD_GROUP.path] = []
            return {"resources": [{"name": "podgroups"}]}
        return super()._answer(method, path, content)


class ReadsGroups:
    name = "ReadsGroups"

    def kinds(self) -> list[Any]:
        return [CUSTOM_POD_GROUP]


@in_virtual_time
async def test_a_missing_crd_is_logged_once_and_read_when_it_comes(caplog: pytest.LogCaptureFixture) -> None:
    api = LateCrd()
    events = list[CoreEvent]()
    clock = loop_clock()
    scheduler = a_scheduler({DEFAULT: [ReadsGroups()]})
    informers = Informers(api, scheduler, events.append, lambda _: None, LeftOut(print, clock.monotonic), clock)
    informers._wanted.set()
    task = asyncio.create_task(informers.run())
    await asyncio.sleep(30.0)
    assert (len(events), caplog.text.count("does not serve PodGroup")) == (0, 1)
    api.is_installed = True
    await asyncio.sleep(6.0)
    assert [event.kind for event in events if isinstance(event, ObjectUpdated)] == [CUSTOM_POD_GROUP]
    await end(task)


@in_virtual_time
async def test_the_audit_sends_the_differences_once_per_period() -> None:
    api = ClusterApi()
    events = list[CoreEvent]()
    api.add(a_node())
    informers = informers_of(api, events)
    informers._wanted.set()
    task = asyncio.create_task(run_together(informers.run(), informers.audit(60.0)))
    await asyncio.sleep(59.0)
    assert [type(event) for event in events] == [ObjectUpdated]
    await asyncio.sleep(122.0)
    assert [type(event) for event in events[1:]] == [Difference, AuditEnded] * 3
    await end(task)


class Refusing(ClusterApi):
    """Serves one more kind, and answers its lists with *error* while that is set."""

    def __init__(self, kind: Any, error: Exception | None) -> None:
        super().__init__()
        self.kind = kind
        self.error = error
        self._objects[kind.path] = {"a": {"metadata": {"name": "a"}}}
        self._watches[kind.path] = []

    def _answer(self, method: str, path: str, content: Any) -> Any:
        if path == "/apis":
            return {"groups": [{"versions": [{"groupVersion": self.kind.group_version}]}]}
        if path == f"/apis/{self.kind.group_version}":
            return {"resources": [{"name": self.kind.plural}]}
        if path.startswith(self.kind.path) and self.error:
            raise self.error
        return super()._answer(method, path, content)


FIRST_LISTS = {
    "an optional kind is forbidden": (JOB, ForbiddenError(403), True),
    "an optional kind fails in another way": (JOB, ServerError(500), False),
    "a needed kind is forbidden": (kinds.REPLICA_SET, ForbiddenError(403), False),
}


@pytest.mark.parametrize(("kind", "error", "goes_on"), FIRST_LISTS.values(), ids=FIRST_LISTS)
@in_virtual_time
async def test_a_kind_without_a_list_is_stale_unless_an_optional_right_is_missing(kind, error, goes_on, caplog) -> None:
    api = Refusing(kind, error)
    events = list[CoreEvent]()
    clock = loop_clock()
    plugin = ReadsGroups()
    plugin.kinds = lambda: [kind]
    informers = Informers(
        api, a_scheduler({DEFAULT: [plugin]}), events.append, lambda _: None, LeftOut(print, clock.monotonic), clock
    )
    task = asyncio.create_task(run_together(informers.run(), informers.sync(), informers.audit(3600.0)))
    await asyncio.sleep(30.0)
    assert (caplog.text.count("Berth goes on without jobs"), events) == (int(goes_on), [])
    assert informers.stale == (set() if goes_on else {kind})
    api.error = None
    await asyncio.sleep(30.0)
    assert (informers.stale, [event.kind for event in events]) == (set(), [kind])
    await end(task)


class ManyPages(Refusing):
    """Needs three seconds for each of ten pages."""

    async def _page(self, path: str, *, is_short: bool) -> bytes:
        if path != self.kind.path:
            return await super()._page(path, is_short=is_short)
        await asyncio.sleep(3)
        self.lists.append(path)
        number = self.lists.count(path)
        metadata = {"resourceVersion": "0", "continue": "more" if number < 10 else ""}
        return json.dumps({"metadata": metadata, "items": [{"metadata": {"name": f"rs-{number}"}}]}).encode()


def informers_for(api: Refusing) -> Informers:
    clock = loop_clock()
    plugin = ReadsGroups()
    plugin.kinds = lambda: [api.kind]
    scheduler = a_scheduler({DEFAULT: [plugin]})
    return Informers(api, scheduler, lambda _: None, lambda _: None, LeftOut(print, clock.monotonic), clock)


@in_virtual_time
async def test_the_start_waits_for_a_long_list_that_makes_progress() -> None:
    informers = informers_for(ManyPages(kinds.REPLICA_SET, None))
    task = asyncio.create_task(informers.run())
    await informers.sync()
    assert informers.has_listed([kinds.REPLICA_SET])
    await end(task)


@in_virtual_time
async def test_a_missing_kind_of_the_active_configuration_blocks_no_reload() -> None:
    informers = informers_for(Refusing(kinds.REPLICA_SET, ServerError(500)))
    task = asyncio.create_task(informers.run())
    await informers.sync()
    await informers.start_missing()
    assert informers.missing_required() == [kinds.REPLICA_SET]
    await end(task)
