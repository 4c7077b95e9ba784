"""`HoldTurn`: says whether a hold must let the waiting pods of another team go first.

Teams are queues, and the namespaces of one queue. Pods pass the hold if they have waited as long as its owner had to,
and their team has the lower standing. Both teams are judged as they will be once the awaited pods have ended.

Two rules keep large gangs from starving. Once an awaited pod has ended, the hold stays before each team that it has
gone before, so the room that it has gathered is not wasted. And it lets others pass for one half-life at most.
"""

import math
from collections.abc import Sequence
from typing import Final, Self

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.api.requests import PODS
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.quotas.pasts import Team
from berth.core.cluster.quotas.quotas import Quotas

_VALID_S: Final = 1.0  # of a comparison, while no pod starts or ends; thousands of equal pods may ask in that time


class HoldTurn:
    """The turn of the hold for the pod *owner* or its gang, which has begun after a wait of *wait_s*.

    Attributes:
        has_rivals: pods of another team have asked to pass.
        stays_before: the teams that may pass no more.
    """

    def __init__(self, quotas: Quotas, owner: Pod, wait_s: float) -> None:
        self._quotas = quotas
        self._owner = owner
        self._wait_s = wait_s
        self._awaited: Sequence[PodInfo] = ()
        self._has_gathered = False
        self._passed_since_s = math.inf
        self._passing: set[PodUid] = set()  # since the last search; those that run are in the way by now
        self.stays_before: set[Team] = set()
        self._orders: dict[Team, int] = {}
        self._orders_key: object = None
        self.has_rivals = False

    def follow_search(self, awaited: Sequence[PodInfo]) -> bool:
        """Note the pods that must end first. Returns True if one of them has passed the hold."""
        is_set_back = any(each.uid in self._passing for each in awaited)
        self._has_gathered = self._gathers()
        self._awaited = awaited
        self._passing = set()
        self._orders_key = None
        return is_set_back

    def lets_pass(self, pods: Sequence[PodInfo], since_s: float, own: Self | None, *, in_question: bool) -> bool | None:
        """Say whether a pod or a gang goes before the hold. None if the turn of teams does not decide that.

        The *pods* wait since *since_s*. *own* is the turn of their own hold. A question changes nothing.
        """
        pasts = self._quotas.pasts
        if (teams := self._quotas.rivals(pods[0].pod, self._owner)) is None:
            return None
        team, holder = teams
        self.has_rivals |= not in_question
        if own is not None and holder in own.stays_before:
            return True
        if team in self.stays_before:
            return False
        if pasts.now_s < since_s + self._wait_s or not (order := self._order(team, holder, in_question=in_question)):
            return None
        passes = order < 0 and pasts.now_s < self._passed_since_s + pasts.half_life_s
        if self._has_gathered and not in_question:
            if passes:
                self._passing.update(each.uid for each in pods)
                self._passed_since_s = min(self._passed_since_s, pasts.now_s)
            else:
                self.stays_before.add(team)
        return passes

    def _order(self, team: Team, holder: Team, *, in_question: bool) -> int:
        """Return -1 if *team* has the lower standing, 1 if the *holder* has, and else 0."""
        key = self._quotas.pasts.now_s // _VALID_S, self._quotas.root.use.amounts.get(PODS)
        if key != self._orders_key and not in_question:
            self._orders_key = key
            self._orders = {}
            self._has_gathered = self._gathers()
        orders = {} if in_question else self._orders
        if team not in orders:
            in_the_way = [*(each.uid for each in self._awaited), *self._passing]
            one, other = (self._quotas.standing(each, in_the_way) for each in (team, holder))
            orders[team] = (one > other) - (one < other)
        return orders[team]

    def _gathers(self) -> bool:
        return self._has_gathered or not all(self._quotas.is_running(each.uid) for each in self._awaited)
