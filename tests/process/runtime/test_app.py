"""`berth run` up to the running scheduler: versions, configuration, what is refused, signals and the serving port."""

import asyncio
import logging
import os
import resource
import signal
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import trustme
import yaml
from testkit.builders.kube import a_list, until
from testkit.fakes.http_api import Answer, FakeServer, keeper_for, status_answer
from testkit.servers.controlplane import free_ports

from berth.cli.flags.scheduler_flags import parse_flags
from berth.core.config.options import RunOptions
from berth.kube import credentials
from berth.kube.credentials import CredentialKeeper, CredentialSource
from berth.kube.errors import CredentialsError
from berth.process.runtime import app
from berth.process.runtime.logs import LogControl
from berth.process.runtime.start_errors import StartError
from berth.simulated.sandbox.kubeconfig import write_kubeconfig

UNREACHABLE = "http://127.0.0.1:1"
CONFIG_TYPE = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
PODS = "/api/v1/pods"
NODES = "/api/v1/nodes"

Run = Callable[..., Any]


@asynccontextmanager
async def a_server(
    minor: str = "37", *, version: Sequence[Answer] = (), port: int = 0, tls: ssl.SSLContext | None = None
) -> AsyncIterator[FakeServer]:
    """An empty API server. Its responses to ``/version`` are first those in *version*, then *minor*."""
    server = FakeServer()
    known = Answer(body={"major": "1", "minor": minor, "gitVersion": f"v1.{minor}.0"})
    server.on("GET", "/version", *(version or (known,)))
    for path in (PODS, NODES):
        server.on("GET", path, Answer(body=a_list()), Answer(chunks=[], stay=True))
    for path in ("/apis", "/api/v1"):  # which serve nothing that plugins look up
        server.on("GET", path, Answer(body={}))
    async with server.running(tls, port):
        yield server


def a_port() -> tuple[dict[str, Any], Callable[[str], Awaitable[tuple[int, str]]]]:
    """The flags for a free port, and a function that reads a page there."""
    (port,) = free_ports(1)
    tls = ssl.create_default_context()
    tls.check_hostname = False
    tls.verify_mode = ssl.CERT_NONE

    async def page(path: str) -> tuple[int, str]:
        async with (
            aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=tls)) as session,
            session.get(f"https://127.0.0.1:{port}{path}") as answer,
        ):
            return answer.status, await answer.text()

    return {"bind_address": "127.0.0.1", "secure_port": port}, page


@pytest.fixture
def run(monkeypatch: pytest.MonkeyPatch) -> Run:
    """Run the scheduler against the API server at an address."""

    async def run_at(url: str, **options: Any) -> int:
        async def opened(_: CredentialSource) -> CredentialKeeper:
            return keeper_for(url)

        monkeypatch.setattr(CredentialKeeper, "open", opened)
        flags = {"leader_elect": False, "secure_port": 0, **options}
        explicit = frozenset(name.replace("_", "-") for name in options) | {"leader-elect"}
        return await app.run(RunOptions(**flags, explicit=explicit), LogControl(0))

    return run_at


# -- versions and configuration ---------------------------------------------------------------------------------------


async def written(run: Run, folder: Path, url: str, **options: Any) -> Any:
    """The configuration that ``--write-config-to`` writes."""
    path = folder / "written.yaml"
    await run(url, write_config_to=str(path), **options)
    return yaml.safe_load(path.read_text(encoding="utf-8"))


def first_plugins(config: Any) -> list[str]:
    plugins = config["profiles"][0]["plugins"]["multiPoint"]["enabled"]
    return [plugin["name"] for plugin in plugins[2:4]]


async def test_the_configuration_is_written_and_nothing_is_scheduled(run: Run, tmp_path: Path) -> None:
    async with a_server() as server:
        config = await written(run, tmp_path, server.url)
        assert (config["kind"], config["leaderElection"]["leaderElect"]) == ("KubeSchedulerConfiguration", False)
        assert server.asked("GET", PODS) == []


async def test_the_rules_are_those_of_the_servers_version(run: Run, tmp_path: Path) -> None:
    async with a_server("36") as server:
        assert first_plugins(await written(run, tmp_path, server.url)) == ["NodeUnschedulable", "NodeName"]
    async with a_server("37") as server:
        assert first_plugins(await written(run, tmp_path, server.url)) == ["NodeName", "NodeUnschedulable"]


async def test_the_emulated_version_decides_whatever_the_server_is(
    run: Run, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    async with a_server("37") as server:
        config = await written(run, tmp_path, server.url, emulated_version="1.36")
        assert first_plugins(config) == ["NodeUnschedulable", "NodeName"]
        assert f"API server {server.url} is version v1.37.0; deciding as Kubernetes 1.36" in caplog.messages


async def test_a_newer_server_gets_the_newest_rules_and_a_warning(
    run: Run, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with a_server("40+") as server:
        assert first_plugins(await written(run, tmp_path, server.url)) == ["NodeName", "NodeUnschedulable"]
    warnings = [record.getMessage() for record in caplog.records if record.levelno == logging.WARNING]
    assert "API server version 1.40 is newer than the versions served here; acting as 1.38" in warnings


@pytest.mark.slow
async def test_writing_the_configuration_needs_no_server(run: Run, tmp_path: Path) -> None:
    assert first_plugins(await written(run, tmp_path, UNREACHABLE)) == ["NodeName", "NodeUnschedulable"]
    config = await written(run, tmp_path, UNREACHABLE, emulated_version="1.36")
    assert first_plugins(config) == ["NodeUnschedulable", "NodeName"]


async def test_writing_the_configuration_needs_no_credentials(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    path = tmp_path / "written.yaml"
    options = parse_flags(["--kubeconfig=/no/such/file", f"--write-config-to={path}"])
    assert await app.run(options, LogControl(0)) == 0
    assert first_plugins(yaml.safe_load(path.read_text("utf-8"))) == ["NodeName", "NodeUnschedulable"]
    assert "deciding as Kubernetes 1.37, because no API server can be asked: kubeconfig /no/such/file" in caplog.text


# -- what is refused --------------------------------------------------------------------------------------------------


async def refusal(run: Run, url: str, **options: Any) -> str:
    with pytest.raises(StartError) as raised:
        await run(url, **options)
    return str(raised.value)


REFUSED_FLAGS: dict[str, tuple[dict[str, Any], str]] = {
    "an unknown gate": ({"feature_gates": {"NoSuch": True}}, "--feature-gates: unrecognized feature gate: NoSuch"),
    "a version that is not served": (
        {"emulated_version": "1.30"},
        "--emulated-version: emulation version 1.30 is not between [1.31, 1.38.0]",
    ),
    "an unusable flag": ({"logging_format": "xml"}, '--logging-format: Unsupported value: "xml": supported values: '),
    "a manifest that is not there": (
        {"allow_metric_labels_manifest": "/no/such/file"},
        "--allow-metric-labels-manifest: cannot read /no/such/file: ",
    ),
    "a folder that is not there": (
        {"write_config_to": "/no/such/folder/config.yaml"},
        "--write-config-to /no/such/folder/config.yaml: No such file or directory",
    ),
}


@pytest.mark.parametrize(("options", "expected"), REFUSED_FLAGS.values(), ids=REFUSED_FLAGS)
async def test_flags_that_cannot_be_followed_are_named(run: Run, options: dict[str, Any], expected: str) -> None:
    async with a_server() as server:
        assert (await refusal(run, server.url, **options)).startswith(expected)


@pytest.mark.parametrize("reachable", [True, False], ids=["with an API server", "before there is an API server"])
@pytest.mark.parametrize("write", [True, False], ids=["to be written", "to be run with"])
async def test_a_configuration_that_cannot_be_used_is_refused(
    run: Run, tmp_path: Path, write: bool, reachable: bool
) -> None:
    config = tmp_path / "config.yaml"
    config.write_text(CONFIG_TYPE + "profiles: [{plugins: {filter: {enabled: [{name: ImageLocality}]}}}]\n", "utf-8")
    options = {"write_config_to": str(tmp_path / "written.yaml")} if write else {}
    async with a_server() as server:
        text = await refusal(run, server.url if reachable else UNREACHABLE, config=str(config), **options)
    assert text == (
        f"{config}:3: profiles[0]: creating profile for scheduler name default-scheduler: "
        'plugin "ImageLocality" does not extend FilterPlugin plugin'
    )
    assert not (tmp_path / "written.yaml").exists()


async def test_each_fault_of_a_file_has_its_line(run: Run, tmp_path: Path) -> None:
    config = tmp_path / "config.yaml"
    config.write_text(CONFIG_TYPE + "parallelism: 0\npodMaxBackoffSeconds: -1\n", encoding="utf-8")
    lines = (await refusal(run, UNREACHABLE, config=str(config))).splitlines()  # there is no need to wait for a server
    assert [line.partition(": ")[0] for line in lines] == [f"{config}:3", f"{config}:4"]


async def test_a_file_that_is_not_there_is_named(run: Run) -> None:
    text = await refusal(run, UNREACHABLE, config="/no/such/config.yaml")
    assert "cannot read configuration file /no/such/config.yaml" in text


async def test_credentials_that_cannot_be_used_are_named(monkeypatch: pytest.MonkeyPatch) -> None:
    async def refused(_: CredentialSource) -> CredentialKeeper:
        raise CredentialsError("kubeconfig /no/such: no such file")

    monkeypatch.setattr(CredentialKeeper, "open", refused)
    with pytest.raises(StartError, match=r"^kubeconfig /no/such: no such file$"):
        await app.run(RunOptions(kubeconfig="/no/such"), LogControl(0))


async def test_a_port_that_is_taken_is_named(run: Run) -> None:
    async with a_server() as server:
        taken = int(server.url.rpartition(":")[2])
        text = await refusal(run, UNREACHABLE, bind_address="127.0.0.1", secure_port=taken)
    assert str(taken) in text


# -- waiting ----------------------------------------------------------------------------------------------------------

NOT_YET: dict[str, Answer] = {
    "refuses us": status_answer(403, "Forbidden", "not you"),
    "does not know us": status_answer(401, "Unauthorized", "not you"),
    "is starting": status_answer(500, "InternalError", "not you"),
    "is something else": Answer(body={"not": "you"}),
}


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("answer", NOT_YET.values(), ids=NOT_YET)
async def test_the_start_waits_for_an_api_server_that(
    run: Run, answer: Answer, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    options, page = a_port()
    version = Answer(body={"major": "1", "minor": "37", "gitVersion": "v1.37.0"})
    async with a_server(version=(answer, answer, answer, version)) as server:
        task = asyncio.create_task(run(server.url, **options))
        await until(lambda: bool(server.asked("GET", "/version")))
        assert [(await page(path))[0] for path in ("/livez", "/healthz", "/readyz", "/metrics")] == [200, 200, 500, 403]
        await until(lambda: task.done() or watches(server) == {PODS, NODES})
        await until(lambda: "synced: 0 nodes, 0 pods" in caplog.messages)
        await ready(page)
        os.kill(os.getpid(), signal.SIGTERM)
        assert await asyncio.wait_for(task, 5) == 1
    first, second = (text for text in caplog.messages if text.startswith(f"API server {server.url}: "))
    assert "not" in first
    assert first.endswith("; waiting")
    assert "works again after" in second


@pytest.mark.slow
async def test_the_start_waits_for_an_api_server_that_is_not_up_and_for_a_token_that_is_not_there(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(credentials, "_LACKING_INTERVAL_S", 0.01)
    caplog.set_level(logging.INFO)
    authority = trustme.CA()
    token = tmp_path / "token"
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert("127.0.0.1").configure_cert(tls)
    options, page = a_port()
    kubeconfig = tmp_path / "kubeconfig"
    (port,) = free_ports(1)
    write_kubeconfig(kubeconfig, f"https://127.0.0.1:{port}", ca_pem=authority.cert_pem.bytes())
    kubeconfig.write_text(kubeconfig.read_text().replace("user: {}", f"user: {{tokenFile: {token}}}"))
    flags = {"leader_elect": False, "kubeconfig": str(kubeconfig), **options}
    explicit = frozenset({"leader-elect", "kubeconfig"})
    task = asyncio.create_task(app.run(RunOptions(**flags, explicit=explicit), LogControl(0)))
    await until(lambda: f"credentials: kubeconfig {kubeconfig}: {token}: No such file or directory; w" in caplog.text)
    assert ((await page("/livez"))[0], (await page("/readyz"))[0]) == (200, 500)
    token.write_text("secret")
    await until(lambda: f"API server https://127.0.0.1:{port}: GET /version: " in caplog.text)
    async with a_server(port=port, tls=tls) as server:
        await until(lambda: task.done() or watches(server) == {PODS, NODES})
        assert {seen.headers["Authorization"] for seen in server.seen} == {"Bearer secret"}
        os.kill(os.getpid(), signal.SIGTERM)
        assert await asyncio.wait_for(task, 5) == 1
    assert "secret" not in caplog.text


@pytest.mark.parametrize(("elect", "code"), [(True, 0), (False, 1)])
async def test_a_signal_during_the_wait_stops_the_scheduler_at_once(run: Run, elect: bool, code: int) -> None:
    task = asyncio.create_task(run(UNREACHABLE, leader_elect=elect))
    await asyncio.sleep(0.05)
    os.kill(os.getpid(), signal.SIGTERM)
    assert await asyncio.wait_for(task, 5) == code


# -- running ----------------------------------------------------------------------------------------------------------


def watches(server: FakeServer) -> set[str]:
    return {seen.path for seen in server.asked("GET") if seen.query.get("watch")}


@asynccontextmanager
async def scheduling(run: Run, server: FakeServer, **options: Any) -> AsyncIterator[asyncio.Task[int]]:
    """The scheduler, once it watches; has to be stopped in the block."""
    task = asyncio.create_task(run(server.url, **options))
    try:
        await until(lambda: task.done() or watches(server) == {PODS, NODES})
        yield task
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def ready(page: Callable[[str], Awaitable[tuple[int, str]]]) -> str:
    """The details of ``/readyz``, once it answers with 200: a moment after the watches have begun."""
    async with asyncio.timeout(10):
        while True:
            status, text = await page("/readyz?verbose")
            if status == 200:
                return text
            await asyncio.sleep(0.01)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
async def test_a_signal_ends_it_as_it_ends_upstream_without_leader_election(run: Run, number: signal.Signals) -> None:
    async with a_server() as server, scheduling(run, server) as task:
        os.kill(os.getpid(), number)
        assert await asyncio.wait_for(task, 5) == 1


async def test_sigusr2_does_not_end_it(run, caplog):
    caplog.set_level("INFO")
    async with a_server() as server, scheduling(run, server) as task:
        os.kill(os.getpid(), signal.SIGUSR2)
        await until(lambda: "run berth dump" in caplog.text)
        assert not task.done()


def test_the_limit_on_open_files_is_raised() -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(soft, hard - 1), hard))
    app._allow_open_files()
    assert resource.getrlimit(resource.RLIMIT_NOFILE) == (hard, hard)
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


async def test_a_second_signal_ends_the_process_at_once(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    codes: list[int] = []
    monkeypatch.setattr(os, "_exit", codes.append)
    async with a_server() as server, scheduling(run, server):
        os.kill(os.getpid(), signal.SIGTERM)
        os.kill(os.getpid(), signal.SIGINT)
        await until(lambda: bool(codes))
    assert codes == [1]


async def test_the_pages_describe_the_running_scheduler(run: Run) -> None:
    options, page = a_port()
    async with a_server() as server, scheduling(run, server, **options) as task:
        assert await page("/livez") == (200, "ok")
        text = await ready(page)
        assert text.splitlines()[-1] == "readyz check passed"
        assert "[+]sched-handler-sync ok" in text
        assert (await page("/metrics"))[0] == 403  # there is no API server for reviews
        os.kill(os.getpid(), signal.SIGTERM)
        await asyncio.wait_for(task, 5)
        with pytest.raises(aiohttp.ClientConnectorError):
            await page("/livez")
