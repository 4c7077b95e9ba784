"""Measures from the oracle's changes how long pods wait, and sums up the effects of a fault on each scheduler."""

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from hack.suites.chaos.cluster_view import Change, node_of

RECOVERY_GOAL_S = 60.0  # the API server alone may wait that long before it reads a kind again
CONCERNED = "concerned"  # a label of the pods that may wait while the fault lasts
_POD_IN_TEXT = re.compile(r"\bpod ([\w-]+)")


class Isolation(NamedTuple):
    """The effects of a fault on one scheduler.

    Attributes:
        longest_wait_s: of a pod that the fault does not concern, until the fault's end. None without such pods.
        outlasted: True if such a pod still waited at the fault's end.
        recovered_s: from the fault's end to the last binding. Infinite if a pod was never bound.
    """

    pods: int
    longest_wait_s: float | None
    outlasted: bool
    recovered_s: float
    wrong_bindings: Sequence[str]
    lost_leases: int

    def __str__(self) -> str:
        recovery = "never" if math.isinf(self.recovered_s) else f"{self.recovered_s:.1f} s"
        return f"{self._wait}; {recovery}; {len(self.wrong_bindings)}, {self.lost_leases}"

    @property
    def _wait(self) -> str:
        return "-" if self.longest_wait_s is None else f"{'>' if self.outlasted else ''}{self.longest_wait_s:.1f} s"

    def missed_goals(self, wait_goal_s: float, excused_bindings: int = 0) -> Iterator[str]:
        if self.outlasted or (self.longest_wait_s or 0.0) > wait_goal_s:
            yield f"a pod that the fault does not concern waited {self._wait} (goal: at most {wait_goal_s:g} s)"
        if self.recovered_s > RECOVERY_GOAL_S:
            yield f"a pod was not bound within {RECOVERY_GOAL_S:g} s after the fault"
        if self.lost_leases:
            yield f"lost_leases is {self.lost_leases} (goal: at most 0)"
        if len(self.wrong_bindings) > excused_bindings:
            yield from self.wrong_bindings


class _Pod(NamedTuple):
    scheduler: str
    is_concerned: bool
    created_s: float
    bound_s: float = math.inf


class WaitLedger:
    """Follows the pods, whose names must differ across namespaces."""

    def __init__(self) -> None:
        self._pods: dict[str, _Pod] = {}

    def take(self, change: Change) -> list[str]:
        """A check for the oracle, which finds no violations."""
        if change.kind == "pods":
            meta = change.obj["metadata"]
            new = _Pod(change.obj["spec"]["schedulerName"], CONCERNED in meta.get("labels", {}), change.seen_s)
            pod = self._pods.setdefault(meta["name"], new)
            if node_of(change.obj):
                self._pods[meta["name"]] = pod._replace(bound_s=min(pod.bound_s, change.seen_s))
        return []

    def isolation(
        self, scheduler: str, ended_s: float, violations: Iterable[str], lost_leases: int, surplus_pods: int = 0
    ) -> Isolation:
        """Sum up a fault that ended at *ended_s*, after which *surplus_pods* pods may stay pending.

        A violation that names no known pod counts for every scheduler.
        """
        pods = [pod for pod in self._pods.values() if pod.scheduler == scheduler]
        measured = [pod for pod in pods if not pod.is_concerned]
        return Isolation(
            pods=len(pods),
            longest_wait_s=max((min(pod.bound_s, ended_s) - pod.created_s for pod in measured), default=None),
            outlasted=any(pod.bound_s > ended_s for pod in measured),
            recovered_s=max(0.0, sorted(pod.bound_s for pod in pods)[-1 - surplus_pods] - ended_s),
            wrong_bindings=[text for text in violations if self._scheduler_in(text) in (scheduler, None)],
            lost_leases=lost_leases,
        )

    def _scheduler_in(self, violation: str) -> str | None:
        named = _POD_IN_TEXT.search(violation)
        pod = self._pods.get(named[1]) if named else None
        return pod.scheduler if pod else None
