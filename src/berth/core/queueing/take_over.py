"""`TakeOver` says when a new leader must rebuild, from the running jobs, what the previous leader kept in memory."""

from berth.core.queueing.stale_kinds import JOB_KINDS, StaleKinds


class TakeOver:
    """A leader can begin before it has seen all pod groups and tenant queues, so a takeover may need several rounds."""

    def __init__(self, stale: StaleKinds) -> None:
        self._stale = stale
        self._unseen = JOB_KINDS

    @property
    def is_due(self) -> bool:
        """True before the first round, and when a kind has caught up that was stale in all rounds so far."""
        return not self._unseen <= self._stale.names

    def begin_round(self) -> None:
        self._unseen &= self._stale.names
