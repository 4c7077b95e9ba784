"""Measures one process. It imports little, because a child's peak memory is never below that of its parent."""

import os
import resource
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple


class Cost(NamedTuple):
    """*failure* is empty if the command has succeeded. Otherwise the figures say only where it stopped."""

    cpu_s: float
    memory_mib: int
    failure: str


def cost_of(command: Sequence[str], folder: Path, kubeconfig: str, limit_s: int) -> Cost:
    """Run a *command* in *folder*, and kill it after *limit_s* seconds of CPU time."""
    log = folder / "command.log"
    environment = os.environ | {"KUBECONFIG": kubeconfig}
    with (
        log.open("wb") as errors,
        subprocess.Popen(command, cwd=folder, env=environment, stdout=subprocess.DEVNULL, stderr=errors) as child,
    ):
        resource.prlimit(child.pid, resource.RLIMIT_CPU, (limit_s, limit_s))
        _, status, usage = os.wait4(child.pid, 0)
    failure = ""
    if (code := os.waitstatus_to_exitcode(status)) == -signal.SIGKILL:
        failure = "killed"
    elif code:
        failure = f"exit code {code}: {log.read_text('utf-8').strip().rpartition('\n')[2]}"
    return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss // 1024, failure)
