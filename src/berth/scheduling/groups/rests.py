"""`Rests`: after a costly search has failed, other pods get about twenty times as long.

A search delays all other pods, and each event in a busy cluster may wake its group again.
"""

from typing import Final

_FREE_STEPS: Final = 64
_COSTLY_STEPS: Final = 256  # the rests after such searches add up in a namespace
_STEP_S: Final = 0.0003
_REST_PER_STEP_S: Final = 20 * _STEP_S
_SLOW_S: Final = 1.0  # a longer search counts by its duration, because plugins can make any step slow
_LONGEST_S: Final = 120.0

BRIEF_LOOK_AHEAD_STEPS: Final = 40


class Rests:
    """A resting group is not tried. The other groups of a resting namespace look ahead only briefly."""

    def __init__(self) -> None:
        self._until_s: dict[str, float] = {}

    def is_resting(self, namespace: str, now_s: float) -> bool:
        return now_s < self._until_s.get(namespace, now_s)

    def failed(self, namespace: str, now_s: float, steps: int, looked_ahead_steps: int, elapsed_s: float) -> float:
        """Returns the end of the group's rest. Looking ahead does not delay the group, because it is optional."""
        if elapsed_s > _SLOW_S:
            steps = max(steps, round(elapsed_s / _STEP_S))
        is_costly = steps - looked_ahead_steps > _COSTLY_STEPS
        if is_costly or (looked_ahead_steps > _FREE_STEPS and not self.is_resting(namespace, now_s)):
            self._until_s = {name: end_s for name, end_s in self._until_s.items() if end_s > now_s}
            end_s = self._until_s.get(namespace, now_s) + steps * _REST_PER_STEP_S
            self._until_s[namespace] = min(end_s, now_s + _LONGEST_S)
        if is_costly:
            return self._until_s[namespace]
        return now_s + max(0, steps - looked_ahead_steps - _FREE_STEPS) * _REST_PER_STEP_S
