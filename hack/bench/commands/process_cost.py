"""Measures one process. It imports little, because a child's peak memory is never below that of its parent."""

import os
import resource
import signal
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

_STOPPED = 1, 128 + signal.SIGTERM  # `run` without a lease, and `shadow` without a decision, end with 1
_IDLE_S = 3
_IDLE_TICKS = 6  # of CPU time in `_IDLE_S`, at 100 ticks a second


class Cost(NamedTuple):
    """*failure* is empty if the command has succeeded. Otherwise the figures say only where it stopped."""

    cpu_s: float
    memory_mib: int
    failure: str


def cost_of(command: Sequence[str], folder: Path, kubeconfig: str, limit_s: int, *, serves: bool = False) -> Cost:
    """Run a *command* in *folder*, and kill it after *limit_s* seconds of CPU time.

    A command that *serves* never ends, so it is stopped once it is idle.
    """
    log = folder / "command.log"
    environment = os.environ | {"KUBECONFIG": kubeconfig}
    with (
        log.open("wb") as errors,
        subprocess.Popen(command, cwd=folder, env=environment, stdout=subprocess.DEVNULL, stderr=errors) as child,
    ):
        resource.prlimit(child.pid, resource.RLIMIT_CPU, (limit_s, limit_s))
        if serves:
            _wait_until_idle(child.pid)
        is_stopped = serves and not os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        if is_stopped:
            os.kill(child.pid, signal.SIGTERM)
        _, status, usage = os.wait4(child.pid, 0)
    failure = ""
    if (code := os.waitstatus_to_exitcode(status)) == -signal.SIGKILL:
        failure = "killed"
    elif code and not (is_stopped and code in _STOPPED):
        failure = f"exit code {code}: {log.read_text('utf-8').strip().rpartition('\n')[2]}"
    return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss // 1024, failure)


def _wait_until_idle(pid: int) -> None:
    ticks = -_IDLE_TICKS
    while True:
        time.sleep(_IDLE_S)
        before = ticks
        ticks = sum(map(int, Path(f"/proc/{pid}/stat").read_text("utf-8").rpartition(")")[2].split()[11:13]))
        if ticks - before < _IDLE_TICKS:
            return
