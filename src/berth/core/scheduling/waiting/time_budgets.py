"""`TimeBudgets`: the time of the scheduling loop that each namespace has used for long work.

Long work is the search for a large group, the cycle of a huge pod, or a plugin's `Unfinished` work. It delays all other
pods, so it puts its namespace into debt. The passing of time pays the debt off.

For example, the search for a gang takes 0.3 s and fails. That is a debt of 3 s, of which 1 s is on credit. For the next
2 s the gang is not tried again, and the other groups of its namespace must wait for slices; see `WaitingAttempts`.
A failure that a count of slots explains is only long work: a team that submits many gangs must not lose its turns.
"""

from collections.abc import Callable
from typing import Final

QUICK_S: Final = 0.02  # a shorter search for a group is not long work: it delays others no more than a few plain pods
SLICE_S: Final = 0.001  # of long work that can pause; about the time of a few plain pods
_WORK_SHARE: Final = 1 / 2  # of the time, for long work while other pods wait
FAILURE_SHARE: Final = 1 / 10  # of the time, for failed searches; in a busy cluster, each event may cause another one
_CREDIT_S: Final = 1.0  # a short burst of long work keeps the order of the queue
_MOST_DEBT_FOR_WORK_S: Final = 2 * _CREDIT_S  # hours of work on an idle scheduler must not count against a namespace
_MOST_DEBT_S: Final = 60.0  # a gang whose room has appeared is tried within this time


class TimeBudgets:
    """The debts of the namespaces. *clock* returns the time of the present event."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._paid_at_s: dict[str, float] = {}

    def debt_s(self, namespace: str) -> float:
        return max(0.0, self._paid_at_s.get(namespace, 0.0) - self._clock())

    def is_used_up(self, namespace: str) -> bool:
        return self.debt_s(namespace) > _CREDIT_S

    def in_credit_at_s(self, namespace: str) -> float:
        """Return the time from which a namespace may do long work again. It may be in the past."""
        return self._paid_at_s.get(namespace, 0.0) - _CREDIT_S

    def charge(self, namespace: str, spent_s: float, *, is_part: bool = False) -> float:
        """Add the debt for long work that took *spent_s*. Returns the time for other pods before the next slice.

        The part of a large gang does not use up the credit. Its members would take as long if they were plain pods.
        """
        self._add(namespace, spent_s / _WORK_SHARE, _CREDIT_S / 2 if is_part else _MOST_DEBT_FOR_WORK_S)
        return max(spent_s / _WORK_SHARE - spent_s, SLICE_S)

    def charge_failure(self, namespace: str, spent_s: float) -> float:
        """Charge a failed search, and return the time until which it must not be repeated."""
        if spent_s <= QUICK_S:
            return self._clock()
        self._add(namespace, spent_s / FAILURE_SHARE, _MOST_DEBT_S)
        return self.in_credit_at_s(namespace)

    def after_wait_for_victims(self, spent_s: float) -> float:
        """Return the time of the next attempt of a group whose victims still run.

        The debts of its namespace do not count, because its room would stay idle meanwhile.
        """
        return self._clock() + (spent_s / FAILURE_SHARE if spent_s > QUICK_S else 0.0)

    def _add(self, namespace: str, cost_s: float, most_s: float) -> None:
        now_s = self._clock()
        debt_s = self.debt_s(namespace)
        self._paid_at_s = {name: end_s for name, end_s in self._paid_at_s.items() if end_s > now_s}
        self._paid_at_s[namespace] = now_s + max(debt_s, min(debt_s + cost_s, most_s))
