"""`python -m hack.suites.fuzz --seconds N`: writes odd objects, and measures how much they delay ordinary pods.

The first quarter of the time is for comparison, with ordinary objects of the same kinds. The exit code is 1 if the
scheduler ends, hangs, delays ordinary pods, or leaks memory. The same seed gives the same objects. `--only 17,18`
writes only these two, and prints the beginning of each.

`--watch` prints the functions that blocked the scheduler's event loop for more than 50 ms, the longest first. If a pod
waits for long and nothing is printed, the delay was outside of the scheduler.
"""

import argparse
import sys
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from e2e.controlplane import build
from hack.suites.api_servers import cluster_named
from hack.suites.fuzz.stand import FuzzRun, Writer, milliseconds, shown
from hack.suites.fuzz.watched import HELD
from testkit.servers.clusters import Cluster

SLOWER: Final = 2.0  # allowed delay, as a multiple of the median without odd objects
SLOWER_MS: Final = 50.0  # plus this allowance, because the API server has more to do too
GROWTH_MIB: Final = 48.0  # allowed growth between the two halves of the odd objects, measured after their deletion
MOST_HELD: Final = 20  # lines
FIRST_ODD: Final = 1_000_000  # lower numbers are for the comparison


def fuzz(stand: FuzzRun, cluster: Cluster, seed: int, seconds: float, only: list[int]) -> str:
    """Run the comparison, and return the figures in one line.

    Compares memory after each half of the odd objects, because a process keeps freed memory for reuse.
    """
    control = Writer(cluster, seed, range(FIRST_ODD), plain=True)
    usual = stand.measure(seconds / 4, control)
    control.finish()
    memory_mib = [stand.memory_mib()]
    waited = list[float]()
    taken = 0
    refused = 0
    for half in (1, 2):
        odd = Writer(cluster, seed, only or range(half * FIRST_ODD, (half + 1) * FIRST_ODD), plain=False)
        waited += stand.measure(seconds * 3 / 8, odd)
        odd.finish()
        memory_mib.append(stand.memory_mib())
        taken = taken + odd.accepted.total()
        refused = refused + odd.refused.total()
    without_ms = milliseconds(usual)
    with_ms = milliseconds(waited)
    if with_ms > SLOWER * without_ms + SLOWER_MS:
        stand.broken.append(f"ordinary pods wait {with_ms:.0f} ms, and {without_ms:.0f} ms without odd objects")
    if memory_mib[2] > memory_mib[1] + GROWTH_MIB:
        stand.broken.append(f"memory grows by {memory_mib[2] - memory_mib[1]:.0f} MiB from half to half")
    return (
        f"{taken} odd objects ({refused} more refused), {stand.left_out():.0f} left out; ordinary pods"
        f" bound after {without_ms:.0f} ms without them (at most {1000 * max(usual, default=0):.0f}) and"
        f" {with_ms:.0f} ms with them (at most {1000 * max(waited, default=0):.0f}, beside {stand.longest});"
        f" memory {', '.join(f'{mib:.0f}' for mib in memory_mib)} MiB"
    )


def main(words: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m hack.suites.fuzz",
        description="Writes odd objects, and checks that ordinary pods are not delayed.",
    )
    parser.add_argument("--seconds", type=float, default=60.0)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", type=lambda text: list(map(int, text.split(","))), default=list[int]())
    parser.add_argument("--server", choices=("embedded", "real"), default="real")
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, help="minor version of the real API server")
    parser.add_argument("--watch", action="store_true", help="print functions that blocked the event loop")
    arguments = parser.parse_args(words)
    sys.setrecursionlimit(20_000)  # for encoding deeply nested JSON
    for number in arguments.only:
        print(f"{number}: {shown(arguments.seed, number, arguments.kubernetes)}")
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="berth-fuzz-")))
        cluster = stack.enter_context(cluster_named(arguments.server, folder, arguments.kubernetes, groups=True))
        stand = FuzzRun(cluster, folder, watched=arguments.watch)
        stack.callback(stand.scheduler.kill)
        figures = fuzz(stand, cluster, arguments.seed, arguments.seconds, arguments.only)
        lines = stand.scheduler.log_text().splitlines()
        for line in sorted((line for line in lines if line.startswith(HELD)), reverse=True)[:MOST_HELD]:
            print(line)
        for line in lines:
            if " is left out: " in line or "Traceback" in line:
                print(line[:500])
        if stand.broken:
            print(stand.scheduler.log_tail())
    for violation in stand.broken:
        print(f"  {violation}")
    print(f"fuzz seed={arguments.seed}: {figures}; {len(stand.broken)} violations")
    return 1 if stand.broken else 0


if __name__ == "__main__":
    sys.exit(main())
