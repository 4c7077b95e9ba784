"""Checks from outside that no team exceeds its limit, and that none loses a pod within its guarantee.

A team is a namespace. All pods have one size, so its use is the number of its bound pods that are not terminating.
"""

from collections import defaultdict
from collections.abc import Mapping
from typing import NamedTuple

from hack.suites.chaos.cluster_view import Change, takes_resources


class Quota(NamedTuple):
    """The guarantee and the limit of a team, in pods."""

    guarantee: int
    limit: int


class QuotaLedger:
    """Follows the pods, in the order in which the API server stored their changes.

    Attributes:
        ended: the teams whose pods the suite itself deletes.
    """

    def __init__(self, quotas: Mapping[str, Quota]) -> None:
        self._quotas = quotas
        self._running: dict[str, set[str]] = defaultdict(set)
        self.ended: set[str] = set()

    def take(self, change: Change) -> list[str]:
        """Returns the violations."""
        meta = change.obj["metadata"]
        team = meta.get("namespace", "")
        if change.kind != "pods" or team not in self._quotas:
            return []
        name = meta["name"]
        guarantee, limit = self._quotas[team]
        running = self._running[team]
        runs = not change.deleted and takes_resources(change.obj) and "deletionTimestamp" not in meta
        if runs and name not in running:
            running.add(name)
            if len(running) > limit:
                return [f"with pod {name}, {team} runs {len(running)} pods; its limit is {limit}"]
        elif not runs and name in running:
            running.remove(name)
            if len(running) < guarantee and team not in self.ended:
                return [f"without pod {name}, {team} runs {len(running)} pods; it is guaranteed {guarantee}"]
        return []
