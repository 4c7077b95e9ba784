"""Runs one scheduling cycle for a pod group: validates the group, then searches for nodes or victims.

A cycle is never interrupted. To avoid blocking other pods, an attempt places a large gang in several cycles, one chunk
of members each; see `chunked_placement`.

Source: k8s pkg/scheduler/schedule_one_podgroup.go, ``scheduleOnePodGroup``.
"""

import logging
from collections.abc import Mapping, Sequence
from functools import partial

from berth.api.quantity import QuantityError
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_specs import GroupKey
from berth.core.cluster.reservations.message_formatting import name_of
from berth.core.framework.group_interface import PreemptionRound
from berth.core.framework.must_wait import Unfinished
from berth.core.framework.status import Status, error
from berth.core.log_lines.schedule_one_podgroup import attempt_begins, no_gang_plugin
from berth.core.queueing.group_entries import GroupEntry
from berth.core.scheduling.attempt import Attempt
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.extenders.extenders import Extenders, SuspendedError
from berth.core.scheduling.groups.member_checks import disagreement
from berth.core.scheduling.groups.shortage_tracker import ShortageTracker
from berth.core.scheduling.recording.recorder import Recorder
from berth.core.search.gangs.chunked_placement import (
    needs_single_cycle,
)
from berth.core.search.gangs.cycle import GroupCycle, GroupOutcome
from berth.core.search.gangs.cycle_types import Cause, Decision, Leaf, RootDecision
from berth.core.search.gangs.group_search import GroupSearch
from berth.core.search.gangs.group_tree import failed_tree, invalid_tree
from berth.core.search.gangs.member_extenders import GroupExtenderQueries
from berth.core.search.nodes.filters import CycleError

_LOG = logging.getLogger(__name__)


class GroupCycles:
    """Runs the scheduling cycles of pod groups.

    *rounds* has the preemptions in progress, by the key of the preempting top-level group. *shortages* remembers failed
    searches, so that a search that would fail in the same way is skipped.
    """

    def __init__(
        self,
        core: CoreState,
        extenders: Extenders,
        rounds: Mapping[GroupKey, PreemptionRound],
        shortages: ShortageTracker,
    ) -> None:
        self._core = core
        self._extenders = extenders
        self._rounds = rounds
        self._shortages = shortages
        self._warned_profiles = set[str]()

    def run(self, attempt: Attempt, entry: GroupEntry, recorder: Recorder | None) -> GroupOutcome:
        """Run one cycle for a group. Return the placement decision, and the planned preemption if there is one.

        After a success, the placed members are assumed and have passed Reserve. If the cycle fails, or is suspended by
        `MustWait`, its placements are rolled back.
        """
        attempt_begins(name_of(entry.root), "compositepodgroup" if entry.root.children else "podgroup")
        self._warn_if_no_gang_plugin(entry)
        leaves = leaves_of(self._core, entry)
        try:
            if rejection := refusal_of(self._core, entry, leaves):
                entry.shortage = None
                return rejection, None
            if repeated := self._shortages.repeated(entry, leaves):
                return repeated, None
            decision, preemption = self._search(
                attempt, entry, _trim_for_reservations(self._core, entry, leaves), recorder
            )
            return decision if attempt.has_chunks else self._shortages.note_group(entry, decision), preemption
        except SuspendedError as fault:
            message = str(fault)
        except (CycleError, QuantityError) as fault:
            message = f"failed to schedule other pod from a pod group: {fault}"
        except Exception as fault:  # noqa: BLE001 - one group must not stop the others
            _LOG.exception("%s: the scheduling attempt raised an unexpected exception", entry.key)
            self._core.profiles.finders[entry.profile].forget()
            message = f"{type(fault).__name__}: {fault}"
        return _failed(leaves, error(message)), None

    def _search(
        self, attempt: Attempt, entry: GroupEntry, leaves: list[Leaf], recorder: Recorder | None
    ) -> GroupOutcome:
        finder = self._core.profiles.finders[entry.profile]
        extenders = self._extenders.consult(attempt, GroupExtenderQueries)
        if recorder is not None:
            recorder.cycle_begins(finder)
        tie_breaker = entry.consecutive_errors_count  # so the same cluster gives the same message in each attempt
        with GroupSearch(finder, self._core.cluster, entry.members, tie_breaker, attempt.progress) as search:
            last_round = self._rounds.get(entry.root.key)
            awaits_victims = last_round is not None and last_round.victims_left(self._core.cluster)
            # Do not split a gang whose victims are terminating: the first chunk would fit, but not yet the rest.
            since_s = None if entry.goes_whole or awaits_victims else attempt.run_start_s
            cycle = GroupCycle(
                search, entry.root, leaves, last_round, attempt.progress, entry.planned, chunks_since_s=since_s
            )
            if isinstance(extenders, GroupExtenderQueries):
                configured = self._core.profiles.config.extenders
                search.consult(extenders, configured, leaves)
                cycle = cycle._replace(
                    confirm_victims=partial(extenders.confirm_victims, configured, entry.members),
                    reconsider=partial(extenders.reconsider, entry.members),
                )
            decision, result = _decide(attempt, entry, cycle, recorder)
            if decision.status.ok:
                search.keep()
            entry.goes_whole = needs_single_cycle(decision, was_whole=entry.goes_whole, has_chunks=attempt.has_chunks)
        if extenders is not None:
            extenders.forget()  # free memory: slow bindings keep this object alive
        return decision, result if result is not None and result.status.ok else None

    def _warn_if_no_gang_plugin(self, entry: GroupEntry) -> None:
        name = entry.profile
        is_gang = entry.root.spec.is_gang and not entry.root.form.is_custom
        has_plugin = entry.root.form in self._core.profiles.by_name[name].gang_plugins
        if is_gang and not has_plugin and name not in self._warned_profiles:
            self._warned_profiles.add(name)
            no_gang_plugin(name)


def _decide(attempt: Attempt, entry: GroupEntry, cycle: GroupCycle, recorder: Recorder | None) -> GroupOutcome:
    if recorder is not None:
        recorder.group_search_begins(cycle)
    try:
        decision = cycle.place()
    except Unfinished:
        # The cycle is suspended and will run again. Save the nodes found so far, so that the next run gets further.
        entry.planned = max(entry.planned, cycle.search.greedy.chosen, key=len)
        raise
    # A later chunk does not preempt. All chunks are released, and the next attempt tries the gang as a whole.
    decision, result = (decision, None) if attempt.has_chunks else cycle.preempt(decision)
    if recorder is not None:
        recorder.group_decided(cycle.search, cycle.progress, decision, result)
    return decision, result


def leaves_of(core: CoreState, entry: GroupEntry) -> list[Leaf]:
    """Return the pending members and the minimum size of a queued PodGroup, or of each one in a CompositePodGroup."""
    return [_leaf(core, entry, group) for group in core.cluster.groups.leaves(entry.root)]


def _leaf(core: CoreState, entry: GroupEntry, group: Group) -> Leaf:
    """Return the search input for one PodGroup: its pending members, and the member count that it must reach.

    Members that are about to be evicted do not count towards the minimum. Otherwise a new member would start, and then
    be left running alone.
    """
    leaving = core.cluster.preemptions.leaving
    num_leaving = sum(each.uid in leaving for each in group.scheduled_members()) if leaving else 0
    needed = max(entry.needed[group.key], group.spec.min_count - (group.scheduled - num_leaving) if num_leaving else 0)
    return Leaf(group, entry.by_leaf.get(group.key, ()), group.scheduled, group.scheduled + needed)


def refusal_of(core: CoreState, entry: GroupEntry, leaves: list[Leaf]) -> RootDecision | None:
    """Return a failed decision if a group can be rejected without a search, or else None.

    A group is rejected if its hierarchy is invalid, if its members differ in a field that must be equal, or if it needs
    quota that is reserved for another job.
    """
    if rejection := invalid_tree(core.cluster.groups, entry.root, leaves, core.features.behaviours):
        return rejection
    invalid = disagreement(entry.root, leaves, core.features)
    if invalid and core.features.behaviours.child_groups_must_suit_parents:
        return failed_tree(core.cluster.groups, entry.root, leaves, *invalid)
    return _failed(leaves, *invalid) if invalid else _check_reserved_quota(core, entry, leaves)


def _check_reserved_quota(core: CoreState, entry: GroupEntry, leaves: list[Leaf]) -> RootDecision | None:
    """Return a failed decision if the group would use quota that is reserved for another job, or else None."""
    plugin = core.profiles.by_name[entry.profile].quota_plugin
    if plugin is None:
        return None
    status = plugin.check_reserved_quota(
        {leaf.group: leaf.members for leaf in leaves}, f"PodGroup {name_of(entry.root)}"
    )
    if status.ok:
        return None
    status = status.by(plugin.name)
    return _failed(leaves, status, Cause("room", status.message, leaves[0].scheduled, leaves[0].min_count))


def _trim_for_reservations(core: CoreState, entry: GroupEntry, leaves: list[Leaf]) -> list[Leaf]:
    """Return the pod groups in *leaves* without their optional members, if those could use other jobs' reservations.

    Optional members are those beyond a group's minimum, and later attempts schedule them. They are dropped in three
    cases:

    - A guaranteed job of another queue must get its attempt first. Nominated and guaranteed members stay.
    - The gang may use nodes that are reserved for another job, and it is nominated, restarting or partially bound.
      Nominated members stay in this case.
    - All members together would use quota that is reserved for another job.
    """
    nominated = {member.uid for member in entry.members if core.cluster.nominations.node_of(member.uid)}
    may_use_others = any(each.members and each.owner != entry.key for each in core.queue.reservations.opened)
    has_begun = nominated or any(leaf.group.is_restarting or leaf.group.is_partially_bound for leaf in leaves)
    if may_use_others and has_begun:
        return [leaf.with_needed_members(nominated) for leaf in leaves]
    if entry.only_needed:
        leaves = [leaf.with_needed_members(nominated, entry.num_guaranteed) for leaf in leaves]
        if not entry.num_guaranteed:
            return leaves
    plugin = core.profiles.by_name[entry.profile].quota_plugin
    if plugin is None or not plugin.takes_reserved_quota([member for leaf in leaves for member in leaf.members]):
        return leaves
    return [leaf.with_needed_members() for leaf in leaves]


def _failed(leaves: Sequence[Leaf], status: Status, cause: Cause | None = None) -> RootDecision:
    return RootDecision(status, tuple(Decision(leaf, status, cause=cause) for leaf in leaves))
