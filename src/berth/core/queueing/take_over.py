"""`TakeOver` says when a new leader must restore the previous leader's nominations, reservations and evictions.

The leader derives these from the pods, their groups and their tenant queues. It can begin to lead while groups or
queues are unreadable, so it repeats the work when one of those kinds arrives. Each such pass is a *round*.
"""

from berth.core.queueing.stale_kinds import JOB_KINDS, StaleKinds


class TakeOver:
    """Tracks which kinds of groups and queues no round has seen yet."""

    def __init__(self, stale: StaleKinds) -> None:
        self._stale = stale
        self._unseen = JOB_KINDS

    @property
    def is_due(self) -> bool:
        """True before the first round, and when a kind has caught up that was stale in all rounds so far."""
        return not self._unseen <= self._stale.names

    def begin_round(self) -> None:
        self._unseen &= self._stale.names
