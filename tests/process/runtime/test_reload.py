"""A running process takes up changed files, or refuses them and stays as it is."""

import asyncio
import json
import threading
import weakref
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest
from testkit.builders.config import a_document, names
from testkit.drivers.running_process import ALONE, RunningProcess
from testkit.drivers.scrapes import scrape
from testkit.fakes.cluster_api import LEASE_EVENTS, ClusterApi, refusing
from testkit.fakes.mounted_files import mount

from berth.core.config.options import RunOptions
from berth.kube.errors import ForbiddenError
from berth.process.metrics.client_metrics import ClientMetrics
from berth.process.metrics.instruments import MetricRegistry
from berth.process.runtime import informers, reload
from berth.process.runtime.asyncio_tasks import end
from berth.process.runtime.process import Process
from berth.testing.builders import a_node, a_pod
from berth.tools.configs.config_files import ConfigFiles
from berth.tools.configs.config_loading import load_config

SEATS = "/api/v1/seats"
PLUGIN = """
from berth.v1 import Plugin, Watch
class Mine(Plugin):
    def filter(self, pod, node):
        return None
"""
WATCHING = PLUGIN + '    seats = Watch("v1", "seats")\n'


class ApiWithSeats(ClusterApi):
    def __init__(self) -> None:
        super().__init__()
        self._objects[SEATS] = {"one": {"metadata": {"name": "one"}}}
        self._watches[SEATS] = []

    def _answer(self, method: str, path: str, content: Any) -> Any:
        return {"resources": names("seats")} if path == "/api/v1" else super()._answer(method, path, content)


class Reloading(RunningProcess):
    def __init__(self, folder: Path, fields: dict[str, Any]) -> None:
        self.folder = folder
        self.fields = fields
        self.write()
        options = RunOptions(config=str(folder / "config.yaml"), plugin_dir=str(folder))
        self.files = ConfigFiles(options)
        api = ApiWithSeats()
        registry = MetricRegistry()
        effective = load_config(options).for_server(None)
        process = Process(options, effective, registry, ClientMetrics(registry), api, files=self.files)
        super().__init__(api, process, registry)
        self.scheduler = process.scheduler

    def write(self, code: str = PLUGIN, **fields: Any) -> None:
        profiles = [{"plugins": {"multiPoint": {"enabled": names("Mine")}}, "pluginConfig": names("Mine")}]
        config = a_document(**{"profiles": profiles, **self.fields, **fields})
        mount(self.folder, {"config.yaml": json.dumps(config), "mine.py": code})

    async def reload(self, code: str = PLUGIN, **fields: Any) -> tuple[str, str]:
        """Returns reason and message of the event."""
        self.write(code, **fields)
        self.files.requested.set()
        return await self.next_event()

    async def next_event(self) -> tuple[str, str]:
        events = self.api.bodies["POST", LEASE_EVENTS]
        await self.until(lambda: events)
        event = events.pop(0)
        return event["reason"], event["message"]

    async def until(self, is_so: Callable[[], object]) -> None:
        while not is_so():
            assert self.is_running, await self.ended()
            await asyncio.sleep(0.005)

    def plugin(self) -> object:
        return self.scheduler.profiles["default-scheduler"].plugins["Mine"]


@pytest.fixture
async def it(tmp_path: Path, request: pytest.FixtureRequest) -> AsyncIterator[Reloading]:
    it = Reloading(tmp_path, getattr(request, "param", {"leaderElection": ALONE}))
    it.api.add(a_node())
    it.api.hold_lease("another")
    it.start()
    await it.until(lambda: it.process.informers.synced or it.scheduler.config.delay_cache_until_active)
    yield it
    assert it.task is not None
    await end(it.task)


@pytest.mark.slow
async def test_a_plugin_stays_until_its_code_changes_and_then_its_pods_are_retried(it: Reloading) -> None:
    first = it.plugin()
    await it.reload(podMaxBackoffSeconds=3)
    assert (it.plugin(), it.scheduler.config.pod_max_backoff_seconds) == (first, 3)
    await it.reload(PLUGIN.replace("None", '"closed"'))
    it.api.add(a_pod())
    await it.until(lambda: it.api.notes("FailedScheduling"))
    await it.reload()
    await it.until(it.api.placements)


@pytest.mark.slow
async def test_the_classes_of_old_versions_are_freed(it: Reloading) -> None:
    code = f"from berth.v1 import Args\nclass MineArgs(Args): ...\n{PLUGIN}    args: MineArgs\n"
    await it.reload(code)
    first = weakref.ref(type(it.scheduler.config.profiles[0].args_by_plugin()["Mine"]))
    for number in range(40):
        await it.reload(f"{code}# {number}")
    assert first() is None


@pytest.mark.slow
async def test_rates_change_and_fields_that_need_a_restart_are_only_named(it: Reloading) -> None:
    reason, message = await it.reload(clientConnection={"qps": 77, "kubeconfig": "/other"})
    assert reason == "ConfigReloaded"
    assert message.endswith("these changes need a restart: clientConnection.kubeconfig")
    assert it.scheduler.config.client_connection.kubeconfig == ""
    assert it.process._dispatcher._pace._qps == it.process._recorder._pace._qps == 77
    assert (await scrape(it.registry)).value("berth_config_restart_needed", field="clientConnection.kubeconfig")
    await it.reload()
    scraped = await scrape(it.registry)
    assert scraped.values("berth_config_restart_needed", "field") == {}
    assert scraped.values("berth_config_info", "hash") == {it.files.digest: 1}


REFUSED: dict[str, dict[str, Any]] = {
    "config.yaml:1: podMaxBackoffSeconds: Invalid value: -1": {"podMaxBackoffSeconds": -1},
    "config.yaml:1: profiles[0]: creating profile": {"profiles": [{"plugins": {"bind": {"disabled": names("*")}}}]},
    "extenders[0].tlsConfig": {"extenders": [{"urlPrefix": "https://127.0.0.1", "tlsConfig": {"caFile": "/absent"}}]},
    "mine.py:1: SyntaxError": {"code": "def"},
    "KeyboardInterrupt": {"code": "raise KeyboardInterrupt"},
    "ZeroDivisionError": {"code": PLUGIN + "    def __init__(self): 1 / 0"},
    "KeyError": {"code": PLUGIN + "    def events_to_register(self): raise KeyError"},
}


async def test_refused_files_change_nothing(it: Reloading) -> None:
    before: object = it.scheduler.config, it.plugin(), {it.files.digest: 1}
    for fault, change in REFUSED.items():
        reason, message = await it.reload(clientConnection={"qps": 77}, **change)
        assert reason == "ConfigRefused"
        assert fault in message
    scraped = await scrape(it.registry)
    assert (it.scheduler.config, it.plugin(), scraped.values("berth_config_info", "hash")) == before
    assert scraped.values("berth_config_reloads_total", "result") == {"reloaded": 0, "refused": len(REFUSED)}
    assert scraped.value("berth_config_refused") == 1
    await it.reload()
    assert it.value("berth_config_refused") == 0


@pytest.mark.slow
async def test_an_endless_import_is_refused_and_ended(it: Reloading, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reload, "LOAD_TIMEOUT_S", 0.5)
    _, message = await it.reload("def spin():\n    while True: pass\nspin()")
    assert "/mine.py:3: the files and their imports took more than 0.5s" in message
    await it.until(lambda: "reload" not in [thread.name for thread in threading.enumerate()])


@pytest.mark.slow
async def test_files_that_change_while_they_are_loaded_are_loaded_again(it: Reloading) -> None:
    overwriting = f"import pathlib; pathlib.Path(__file__).write_text({WATCHING!r})\n{PLUGIN}"
    assert (await it.reload(overwriting))[0] == "ConfigReloaded"
    assert it.api.was_asked("GET", SEATS)


@pytest.mark.slow
async def test_a_new_kind_is_listed_before_the_swap_and_forgotten_with_its_plugin(
    it: Reloading, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(informers, "LIST_TIMEOUT_S", 0.2)
    monkeypatch.setattr(reload, "RETRY_S", 0.0)
    first = it.plugin()
    it.api.fault = refusing(ForbiddenError(403, "Forbidden", "no seats"), ("GET", SEATS))
    _, message = await it.reload(WATCHING)
    while f"list {SEATS}: 403" not in message:  # on a slow machine, the time may be up before the answer
        _, message = await it.next_event()
    assert it.plugin() is first

    it.api.fault = lambda _method, _path: None
    await it.until(lambda: it.plugin() is not first)
    (kind,) = (each for each in it.scheduler.kinds if each.path == SEATS)
    objects = it.scheduler.dry_runs().cluster.objects
    assert objects.get(kind, "one") is not None
    await it.until(lambda: it.api._watches[SEATS])
    await it.reload()
    await it.until(lambda: objects.get(kind, "one") is None and not it.api._watches[SEATS])


@pytest.mark.slow
async def test_raw_json_is_kept_only_while_there_is_an_extender(it: Reloading) -> None:
    nodes = it.process.informers._nodes.store.values()
    await it.reload(extenders=[{"urlPrefix": "http://127.0.0.1:1", "filterVerb": "filter"}])
    assert [bool(node.raw) for node in nodes] == [True]
    await it.reload()
    await it.until(lambda: not any(node.raw for node in nodes))


@pytest.mark.parametrize("it", [{}, {"delayCacheUntilActive": True}], indirect=True)
async def test_a_standby_reloads_without_an_event(it: Reloading) -> None:
    it.write(WATCHING)
    it.files.requested.set()
    await it.until(lambda: it.value("berth_config_reloads_total"))
    await it.process._recorder.drain()
    assert not it.api.was_asked("POST", LEASE_EVENTS)
    assert it.api.was_asked("GET", SEATS) != it.scheduler.config.delay_cache_until_active


async def test_arguments_for_a_misspelt_name_get_a_warning(it: Reloading, caplog: pytest.LogCaptureFixture) -> None:
    profile = {"plugins": {"multiPoint": {"enabled": names("Mine")}}, "pluginConfig": names("Mina")}
    reason, message = await it.reload(profiles=[profile])
    warning = 'pluginConfig[0].name: warning: Mina is not enabled, so its arguments have no effect; did you mean "Mine"'
    assert reason == "ConfigReloaded"
    assert warning in message
    assert warning in caplog.text
    assert "warning" not in (await it.reload())[1]
