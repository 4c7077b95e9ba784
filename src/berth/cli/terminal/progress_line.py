"""Shows on a terminal how long work goes on. Pipes, files and those who ask for JSON or YAML get only the answer."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Protocol

from berth.tools.explain.document import ShowCause
from berth.tools.reports.causes_text import causes_text

if TYPE_CHECKING:
    from berth.cli.terminal.status_line import StatusLine


class ShowStep(Protocol):
    """Names the present step. With the share of the work that is done, from 0 to 1, it also shows the time left."""

    def __call__(self, step: str, share_done: float | None = None, /) -> None: ...


def show_nothing(_found: object, _share_done: float | None = None) -> None:
    """Do nothing. This stands in for a function that shows progress."""


def _line_for(output: str) -> StatusLine | None:
    if output in ("json", "yaml") or not sys.stderr.isatty():
        return None
    from berth.cli.terminal.status_line import StatusLine  # noqa: PLC0415 - rich is slow to import

    return StatusLine()


@contextmanager
def step_line(output: str, first: str) -> Iterator[ShowStep]:
    """Yield a function that names the present step of the work, after the *first*. *output* is the answer's format."""
    if (line := _line_for(output)) is None:
        yield show_nothing
        return
    with line:
        line.show(first)
        yield line.show


class Steps:
    """A `step_line` for a search that prints answers in between."""

    def __init__(self, output: str) -> None:
        self._output = output
        self._show: ShowStep = show_nothing

    @contextmanager
    def shown(self, first: str) -> Iterator[None]:
        with step_line(self._output, first) as self._show:
            yield

    def trying(self, what: str, share_done: float | None = None) -> None:
        self._show(f"Trying {what}", share_done)


@contextmanager
def progress_line(output: str, time_s: float) -> Iterator[ShowCause]:
    """Yield a function that shows causes on the terminal during the search. They are erased, except after Ctrl-C."""
    if (line := _line_for(output)) is None:
        yield show_nothing
        return
    with line:
        yield lambda found: line.show(f"Trying what would help, for up to {time_s:g} s", above=causes_text(found))
