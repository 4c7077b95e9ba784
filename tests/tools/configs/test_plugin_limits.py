"""The limits act on the whole process, so each case has its own."""

import subprocess
import sys

import pytest

PRELUDE = """
import asyncio, itertools, threading, time
from berth.tools.configs import plugin_limits
"""

MEMORY = """
def outcome(work):
    try:
        limits.call(work)
    except MemoryError:
        return "refused"
    return "ok"

def runaway():
    return [bytes(1 << 26) for _ in range(1000)]

def idle_threads():
    for _ in range(96):
        threading.Thread(target=threading.Event().wait, daemon=True).start()

limits, hoard = plugin_limits.ProcessLimits(100, 40 << 20), []
"""
FREED = "print(outcome(runaway), {outcome(lambda: len(b'x' * (35 << 20))) for _ in range(9)})"
KEPT = (
    "print(*(outcome(lambda: hoard.append(b'x' * (15 << 20))) for _ in range(3)), outcome(list), len(bytes(1 << 31)))"
)
THREADS = "print(outcome(idle_threads), outcome(list))"
FILLED_LATER = "import numpy; table = numpy.empty(1 << 23); print(outcome(lambda: table.fill(1)))"
SMALL_CONTAINER = "limits._memory._container_bytes = 200 << 20; print(outcome(lambda: bytes(300 << 20)))"

STUCK = """
async def main():
    plugin_limits.STUCK_S = 0.3
    plugin_limits.ProcessLimits(0.1, 0).call(lambda: sum(itertools.repeat(0)))

asyncio.run(main())
"""


def run(code: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-c", PRELUDE + code]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=100)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux limits the memory")
@pytest.mark.parametrize(
    ("calls", "outcomes"),
    [
        (FREED, "refused {'ok'}"),
        (KEPT, f"ok ok refused ok {1 << 31}"),
        (THREADS, "ok ok"),
        (FILLED_LATER, "ok"),
        (SMALL_CONTAINER, "refused"),
    ],
    ids=["freed", "kept", "stacks", "filled later", "small container"],
)
def test_memory_counts_while_the_plugin_keeps_it(calls, outcomes) -> None:
    result = run(MEMORY + calls)
    assert result.stdout.strip() == outcomes, result.stderr


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux limits the memory")
@pytest.mark.parametrize(("step_mib", "other_calls"), [(5, "refused"), (20, "refused"), (64, "ok")])
@pytest.mark.parametrize("start", ["list", "idle_threads"])
def test_a_leak_stops(start, step_mib, other_calls) -> None:
    leak = f"for _ in range(40): outcome(lambda: hoard.append(b'x' * ({step_mib} << 20)))"
    result = run(f"{MEMORY}outcome({start})\n{leak}\nprint(len(hoard), outcome(list), limits.call_at_start(str))")
    steps, outcome = result.stdout.split()
    assert (40 <= int(steps) * step_mib <= 100, outcome) == (True, other_calls), steps


@pytest.mark.slow
def test_a_process_that_is_stuck_in_c_code_writes_its_stacks_and_exits() -> None:
    result = run(STUCK)
    assert result.returncode == 1
    assert result.stderr.startswith("Timeout")
    assert "in main" in result.stderr


@pytest.mark.slow
def test_a_debugger_is_not_broken_off() -> None:
    wait = "type('Waits', (bdb.Bdb,), {'user_line': lambda self, _: (time.sleep(0.3), self.set_continue())})"
    result = run(
        f"import bdb\ndef work():\n {wait}().set_trace()\n return 'ok'\n"
        "print(plugin_limits.ProcessLimits(0.05, 0).call(work))"
    )
    assert result.stdout.strip() == "ok", result.stderr
