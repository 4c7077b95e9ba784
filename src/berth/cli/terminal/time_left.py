"""`TimeLeft`: estimates how long work will go on, from its speed so far."""

import math
from typing import Final

_LEAST_MEASURED_S: Final = 2.0  # the speed of the first moments says little
_MINUTES_FROM_S: Final = 90.0  # seconds would claim a precision that the estimate lacks


class TimeLeft:
    """The estimate for one piece of work, of which *share_done*, from 0 to 1, was done at *start_s*.

    If the share has grown from 0.1 to 0.4 in 30 seconds, 60 seconds are left.
    """

    def __init__(self, start_s: float, share_done: float) -> None:
        self._start_s = start_s
        self._first_share = share_done
        self.share_done = share_done

    def text(self, now_s: float) -> str:
        """Return a text such as ``40 %, about 60 s left``. The time is missing while the speed is unknown."""
        share = self.share_done
        percent = f"{math.floor(share * 100)} %"
        measured_s = now_s - self._start_s
        if measured_s < _LEAST_MEASURED_S or not self._first_share < share < 1:
            return percent
        left_s = measured_s * (1 - share) / (share - self._first_share)
        left = f"{math.ceil(left_s)} s" if left_s < _MINUTES_FROM_S else f"{left_s / 60:.0f} min"
        return f"{percent}, about {left} left"
