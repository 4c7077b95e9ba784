"""The scheduling cycle of a group: it checks the group, searches nodes for the members, and may look for victims.

A cycle is never interrupted. A large gang gets several cycles in one attempt; see `large_groups`.

Source: k8s pkg/scheduler/schedule_one_podgroup.go, ``scheduleOnePodGroup`` and ``podGroupCycle``.
"""

import logging
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.quantity import QuantityError
from berth.core.cluster.groups import Group, GroupKey
from berth.core.framework.group_interface import GroupPostFilterResult, PreemptionRound
from berth.core.framework.status import Code, Status, error, unschedulable
from berth.core.framework.unfinished import Progress, Unfinished
from berth.core.log_lines.schedule_one_podgroup import attempt_begins, no_gang_plugin
from berth.core.queueing.groups.group_entries import GroupEntry
from berth.core.scheduling.assembly import Parts
from berth.core.scheduling.attempt import Attempt
from berth.core.scheduling.extenders.extenders import Extenders, SuspendedError
from berth.core.scheduling.groups.causes import unproven
from berth.core.scheduling.groups.decision import GROUP_UNSCHEDULABLE, Cause, Decision, Leaf, RootDecision
from berth.core.scheduling.groups.group_reports import name_of
from berth.core.scheduling.groups.group_search import GroupSearch
from berth.core.scheduling.groups.group_tree import failed_tree, invalid_tree
from berth.core.scheduling.groups.large_groups import must_go_whole, ready_for_parts, rest_of, with_cause_for_size
from berth.core.scheduling.groups.member_checks import disagreement
from berth.core.scheduling.groups.member_extenders import GroupConsultation
from berth.core.scheduling.groups.post_filter import GroupWhatIf, after_post_filter, run_pod_group_post_filter
from berth.core.scheduling.groups.root_search import place_root
from berth.core.scheduling.groups.shortages import Shortages
from berth.core.scheduling.history.recorder import Recorder
from berth.core.scheduling.nodes.filters import CycleError

_LOG = logging.getLogger(__name__)

# Other pods wait during the search for victims, which cannot pause. It places all members about three times.
_VICTIMS_S: Final = 1.0
_VICTIMS_S_PER_MEMBER: Final = 0.001
_LONGEST_VICTIMS_S: Final = 3.0  # well below the time in which the leader must renew its lease
_OUT_OF_TIME: Final = "the search for pods to evict ran out of time"

GroupOutcome = tuple[RootDecision, GroupPostFilterResult | None]


class GroupCycle(NamedTuple):
    """The inputs of a group's cycle. The block of *search* has been entered.

    Attributes:
        last_round: the group's preemption that is under way, if any.
        review: raises `Unanswered` until the extenders have accepted the victims.
        reconsider: raises `Unanswered` if another question to the extenders may help a failed search.
        parts_since_s: the stopwatch when other pods began to wait. None if the cycle must place the whole minimum.
    """

    search: GroupSearch
    root: Group
    leaves: Sequence[Leaf]
    last_round: PreemptionRound | None
    progress: Progress | None
    review: Callable[[GroupPostFilterResult], None] | None = None
    reconsider: Callable[[], None] | None = None
    parts_since_s: float | None = None

    def decide(self, *, preempt: bool = True) -> GroupOutcome:
        """Return the decision, and the result of PodGroupPostFilter if that ran. Placed members stay on the trial."""
        search = self.search
        greedy = search.greedy
        groups = search.cluster.groups
        decision = self._place()
        if self.reconsider and decision.status.rejected:
            self.reconsider()
        greedy.planned = {}
        if decision.status.ok and self._spoils_plan(decision):
            search.trial.undo_to(0)
            decision = replace(decision, status=unschedulable(GROUP_UNSCHEDULABLE))
        if decision.status.ok and greedy.paused_on is not None:
            return replace(decision, rest=rest_of(search, decision, greedy.paused_on)), None
        greedy.paused_on = None
        if decision.status.ok and self.last_round is not None:
            return replace(decision, nominations=search.greedy.nominated), None
        if not preempt or decision.status.code is not Code.UNSCHEDULABLE:
            return decision, None
        if search.greedy.extenders:
            search.greedy.extenders.is_what_if = True
        greedy.renew_time(min(_VICTIMS_S + _VICTIMS_S_PER_MEMBER * len(search.members), _LONGEST_VICTIMS_S))
        what_if = GroupWhatIf(search, groups, self.root, decision, self.last_round, self.progress)
        result = run_pod_group_post_filter(what_if)
        if self.review and result.victims and not result.is_ongoing:
            self.review(result)
        if not result.status.ok:
            decision = replace(decision, obstacles=frozenset(what_if.obstacles))
        if greedy.overtime_s and decision.is_proven:  # a later search for victims may get further
            result = result._replace(remark="" if result.status.ok else _OUT_OF_TIME)
            leaves = (replace(each, cause=each.cause and unproven(each.cause)) for each in decision.leaves)
            decision = replace(decision, leaves=tuple(leaves))
        return after_post_filter(decision, result), result

    def _place(self) -> RootDecision:
        search = self.search
        if self.parts_since_s is None:
            return place_root(search, self.root, self.leaves)
        with search.greedy.in_parts(self.parts_since_s):
            ready = ready_for_parts(search, self.leaves)
            if not isinstance(ready, Cause):
                return place_root(search, self.root, ready)
        return with_cause_for_size(place_root(search, self.root, self.leaves), ready)

    def _spoils_plan(self, decision: RootDecision) -> bool:
        """Return True if a part of the group would start off its nominated nodes, so the rest may need new victims."""
        if self.last_round is None or not self.last_round.victims_left(self.search.cluster):
            return False
        assigned = {each.member.uid: each.node_name for each in decision.assignments}
        nominated = self.search.greedy.nominated
        return not (nominated.keys() <= assigned.keys() or assigned.items() <= nominated.items())


class GroupCycles:
    """Runs the cycles of the groups that have left the queue. *rounds* are the groups' preemptions under way."""

    def __init__(self, parts: Parts, extenders: Extenders, rounds: Mapping[GroupKey, PreemptionRound]) -> None:
        self._parts = parts
        self._extenders = extenders
        self._rounds = rounds
        self._shortages = Shortages(parts)
        self._warned_profiles = set[str]()

    def run(self, attempt: Attempt, entry: GroupEntry, recorder: Recorder | None) -> GroupOutcome:
        """Return the decision, and the preemption that makes room for a failed group, if there is one.

        After a success, the members are assumed and reserved. After a failure or a `MustWait`, they take no room.
        """
        attempt_begins(name_of(entry.root), "compositepodgroup" if entry.root.children else "podgroup")
        self._warn_if_no_gang_plugin(entry)
        leaves = leaves_of(self._parts, entry)
        try:
            if refusal := refusal_of(self._parts, entry, leaves):
                entry.shortage = None
                return refusal, None
            if repeated := self._shortages.repeated(entry, leaves):
                return repeated, None
            decision, preemption = self._search(attempt, entry, _beside_hold(self._parts, entry, leaves), recorder)
            return decision if attempt.has_parts else self._shortages.note(entry, decision), preemption
        except SuspendedError as fault:
            message = str(fault)
        except (CycleError, QuantityError) as fault:
            message = f"failed to schedule other pod from a pod group: {fault}"
        except Exception as fault:  # noqa: BLE001 - one group must not stop the others
            _LOG.exception("%s: the scheduling attempt raised an unexpected exception", entry.key)
            self._parts.profiles.finders[entry.profile].forget()
            message = f"{type(fault).__name__}: {fault}"
        return _failed(leaves, error(message)), None

    def _search(
        self, attempt: Attempt, entry: GroupEntry, leaves: list[Leaf], recorder: Recorder | None
    ) -> GroupOutcome:
        finder = self._parts.profiles.finders[entry.profile]
        extenders = self._extenders.consult(attempt, GroupConsultation)
        if recorder is not None:
            recorder.cycle_begins(finder)
        tie_breaker = entry.consecutive_errors_count  # so the same cluster gives the same message in each attempt
        with GroupSearch(finder, self._parts.cluster, entry.members, tie_breaker, attempt.progress) as search:
            last_round = self._rounds.get(entry.root.key)
            awaits_victims = last_round is not None and last_round.victims_left(self._parts.cluster)
            since_s = None if entry.goes_whole or awaits_victims else attempt.run_start_s
            cycle = GroupCycle(search, entry.root, leaves, last_round, attempt.progress, parts_since_s=since_s)
            if isinstance(extenders, GroupConsultation):
                configured = self._parts.profiles.config.extenders
                search.consult(extenders, configured, leaves)
                cycle = cycle._replace(
                    review=partial(extenders.review, configured, entry.members),
                    reconsider=partial(extenders.reconsider, entry.members),
                )
            decision, result = _decide(attempt, entry, cycle, recorder)
            if decision.status.ok:
                search.keep()
            entry.goes_whole = must_go_whole(decision, was_whole=entry.goes_whole, has_parts=attempt.has_parts)
        if extenders is not None:
            extenders.forget()  # the bindings keep the consultation, and may take long
        return decision, result if result is not None and result.status.ok else None

    def _warn_if_no_gang_plugin(self, entry: GroupEntry) -> None:
        name = entry.profile
        is_gang = entry.root.spec.is_gang and not entry.root.form.is_custom
        has_plugin = entry.root.form in self._parts.profiles.by_name[name].gang_plugins
        if is_gang and not has_plugin and name not in self._warned_profiles:
            self._warned_profiles.add(name)
            no_gang_plugin(name)


def _decide(attempt: Attempt, entry: GroupEntry, cycle: GroupCycle, recorder: Recorder | None) -> GroupOutcome:
    """Run the cycle. If it must wait, keep the nodes that it has found, so that its next run gets further."""
    search = cycle.search
    greedy = search.greedy
    greedy.planned = entry.planned
    if recorder is not None:
        may_pause = cycle.parts_since_s is not None
        recorder.group_search_begins(search, cycle.root, cycle.leaves, cycle.last_round, may_pause=may_pause)
    try:
        decision, result = cycle.decide(preempt=not attempt.has_parts)
    except Unfinished:
        is_before_post_filter = greedy.planned is entry.planned
        if is_before_post_filter and len(greedy.chosen) > len(entry.planned):
            entry.planned = greedy.chosen
        raise
    if recorder is not None:
        recorder.group_decided(search, cycle.progress, decision, result)
    return decision, result


def leaves_of(parts: Parts, entry: GroupEntry) -> list[Leaf]:
    return [_leaf(parts, entry, group) for group in parts.cluster.groups.leaves(entry.root)]


def _leaf(parts: Parts, entry: GroupEntry, group: Group) -> Leaf:
    """Members that are about to be evicted do not count, or a new member would start alone and outlive them."""
    leaving = parts.cluster.preemptions.leaving
    going = sum(each.uid in leaving for each in group.scheduled_members()) if leaving else 0
    needed = max(entry.needed[group.key], group.spec.min_count - (group.scheduled - going) if going else 0)
    return Leaf(group, entry.by_leaf.get(group.key, ()), group.scheduled, group.scheduled + needed)


def refusal_of(parts: Parts, entry: GroupEntry, leaves: list[Leaf]) -> RootDecision | None:
    """Return a failed decision if the tree of groups is invalid, its members disagree, or its quota is held."""
    if refusal := invalid_tree(parts.cluster.groups, entry.root, leaves, parts.features.behaviours):
        return refusal
    invalid = disagreement(entry.root, leaves, parts.features)
    if invalid and parts.features.behaviours.child_groups_must_suit_parents:
        return failed_tree(parts.cluster.groups, entry.root, leaves, *invalid)
    return _failed(leaves, *invalid) if invalid else _behind_hold(parts, entry, leaves)


def _behind_hold(parts: Parts, entry: GroupEntry, leaves: list[Leaf]) -> RootDecision | None:
    """Return a failed decision if the group would take quota that is held for another unit."""
    plugin = parts.profiles.by_name[entry.profile].quota_plugin
    if plugin is None:
        return None
    status = plugin.check_held({leaf.group: leaf.members for leaf in leaves}, f"PodGroup {name_of(entry.root)}")
    if status.ok:
        return None
    status = status.by(plugin.name)
    return _failed(leaves, status, Cause("room", status.message, leaves[0].scheduled, leaves[0].min_count))


def _beside_hold(parts: Parts, entry: GroupEntry, leaves: list[Leaf]) -> list[Leaf]:
    """Leave the further members to later attempts, if they could take room or quota that is held for others."""
    if any(room.members and room.owner != entry.key for room in parts.queue.rooms.opened):
        nominated = {member.uid for member in entry.members if parts.cluster.nominations.node_of(member.uid)}
        if nominated or any(leaf.group.is_restarting or leaf.group.is_incumbent for leaf in leaves):
            return [leaf.with_needed_members(nominated) for leaf in leaves]
    plugin = parts.profiles.by_name[entry.profile].quota_plugin
    if plugin is None or not plugin.takes_held([member for leaf in leaves for member in leaf.members]):
        return leaves
    return [leaf.with_needed_members() for leaf in leaves]


def _failed(leaves: Sequence[Leaf], status: Status, cause: Cause | None = None) -> RootDecision:
    return RootDecision(status, tuple(Decision(leaf, status, cause=cause) for leaf in leaves))
