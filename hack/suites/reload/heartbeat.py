"""The scheduler with a timer that measures pauses of its event loop: `python -m hack.suites.reload.heartbeat FLAGS`.

Once the informers have synced, it logs the longest gap between two beats several times a second.
"""

import asyncio
import sys
import time

from berth.cli.main import main as berth
from berth.process.runtime.informers import Informers

BEAT_S = 0.002
BEATS_PER_LINE = 100


async def beat(informers: Informers) -> None:
    while not informers.synced:  # noqa: ASYNC110 - it is a plain attribute
        await asyncio.sleep(BEAT_S)
    while True:
        wall_s = 0.0
        cpu_s = 0.0
        for _ in range(BEATS_PER_LINE):
            began_s = time.monotonic()
            used_s = time.process_time()
            await asyncio.sleep(BEAT_S)
            wall_s = max(wall_s, time.monotonic() - began_s)
            cpu_s = max(cpu_s, time.process_time() - used_s)
        sys.stderr.write(f"heartbeat {wall_s * 1e3:.1f} {cpu_s * 1e3:.1f} {len(asyncio.all_tasks())}\n")


def main() -> None:
    run = Informers.run

    async def run_with_beat(self: Informers) -> None:
        await asyncio.gather(run(self), beat(self))

    Informers.run = run_with_beat  # type: ignore[method-assign]  # the scheduler has no hook for this
    sys.exit(berth())


if __name__ == "__main__":
    main()
