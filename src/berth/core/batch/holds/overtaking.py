"""`Overtaking`: says whether the waiting pods of another team may pass a hold.

Teams are queues, and the namespaces of one queue. Pods pass the hold if they have waited as long as its owner had to,
and their team has the lower standing. Both teams are judged as they will be once the awaited pods have ended.

Once an awaited pod has ended, the hold has gathered room. Two rules then keep a large gang from starving. A team that
was stopped once stays stopped, so that this room is not wasted. And other teams pass for one half-life at most.
"""

import math
from collections.abc import Sequence
from typing import Final, Self

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.api.requests import PODS
from berth.core.batch.quotas.quotas import Quotas
from berth.core.batch.quotas.usage_history import Team
from berth.core.cluster.pods import PodInfo

_VALID_S: Final = 1.0  # of a standing, while no pod starts or ends; thousands of equal pods may ask in that time


class Overtaking:
    """The teams that pass the hold for the pod *owner* or its gang. The hold has begun after a wait of *wait_s*.

    Attributes:
        has_rivals: pods of another team have asked to pass.
        stopped: the teams that may pass no more.
    """

    def __init__(self, quotas: Quotas, owner: Pod, wait_s: float) -> None:
        self._quotas = quotas
        self._history = quotas.history
        self._owner = owner
        self.wait_s = wait_s
        self._awaited: Sequence[PodInfo] = ()
        self._has_gathered = False
        self._first_passed_s = math.inf
        self._passed: set[PodUid] = set()  # since the last search; those that run are in the way by now
        self._standings: dict[Team, float] = {}
        self._ending_queues: set[str] = set()  # those with a running pod in `_ending`
        self._standings_key: object = None
        self.stopped: set[Team] = set()
        self.has_rivals = False

    def follow_search(self, awaited: Sequence[PodInfo]) -> bool:
        """Note the pods that must end first. Returns True if one of them has passed the hold."""
        is_set_back = any(pod.uid in self._passed for pod in awaited)
        self._follow_cluster()
        self._awaited = awaited
        self._passed = set()
        self._standings_key = None
        return is_set_back

    def lets_pass(self, pods: Sequence[PodInfo], since_s: float, own: Self | None, *, in_question: bool) -> bool | None:
        """Say whether a pod or a gang passes the hold. None if the teams' standings do not decide that.

        The *pods* wait since *since_s*. *own* belongs to their own hold. A question changes nothing.
        """
        if (teams := self._quotas.rivals(pods[0].pod, self._owner)) is None:
            return None
        team, holder = teams
        self.has_rivals |= not in_question
        if own is not None and holder in own.stopped:
            return True
        if team in self.stopped:
            return False
        if self._history.now_s < since_s + self.wait_s:
            return None
        if not in_question:
            self._follow_cluster()
        standing_of = self._standing if in_question else self._cached_standing
        if standing_of(team) == standing_of(holder):
            return None
        is_in_time = self._history.now_s < self._first_passed_s + self._history.half_life_s
        passes = is_in_time and standing_of(team) < standing_of(holder)
        if self._has_gathered and not in_question:
            self._remember(team, pods, has_passed=passes)
        return passes

    def _remember(self, team: Team, pods: Sequence[PodInfo], *, has_passed: bool) -> None:
        if has_passed:
            self._passed.update(pod.uid for pod in pods)
            self._first_passed_s = min(self._first_passed_s, self._history.now_s)
        else:
            self.stopped.add(team)

    def _follow_cluster(self) -> None:
        key = self._history.now_s // _VALID_S, self._quotas.root.use.amounts.get(PODS)
        if key != self._standings_key:
            self._standings_key = key
            self._standings = {}
            charges = filter(None, map(self._quotas.charge_of, self._ending()))
            self._ending_queues = {level.name for charge in charges for level in charge.queue.path}
            self._has_gathered = self._has_gathered or not all(
                self._quotas.is_running(pod.uid) for pod in self._awaited
            )

    def _cached_standing(self, team: Team) -> float:
        if team not in self._standings:
            is_concerned = team[0] in self._ending_queues
            self._standings[team] = self._standing(team) if is_concerned else self._quotas.standing(team)
        return self._standings[team]

    def _standing(self, team: Team) -> float:
        return self._quotas.standing(team, without=self._ending())

    def _ending(self) -> list[PodUid]:
        return [*(pod.uid for pod in self._awaited), *self._passed]
