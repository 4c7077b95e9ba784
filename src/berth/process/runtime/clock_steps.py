"""`SteadyClock`: the core's time, which follows the machine's clock without ever jumping.

The core has one time for its timers, its time stamps and the ages of objects. If that time went back, backoffs would
last too long, and if it stayed wrong, so would the ages of pods. So there are two ways to follow a step of the
machine's clock:

    step            example                             remedy
    up to a minute  NTP; a live migration               run up to 10% faster or slower, until the difference is gone
    larger          a wrong time zone; a suspended VM   restart within the process, which loses the reservations

A restart waits until two consecutive checks find the same difference. If two time sources keep setting the machine's
clock, a restart would be of no use. So after three large steps within a day, a further step causes a restart only when
that clock has been stable for an hour.
"""

import logging
from collections import deque
from typing import Final

from msgspec.structs import replace

from berth.kube.clock import Clock

_LOG = logging.getLogger(__name__)

_LARGEST_SLEW_S: Final = 60.0  # takes ten minutes to correct, and is small beside minimum run times and deadlines
_SLEW_S: Final = 1.0  # the largest correction between two checks
_SLEW_PERIOD_S: Final = 10.0  # so a timer is off by at most 10%
_PROMPT_STEPS: Final = 3  # steps a day with an immediate restart: a wrong setting, its correction, and one to spare
_DAY_S: Final = 24 * 3600.0
_UNSTABLE_WAIT_S: Final = 3600.0  # longer than the 1024 s after which NTP steps a clock again


class StepHistory:
    """The times of the latest large steps, on the monotonic clock. The history outlives restarts."""

    def __init__(self) -> None:
        self._times_s = deque[float](maxlen=_PROMPT_STEPS + 1)

    def add(self, now_s: float) -> None:
        self._times_s.append(now_s)

    @property
    def is_unstable(self) -> bool:
        """True if the latest step was at least the fourth within a day."""
        return len(self._times_s) > _PROMPT_STEPS and self._times_s[-1] - self._times_s[0] < _DAY_S

    def has_settled(self, now_s: float) -> bool:
        return not self.is_unstable or now_s - self._times_s[-1] >= _UNSTABLE_WAIT_S


class SteadyClock:
    """A wall time that starts at the machine's, and never jumps. Call `check` every ten seconds.

    Attributes:
        clock: the machine's clock, with this wall time.
        needs_restart: True if the last check found a large difference that is going to stay.
    """

    def __init__(self, machine: Clock) -> None:
        self.clock = replace(machine, wall_ns=self._wall_ns)
        self.needs_restart = False
        self._machine = machine
        self._checked_s = machine.monotonic()
        self._checked_ns = machine.wall_ns()
        self._slew_s = 0.0  # the correction since the last check
        self._step_s = 0.0  # the difference at the last check, if it was large

    def check(self, history: StepHistory) -> None:
        """Compare with the machine's clock. Begin to correct a small difference, and add a large step to *history*."""
        now_s = self._machine.monotonic()
        self._checked_ns = self._wall_ns_at(now_s)
        self._checked_s = now_s
        behind_s = (self._machine.wall_ns() - self._checked_ns) / 1e9
        self.needs_restart = False
        if abs(behind_s) <= _LARGEST_SLEW_S:
            self._slew_s = max(-_SLEW_S, min(behind_s, _SLEW_S))
            self._step_s = 0.0
            return
        if abs(behind_s - self._step_s) > _SLEW_S:
            history.add(now_s)
            _log_step(behind_s, is_unstable=history.is_unstable)
        else:
            self.needs_restart = history.has_settled(now_s)
        self._slew_s = 0.0
        self._step_s = behind_s

    def _wall_ns(self) -> int:
        return self._wall_ns_at(self._machine.monotonic())

    def _wall_ns_at(self, now_s: float) -> int:
        passed_s = now_s - self._checked_s
        slewed_s = self._slew_s * (passed_s / _SLEW_PERIOD_S if passed_s < _SLEW_PERIOD_S else 1.0)
        return self._checked_ns + round((passed_s + slewed_s) * 1e9)


def _log_step(behind_s: float, *, is_unstable: bool) -> None:
    _LOG.warning(
        "the machine's clock was set, and Berth's time is %.0f s %s it; Berth takes the new time %s",
        abs(behind_s),
        "behind" if behind_s > 0 else "ahead of",
        "once the clock has been stable for an hour" if is_unstable else "in a moment",
    )
