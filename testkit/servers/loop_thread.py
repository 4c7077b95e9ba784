"""An event loop on its own thread, for servers that run beside a synchronous test."""

import asyncio
import threading
from collections.abc import Coroutine

from berth.process.runtime.asyncio_tasks import end

_CALL_S = 60.0


class LoopThread:
    def __init__(self, name: str) -> None:
        self.loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self.loop.run_forever, name=name)

    def start(self) -> None:
        self._thread.start()

    def call[T](self, work: Coroutine[None, None, T]) -> T:
        """Do *work* on the loop and wait for its result."""
        return asyncio.run_coroutine_threadsafe(work, self.loop).result(_CALL_S)

    def stop(self) -> None:
        """Cancel the remaining tasks, and stop the thread."""
        self.call(end_other_tasks())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self._thread.join()
        self.loop.close()


async def end_other_tasks() -> None:
    await end(*(asyncio.all_tasks() - {asyncio.current_task()}))


async def accept_waiting_connections() -> None:
    """Call this before a server closes. asyncio takes several turns to accept a connection, and would leak it."""
    for _ in range(20):
        await asyncio.sleep(0)
