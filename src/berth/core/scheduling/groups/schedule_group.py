"""Schedules a pod group (gang) after `schedule_one` has popped it: runs its cycle, and binds or requeues its members.

A large gang is placed in *chunks*: each cycle places some members, and the attempt is suspended between two cycles, so
that other pods need not wait for the whole gang.

Source: k8s pkg/scheduler/schedule_one_podgroup.go, ``scheduleOnePodGroup``.
"""

import logging
from functools import partial
from typing import NoReturn, cast

from msgspec.structs import replace

from berth.core.framework.group_interface import GroupPostFilterResult
from berth.core.framework.must_wait import MustWait
from berth.core.queueing.group_entries import GroupEntry, Retry
from berth.core.scheduling.attempt import Attempt, NeedsTimeSlice, Unfit
from berth.core.scheduling.batch_hooks import BatchHooks
from berth.core.scheduling.binding_cycle import Bindings
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.evicting.evictions import Evictions
from berth.core.scheduling.evicting.group_evictions import GroupEvictions
from berth.core.scheduling.extenders.extenders import Extenders
from berth.core.scheduling.groups.commit import GroupCommits
from berth.core.scheduling.groups.group_cycle import GroupCycles
from berth.core.scheduling.groups.ignored_groups import warn_of_ignored_groups
from berth.core.scheduling.groups.shortage_tracker import ShortageTracker
from berth.core.scheduling.recording.recorder import Recorder
from berth.core.scheduling.waiting.waiting_attempts import WaitingAttempts
from berth.core.search.gangs.cycle import GroupOutcome
from berth.core.search.gangs.cycle_types import RootDecision

_LOG = logging.getLogger(__name__)


class GroupScheduler:
    """Runs the scheduling attempts of pod groups.

    Attributes:
        rounds: the preemptions in progress, by the key of the preempting top-level group.
        commits: binds the placed members, and requeues the others.
    """

    def __init__(
        self,
        core: CoreState,
        bindings: Bindings,
        evictions: Evictions,
        extenders: Extenders,
        suspended: WaitingAttempts,
        shortages: ShortageTracker,
        hooks: BatchHooks,
    ) -> None:
        self._core = core
        self._queue = core.queue
        self._others = bindings.others
        self._suspended = suspended
        self._shortages = shortages
        self._hooks = hooks
        self._evictions = GroupEvictions(core, evictions)
        self.rounds = self._evictions.rounds
        self.commits = GroupCommits(core, bindings, hooks)
        self._cycles = GroupCycles(core, extenders, self.rounds, shortages)

    def schedule(self, attempt: Attempt, recorder: Recorder | None) -> None:
        """Run a group's scheduling attempt, until it reaches a decision or is suspended."""
        entry = cast("GroupEntry", attempt.entry)
        try:
            # 1. Skip the group if it has lost too many members during a suspension.
            if not self._begin(attempt, entry):
                self.commits.end_chunks(entry, "too few members are left")
                return

            # 2. Run the scheduling cycle, which assumes the members on their nodes, or chooses victims.
            cycle = partial(self._cycles.run, entry=entry, recorder=recorder)
            decision, preemption = self._hooks.run_cycles(attempt, cycle, _unfit)

            # 3. Bind the placed members, evict the victims, and requeue the other members.
            if decision.rest is None:
                self._finish(attempt, entry, decision, preemption)
            else:
                self._suspend_after_chunk(attempt, entry, decision)
        except MustWait as wait:
            self._suspended.add(attempt, wait)
        except Exception as fault:  # noqa: BLE001 - one group must not stop the others
            _LOG.exception("pod %s: the scheduling attempt raised an unexpected exception", entry.key)
            self.commits.end_chunks(entry, f"{type(fault).__name__}: {fault}")
            self._queue.done(entry.uid)
        finally:
            self._suspended.run_ended(attempt)

    def _begin(self, attempt: Attempt, entry: GroupEntry) -> bool:
        """Prepare for the scheduling cycle, and return whether the group still needs one.

        Raises:
            MustWait: the cycle would delay other pods.
        """
        if attempt.was_suspended:
            return self._queue.group_attempts.refresh(entry, has_chunks=attempt.has_chunks)
        warn_of_ignored_groups(self._core, entry)
        self._suspended.suspend_if_slow(attempt)
        return True

    def _suspend_after_chunk(self, attempt: Attempt, entry: GroupEntry, decision: RootDecision) -> NoReturn:
        self.commits.add_chunk(entry, decision, attempt.start_s)
        attempt.rest = decision.rest
        attempt.has_time_slice = True  # lets other pods run before the next chunk
        attempt.consultation = None  # the extenders' answers were for the cluster without this chunk
        raise NeedsTimeSlice

    def _finish(
        self, attempt: Attempt, entry: GroupEntry, decision: RootDecision, preemption: GroupPostFilterResult | None
    ) -> None:
        if preemption and preemption.victims and self._queue.stale.needed_by(entry.members, preemption.victims):
            self._queue.hold_preemptor(entry, preemption.victims)
            entry.shortage = None  # or the next attempt could repeat this decision without choosing victims
            if not decision.assignments:
                self.commits.end_chunks(entry, "its preemption waits for an interrupted watch")
                self._queue.group_attempts.finish(entry, Retry.ON_EVENT, decision.rejecting_plugins)
                return
            decision = replace(decision, nominations=None)
            preemption = None
        decision, preemption = self._hooks.delay_evictions(entry, decision, preemption)
        if preemption is not None:
            self._evictions.start(entry, preemption)
        if decision.status.ok:
            self._hooks.placed(entry)
        else:
            decision = self._note_failure(attempt, entry, decision)
        self._delay_next_attempt(attempt, entry, decision, preemption)
        self.commits.submit(entry, decision, attempt.start_s, self._evictions.victim_wait(entry))
        self._hooks.returned(entry)

    def _note_failure(self, attempt: Attempt, entry: GroupEntry, decision: RootDecision) -> RootDecision:
        """Record a failed attempt, and return its decision with the cause of the group's wait."""
        self._suspended.note_rejection(attempt)
        # A failure releases the earlier chunks, but a reservation would cover only the remaining members.
        if not attempt.has_chunks:
            decision = self._hooks.group_failed(entry, decision)
        if decision.nominations is None:
            self._others.attempt_failed(entry)
        return decision

    def _delay_next_attempt(
        self, attempt: Attempt, entry: GroupEntry, decision: RootDecision, preemption: GroupPostFilterResult | None
    ) -> None:
        """Limit the CPU time that a group can spend on searches that neither place it nor choose victims."""
        budgets = self._suspended.budgets
        search_s = self._core.observer.stopwatch() - (attempt.start_s if attempt.has_chunks else attempt.run_start_s)
        has_progressed = decision.status.ok or bool(preemption and preemption.victims)
        if preemption is not None and preemption.is_ongoing:
            self._queue.delay(entry, budgets.after_wait_for_victims(search_s))
        elif not (has_progressed or self._shortages.spares_searches(entry)):
            self._queue.delay(entry, budgets.charge_failure(attempt.namespace, search_s))


def _unfit(outcome: GroupOutcome) -> Unfit | None:
    decision, preemption = outcome
    if not decision.status.rejected:
        return None
    return Unfit(preemption.victims, preemption.violations) if preemption else Unfit()
