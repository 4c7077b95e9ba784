"""`berth run` as a command: what it prints where, and its exit codes."""

import subprocess
import sys
from collections.abc import Iterator

import pytest

from berth.cli.commands import run as run_module
from berth.cli.commands.run import run
from berth.core.config.options import RunOptions
from berth.kube.errors import KubeError
from berth.kube.leases import LeadershipLostError
from berth.process.runtime.logs import LogControl
from berth.process.runtime.start_errors import StartError


@pytest.fixture(autouse=True)
def _loggers_as_before() -> Iterator[None]:
    """Running sends all log lines to stderr, for as long as the process lives."""
    import logging  # noqa: PLC0415 - for this alone

    root = logging.getLogger()
    handlers = root.handlers[:]
    level = root.level
    yield
    root.handlers[:] = handlers
    root.setLevel(level)
    logging.captureWarnings(capture=False)


class Ran:
    """Stands in for the scheduler, and ends with a given result."""

    def __init__(self, fault: Exception | None = None, code: int = 0) -> None:
        self.fault = fault
        self.code = code
        self.options: list[RunOptions] = []
        self.verbosities: list[int] = []

    async def __call__(self, options: RunOptions, log: LogControl) -> int:
        self.options.append(options)
        self.verbosities.append(log.verbosity)
        if self.fault is not None:
            raise self.fault
        return self.code


@pytest.mark.parametrize("code", [0, 1])
def test_the_scheduler_runs_with_the_flags_and_returns_its_exit_code(
    code: int, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    ran = Ran(code=code)
    monkeypatch.setattr(run_module, "run_scheduler", ran)
    assert run(["--leader-elect=false", "-v=3"]) == code
    (options,) = ran.options
    assert not options.leader_elect
    assert ran.verbosities == [3]
    assert capsys.readouterr() == ("", "")


FAULTS: dict[str, tuple[Exception, str]] = {
    "it cannot start": (StartError("API server http://x: no route"), "Error: API server http://x: no route\n"),
    "another replica leads": (
        LeadershipLostError("lease kube-system/kube-scheduler could not be renewed"),
        "Error: lease kube-system/kube-scheduler could not be renewed\n",
    ),
    "it cannot speak to the server": (KubeError("no TLS"), "Error: no TLS\n"),
    "several faults have a line each": (StartError("a: wrong\nb: wrong"), "Error: a: wrong\nb: wrong\n"),
}


@pytest.mark.parametrize(("fault", "expected"), FAULTS.values(), ids=FAULTS)
def test_a_fault_is_one_clear_text_and_exit_code_one(
    fault: Exception, expected: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(run_module, "run_scheduler", Ran(fault))
    assert run([]) == 1
    assert capsys.readouterr() == ("", expected)


def test_a_bug_is_not_dressed_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(run_module, "run_scheduler", Ran(RuntimeError("a bug")))
    with pytest.raises(RuntimeError, match="a bug"):
        run([])


WITH_A_HUNG_THREAD = """
import asyncio, concurrent.futures, sys, threading
from berth.cli.commands import run

async def scheduler(*_):
    hang = threading.Event().wait
    {start}
    {end}

run.run_scheduler = scheduler
run._THREADS_END_WITHIN_S = 0.01
sys.exit(run.run([]))
"""
IN_THE_LOOPS_POOL = "asyncio.get_running_loop().run_in_executor(None, hang)"
HUNG = {
    "after SIGTERM": (IN_THE_LOOPS_POOL, "return 0", 0, "asyncio_0"),
    "in a pool of the plugin": ("concurrent.futures.ThreadPoolExecutor().submit(hang)", "return 0", 0, "still run"),
    "after a lost lease": ("threading.Thread(target=hang).start()", "raise run.KubeError('lost')", 1, "Error: lost"),
    "after a bug": (IN_THE_LOOPS_POOL, "1 / 0", 1, "ZeroDivisionError"),
}


@pytest.mark.slow
def test_an_idle_daemon_thread_cuts_no_handler_short():
    start = "threading.Thread(target=hang, daemon=True).start(); run.atexit.register(lambda: print(hang(3)))"
    script = WITH_A_HUNG_THREAD.format(start=start, end="return 0").replace("0.01", "2")
    assert subprocess.check_output([sys.executable, "-c", script], text=True) == "False\n"


@pytest.mark.slow
@pytest.mark.parametrize(("start", "end", "code", "text"), HUNG.values(), ids=HUNG)
def test_a_hung_thread_does_not_stop_the_exit(start, end, code, text):
    command = [sys.executable, "-c", WITH_A_HUNG_THREAD.format(start=start, end=end)]
    result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    assert (result.returncode, text in result.stderr) == (code, True), result.stderr


def test_help_goes_to_stdout_and_ends_well(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["--help"]) == 0
    out, err = capsys.readouterr()
    assert out.startswith("usage: berth run [flags]")
    assert err == ""


def test_an_unknown_flag_goes_to_stderr_with_the_usage(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["--port=10251"]) == 1
    assert capsys.readouterr() == (
        "",
        "Error: unknown flag: --port\nUsage: berth run [flags]\nUse 'berth run --help' for the flags.\n",
    )


def test_an_argument_is_refused(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["--v=2", "now"]) == 1
    assert capsys.readouterr().err.startswith('Error: "berth run" does not take any arguments, got ["now"]\n')
