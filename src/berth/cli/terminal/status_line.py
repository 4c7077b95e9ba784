"""`StatusLine`: a line on the terminal with the present step, the elapsed time and the time left."""

import time
from typing import Final, Self

from rich.console import Console, Group
from rich.live import Live
from rich.text import Text

from berth.cli.terminal.time_left import TimeLeft
from berth.tools.reports.terminal import safe

_QUIET_S: Final = 1.0  # for shorter work, the line would only flicker


class StatusLine:
    """A line on standard error, which is erased at the end of the block. A thread draws it, so `show` costs little."""

    def __init__(self) -> None:
        self._step = ""
        self._above = ""
        self._time_left: TimeLeft | None = None
        self._start_s = time.monotonic()
        self._console = Console(stderr=True)
        self._view = Live(console=self._console, transient=True, redirect_stdout=False, get_renderable=self._drawn)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_details: object) -> None:
        self._view.transient = kind is not KeyboardInterrupt
        self._view.stop()

    def show(self, step: str, share_done: float | None = None, *, above: str = "") -> None:
        """Replace the step. The text *above* the line appears at once.

        Successive steps with a *share_done*, from 0 to 1, are one piece of work, for which the time left is shown.
        """
        self._step = step
        self._above = above
        if share_done is None:
            self._time_left = None
        elif self._time_left is None:
            self._time_left = TimeLeft(time.monotonic(), share_done)
        else:
            self._time_left.share_done = share_done
        if not self._view.is_started:
            self._start_s = time.monotonic()
            self._view.start()
            self._console.show_cursor()  # a signal ends the command without any cleanup
        if above:
            self._view.refresh()

    def _drawn(self) -> Group:
        above = [Text(self._above)] if self._above else []
        elapsed_s = time.monotonic() - self._start_s
        if elapsed_s < _QUIET_S:
            return Group(*above or [Text()])
        time_left = self._time_left
        estimate = f", {time_left.text(time.monotonic())}" if time_left else ""
        line = Text(f"{safe(self._step)} ({elapsed_s:.0f} s{estimate})", no_wrap=True, overflow="ellipsis")
        return Group(*above, line)
