"""`DeviceTime`: adds up how long pods have had devices, and how much of that time evictions have destroyed.

A pod counts from its binding, or from the start of the simulation, until it ends or is evicted. A claim that pods share
counts once, for the first of them.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple, SupportsFloat

import msgspec

from berth.simulated.worlds.simulated_cluster import PodEvent

Devices = Mapping[str, SupportsFloat]
"""Amounts by the name of an extended resource or of a driver."""


class Submitter(NamedTuple):
    """The *team* of a pod. If quotas give the pod no queue, a compared run may give one to its *workload*."""

    team: str
    workload: str = ""


class UsedTime(msgspec.Struct):
    """One submitter. All but *evicted*, a number of pods, are by kind of device.

    Attributes:
        changes: each time at which its use has changed, with the difference.
        destroyed_s: the sum of amount times run time of its evicted pods.
    """

    changes: dict[str, list[tuple[float, float]]] = {}
    destroyed_s: dict[str, float] = {}
    evicted: int = 0


class _Run(NamedTuple):
    time: UsedTime
    since_s: float
    parts: list[tuple[str, float]]
    claims: list[str]
    works_from_s: float | None = None  # if it has waited for its peers


class DeviceTime:
    """Follows the pods that were noted. *counted_as* adds the names under which quotas count requests on a node."""

    def __init__(self, counted_as: Callable[[str, Mapping[str, int]], Devices]) -> None:
        self.by_submitter = defaultdict[Submitter, UsedTime](UsedTime)
        self._counted_as = counted_as
        self._asked: dict[str, tuple[Submitter, Mapping[str, int], Mapping[str, Devices]]] = {}
        self._runs: dict[str, _Run] = {}
        self._claims_in_use = set[str]()
        self._leaving: dict[str, _Run] = {}  # evicted pods, since their eviction
        self._left: list[tuple[_Run, float]] = []  # with the time at which each was gone
        self._idle_since_s: dict[str, float] = {}
        self._delayed: list[_Run] = []  # those that have waited for peers, and have ended without an eviction

    def idle_s(self, name: str, end_s: float) -> float:
        """Return the time for which members of gangs have had devices before their last start of work."""
        idle = (self._runs[pod]._replace(works_from_s=end_s) for pod in self._idle_since_s)
        working = (run for pod, run in self._runs.items() if pod not in self._idle_since_s)
        return _amount_s(
            name, ((run, run.works_from_s) for run in (*idle, *working, *self._delayed) if run.works_from_s)
        )

    def destroyed_s(self, name: str) -> float:
        return sum(each.destroyed_s.get(name, 0) for each in self.by_submitter.values())

    def leaving_s(self, name: str, end_s: float) -> float:
        """Return the time for which evicted pods have kept their devices until they were gone."""
        return _amount_s(name, (*self._left, *((run, end_s) for run in self._leaving.values())))

    def note_pod(
        self, pod: str, submitter: Submitter, requests: Mapping[str, int], claims: Mapping[str, Devices]
    ) -> None:
        self._asked[pod] = submitter, requests, claims

    def take(self, event: PodEvent) -> None:
        if event.what == "bound" and event.pod in self._asked:
            self._begin(event)
        elif event.what in ("preempted", "evicted", "finished", "gone") and event.pod in self._runs:
            self._end(event)
        elif event.what == "idle" and event.pod in self._runs:
            self._idle_since_s[event.pod] = event.at_s
        elif event.what == "working":
            self._end_idling(event)
        elif event.what == "gone" and event.pod in self._leaving:
            self._left.append((self._leaving.pop(event.pod), event.at_s))

    def _begin(self, event: PodEvent) -> None:
        submitter, requests, claims = self._asked.pop(event.pod)
        own = {name: devices for name, devices in claims.items() if name not in self._claims_in_use}
        self._claims_in_use.update(own)
        amounts = self._counted_as(event.node, requests), *own.values()
        parts = [(name, float(amount)) for devices in amounts for name, amount in devices.items()]
        time = self.by_submitter[submitter]
        self._runs[event.pod] = _Run(time, event.at_s, parts, list(own))
        for name, amount in parts:
            time.changes.setdefault(name, []).append((event.at_s, amount))

    def _end_idling(self, event: PodEvent) -> None:
        if self._idle_since_s.pop(event.pod, event.at_s) < event.at_s:
            self._runs[event.pod] = self._runs[event.pod]._replace(works_from_s=event.at_s)

    def _end(self, event: PodEvent) -> None:
        self._end_idling(event)
        run = self._runs.pop(event.pod)
        time, since_s, parts, claims, _ = run
        self._claims_in_use.difference_update(claims)
        is_evicted = event.what in ("preempted", "evicted")
        if is_evicted:
            time.evicted += 1
            self._leaving[event.pod] = _Run(time, event.at_s, parts, claims)
        elif run.works_from_s:
            self._delayed.append(run)
        for name, amount in parts:
            time.changes[name].append((event.at_s, -amount))
            if is_evicted:
                time.destroyed_s[name] = time.destroyed_s.get(name, 0) + amount * (event.at_s - since_s)


def _amount_s(name: str, runs: Iterable[tuple[_Run, float]]) -> float:
    """Add up the devices of one kind, from the start of each run until the time beside it."""
    return sum(amount * (until_s - run.since_s) for run, until_s in runs for kind, amount in run.parts if kind == name)
