"""A running scheduler follows the oldest API server of a cluster that is being upgraded."""

import asyncio
import gc
import logging
import os
import signal
import time
from contextlib import asynccontextmanager
from functools import partial

import pytest
from testkit.builders.kube import a_list, until
from testkit.fakes.http_api import Answer, FakeServer, status_answer

from berth.cli.flags.scheduler_flags import parse_flags
from berth.kube.clock import Clock
from berth.process.runtime import app, upgrades
from berth.process.runtime.logs import LogControl
from berth.process.runtime.process import Process
from berth.simulated.sandbox.kubeconfig import write_kubeconfig


def version(release):
    return Answer(body={"major": "1", "minor": release.split(".")[1], "gitVersion": f"v{release}"})


@pytest.fixture
def running(tmp_path, monkeypatch, caplog):
    """Runs a scheduler on a server with these answers to ``/version``, until it has seen all. The last one repeats."""
    monkeypatch.setattr(upgrades, "POLL_S", 0.01)
    monkeypatch.setattr(upgrades, "SAMPLES", 3)
    caplog.set_level(logging.INFO)

    @asynccontextmanager
    async def run(releases, *flags):
        server = FakeServer()
        server.on("GET", "/version", *(version(each) if isinstance(each, str) else each for each in releases))
        for path in ("/api/v1/pods", "/api/v1/nodes"):
            server.on("GET", path, Answer(body=a_list()), Answer(chunks=[], stay=True))
        for path in ("/apis", "/api/v1"):
            server.on("GET", path, Answer(body={}))
        async with server.running():
            write_kubeconfig(tmp_path / "kubeconfig", server.url)
            fixed = [f"--kubeconfig={tmp_path / 'kubeconfig'}", "--secure-port=0", "--leader-elect=false"]
            task = asyncio.create_task(app.run(parse_flags([*fixed, *flags]), LogControl(0)))
            try:
                await until(lambda: task.done() or len(server.asked("GET", "/version")) > len(releases) + 8)
                assert not task.done()
                yield [text[-4:] for text in caplog.messages if "; deciding as Kubernetes" in text]
                os.kill(os.getpid(), signal.SIGTERM)
                assert await asyncio.wait_for(task, 10) == 1
            finally:
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)

    return run


OLD = "1.35.12"
NEW = "1.36.8"
COURSES = {
    "an upgrade": ([OLD, NEW], ["1.35", "1.36"]),
    "mixed servers": ([OLD, *[NEW, NEW, NEW, OLD] * 3], ["1.35"]),
    "mixed servers, then new ones": ([OLD, NEW, NEW, OLD, NEW], ["1.35", "1.36"]),
    "an older server appears": ([NEW, OLD], ["1.36", "1.35"]),
    "a server that is down": ([OLD, NEW, status_answer(500, "InternalError", "starting"), OLD], ["1.35"]),
    "a patch with other decisions": (["1.36.2", NEW], ["1.36", "1.36"]),
    "a patch with the same decisions": (["1.37.1", "1.37.2"], ["1.37"]),
}


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize(("releases", "followed"), COURSES.values(), ids=COURSES)
async def test_the_rules_follow_the_oldest_api_server(running, releases, followed):
    async with running(releases) as starts:
        assert starts == followed


@pytest.mark.slow
async def test_the_old_scheduler_is_freed(running):
    gc.unfreeze()  # the schedulers of earlier tests
    gc.collect()
    before = sum(isinstance(each, Process) for each in gc.get_objects())
    async with running([OLD, NEW, NEW, NEW, NEW, "1.37.2"]) as starts:
        gc.unfreeze()
        assert len(starts) == 3
        assert sum(isinstance(each, Process) for each in gc.get_objects()) <= before + 1


@pytest.mark.slow
async def test_a_restart_for_an_upgrade_names_the_version(running, caplog):
    async with running([OLD, NEW]):
        assert f"starting again, with the rules for the API server's version {NEW}" in caplog.messages


async def test_an_emulated_version_stays(running):
    async with running([OLD, NEW], "--emulated-version=1.35") as starts:
        assert starts == ["1.35"]


@pytest.mark.slow
async def test_an_upgrade_beyond_the_served_versions_is_logged(running, caplog):
    async with running(["1.38.0", "1.99.1"]) as starts:
        assert starts == ["1.38"]
    assert caplog.text.count("version 1.99.1 is newer than the versions served here; acting as 1.38") == 1


async def test_the_old_rules_stay_if_the_new_version_refuses_a_flag(running, caplog):
    async with running([NEW, "1.37.2"], "--feature-gates=DRAExtendedResource=false") as starts:
        assert starts == ["1.36"]
    (error,) = [text for text in caplog.messages if "refuses" in text]
    assert error.startswith("still deciding as Kubernetes 1.36, because 1.37 refuses the configuration: ")
    assert "DRAExtendedResource" in error


@pytest.fixture
def set_clock(monkeypatch):
    """Sets the machine's clock an hour back."""
    hours = []
    machine = Clock(wall_ns=lambda: time.time_ns() - len(hours) * 3600 * 10**9)
    monkeypatch.setattr(app, "Process", partial(Process, clock=machine))
    return lambda: hours.append(1)


@pytest.mark.slow
async def test_the_scheduler_restarts_for_a_new_time_but_not_without_end(running, set_clock, caplog):
    async with running([NEW]):
        for count in (2, 3, 4):
            set_clock()
            await until(lambda count=count: caplog.text.count("; deciding as Kubernetes") == count)
        set_clock()
        await until(lambda: "once the clock has been stable for an hour" in caplog.text)
    restarts = [text for text in caplog.messages if "starting again" in text]
    assert restarts == ["starting again, with the new time of the machine's clock"] * 3


@pytest.mark.slow
async def test_a_restart_for_a_new_time_waits_for_a_valid_configuration(running, set_clock, tmp_path, caplog):
    config = tmp_path / "config.yaml"
    valid = (
        "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
        f"clientConnection: {{kubeconfig: {tmp_path / 'kubeconfig'}}}\n"
    )
    config.write_text(valid)
    async with running([NEW], f"--config={config}"):
        config.write_text(valid + "parallelism: -1\n")
        set_clock()
        await until(lambda: "keeping the old time" in caplog.text)
        assert "starting again" not in caplog.text
        config.write_text(valid + "parallelism: 4\n")
        os.kill(os.getpid(), signal.SIGHUP)
        await until(lambda: "starting again" in caplog.text)
