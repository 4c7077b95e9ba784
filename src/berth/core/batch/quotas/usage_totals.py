"""Arithmetic on pods' quota requests, in which a ResourceClaim shared by several pods counts once."""

import enum
from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from operator import attrgetter
from typing import NamedTuple

Demand = Mapping[str, int]
"""Amounts by resource: thousandths for CPU, and whole units for all others."""

ClaimKey = tuple[str, str]  # namespace, name


class ChargeStage(enum.Enum):
    """The lifecycle stage of a pod that is charged to a queue. It determines which usage totals include the pod."""

    NOMINATED = enum.auto()
    RUNNING = enum.auto()  # bound or assumed
    TERMINATING = enum.auto()


class QuotaRequest(NamedTuple):
    """The demand of one pod: its own requests, and the devices of each of its claims."""

    own: Demand
    claims: dict[ClaimKey, Demand]


def add(total: dict[str, int], amounts: Demand, times: int = 1) -> None:
    """Add *amounts* multiplied by *times* to *total*, in place.

    Zero entries are dropped to bound memory, because users can invent any number of resource names.
    """
    for name, amount in amounts.items():
        if now := total.get(name, 0) + times * amount:
            total[name] = now
        else:
            total.pop(name, None)


class UsageTotal:
    """A running sum of pods' quota requests, in which shared ResourceClaims are reference-counted.

    A claim counts once, with the devices that it had when its first pod was added, until its last pod is removed.

    Attributes:
        amounts: the sum by resource, without zero entries.
    """

    __slots__ = ("_users", "amounts")

    def __init__(self, loads: Iterable[QuotaRequest] = ()) -> None:
        self.amounts: dict[str, int] = {}
        self._users: dict[ClaimKey, tuple[int, Demand]] = {}
        for own, equals in groupby(loads, key=attrgetter("own")):  # the members of a gang mostly ask for the same
            times = 0
            for load in equals:
                times += 1
                if load.claims:
                    self._count_claims(load, 1)
            add(self.amounts, own, times)

    def count(self, load: QuotaRequest, sign: int) -> None:
        """Add a pod's requests if *sign* is 1, or subtract them if it is -1."""
        add(self.amounts, load.own, sign)
        if load.claims:
            self._count_claims(load, sign)

    def _count_claims(self, load: QuotaRequest, sign: int) -> None:
        for key, asked in load.claims.items():
            before, devices = self._users.pop(key, (0, asked))
            if before + sign:
                self._users[key] = before + sign, devices
            if not (before and before + sign):
                add(self.amounts, devices, sign)

    def growth(self, loads: list[QuotaRequest]) -> Demand:
        """Return how much adding *loads* would increase the total. Claims that are already counted add nothing."""
        if len(loads) == 1 and not loads[0].claims:
            return loads[0].own
        return UsageTotal(self._without_counted_claims(load) if load.claims else load for load in loads).amounts

    def _without_counted_claims(self, load: QuotaRequest) -> QuotaRequest:
        return QuotaRequest(load.own, {key: devices for key, devices in load.claims.items() if key not in self._users})

    def copy(self) -> UsageTotal:
        other = UsageTotal()
        other.amounts = self.amounts.copy()
        other._users = self._users.copy()
        return other

    def without(self, loads: Sequence[QuotaRequest]) -> UsageTotal:
        """Return the total minus *loads*, which must be part of it. The result is a copy unless *loads* is empty."""
        if not loads:
            return self
        remaining = self.copy()
        for load in loads:
            remaining.count(load, -1)
        return remaining


def demand_of(loads: list[QuotaRequest]) -> Demand:
    return loads[0].own if len(loads) == 1 and not loads[0].claims else UsageTotal(loads).amounts
