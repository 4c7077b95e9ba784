"""Helpers to run and cancel asyncio tasks."""

import asyncio
from collections.abc import Coroutine
from typing import Any


async def end(*tasks: asyncio.Task[Any]) -> None:
    """Cancel *tasks* and wait until they have ended. Ignores their results and errors."""
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


async def run_together(*works: Coroutine[Any, Any, None]) -> None:
    """Run *works* in parallel. If one fails, cancel the others and raise."""
    async with asyncio.TaskGroup() as group:
        for work in works:
            group.create_task(work)


async def unless[T](stop: asyncio.Event, work: Coroutine[Any, Any, T]) -> T | None:
    """Await *work* and return its result. If *stop* is set first, cancel the work and return None."""
    doing = asyncio.create_task(work)
    stopping = asyncio.create_task(stop.wait())
    try:
        await asyncio.wait([doing, stopping], return_when=asyncio.FIRST_COMPLETED)
        return None if stop.is_set() else doing.result()
    finally:
        await end(doing, stopping)
