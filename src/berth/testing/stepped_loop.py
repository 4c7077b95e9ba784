"""`SteppedLoop`: runs the coroutines of plugins in virtual time."""

import asyncio
import math
import selectors
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any


class _IdleSelector(selectors.DefaultSelector):
    """A selector that never waits: it calls *idle* with the timeout instead."""

    def __init__(self, idle: Callable[[float], None]) -> None:
        super().__init__()
        self._idle = idle

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        ready = super().select(0)
        if not ready and timeout != 0:
            self._idle(math.inf if timeout is None else timeout)
        return ready

    def await_sockets(self, timeout_s: float) -> bool:
        return len(self.get_map()) > 1 and bool(super().select(timeout_s))  # one is the loop's own


class SteppedLoop(asyncio.SelectorEventLoop):
    """An event loop whose time moves only if the caller sets it.

    Attributes:
        elapsed_s: the time.
        next_timer_s: the time of the first timer, after `run_until_idle`.
    """

    def __init__(self) -> None:
        self.elapsed_s = 0.0
        self.next_timer_s = math.inf
        self._sockets = _IdleSelector(self._idle)
        super().__init__(self._sockets)

    def time(self) -> float:
        return self.elapsed_s

    def run_in_executor(self, _executor: Any, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:  # type: ignore[override]  # any arguments
        """Wait for the thread, so that its work takes no virtual time."""
        with ThreadPoolExecutor(1) as pool:
            return asyncio.wrap_future(pool.submit(func, *args), loop=self)

    def await_sockets(self, timeout_s: float) -> bool:
        """Wait in real time until a socket of a coroutine is ready. False if there is none, or the time runs out."""
        return self._sockets.await_sockets(timeout_s)

    def run_until_idle(self) -> None:
        """Run until all coroutines wait. The caller may be an async test with a loop of its own."""
        with ExitStack() as restore:
            if outer := asyncio._get_running_loop():  # noqa: SLF001 - asyncio exports it for event loops
                # The current task belongs to the thread, and no other could start beside it.
                if task := asyncio.current_task():
                    asyncio._leave_task(outer, task)  # noqa: SLF001 - the same
                    restore.callback(asyncio._enter_task, outer, task)  # noqa: SLF001 - the same
                asyncio._set_running_loop(None)  # noqa: SLF001 - the same
                restore.callback(asyncio._set_running_loop, outer)  # noqa: SLF001 - the same
            self.run_forever()

    def end(self) -> None:
        """Cancel all coroutines, and close the loop."""
        for task in asyncio.all_tasks(self):
            task.cancel()
        self.run_until_idle()
        self.close()

    def _idle(self, timeout_s: float) -> None:
        self.next_timer_s = self.elapsed_s + timeout_s
        self.stop()
