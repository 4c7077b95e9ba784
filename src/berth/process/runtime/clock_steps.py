"""Warns if the machine's clock is set while Berth runs.

The core has one time for its timers, its time stamps and the ages of objects. That time must not jump, so it goes on
from the clock's reading at the start.
"""

import logging
from typing import Final

from berth.kube.clock import Clock, steady

_LOG = logging.getLogger(__name__)

_POLL_S: Final = 10.0  # so that the warning stands near its cause in the machine's logs
_TOLERANCE_S: Final = 5.0  # the clocks of a cluster's machines may differ by so much anyway


async def report_clock_steps(clock: Clock) -> None:
    """Log each step of the wall clock once, until cancelled."""
    own = steady(clock)
    reported_s = 0.0
    while True:
        await clock.sleep(_POLL_S)
        behind_s = (clock.wall_ns() - own.wall_ns()) / 1e9
        if abs(behind_s - reported_s) <= _TOLERANCE_S:
            continue
        reported_s = behind_s
        if abs(behind_s) <= _TOLERANCE_S:
            _LOG.info("the machine's clock agrees with Berth's time again")
        else:
            _LOG.warning(
                "the machine's clock was set, and Berth's time is %.0f s %s it; restart Berth to correct its time "
                "stamps and the ages of pods",
                abs(behind_s),
                "behind" if behind_s > 0 else "ahead of",
            )
