"""The pages under ``/debug/``: the log's verbosity, the command line, and the stacks of all threads and tasks.

kube-scheduler's profiles of CPU and memory are specific to Go. For Python, use a sampling profiler such as py-spy.

Source: k8s apiserver pkg/server/routes/profiling.go and flags.go; Go's net/http/pprof.
"""

import asyncio
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Final

from berth.process.runtime.logs import LogControl
from berth.process.runtime.serving.messages import PageHandler, Request, Response

_PROFILES: Final = "/debug/pprof/"
_FLAGS: Final = "/debug/flags/"
_MOST_TASKS: Final = 1000
"""The most tasks whose stacks are shown, so that the page does not delay scheduling."""
_HELP: Final = f"""{_PROFILES}

cmdline    the command line, its words separated by NUL
goroutine  the stacks of all threads and tasks, as text

Profiles of CPU and memory are Go's. Use a sampling profiler for Python, such as py-spy, on this process.
"""


def debug_pages(log: LogControl) -> dict[str, PageHandler]:
    """The pages by path. ``/debug/flags/v`` sets the verbosity of *log*."""
    flags = _text(lambda: f"{_FLAGS}\n\nv  verbosity of the log; PUT a number to change it\n")
    return {
        _FLAGS.rstrip("/"): flags,
        _FLAGS: flags,
        f"{_FLAGS}v": _verbosity(log),
        _PROFILES.rstrip("/"): _redirect,
        _PROFILES: _text(lambda: _HELP),
        f"{_PROFILES}cmdline": _text(lambda: "\0".join(sys.orig_argv)),
        f"{_PROFILES}goroutine": _text(lambda: "\n".join(_stacks())),
    }


def _text(make: Callable[[], str]) -> PageHandler:
    async def page(_: Request) -> Response:
        return Response(make(), headers={"X-Content-Type-Options": "nosniff"})

    return page


async def _redirect(_: Request) -> Response:
    return Response(status=302, headers={"Location": _PROFILES})


def _verbosity(log: LogControl) -> PageHandler:
    async def page(request: Request) -> Response:
        if request.method != "PUT":
            return Response("unsupported http method", 406)
        text = request.body.decode("utf-8", "replace").strip()
        if not (text.isascii() and text.isdigit() and len(text) < 10):  # noqa: PLR2004 - as many as 32 bits hold
            return Response(f"{text[:40]!r} is no verbosity: a whole number is wanted\n", 400)
        log.set_verbosity(int(text))
        return Response(f"successfully set klog.logging.verbosity to {text}")

    return page


def _stacks() -> Iterator[str]:
    frames = sys._current_frames()  # noqa: SLF001 - the only way to them, and documented
    for thread in threading.enumerate():
        if thread.ident in frames:
            yield f"thread {thread.name}:\n{_stack(frames[thread.ident])}"
    tasks = asyncio.all_tasks()
    for task in list(tasks)[:_MOST_TASKS]:
        for frame in task.get_stack(limit=1):
            yield f"task {task.get_name()} {task.get_coro()!r}:\n{_stack(frame)}"
    if len(tasks) > _MOST_TASKS:
        yield f"and {len(tasks) - _MOST_TASKS} more tasks"


def _stack(frame: FrameType) -> str:
    """Format a stack as files, lines and functions. The source text is left out, because reading it would take long."""
    summary = traceback.StackSummary.extract(traceback.walk_stack(frame), lookup_lines=False)
    return "".join(f"  {each.filename}:{each.lineno} {each.name}\n" for each in summary)
