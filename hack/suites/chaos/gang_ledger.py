"""Checks from outside that gangs are bound whole.

The bindings of a gang are separate requests, so an observer always sees some before the others. But from the first one
on, the room for the others must exist, and no other pod may take it. All pods have one size, so room is a number.
"""

from collections import defaultdict
from collections.abc import Mapping

from hack.suites.chaos.cluster_view import Change, takes_resources


class GangLedger:
    """Follows the pods, in the order in which the API server stored their changes.

    Args:
        slots: the number of pods that the cluster has room for.
        min_counts: by gang. The members of the gang G are named G-NUMBER.
    """

    def __init__(self, slots: int, min_counts: Mapping[str, int]) -> None:
        self._slots = slots
        self._min_counts = min_counts
        self._running: set[str] = set()
        self._ever_bound: dict[str, set[str]] = defaultdict(set)

    def take(self, change: Change) -> list[str]:
        """Returns the violations."""
        if change.kind != "pods":
            return []
        name = change.obj["metadata"]["name"]
        if change.deleted or not takes_resources(change.obj):
            self._running.discard(name)
            return []
        if name in self._running:
            return []
        self._running.add(name)
        self._ever_bound[gang_of(name)].add(name)
        free = self._slots - len(self._running)
        missing = self.missing()
        if sum(missing.values()) <= free:
            return []
        return [f"pod {name} leaves room for {free}, but partly bound gangs need {missing}"]

    def missing(self) -> dict[str, int]:
        """The number of bindings that each partly bound gang lacks."""
        lacking = {gang: self._min_counts.get(gang, 0) - len(bound) for gang, bound in self._ever_bound.items()}
        return {gang: count for gang, count in lacking.items() if count > 0}


def gang_of(pod_name: str) -> str:
    return pod_name.rpartition("-")[0]
