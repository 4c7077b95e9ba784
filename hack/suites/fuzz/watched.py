"""`python -m hack.suites.fuzz.watched FLAGS`: runs the scheduler, and logs the functions that block its event loop.

A thread samples the stack of the event loop. After each iteration of more than `LONG_S`, it prints a line with the
duration, the CPU time (the rest went to other processes), and the most frequent functions.
"""

import selectors
import sys
import threading
import time
from collections import Counter
from types import FrameType
from typing import Any, Final

from berth.cli.main import main

HELD: Final = "event loop held for"
LONG_S: Final = 0.05
_PERIOD_S: Final = 0.01
_FRAMES: Final = 5  # of the scheduler's own, from the innermost outwards
_PLACES: Final = 5


class Watchdog:
    """Watches the event loop of the thread that creates it."""

    def __init__(self) -> None:
        self._loop = threading.get_ident()
        self._since_s = float("inf")
        self._cpu_s = 0.0
        self._seen: Counter[str] = Counter()

    def start(self) -> None:
        """Start watching with the loop's next iteration."""
        wait = selectors.EpollSelector.select

        def select(selector: selectors.EpollSelector, timeout: float | None = None) -> Any:
            if threading.get_ident() != self._loop:  # the HTTPS port has its own loop
                return wait(selector, timeout)
            self._end_turn()
            try:
                return wait(selector, timeout)
            finally:
                self._since_s = time.monotonic()
                self._cpu_s = time.thread_time()

        setattr(selectors.EpollSelector, "select", select)  # noqa: B010 - mypy forbids assigning to a method
        threading.Thread(target=self._look, daemon=True).start()

    def _end_turn(self) -> None:
        took_s = time.monotonic() - self._since_s
        cpu_s = time.thread_time() - self._cpu_s
        self._since_s = float("inf")
        seen = self._seen
        self._seen = Counter()
        if took_s > LONG_S:
            places = "; ".join(f"{count} x {place}" for place, count in seen.most_common(_PLACES))
            print(f"{HELD} {1000 * took_s:5.0f} ms, {1000 * cpu_s:.0f} ms of CPU: {places}", flush=True)

    def _look(self) -> None:
        while True:
            time.sleep(_PERIOD_S)
            if time.monotonic() - self._since_s > _PERIOD_S:
                self._seen[_place(sys._current_frames()[self._loop])] += 1


def _place(frame: FrameType | None) -> str:
    names: list[str] = []
    while frame is not None and len(names) < _FRAMES:
        code = frame.f_code
        if "/berth/" in code.co_filename:
            names.append(f"{code.co_filename.rpartition('/')[2]}:{frame.f_lineno} {code.co_name}")
        frame = frame.f_back
    return " < ".join(names)


if __name__ == "__main__":
    Watchdog().start()
    sys.exit(main())
