"""One attempt of a group: it leaves the queue, is checked, and is decided in one cycle.

Source: k8s pkg/scheduler/schedule_one_podgroup.go, ``scheduleOnePodGroup`` and ``podGroupCycle``.
"""

import logging
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

import msgspec

from berth.api.quantity import QuantityError
from berth.cluster.groups import GroupKey
from berth.framework.run import run_prepare
from berth.framework.status import Status, error
from berth.framework.unfinished import Progress
from berth.queueing.group_entries import GroupEntry
from berth.scheduling.assembly import Parts
from berth.scheduling.binding_cycle import Bindings
from berth.scheduling.extenders.consultation import Consultation
from berth.scheduling.extenders.extender_lines import ExtenderLines
from berth.scheduling.failures import Failure
from berth.scheduling.filters import CycleError
from berth.scheduling.groups.commit import GroupCommits
from berth.scheduling.groups.decision import Cause, Decision, Leaf, RootDecision
from berth.scheduling.groups.group_search import GroupSearch
from berth.scheduling.groups.member_checks import disagreement
from berth.scheduling.groups.member_extenders import GroupConsultation
from berth.scheduling.groups.root_search import place_root

_LOG = logging.getLogger(__name__)

_FREE_STEPS: Final = 64  # a failure this cheap causes no rest
_COSTLY_STEPS: Final = 256
_STEP_S: Final = 0.0003
_REST_PER_STEP_S: Final = 20 * _STEP_S
_SLOW_S: Final = 1.0  # a longer search counts by its duration, because plugins can make any step slow
_LONGEST_REST_S: Final = 120.0


class _Rest(msgspec.Struct):
    """The time after failed searches of a namespace. Its groups look ahead only briefly, and the *costly* ones wait."""

    until_s: float
    costly: set[GroupKey] = set()


class GroupAttempts:
    """If an entry has waited in flight, it is passed to *resume*, and must then be given to `attempt` again."""

    def __init__(self, parts: Parts, bindings: Bindings, resume: Callable[[GroupEntry], None]) -> None:
        self._parts, self._resume = parts, resume
        self._commits = GroupCommits(parts, bindings)
        self._rests: dict[str, _Rest] = {}

    def attempt(
        self, entry: GroupEntry, start_s: float, progress: Progress, lines: ExtenderLines | None, *, has_waited: bool
    ) -> None:
        """May raise `Unfinished`. The group holds no room then."""
        groups = self._parts.queue.groups
        if groups is None or (has_waited and not groups.refresh(entry)):
            return
        if not has_waited and (self._must_rest(entry) or any(member.is_large for member in entry.members)):
            self._parts.tasks.start(self._wait(entry))
            return
        leaves = self._leaves(entry)
        try:
            decision = self._decide(entry, leaves, start_s, progress, lines)
        except (CycleError, QuantityError) as fault:
            decision = _failed(leaves, error(f"failed to schedule other pod from a pod group: {fault}"))
        except Exception as fault:  # noqa: BLE001 - one group must not stop the others
            _LOG.exception("%s: the scheduling attempt raised an unexpected exception", entry.key)
            self._parts.profiles.finders[entry.profile].forget()
            decision = _failed(leaves, error(f"{type(fault).__name__}: {fault}"))
        if decision is not None:
            self._commits.submit(entry, decision, start_s)

    def _leaves(self, entry: GroupEntry) -> list[Leaf]:
        groups = self._parts.cluster.groups
        return [
            Leaf(group, entry.by_leaf.get(group.key, ()), group.scheduled, group.scheduled + entry.needed[group.key])
            for group in (groups.leaves(entry.root) if groups else ())
        ]

    def _decide(
        self, entry: GroupEntry, leaves: list[Leaf], start_s: float, progress: Progress, lines: ExtenderLines | None
    ) -> RootDecision | None:
        """None if the attempt waits for an extender."""
        if invalid := disagreement(entry.root, leaves, self._parts.features):
            return _failed(leaves, *invalid)
        cycle = partial(self._cycle, entry, leaves, progress)
        outcome = lines.run(entry, start_s, progress, cycle, GroupConsultation) if lines else cycle(None)
        return _failed(leaves, outcome.status) if isinstance(outcome, Failure) else outcome

    def _cycle(
        self, entry: GroupEntry, leaves: list[Leaf], progress: Progress, extenders: Consultation | None
    ) -> RootDecision:
        """Ties are drawn anew only after an error. So the same cluster gives the same message in each attempt."""
        finder, cluster = self._parts.profiles.finders[entry.profile], self._parts.cluster
        with GroupSearch(finder, cluster, entry.members, entry.consecutive_errors_count, progress) as search:
            if isinstance(extenders, GroupConsultation) and (extenders.has_begun or any(map(search.may_fit, leaves))):
                extenders.ask(self._parts.profiles.config.extenders, finder.profile, entry.members)
                search.greedy.extenders = extenders
            if entry.root.namespace in self._rests:
                search.look_ahead_steps = _FREE_STEPS // 2
            decision = place_root(search, entry.root, leaves)
            if decision.status.ok:
                search.keep()
                return decision
            self._start_rest(entry, search)
            if search.greedy.extenders:
                search.greedy.extenders.is_what_if = True
            return decision

    def _must_rest(self, entry: GroupEntry) -> bool:
        rest = self._rests.get(entry.root.namespace)
        return rest is not None and entry.root.key in rest.costly

    def _start_rest(self, entry: GroupEntry, search: GroupSearch) -> None:
        steps, namespace, tasks = search.greedy.steps, entry.root.namespace, self._parts.tasks
        if (elapsed_s := search.greedy.elapsed_s) > _SLOW_S:
            steps = max(steps, round(elapsed_s / _STEP_S))
        if steps <= _FREE_STEPS:
            return
        if namespace not in self._rests:
            self._rests[namespace] = _Rest(tasks.now_s)
            tasks.start(self._end_rest(namespace))
        rest = self._rests[namespace]
        rest.until_s = min(rest.until_s + steps * _REST_PER_STEP_S, tasks.now_s + _LONGEST_REST_S)
        if steps - search.looked_ahead_steps > _COSTLY_STEPS:
            rest.costly.add(entry.root.key)

    async def _end_rest(self, namespace: str) -> None:
        tasks = self._parts.tasks
        while tasks.now_s < self._rests[namespace].until_s:
            await tasks.sleep_until(self._rests[namespace].until_s)
        del self._rests[namespace]

    async def _wait(self, entry: GroupEntry) -> None:
        """Wait for the end of a rest, and let a thread parse huge members. Other pods are scheduled meanwhile."""
        parts = self._parts
        parts.queue.pause(entry.uid)
        if self._must_rest(entry):
            await parts.tasks.sleep_until(self._rests[entry.root.namespace].until_s)
        for member in entry.members:
            if member.is_large and (profile := parts.profiles.by_name.get(entry.profile)):
                await parts.tasks.prepare(partial(run_prepare, profile, member))
        parts.queue.resume(entry.uid)
        self._resume(entry)


def _failed(leaves: Sequence[Leaf], status: Status, cause: Cause | None = None) -> RootDecision:
    return RootDecision(status, tuple(Decision(leaf, status, cause=cause) for leaf in leaves))
