"""Runs PodGroupPostFilter for a group that does not fit, and lets the plugins test the group without some victims.

Disabling DefaultPreemption at PostFilter stops the preemption of custom groups too, but not that of built-in ones.

Source: k8s pkg/scheduler/framework/runtime/framework.go, ``RunPodGroupPostFilterPlugins``.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property, partial
from itertools import chain
from typing import Any, Final

import numpy as np
from msgspec.structs import replace

from berth.api.groups import PodGroup
from berth.api.short_lists import short_list
from berth.core.cluster.columns import Amounts, Indices, Rows
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.groups import Groups
from berth.core.cluster.jobs.min_resources import members_of_equal_jobs
from berth.core.cluster.jobs.segments import segments_of, with_whole_segments
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import PreemptionPolicy, Preemptor
from berth.core.cluster.table.node_view import MovablePods, WhatIf
from berth.core.cluster.table.slots import slots_on_nodes
from berth.core.cluster.topology.tree import Level, rows_of
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.group_interface import (
    ChooseMembers,
    GroupFit,
    GroupPostFilterResult,
    MemberShape,
    PodGroupPostFilterPlugin,
    PreemptionRound,
)
from berth.core.framework.interface import EXTENDER
from berth.core.framework.must_wait import Progress
from berth.core.framework.profile import Profile
from berth.core.framework.run import FAULTS, fault_text
from berth.core.framework.status import Code, PluginError, Status, error, unschedulable
from berth.core.framework.traits import RESOURCE_CHECKS, Checks
from berth.core.search.failure import Failure
from berth.core.search.gangs.cycle_types import Cause, Leaf, RootDecision
from berth.core.search.gangs.fewest_domains import Near, closest_slots, count_domains
from berth.core.search.gangs.fit_upper_bounds import (
    FitUpperBounds,
    by_spec,
    counted_requests,
    names_of_rejecting,
    overcommitted_resource,
    repel_each_other,
)
from berth.core.search.gangs.group_search import GroupSearch
from berth.core.search.gangs.root_search import by_tasks, place_root
from berth.core.search.gangs.topology_requirements import domains_of, levels_for, segment_domains_of
from berth.core.search.nodes.diagnosis import fit_error_of_nodes
from berth.core.search.nodes.filters import FEASIBLE, numbered_filters, run_filters
from berth.core.search.nodes.find_nodes import Found

_MOST_SHAPES: Final = 8  # each costs a dry run on all nodes
_STEPS_PER_S_OF_OVERTIME: Final = 100_000  # so a search that is out of time soon is out of steps too
_WHAT_IF_PODS_PER_STEP: Final = 5000  # a dry run handles its pods as arrays


class GroupWhatIf:
    """Lets PodGroupPostFilter plugins test whether an unschedulable group would fit after evictions.

    Implements `berth.core.framework.group_interface.UnfitGroup`, which documents the methods.

    Attributes:
        obstacles: the plugins that rejected members in these tests. On full nodes, the lack of resources hides them.
        levels: the topology levels on which the group should span few domains.
    """

    def __init__(
        self,
        search: GroupSearch,
        groups: Groups,
        root: Group,
        failed: RootDecision,
        last_round: PreemptionRound | None,
        progress: Progress | None,
    ) -> None:
        self.search = search
        self._table = search.cluster.table
        self._profile = search.finder.profile
        leaves = (each.leaf for each in failed.leaves)
        # Ray's head may start with any workers, so its search needs them all.
        self._whole_leaves = [leaf if leaf.group.unplaced_job_tasks else by_tasks(leaf) for leaf in leaves]
        self._leaves = self._whole_leaves
        self._first_step = search.greedy.steps
        self.groups = groups
        self.root = root
        self.round = last_round
        self.progress = progress
        self.failed_policies: list[PreemptionPolicy] = []
        self.leaves = [leaf.group for leaf in self._leaves]
        self.members = [member for leaf in self._leaves for member in leaf.members]
        self.states = {uid: state for each in failed.leaves for uid, state in each.states.items()}
        self.nominated = search.greedy.nominated
        stated = root.object.spec.priority if isinstance(root.object, PodGroup) else None  # 1.36 needs a gate for it
        self.priority = Preemptor.of_group(self.members, stated).priority
        self.needed = min(search.needed(leaf) for leaf in self._leaves if leaf.members)
        self.domains = domains_of(search, root, self._leaves, self.needed)
        self.segment_domains = segment_domains_of(self._profile, self._leaves)
        self.levels = next(filter(None, map(self._levels_for, self._leaves)), ())
        self.is_placed_close = bool(self.levels)
        self.is_rejected_by_report = not self._profile.report_readers().isdisjoint(failed.rejecting_plugins)
        self._requests: dict[bytes, dict[str, int]] = {}  # by spec
        by_extenders = search.greedy.extenders.protected_pods() if search.greedy.extenders else set()
        self.protected = by_extenders | members_of_equal_jobs(groups, root, self.members)
        self.obstacles = {EXTENDER} if by_extenders else set[str]()

    @property
    def steps(self) -> int:
        """The work of PodGroupPostFilter so far. Scheduling one ordinary pod is one step.

        Time beyond the limit is converted into steps, so that slow plugins exhaust the budget too.
        """
        greedy = self.search.greedy
        return greedy.steps - self._first_step + int(greedy.overtime_s * _STEPS_PER_S_OF_OVERTIME)

    def spend(self, steps: int) -> None:
        self.search.spend(steps)

    def member_subsets(self, choose: ChooseMembers) -> Iterator[Sequence[PodInfo]]:
        leaf, *others = self._whole_leaves
        for served in [leaf.members] if others else choose(leaf.members, leaf.with_needed_members().members):
            if len(served) < len(leaf.members) or self._leaves is not self._whole_leaves:
                self.members = list(with_whole_segments(leaf.group, leaf.members, served))
                self._leaves = [replace(leaf, members=tuple(self.members))]
                self._specs = by_spec(self.members)
            yield self.members

    @cached_property
    def _specs(self) -> list[list[PodInfo]]:
        return by_spec(self.members)

    def shapes(self) -> list[MemberShape]:
        if len(self.members) <= _MOST_SHAPES and any(member.volumes for member in self.members):
            return [self._shape([member]) for member in self.members]  # each may be tied to another node
        return list(map(self._shape, self._specs[:_MOST_SHAPES]))

    def _shape(self, members: list[PodInfo]) -> MemberShape:
        sample = members[0]
        rows = self._table.live_rows()
        state, found = self.search.greedy.find(sample, rows)
        if isinstance(found, Found):
            feasible = found.rows
            fit_error = fit_error_of_nodes(len(rows), found.rejected())
        elif found.fit_error is not None:
            feasible = rows[:0]
            fit_error = found.fit_error
        else:
            raise PluginError(found.status.message)
        statuses = self.search.finder.statuses(state, sample, fit_error)
        slots = partial(self._slots, None if fit_error.nodes is None else state, members)
        return MemberShape(len(members), feasible, statuses, slots)

    def _slots(self, state: CycleState | None, members: list[PodInfo], pods: MovablePods, removed: Indices) -> Amounts:
        """Return for each node how many of the identical *members* could fit at most, after some pods are preempted.

        *removed* has the indexes of the victims in *pods*. *state* is the first member's cycle state, or None if
        PreFilter has rejected that member. No bound is known then, so every node is assumed to fit all members.
        """
        rows = self._table.live_rows()
        slots = np.full(len(rows), len(members))
        if state is None:
            return slots
        self.spend(1 + len(pods) // _WHAT_IF_PODS_PER_STEP)
        what_if = WhatIf(rows, pods)
        what_if.move(removed, -1)
        resource_filters = self._profile.checking(*RESOURCE_CHECKS)
        filters = [each for each in numbered_filters(self._profile) if each[1].name in resource_filters]
        results = run_filters(filters, state, members[0], what_if.at(np.arange(len(rows))))
        slots[results != FEASIBLE] = 0
        self.obstacles |= names_of_rejecting(self._profile, results)
        if (extenders := self.search.greedy.extenders) and (rejected := extenders.rejects_all(members, rows)).any():
            slots[rejected] = 0
            self.obstacles.add(EXTENDER)
        if not slots.any():
            return slots
        requests = self._requests[members[0].spec_template] = counted_requests(self._profile, state)
        nominated = self.search.finder.nominated.amounts_against(members[0], rows, requests)
        shares = {name: what_if.pods.weights(partial(_negated_share, name), by_family=True) for name in requests}
        freed = {name: what_if.track_total(np.zeros(len(rows), dtype=np.int64), shares[name]) for name in requests}
        return slots_on_nodes(self._table, rows, requests, freed=freed, taken=nominated).clip(max=slots)

    def _levels_for(self, leaf: Leaf) -> Sequence[Level]:
        has_segments = self._profile.topology_plugin is not None and bool(segments_of(leaf.group, leaf.members))
        return levels_for(self.search, leaf, has_segments=has_segments)

    def rows_with(self, members: Sequence[PodInfo]) -> Rows:
        return rows_of(self._table, chain(members, *(leaf.scheduled_members() for leaf in self.leaves)))

    def closest(self, rows: Rows, slots: Amounts, count: int, beside: Rows) -> Rows:
        by_row = np.zeros(len(self._table.live), dtype=np.int64)
        by_row[rows] = slots
        used = np.append(beside, self.rows_with(()))
        near = Near(self.levels, used)
        chosen = closest_slots(self.levels, rows, by_row, np.zeros_like(by_row), count, near.distances)
        racks = self.levels[-1].paths
        return rows[np.isin(racks[rows], racks[chosen])]

    def count_domains(self, members: Sequence[PodInfo]) -> tuple[int, ...]:
        return count_domains(self.levels, self.rows_with(members)) if self.levels else ()

    def may_repel(self, pod: PodInfo) -> bool:
        claims = self._claims.intersection(each.persistent_volume_claim for each in pod.volumes)
        samples = (members[0] for members in self._specs[:_MOST_SHAPES])
        return bool(claims) or any(repel_each_other(sample, pod) for sample in samples)

    @cached_property
    def _claims(self) -> set[object]:
        return set(filter(None, (each.persistent_volume_claim for pod in self.members for each in pod.volumes)))

    def most(self, rows: Rows) -> int:
        bounds = FitUpperBounds(self._profile, self._table, self._specs, rows)
        self.spend(len(bounds.shapes))
        for shape in bounds.shapes:
            fitting_rows = rows[shape.slots[rows] > 0]
            if nominated := self.search.finder.nominated.amounts_against(
                shape.members[0], fitting_rows, shape.requests
            ):
                left = slots_on_nodes(self._table, fitting_rows, shape.requests, taken=nominated)
                shape.slots[fitting_rows] = np.minimum(shape.slots[fitting_rows], left)
        return int(bounds.most([rows]).item())

    def place(self, rows: Rows, wanted: int = 0) -> GroupFit:
        fit = self._place(self._leaves, rows)
        leaf, *others = self._leaves
        if not fit.status.ok or others or len(self._specs) == 1:
            return fit
        # In a plan for only some members, another member could take the freed resources first.
        if len(fit.members) >= wanted or wanted != len(self.members):
            return fit
        # Raise the minimum, because only a failure starts the fallback search.
        whole = self._place([replace(leaf, min_count=leaf.scheduled + wanted)], rows)
        return whole if whole.status.ok else fit

    def _place(self, leaves: Sequence[Leaf], rows: Rows) -> GroupFit:
        self.search.renew_budget()
        try:
            decision = place_root(self.search, self.root, leaves, rows)
        finally:
            self.search.trial.undo_to(0)
        if decision.status.code is Code.ERROR:
            raise PluginError(decision.status.message)
        self.obstacles |= decision.rejecting_plugins
        return GroupFit(
            decision.status, tuple(each.pod for each in decision.assignments), partial(self._still_fits, decision, rows)
        )

    def _still_fits(self, decision: RootDecision, rows: Rows) -> bool:
        try:
            placed = [each for each in decision.leaves if each.status.ok]
            if any(each.leaf.group.spec.min_resources and self.search.refusal(each.leaf, rows) for each in placed):
                return False
            return all(self.search.redo(each).status.ok for each in placed)
        finally:
            self.search.trial.undo_to(0)

    def is_overcommitted(self, member: PodInfo) -> bool:
        requests = self._requests.get(member.spec_template, ())
        return bool(overcommitted_resource(self._table, member.pod.spec.node_name, requests))

    def fits(self, member: PodInfo) -> bool:
        return isinstance(self._filter(member, member.pod.spec.node_name), Found)

    def is_ruled_out(self, member: PodInfo, node_name: str) -> bool:
        if self._table.row_of(node_name) is None:
            return True
        found = self._filter(member, node_name)
        counts = found.fit_error.counts if isinstance(found, Failure) and found.fit_error else ()
        # The pod that an affinity asks for may be another member.
        affinity = self._profile.checking(Checks.POD_AFFINITY)
        return any(status.code is not Code.UNSCHEDULABLE and status.plugin not in affinity for status, _ in counts)

    def _filter(self, member: PodInfo, node_name: str) -> Found | Failure:
        return self.search.greedy.find(member, np.array([self._table.row_of(node_name)], dtype=np.intp))[1]


def _negated_share(resource: str, pod: PodInfo) -> int:
    return -pod.taken.get(resource, 0)


def run_pod_group_post_filter(group: GroupWhatIf) -> GroupPostFilterResult:
    """Run the plugins in order, until one succeeds, fails, or finds the group unresolvable."""
    profile = group.search.finder.profile
    steps = group.search.finder.steps
    result = GroupPostFilterResult(unschedulable())
    start_s = steps.now()
    for plugin in _plugins(profile, group.root):
        try:
            answer = plugin.pod_group_post_filter(group)
        except FAULTS as fault:
            answer = GroupPostFilterResult(error(fault_text(fault)))
        status = answer.status
        if profile.traits[plugin.name].preempts:
            steps.observer.preemption_evaluated("podgroup", status.code.label, steps.now() - start_s)
        if not (status.ok or status.rejected):
            status = error(f'error in "{plugin.name}" PodGroupPostFilter plugins: {status.message}')
        if status.code is not Code.UNSCHEDULABLE:
            result = answer._replace(status=status.by(plugin.name))
            break
        reasons = (*result.status.reasons, *status.reasons)
        result = GroupPostFilterResult(unschedulable(*reasons), remark=result.remark or answer.remark)
    steps.ran("PodGroupPostFilter", result.status.code.label, start_s)
    return result


def _plugins(profile: Profile, root: Group) -> Sequence[PodGroupPostFilterPlugin]:
    """Return the plugins that run at PodGroupPostFilter for the group *root*.

    These are normally the configured ones. But the PostFilter list decides which plugins may preempt if the group is a
    third-party PodGroup, or if a user plugin preempts, as one with a `protect` method does. Profiles for these cases
    usually configure only PostFilter, and a plugin that is disabled there must not preempt for groups either.
    """
    configured = profile.pod_group_post_filter
    traits = profile.traits
    protecting: list[Any] = [
        each for each in profile.post_filter if traits[each.name].preempts and traits[each.name].is_users
    ]
    if not protecting and not root.form.is_custom:
        return configured
    names = {each.name for each in profile.post_filter}
    return [each for each in configured if each.name in names or not traits[each.name].preempts] + protecting


def after_post_filter(failed: RootDecision, result: GroupPostFilterResult) -> RootDecision:
    """Merge the *result* of PodGroupPostFilter into a *failed* decision.

    The result's reasons are appended to each group's status, and a success adds its nominations. An error replaces the
    statuses.
    """

    def extended(status: Status) -> Status:
        status = failed.status if status.ok else status
        is_error = result.status.code is Code.ERROR
        return result.status if is_error else replace(status, reasons=status.reasons + result.status.reasons)

    cause = _waiting_cause(result.victims, len(result.nominations)) if result.victims else None
    if result.remark and failed.cause and not failed.cause.plugin:  # the remark would distract from the plugin
        cause = replace(failed.cause, sentence=f"{failed.cause.sentence}; {result.remark}", remark=result.remark)
    return replace(
        failed,
        status=extended(failed.status),
        leaves=tuple(
            replace(leaf, status=extended(leaf.status), cause=cause or leaf.cause, before_post_filter=leaf.status)
            for leaf in failed.leaves
        ),
        composites={key: extended(status) for key, status in failed.composites.items()},
        nominations=dict(result.nominations) if result.status.ok else None,
    )


def _waiting_cause(victims: Sequence[PodInfo], num_members: int) -> Cause:
    names = sorted({victim.pod.spec.node_name for victim in victims})
    members = "1 member waits" if num_members == 1 else f"{num_members} members wait"
    pods = "1 victim" if len(victims) == 1 else f"{len(victims)} victims"
    return Cause("preemption", f"{members} for the end of {pods} on {short_list(names)}")
