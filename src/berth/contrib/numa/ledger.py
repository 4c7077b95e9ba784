"""`Ledger`: which pods of a node its report covers, and what the pods that are gone since have freed.

A pod that has left frees its zone at once, in each way that the reports allow. If Berth waited for the next report, a
preemptor would meanwhile evict further pods.
"""

from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from itertools import combinations
from typing import Final, NamedTuple

from berth.contrib.numa.alignment import Pods, Steps, fits, minus, steps_of
from berth.contrib.numa.needs import Needs
from berth.contrib.numa.reports import Report, Table, fingerprint

_MOST_DOUBTS: Final = 6  # pods that a report may or may not cover; each doubles the fingerprints to compute
_MOST_PASSED: Final = 2  # pods that came and went since a report, and are played; each triples the orders
_MOST_WAYS: Final = 64  # in which the pods that are gone may have been spread over the zones; each is played

_Part = tuple[int, ...]  # the amounts of a step that a pod keeps


class Resident(NamedTuple):
    """A pod on a node. *key* is the hash of its name in fingerprints."""

    key: int
    needs: Needs
    is_terminating: bool


Residents = Mapping[str, Resident]
"""Pods by UID, the oldest first."""


class Ledger:
    """The report that counts for one node, with the pods that it covers.

    Attributes:
        latest: the newest report.
        pods: the node's pods when it was last followed.
    """

    def __init__(self, report: Report, pods: Residents) -> None:
        self.latest = report
        self.pods = pods
        self._report = report
        self._is_matched = False
        self._covered: Residents = {}
        self._bound: dict[str, Resident] = {}  # of the pods that are not covered, also those that are gone
        self._zones: dict[tuple[str, int], int] = {}  # by UID and part, where the reports leave no doubt
        covered = self._by_fingerprint(pods)
        self._adopt(self._by_use() if covered is None else covered, is_matched=covered is not None)

    def follow(self, report: Report, pods: Residents) -> None:
        """Take note of the node's newest report, and of its real pods."""
        is_new = report is not self.latest
        has_missed = self._report is not self.latest
        recent = {**self._covered, **self._bound, **self.pods, **pods}
        self.latest = report
        self.pods = pods
        if self._is_matched and report is self._report:
            return
        if (covered := self._by_fingerprint(recent)) is not None:
            self._adopt(covered, is_matched=True)
        elif is_new:
            covered = self._by_use()
            is_exact = not any(_surplus(report, covered))
            # A pod that came and went unseen spoils one fingerprint. If the next one fails too, all may.
            if is_exact or has_missed or not self._is_matched or report.machine != self._report.machine:
                self._adopt(covered, is_matched=False)

    def note_binding(self, bound: Residents) -> None:
        """Remember that the kubelet gets these pods. Others may vanish from the node without a trace there."""
        gone = [uid for uid in self._bound if uid not in self.pods]
        for uid in gone[:-_MOST_PASSED]:
            del self._bound[uid]
        self._bound.update(bound)

    def admits(self, needs: Needs, pods: Residents) -> bool:
        """Say whether the kubelet surely admits a pod beside *pods*. These lack the victims of a preemption."""
        report = self._report
        machine = report.machine
        late = self._uncovered(pods.items())
        passed = self._uncovered(each for each in self._bound.items() if each[0] not in pods) if late else ()
        freed = self._freed(pods)
        return fits(machine, report.available, freed, late, passed[-_MOST_PASSED:], steps_of(needs, machine))

    def _uncovered(self, pods: Iterable[tuple[str, Resident]]) -> Pods:
        steps = (steps_of(each.needs, self._report.machine) for uid, each in pods if uid not in self._covered)
        return tuple(sorted(filter(None, steps)))

    def _by_fingerprint(self, recent: Residents) -> Residents | None:
        report = self.latest
        if not report.fingerprint:
            return None
        keys = {uid: each.key for uid, each in recent.items() if report.covers_all or each.needs.is_aligned}
        for uids in self._guesses(keys):
            if fingerprint(keys[uid] for uid in uids) == report.fingerprint:
                return {uid: each for uid, each in recent.items() if uid in uids}
        return None

    def _guesses(self, uids: Iterable[str]) -> Iterator[set[str]]:
        """Yield sets of pods that the latest report may cover, the likeliest first."""
        pods = self.pods
        present = [uid for uid in uids if uid in pods]
        yield set(present)
        known = self._covered if self._is_matched else {}
        newer = [uid for uid in present if uid not in known]
        leaving = [uid for uid in uids if uid not in pods or pods[uid].is_terminating]
        for count in range(1, len(newer) + 1):
            yield set(present).difference(newer[-count:])
        doubts = list(dict.fromkeys([*leaving, *reversed(newer)]))[:_MOST_DOUBTS]
        for count in range(1, len(doubts) + 1):
            yield from map(set(present).symmetric_difference, combinations(doubts, count))

    def _by_use(self) -> Residents:
        """Return the pods without the newest ones that ask for more than the latest report shows in use."""
        covered = dict(self.pods)
        surplus = _surplus(self.latest, covered)
        for uid in reversed(list(self.pods)):
            amounts = _total(self.latest, [covered[uid]])
            if any(amount and more < 0 for amount, more in zip(amounts, surplus, strict=True)):
                surplus = [amount + more for amount, more in zip(amounts, surplus, strict=True)]
                del covered[uid]
        return covered

    def _adopt(self, covered: Residents, *, is_matched: bool) -> None:
        """Let the latest report count. A part is in a zone for sure if no other zone has that much use left."""
        report = self.latest
        known = self._zones if report.machine == self._report.machine else {}
        self._report = report
        self._covered = covered
        self._is_matched = is_matched
        has_late = not self.pods.keys() <= covered.keys()
        self._bound = {uid: each for uid, each in self._bound.items() if has_late and uid not in covered}
        self._zones = {}
        parts = self._parts(covered)
        used = _used(report)
        for key in sorted(parts, key=lambda key: (key in known, parts[key]), reverse=True):
            zones = _holding(used, parts[key])
            zones = [known[key]] if known.get(key) in zones else zones
            if len(zones) == 1:
                self._zones[key] = zones[0]
                used = _without(used, parts[key], zones[0])

    def _parts(self, pods: Residents) -> dict[tuple[str, int], _Part]:
        machine = self._report.machine
        return {
            (uid, index): part
            for uid, each in pods.items()
            for index, part in enumerate(_kept(steps_of(each.needs, machine)))
        }

    def _freed(self, pods: Residents) -> frozenset[Table]:
        """Return the tables that the covered pods may have freed which are not among *pods*."""
        report = self._report
        if self._covered.keys() <= pods.keys():
            return _nothing(len(report.available), len(report.listed))
        used = _used(report)
        parts = self._parts(self._covered)
        if parts and not any(uid in pods for uid, _ in parts):
            foreign = [max(each, 0) for each in _surplus(report, self._covered)]  # the use that no pod explains
            return frozenset({tuple(tuple(max(it - foreign[i], 0) for it in row) for i, row in enumerate(used))})
        before = used
        for key, zone in self._zones.items():
            used = _without(used, parts[key], zone)
            before = _without(before, parts[key], zone) if key[0] in pods else before
        ways = {used}
        for key, part in parts.items():
            if key[0] not in pods and key not in self._zones:
                more = {_without(way, part, zone) for way in ways for zone in _holding(way, part)}
                ways = more if 0 < len(more) <= _MOST_WAYS else ways  # or else it frees nothing
        return frozenset(minus(before, way) for way in ways)


@lru_cache(maxsize=256)  # enough for all sizes of tables
def _nothing(resources: int, zones: int) -> frozenset[Table]:
    return frozenset({((0,) * zones,) * resources})


def _kept(steps: Steps) -> list[_Part]:
    return [step.amounts for step in steps if not step.ends]


def _total(report: Report, pods: Iterable[Resident]) -> list[int]:
    """Return the amounts that the containers of *pods* keep. Reports leave out those of init containers."""
    machine = report.machine._replace(is_by_pod=False)
    parts = [part for each in pods for part in _kept(steps_of(each.needs, machine))]
    return [sum(part[index] for part in parts) for index in range(len(machine.resources))]


def _surplus(report: Report, pods: Residents) -> list[int]:
    """Return for each resource how much more the report shows in use than *pods* ask for."""
    return [sum(row) - asked for row, asked in zip(_used(report), _total(report, pods.values()), strict=True)]


def _used(report: Report) -> Table:
    return minus(report.allocatable, report.available)


def _holding(used: Table, part: _Part) -> list[int]:
    """Return the zones that have enough in use to hold *part*."""
    return [zone for zone in range(len(used[0])) if all(row[zone] >= it for row, it in zip(used, part, strict=True))]


def _without(used: Table, part: _Part, zone: int) -> Table:
    return tuple((*row[:zone], row[zone] - it, *row[zone + 1 :]) for row, it in zip(used, part, strict=True))
