"""The commands that people run on their own computers need no call that macOS or Windows lacks."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
WITHOUT_LINUX = """
import os, select, signal, socket, sys, time

for module, names in {
    os: "memfd_create eventfd pidfd_open pipe2 sched_getaffinity O_TMPFILE",
    select: "epoll",
    signal: "SIGALRM SIGHUP SIGQUIT SIGUSR1 SIGUSR2 setitimer pthread_sigmask",
    socket: "TCP_KEEPIDLE TCP_USER_TIMEOUT",
    time: "pthread_getcpuclockid CLOCK_BOOTTIME",
}.items():
    for name in names.split():
        vars(module).pop(name, None)
sys.modules.pop("selectors", None)  # if it is loaded, it has chosen epoll
sys.modules["resource"] = None

def refuse(event, arguments):
    if event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith(("/proc", "/sys")):
        raise FileNotFoundError(arguments[0])

sys.addaudithook(refuse)
from berth.cli.main import main
sys.exit(main())
"""


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize(
    ("line", "shown"),
    [
        ("explain indexer example", "worked in a simulation"),
        ("explain indexer example --plugin-dir examples/plugins/batch_on_spot", "worked in a simulation"),
        ("jobs example", "indexer"),
        ("simulate example", "and 1 waits"),
        ("simulate example --plugin-dir examples/plugins/batch_on_spot", "and 1 waits"),
        ("size example --node cpu=8,memory=32Gi", "You need 2 nodes"),
    ],
)
def test_a_command_answers(line, shown):
    command = [sys.executable, "-c", WITHOUT_LINUX, *line.split()]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert shown in done.stdout
