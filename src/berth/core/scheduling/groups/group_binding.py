"""Coordinates the binding cycles of a gang's members, to avoid leaving the gang partially bound.

A binding cannot be undone, so the first one is sent only when enough members for the minimum have passed Permit and
PreBind. For example, a gang needs all of its 8 members. If one fails in PreBind, all 8 are *released*: they lose their
nodes and are requeued. If 7 are bound and the API server rejects the last binding, that member stays assumed, and its
binding is retried for `patience_s`.
"""

import enum
import math
from collections import OrderedDict
from typing import Final

import msgspec

from berth.api.meta import PodUid
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_specs import GroupKey
from berth.core.cluster.jobs.groups import Groups
from berth.core.framework.run import run_permit
from berth.core.framework.status import Code, Status, error
from berth.core.log_lines import schedule_one
from berth.core.messages.core_events import WriteResult
from berth.core.messages.instructions import DeletePod
from berth.core.queueing.entries import QueueEntry
from berth.core.queueing.group_entries import GroupEntry
from berth.core.scheduling.binding_cycle import POD_IS_GONE, AssumedPod, Bindings, node_is_gone, unexpected
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.coroutine_runner import Future
from berth.core.scheduling.group_events import record_event
from berth.core.scheduling.groups.group_reports import GroupReports
from berth.core.scheduling.waiting.held_pods import wait_until_fresh
from berth.core.search.failure import Failure, failure_of_one_node
from berth.core.search.gangs.cycle_types import Assignment, Cause, RootDecision
from berth.core.search.gangs.fit_upper_bounds import counted_requests, overcommitted_resource

# A group binds this many members at a time. No more than this many count towards the loop's limit of parallel
# bindings, or two large groups would stop all scheduling cycles until their last member is bound.
BINDINGS_AT_ONCE: Final = 16
# The batch size after a gang's last chunk; starting one batch blocks other pods for about 0.1 s.
_PRE_BINDS_AT_ONCE: Final = 1000
_PRE_BIND_GAP_S: Final = 0.3  # between two batches
_FIRST_BACKOFF_S: Final = 0.25  # it doubles, which makes four requests in three seconds; a bound member resets it
_LONGEST_BACKOFF_S: Final = 3.0  # short, because the bound members are idle meanwhile
_REPORT_AFTER_S: Final = 5.0  # most volumes are provisioned by then
POLICY_ANNOTATION: Final = "berth.dev/partly-bound"
_PATIENCE_S: Final = 30  # a rejection by admission may be temporary, but the nodes are blocked meanwhile
_LONGEST_PATIENCE_S: Final = 900  # equals the longest wait in Permit
_EVICTION_RETRY_S: Final = 30.0  # a disruption budget may allow the eviction later


class _Stage(enum.IntEnum):
    PREPARING = enum.auto()  # in Permit or PreBind
    READY = enum.auto()  # waits for other members
    QUEUED = enum.auto()  # waits for one of `BINDINGS_AT_ONCE`
    BINDING = enum.auto()
    REFUSED = enum.auto()  # Bind failed, but the member is still assumed
    BOUND = enum.auto()
    RELEASED = enum.auto()


_STAGES: Final = tuple(_Stage)  # iterating over the class is slow
_UNFINISHED: Final = tuple(each for each in _Stage if each < _Stage.BOUND)
_PREPARED: Final = (_Stage.READY, _Stage.QUEUED, _Stage.BINDING, _Stage.REFUSED, _Stage.BOUND)


class _Member(msgspec.Struct, eq=False):
    entry: QueueEntry
    assignment: Assignment
    group: Group
    is_counted: bool
    stage: _Stage = _Stage.PREPARING
    ready_s: float = math.inf
    failure: Failure | None = None  # the last one
    resume: Future[None] = msgspec.field(default_factory=Future)  # resolved at BINDING and RELEASED, and for PreBind


class GroupBinding:
    """Binds the members of a pod group that one scheduling attempt has placed.

    Each member's binding cycle is a separate task. The coordinating task, `run`, decides when a member may proceed to
    Bind.
    """

    def __init__(
        self,
        core: CoreState,
        bindings: Bindings,
        reports: GroupReports,
        groups: Groups,
        entry: GroupEntry,
    ) -> None:
        self._core = core
        self._tasks = core.tasks
        self._bindings = bindings
        self._reports = reports
        self._root = entry.root
        self._profile = entry.profile
        self._plugins = core.profiles.by_name[entry.profile]
        # If no plugin enforces the minimum, the search has not placed it, and the members would wait for ever.
        self._needed = entry.needed if self._plugins.placement_feasible else dict.fromkeys(entry.needed, 0)
        self._children = {group: groups.children(group) for group in groups.tree(entry.root)}  # parents first
        self._had_bound_members = any(group.bound for group in self._children)
        self._at: dict[_Stage, dict[GroupKey, dict[PodUid, _Member]]] = {stage: {} for stage in _STAGES}
        self._unreported: dict[Group, bool] = {}  # True if the group lacked its minimum before
        self._changed: Future[None] = Future()
        # By pod name; omits members that were released because another one failed.
        self._failures: dict[str, Status] = {}
        self._num_members = 0
        self._awaits_members = True
        self._before_pre_bind: list[_Member] = []
        self._is_stopping = False
        self._has_waited = False
        self._backoff_s = _FIRST_BACKOFF_S
        self._retry_at_s = math.inf
        self._give_up_at_s = math.inf
        self._report_at_s = math.inf

    def add(self, decision: RootDecision, start_s: float) -> None:
        """Start the binding cycles of the members that *decision* has placed.

        The caller must start `run` after the first call, and call `close` after the last.
        """
        placed = [(result.leaf, each) for result in decision.leaves if result.status.ok for each in result.assignments]
        for leaf, each in placed:
            entry = self._core.queue.group_attempts.take_member(each.member)
            member = _Member(entry, each, leaf.group, self._num_members < BINDINGS_AT_ONCE)
            self._num_members += 1
            self._enter(member, member.stage)
            self._unreported.setdefault(leaf.group, leaf.scheduled < leaf.group.spec.min_count)
            self._tasks.start(self._binding_cycle(member, start_s), is_binding=member.is_counted)

    def close(self, lack: str) -> None:
        """Declare that the scheduling attempt has placed all the members that it will, so that they can be bound.

        The members of a group that cannot reach its minimum are requeued instead. Their failure message gives the text
        *lack* as the reason.
        """
        self._awaits_members = False
        viable = self._complete(_Stage.PREPARING, *_PREPARED)
        for stage in (_Stage.PREPARING, _Stage.READY):
            for member in [each for key, at in self._at[stage].items() if key not in viable for each in at.values()]:
                self._fail(member, Failure(error(f"released with its pod group, because {lack}")))
        if self._before_pre_bind:
            self._tasks.start(self._start_pre_binds())
        self._wake()

    async def _start_pre_binds(self) -> None:
        for number, member in enumerate(self._before_pre_bind, 1):
            self._tasks.resolve(member.resume, None)
            if number % _PRE_BINDS_AT_ONCE == 0:
                await self._tasks.sleep_until(self._tasks.now_s + _PRE_BIND_GAP_S)

    @property
    def is_sending(self) -> bool:
        return bool(self._at[_Stage.QUEUED] or self._at[_Stage.BINDING])

    def stop(self) -> None:
        """Prepare for shutdown: let the members that are cleared for Bind finish, and fail the others."""
        self._is_stopping = True
        self._awaits_members = False
        for member in self._members(_Stage.PREPARING, _Stage.READY):
            self._fail(member, Failure(error("the scheduler is stopping")))
        self._wake()

    # -- the group ------------------------------------------------------------------------------------------------

    async def run(self) -> None:
        """Coordinate the members' binding cycles until each member is bound or has lost its node."""
        while self._awaits_members:
            await self._next_change()
        while True:
            self._recheck_nodes()
            self._release_hopeless()
            self._send()
            if not self.is_sending:
                self._report()
                self._retry_or_release()
                self._send()
            if not any(map(self._at.get, _UNFINISHED)):
                break
            await self._next_change()
        if not (self._had_bound_members or self._is_stopping):
            for group in (each for each in self._unreported if each.key in self._at[_Stage.BOUND]):
                at_s = min(self._give_up_at_s, self._tasks.now_s + patience_s(self._core, group, self._profile))
                self._tasks.start(evict_if_asked(self._core, group, self._profile, at_s))

    async def _next_change(self) -> None:
        self._changed = Future()
        await self._changed
        self._has_waited = True

    def _complete(self, *stages: _Stage) -> set[GroupKey]:
        """Return the pod groups that have their minimum number of members in the given *stages* of the binding cycle.

        With nested groups, a parent counts its complete children, and a child is returned only if its parent is too.
        """
        keys: set[GroupKey] = set()
        for group, children in reversed(self._children.items()):
            if self._count(group, *stages) + sum(child.key in keys for child in children) >= self._needed[group.key]:
                keys.add(group.key)
        for group, children in self._children.items():
            if group.key not in keys:
                keys.difference_update(child.key for child in children)
        return keys

    def _recheck_nodes(self) -> None:
        """Fail the ready members that have stopped fitting their nodes while they waited for the rest of the gang.

        Another scheduler cannot see assumed pods, and may have filled a node. The kubelet would then reject some
        members while the others run.
        """
        if not (self._has_waited and self._at[_Stage.READY] and (complete := self._complete(*_PREPARED))):
            return
        for member in [each for key, at in self._at[_Stage.READY].items() if key in complete for each in at.values()]:
            name = member.assignment.node_name
            requests = counted_requests(self._plugins, member.assignment.state)
            if resource := overcommitted_resource(self._core.cluster.table, name, requests):
                self._fail(member, Failure(error(f"node {name} no longer has enough {resource}")))
            elif member.ready_s < self._tasks.now_s:
                status = self._bindings.others.reevaluate(member.assignment.pod, self._plugins)
                if not status.ok:
                    self._fail(member, failure_of_one_node(status))

    def _release_hopeless(self) -> None:
        """Free the nodes of the unbound members whose group cannot reach its minimum after another member failed."""
        if not self._at[_Stage.RELEASED]:
            return
        viable = self._complete(_Stage.PREPARING, *_PREPARED)
        fault = self._first_failure()
        failure = Failure(Status(fault.code, (f"released with its pod group, because {fault.message}",)))
        for stage in (_Stage.PREPARING, _Stage.READY, _Stage.REFUSED):
            for member in [each for key, at in self._at[stage].items() if key not in viable for each in at.values()]:
                self._release(member, member.failure or failure)

    def _send(self) -> None:
        ready = self._at[_Stage.READY]
        queued = self._at[_Stage.QUEUED]
        if ready and (complete := self._complete(*_PREPARED)):
            for member in [each for key, at in ready.items() if key in complete for each in at.values()]:
                self._move(member, _Stage.QUEUED)
        while queued and sum(map(len, self._at[_Stage.BINDING].values())) < BINDINGS_AT_ONCE:
            self._move(self._first(_Stage.QUEUED), _Stage.BINDING)

    def _retry_or_release(self) -> None:
        """Retry the failed Bind calls of a gang's members with exponential backoff, or requeue those members.

        A member keeps its node and is retried only if the gang is partially bound and needs the member to reach its
        minimum. The retries end after `patience_s`, or when the scheduler stops. A member whose node has become
        unsuitable is never retried there.
        """
        if not self._at[_Stage.REFUSED]:
            return
        now_s = self._tasks.now_s
        complete = self._complete(_Stage.BOUND)
        self._give_up_at_s = min(self._give_up_at_s, now_s + patience_s(self._core, self._root, self._profile))
        is_partly_bound = self._at[_Stage.BOUND] or any(group.bound for group in self._children)
        may_retry = is_partly_bound and now_s < self._give_up_at_s and not self._is_stopping
        for member in self._members(_Stage.REFUSED):
            has_node_changed = member.failure is not None and member.failure.status.has_node_changed
            if not may_retry or has_node_changed or member.group.key in complete or member.group.missing:
                self._move(member, _Stage.RELEASED)
            elif now_s >= self._retry_at_s:
                self._move(member, _Stage.QUEUED)
            elif member.failure is not None:
                self._reports.member_failed(member.group, member.entry.pod, member.failure)
        if not self._at[_Stage.REFUSED]:
            self._retry_at_s = math.inf
        elif self._retry_at_s == math.inf:
            self._retry_at_s = min(now_s + self._backoff_s, self._give_up_at_s)
            self._backoff_s = min(2 * self._backoff_s, _LONGEST_BACKOFF_S)
            self._tasks.start(self._wake_at(self._retry_at_s))

    async def _wake_at(self, time_s: float) -> None:
        await self._tasks.sleep_until(time_s)
        self._wake()

    def _wake(self) -> None:
        self._tasks.resolve(self._changed, None)

    # -- reports --------------------------------------------------------------------------------------------------

    def _report(self) -> None:
        if self._at[_Stage.PREPARING] and not self._at[_Stage.BOUND]:
            self._report_slow_member()
            return
        complete = self._complete(_Stage.BOUND)
        for group, children in self._children.items():
            if children and group.key in complete:
                self._reports.scheduled(group, self._profile, sum(each.key in complete for each in children))
            elif children and self._failures:
                self._report_failure(group, f"fewer than {group.spec.min_count} groups are bound")
            elif self._count(group, *_STAGES):
                self._report_leaf(group)

    def _report_leaf(self, group: Group) -> None:
        ours = self._at[_Stage.BOUND].get(group.key, ())
        wanted = group.spec.min_count
        bound = group.bound + sum(map(self._core.cluster.is_assumed, ours))  # the watch may lag
        if ours and group in self._unreported and (group.runs or bound + len(group.succeeded) >= wanted):
            self._reports.scheduled(group, self._profile, bound, is_new=self._unreported.pop(group))
        if failed := self._count(group, _Stage.REFUSED, _Stage.RELEASED):
            self._report_failure(group, f"{bound} of {wanted if bound < wanted else bound + failed} members are bound")
        elif ours:
            self._reports.bound(group)

    def _report_failure(self, group: Group, numbers: str) -> None:
        fault = self._first_failure()
        self._reports.waits(group, self._profile, Cause("bind", f"{numbers}; {fault.message}"), Status(fault.code))

    def _report_slow_member(self) -> None:
        if self._report_at_s == math.inf:
            self._report_at_s = self._tasks.now_s + _REPORT_AFTER_S
            self._tasks.start(self._wake_at(self._report_at_s))
        elif self._tasks.now_s >= self._report_at_s:
            member = self._first(_Stage.PREPARING)
            group = member.group
            pod = member.entry.pod
            waiting = self._core.waiting.get(pod.uid)
            ready = self._count(group, _Stage.READY)
            point = f"Permit for {', '.join(waiting.pending)}" if waiting else "PreBind"
            numbers = f"{ready} of {ready + self._count(group, _Stage.PREPARING)} placed members are ready to be bound"
            self._reports.waits(group, self._profile, Cause("bind", f"{numbers}; {pod.metadata.name} waits in {point}"))

    # -- one member -----------------------------------------------------------------------------------------------

    async def _binding_cycle(self, member: _Member, start_s: float) -> None:
        placement = self._permit(member.assignment)
        self._bindings.add(placement)
        self._allow_cancellation(member)
        try:
            if failure := await self._prepare(member, placement):
                self._fail(member, failure)
            elif member.stage is _Stage.PREPARING:
                member.ready_s = self._tasks.now_s
                self._move(member, _Stage.READY)
            while member.stage < _Stage.BOUND:
                await member.resume
                if member.stage is _Stage.BINDING:
                    member.resume = Future()
                    self._on_bind_result(member, await self._bindings.bind(placement))
        except Exception as fault:  # noqa: BLE001 - the group must not stay assumed
            self._fail(member, Failure(unexpected(placement, fault)))
        self._bindings.before_bind.pop(member.entry.uid, None)
        if member.failure is None:
            self._bindings.succeeded(member.entry, placement, start_s)
        else:
            self._bindings.failed(member.entry, placement, member.failure, start_s)

    def _permit(self, each: Assignment) -> AssumedPod:
        """Run Permit for a member.

        This runs in the member's task, so that a plugin finds the earlier members among the waiting pods.
        """
        finder = self._core.profiles.finders[self._profile]
        profile = finder.profile
        steps = finder.steps
        start_s = finder.steps.now()
        permit = run_permit(profile, each.state, each.pod, each.node_name)
        steps.ran("Permit", permit.status.code.label, start_s)
        if permit.status.rejected:
            schedule_one.plugin_rejected(each.pod, permit.status.plugin, permit.status.message)
        return AssumedPod(
            each.pod, each.node_name, profile, steps, each.state, permit, each.evaluated, each.feasible, each.extenders
        )

    async def _prepare(self, member: _Member, placement: AssumedPod) -> Failure | None:
        bindings = self._bindings
        status = placement.permit.status
        if not (status.ok or status.code is Code.WAIT):
            return failure_of_one_node(status)
        pre_flight = bindings.pre_flight(placement)
        if not (pre_flight.ok or pre_flight.skipped):
            return Failure(pre_flight)
        if member.failure is None and not (status := await bindings.wait(placement)).ok:
            return failure_of_one_node(status)
        if member.failure is None and pre_flight.ok and self._awaits_members:
            self._before_pre_bind.append(member)  # its claims would stay allocated if a later chunk failed
            await member.resume
            member.resume = Future()
        if member.failure is not None:
            return member.failure
        self._core.queue.done(member.entry.uid)
        status = await bindings.pre_bind(placement, has_work=pre_flight.ok, is_counted=member.is_counted)
        return None if status.ok else Failure(status)

    def _on_bind_result(self, member: _Member, status: Status) -> None:
        cluster = self._core.cluster
        node_name = member.assignment.node_name
        placed = cluster.placed(member.entry.uid)
        member.failure = None if status.ok else Failure(status)
        if status.ok or (placed is not None and not placed.assumed):  # another component may have bound it
            self._failures.pop(member.entry.pod.metadata.name, None)
            self._backoff_s = _FIRST_BACKOFF_S  # an extender may lock a node for a moment after each binding
            self._move(member, _Stage.BOUND)
        elif placed is None or (cluster.node(node_name) is None and not status.has_node_changed):
            self._fail(member, Failure(error(node_is_gone(node_name) if placed else POD_IS_GONE)))
        else:
            self._failures[member.entry.pod.metadata.name] = status
            self._move(member, _Stage.REFUSED if status.code is Code.ERROR else _Stage.RELEASED)

    def _fail(self, member: _Member, failure: Failure) -> None:
        if member.stage is not _Stage.RELEASED:
            self._failures[member.entry.pod.metadata.name] = failure.status
            self._release(member, failure)

    def _first_failure(self) -> Status:
        """Return the failure of the alphabetically first failed member, so that response order changes no message."""
        name = min(self._failures)
        return Status(self._failures[name].code, (f"{name} was not bound: {self._failures[name].message}",))

    def _release(self, member: _Member, failure: Failure) -> None:
        """Abort a member's binding cycle. The member's task frees its node's resources during the current event."""
        member.failure = failure
        self._move(member, _Stage.RELEASED)
        if waiting := self._core.waiting.get(member.entry.uid):
            waiting.preempt("", failure.status.message)
        self._bindings.cancel_step(member.entry.uid, failure.status.message)

    def _allow_cancellation(self, member: _Member) -> None:
        """Register a callback that cancels the member's binding before Bind, for example if it is preempted."""
        self._bindings.before_bind[member.entry.uid] = lambda reason: self._fail(member, Failure(error(reason)))

    def _move(self, member: _Member, stage: _Stage) -> None:
        key = member.group.key
        uid = member.entry.uid
        old = self._at[member.stage]
        del old[key][uid]
        if not old[key]:
            del old[key]
        self._enter(member, stage)
        # A released member stays assumed until its task ends. A preemptor must not delete it meanwhile.
        if stage in (_Stage.REFUSED, _Stage.RELEASED):
            self._allow_cancellation(member)
        elif stage is _Stage.BINDING:
            self._bindings.before_bind.pop(uid, None)
        if stage in (_Stage.BINDING, _Stage.RELEASED):
            self._tasks.resolve(member.resume, None)
        self._wake()

    def _enter(self, member: _Member, stage: _Stage) -> None:
        member.stage = stage
        if member.group.key not in self._at[stage]:  # a plain dict would be slow to find its head after many removals
            self._at[stage][member.group.key] = OrderedDict()
        self._at[stage][member.group.key][member.entry.uid] = member

    def _members(self, *stages: _Stage) -> list[_Member]:
        return [member for stage in stages for at in self._at[stage].values() for member in at.values()]

    def _first(self, stage: _Stage) -> _Member:
        return next(member for at in self._at[stage].values() for member in at.values())

    def _count(self, group: Group, *stages: _Stage) -> int:
        return sum([len(at[group.key]) for stage in stages if group.key in (at := self._at[stage])])


def patience_s(core: CoreState, group: Group, profile: str) -> float:
    """Return how long the members of a partially bound group keep their nodes while failed bindings are retried."""
    found = core.profiles.by_name.get(profile)
    plugin = found.gang_plugins.get(group.form) if found else None
    default_s = (plugin.traits.patience_s if plugin else 0) or _PATIENCE_S
    return min(max(0, group.spec.timeout_s or 0) or default_s, _LONGEST_PATIENCE_S)


async def evict_if_asked(core: CoreState, group: Group, profile: str, at_s: float) -> None:
    """Evict the bound members of a group that is still below its minimum at *at_s*, if the group has opted in.

    A group opts in with the annotation ``berth.dev/partly-bound: Evict``. Only the members that are placed at the time
    of the call are evicted, and failed evictions are retried. A restarted scheduler does not resume this work, because
    it cannot tell a partially bound gang from a job whose finished pods were deleted.
    """
    tasks = core.tasks
    policy = _policy(group)
    wanted = group.spec.min_count
    if policy not in ("Keep", "Evict"):
        note = f'metadata.annotations[{POLICY_ANNOTATION}]: must be "Keep" or "Evict", got "{policy:.64}"'
        record_event(tasks, group, profile, "Warning", "InvalidAnnotation", note)
    uids = list(group.placed)
    last_note = ""
    while uids and policy == "Evict":
        await tasks.sleep_until(at_s)
        await wait_until_fresh(core, list(group.scheduled_members()))
        note = f"only {group.bound} of {wanted} members were bound, so they are evicted"
        refused = []
        for uid in uids:
            if group.runs or _policy(group) != policy:
                return
            if (placed := group.placed.get(uid)) and not placed.assumed:
                answer = await tasks.write(DeletePod(placed.info.pod, by_eviction=True))
                if answer.result in (WriteResult.REFUSED, WriteResult.FAILED):
                    refused.append(uid)
                    note = f"{len(refused)} of {len(uids)} bound members were not evicted: {answer.message}"
        if note != last_note:
            record_event(tasks, group, profile, "Warning", "PartlyBound", note)
        uids = refused
        last_note = note
        at_s = tasks.now_s + _EVICTION_RETRY_S


def _policy(group: Group) -> str:
    return group.object.metadata.annotations.get(POLICY_ANNOTATION, "Keep") if group.object else "Keep"
