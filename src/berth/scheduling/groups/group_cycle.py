"""One attempt of a group: it leaves the queue, is checked, and is decided in one cycle.

Source: k8s pkg/scheduler/schedule_one_podgroup.go, ``scheduleOnePodGroup`` and ``podGroupCycle``.
"""

import logging
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from berth.api.quantity import QuantityError
from berth.cluster.groups import Form
from berth.framework.profile import Profile
from berth.framework.run import run_prepare
from berth.framework.status import Code, Status, error, unschedulable
from berth.framework.unfinished import Progress, Unfinished
from berth.log_lines.schedule_one_podgroup import attempt_begins, no_gang_plugin
from berth.queueing.group_entries import GroupEntry
from berth.scheduling.assembly import Parts
from berth.scheduling.binding_cycle import Bindings
from berth.scheduling.evictions import Evictions
from berth.scheduling.extenders.consultation import Consultation
from berth.scheduling.extenders.extender_lines import ExtenderLines
from berth.scheduling.failures import Failure
from berth.scheduling.filters import CycleError
from berth.scheduling.groups.causes import unproven
from berth.scheduling.groups.commit import GroupCommits
from berth.scheduling.groups.decision import GROUP_UNSCHEDULABLE, Cause, Decision, Leaf, RootDecision
from berth.scheduling.groups.group_evictions import GroupEvictions
from berth.scheduling.groups.group_reports import name_of
from berth.scheduling.groups.group_search import GroupSearch
from berth.scheduling.groups.group_tree import invalid_tree
from berth.scheduling.groups.member_checks import disagreement
from berth.scheduling.groups.member_extenders import GroupConsultation
from berth.scheduling.groups.post_filter import GroupWhatIf, after_post_filter, run_pod_group_post_filter
from berth.scheduling.groups.rests import BRIEF_LOOK_AHEAD_STEPS, Rests
from berth.scheduling.groups.root_search import place_root

_LOG = logging.getLogger(__name__)

_GROWTH: Final = 1.1  # of the members with a node, from one postponed attempt to the next


class GroupAttempts:
    """If an entry has waited in flight, it is passed to *resume*, and must then be given to `attempt` again."""

    def __init__(
        self, parts: Parts, bindings: Bindings, evictions: Evictions, resume: Callable[[GroupEntry], None]
    ) -> None:
        self._parts, self._resume = parts, resume
        self.commits = GroupCommits(parts, bindings)
        self._evictions = GroupEvictions(parts, evictions)
        self._rests = Rests()
        self._warned_profiles = set[str]()

    def attempt(
        self, entry: GroupEntry, start_s: float, progress: Progress, lines: ExtenderLines | None, *, has_waited: bool
    ) -> None:
        """May raise `Unfinished`. The group holds no room then."""
        groups = self._parts.queue.groups
        if groups is None or (has_waited and not groups.refresh(entry)):
            return
        has_results = has_waited and (progress.kept or lines)  # postponing would lose them
        if not has_results and self._rests.break_s(entry.root.namespace, self._parts.tasks.now_s):
            self._postpone(entry)
            return
        if not has_waited and any(member.is_large for member in entry.members):
            self._parts.tasks.start(self._prepare(entry, self._parts.profiles.by_name[entry.profile]))
            return
        attempt_begins(name_of(entry.root), "compositepodgroup" if entry.root.children else "podgroup")
        self._warn_if_no_gang_plugin(entry)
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
            self.commits.submit(entry, decision, start_s)

    def _warn_if_no_gang_plugin(self, entry: GroupEntry) -> None:
        name, is_gang = entry.profile, entry.root.spec.is_gang and entry.root.form is not Form.CUSTOM
        has_plugin = "GangScheduling" in self._parts.profiles.by_name[name].plugins
        if is_gang and not has_plugin and name not in self._warned_profiles:
            self._warned_profiles.add(name)
            no_gang_plugin(name)

    def _leaves(self, entry: GroupEntry) -> list[Leaf]:
        groups = self._parts.cluster.groups
        return [
            Leaf(group, entry.by_leaf.get(group.key, ()), group.scheduled, group.scheduled + entry.needed[group.key])
            for group in (groups.leaves(entry.root) if groups else ())
        ]

    def _decide(
        self, entry: GroupEntry, leaves: list[Leaf], start_s: float, progress: Progress, lines: ExtenderLines | None
    ) -> RootDecision | None:
        """None if the attempt waits for an extender, or is postponed."""
        if (groups := self._parts.cluster.groups) and (refusal := invalid_tree(groups, entry.root, leaves)):
            return refusal
        if invalid := disagreement(entry.root, leaves, self._parts.features):
            return _failed(leaves, *invalid)
        cycle = partial(self._cycle, entry, leaves, progress)
        if lines is None:
            return cycle(None)
        outcome = lines.run(entry, start_s, progress, cycle, GroupConsultation)
        return _failed(leaves, outcome.status) if isinstance(outcome, Failure) else outcome

    def _cycle(
        self, entry: GroupEntry, leaves: list[Leaf], progress: Progress, extenders: Consultation | None
    ) -> RootDecision | None:
        """Ties are drawn anew only after an error. So the same cluster gives the same message in each attempt."""
        finder, cluster = self._parts.profiles.finders[entry.profile], self._parts.cluster
        search = GroupSearch(finder, cluster, entry.members, entry.consecutive_errors_count, progress)
        try:
            with search:
                if decision := self._search(entry, leaves, search, extenders):
                    return self._conclude(entry, search, decision, progress)
        finally:
            self._rests.ran(entry.root.namespace, self._parts.tasks.now_s, search.greedy.elapsed_s)
        self._postpone(entry)
        return None

    def _search(
        self, entry: GroupEntry, leaves: list[Leaf], search: GroupSearch, extenders: Consultation | None
    ) -> RootDecision | None:
        """None if other pods must have a turn first. The next attempt is faster, because it tries the same nodes."""
        greedy, namespace, now_s = search.greedy, entry.root.namespace, self._parts.tasks.now_s
        if isinstance(extenders, GroupConsultation) and (extenders.has_begun or any(map(search.may_fit, leaves))):
            extenders.ask(self._parts.profiles.config.extenders, search.finder.profile, entry.members)
            greedy.extenders = extenders
        if self._rests.looks_ahead_briefly(namespace, now_s):
            search.look_ahead_steps = BRIEF_LOOK_AHEAD_STEPS
        greedy.planned = entry.planned
        try:
            decision = place_root(search, entry.root, leaves)
        except Unfinished:
            if len(greedy.chosen) > len(entry.planned):
                entry.planned = greedy.chosen
                if self._rests.break_s(namespace, now_s):
                    return None
            raise
        is_cut_off = decision.status.rejected and greedy.overtime_s > 0 and not search.looked_ahead_steps
        if is_cut_off and len(greedy.chosen) > _GROWTH * len(entry.planned):
            entry.planned = greedy.chosen
            return None
        greedy.planned = {}
        return decision

    def _conclude(
        self, entry: GroupEntry, search: GroupSearch, decision: RootDecision, progress: Progress
    ) -> RootDecision:
        key, nominated = entry.root.key, search.greedy.nominated
        if decision.status.ok and self._evictions.spoils_plan(key, decision, nominated):
            search.trial.undo_to(0)
            decision = replace(decision, status=unschedulable(GROUP_UNSCHEDULABLE))
        if decision.status.ok:
            search.keep()
            return replace(decision, nominations=nominated) if key in self._evictions.rounds else decision
        return self._post_filter(entry, search, decision, progress)

    def _postpone(self, entry: GroupEntry) -> None:
        groups, now_s = self._parts.queue.groups, self._parts.tasks.now_s
        if groups is not None:
            groups.postpone(entry, now_s + self._rests.break_s(entry.root.namespace, now_s))

    def _post_filter(
        self, entry: GroupEntry, search: GroupSearch, decision: RootDecision, progress: Progress
    ) -> RootDecision:
        """A search that finds victims causes no rest, because the group must be tried as soon as they are gone."""
        groups = self._parts.cluster.groups
        if groups is None or decision.status.code is not Code.UNSCHEDULABLE:
            self._start_rest(entry, search)
            return decision
        if search.greedy.extenders:
            search.greedy.extenders.is_what_if = True
        search.greedy.renew_time()
        last_round = self._evictions.rounds.get(entry.root.key)
        result = run_pod_group_post_filter(GroupWhatIf(search, groups, entry.root, decision, last_round, progress))
        if result.status.ok:
            self._evictions.start(entry, result)
        if result.is_ongoing or not result.victims:
            self._start_rest(entry, search)
        if search.greedy.overtime_s and decision.is_proven:  # a later search for victims may get further
            leaves = (replace(each, cause=each.cause and unproven(each.cause)) for each in decision.leaves)
            decision = replace(decision, leaves=tuple(leaves))
        return after_post_filter(decision, result)

    def _start_rest(self, entry: GroupEntry, search: GroupSearch) -> None:
        work = search.greedy.steps, search.looked_ahead_steps, search.greedy.elapsed_s
        entry.backoff_expiration_s = self._rests.failed(entry.root.namespace, entry.key, self._parts.tasks.now_s, *work)

    async def _prepare(self, entry: GroupEntry, profile: Profile) -> None:
        """Let a thread parse huge members, while other pods are scheduled."""
        for member in entry.members:
            if member.is_large:
                await self._parts.tasks.prepare(partial(run_prepare, profile, member))
        self._resume(entry)


def _failed(leaves: Sequence[Leaf], status: Status, cause: Cause | None = None) -> RootDecision:
    return RootDecision(status, tuple(Decision(leaf, status, cause=cause) for leaf in leaves))
