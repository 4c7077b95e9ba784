"""A step of the machine's clock is logged once."""

import asyncio
import logging

from msgspec.structs import replace
from testkit.fakes.virtual_time import in_virtual_time, loop_clock

from berth.process.runtime.asyncio_tasks import end
from berth.process.runtime.clock_steps import report_clock_steps


@in_virtual_time
async def test_each_step_is_logged_once_and_a_small_one_is_not(caplog):
    caplog.set_level(logging.INFO)
    right = loop_clock()
    offsets_s = [0]
    clock = replace(right, wall_ns=lambda: right.wall_ns() + offsets_s[-1] * 10**9)
    task = asyncio.create_task(report_clock_steps(clock))
    for offset_s in (0, 2, 3600, -60, 0):
        offsets_s.append(offset_s)
        await asyncio.sleep(100)
    await end(task)
    forward, back, undone = caplog.messages
    assert "3600 s behind it; restart Berth" in forward
    assert "60 s ahead of it" in back
    assert "agrees" in undone
