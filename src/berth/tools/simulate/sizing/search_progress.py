"""`SearchProgress`: names the present step of the search for node counts, and estimates how much work is left.

A *step* places all pods, or tries all failures of one kind, and both take about equally long. The number of steps is
not known in advance, so the estimate assumes the usual number, and grows if a search needs more.
"""

from collections.abc import Callable
from typing import Final

from berth.tools.simulate.sizing.node_failures import Failure

# A search tries at least a count that is enough, and the one below. The first search also tries the largest pods first.
_USUAL_STEPS: Final[dict[Failure | None, int]] = {None: 3, "node": 4, "zone": 4}


class SearchProgress:
    """The progress of the searches without a failure, with a node failure and, if *has_zones*, with a zone failure.

    *show* gets the present step, and the share that is done of the work from the start of this search to the end of
    the last one.
    """

    def __init__(self, show: Callable[[str, float], None], *, has_zones: bool) -> None:
        self._show = show
        self._searches = [failure for failure in _USUAL_STEPS if has_zones or failure != "zone"]
        self._steps_done = 0

    def begin_search(self, failure: Failure) -> None:
        del self._searches[: self._searches.index(failure)]
        self._steps_done = 0

    def show(self, step: str, share_of_step: float) -> None:
        present, *later = (_USUAL_STEPS[each] for each in self._searches)
        places_pods_for_failures = self._searches[0] is not None and self._steps_done % 2 == 0
        certain_steps = self._steps_done + (2 if places_pods_for_failures else 1)
        steps = max(present, certain_steps) + sum(later)
        self._show(step, (self._steps_done + share_of_step) / steps)

    def end_step(self) -> None:
        self._steps_done += 1
