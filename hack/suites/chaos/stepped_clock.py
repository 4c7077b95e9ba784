"""The scheduler with a wall clock that can be set: `python -m hack.suites.chaos.stepped_clock FILE FLAGS`.

FILE holds the clock's offset in seconds. It is read periodically, so writing it steps the clock of the running process.
The monotonic clock is not affected.
"""

import sys
import time
from pathlib import Path

_LOOK_EVERY_S = 0.02


class WrongClock:
    """The wall clock, plus the file's offset."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._true_ns = time.time_ns
        self._looked_s = float("-inf")
        self._wrong_ns = 0

    def time_ns(self) -> int:
        now_s = time.monotonic()
        if now_s - self._looked_s > _LOOK_EVERY_S:
            self._looked_s = now_s
            self._wrong_ns = int(float(self._path.read_text(encoding="utf-8")) * 1e9)
        return self._true_ns() + self._wrong_ns

    def time(self) -> float:
        return self.time_ns() / 1e9


def main() -> None:
    clock = WrongClock(Path(sys.argv.pop(1)))
    time.time_ns = clock.time_ns
    time.time = clock.time
    # Imported late, because modules bind the functions of the time module when they are loaded.
    from berth.cli.main import main as berth  # noqa: PLC0415 - the clock must be replaced first

    sys.exit(berth())


if __name__ == "__main__":
    main()
