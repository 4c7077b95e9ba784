"""The limits act on the whole process, so each case has its own."""

import subprocess
import sys

import pytest

PRELUDE = """
import asyncio, itertools
from berth.process.runtime import plugin_limits
"""

MEMORY = """
def outcome(work):
    try:
        limits.call(work)
    except MemoryError:
        return "refused"
    return "ok"

def small_objects():
    chain = None
    for number in range(10**7):
        chain = chain, str(number)

limits, hoard = plugin_limits.ProcessLimits(100, 40 << 20), []
"""
# After many small objects, the allocator keeps some megabytes by chance, and they count. So these cases run apart.
FREED = "print(outcome(small_objects), {outcome(lambda: len(bytes(35 << 20))) for _ in range(9)})"
KEPT = "print(*(outcome(lambda: hoard.append(bytes(15 << 20))) for _ in range(3)), outcome(list), len(bytes(1 << 28)))"

STUCK = """
async def main():
    plugin_limits.STUCK_S = 0.3
    plugin_limits.ProcessLimits(0.1, 0).call(lambda: sum(itertools.repeat(0)))

asyncio.run(main())
"""


def run(code: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-c", PRELUDE + code]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=100)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux limits the memory")
@pytest.mark.parametrize(
    ("calls", "outcomes"), [(FREED, "refused {'ok'}"), (KEPT, f"ok ok refused ok {1 << 28}")], ids=["freed", "kept"]
)
def test_memory_counts_while_the_plugin_keeps_it(calls, outcomes) -> None:
    result = run(MEMORY + calls)
    assert result.stdout.strip() == outcomes, result.stderr


def test_a_process_that_is_stuck_in_c_code_writes_its_stacks_and_exits() -> None:
    result = run(STUCK)
    assert result.returncode == 1
    assert result.stderr.startswith("Timeout")
    assert "in main" in result.stderr
