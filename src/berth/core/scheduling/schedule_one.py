"""Schedules one pod: pops it from the queue, runs its scheduling cycle, and starts its binding cycle.

`Attempts.schedule_one` has the steps in order. The scheduling cycle is in `pod_cycle`, and the binding cycle in
`binding_cycle`. A gang leaves this path after the pop, for `groups.schedule_group`.

A cycle cannot block. If it must wait, for example for an extender, it raises `MustWait`. The attempt is then
*suspended*, other pods are scheduled meanwhile, and the cycle runs again when the wait is over.

The *hooks* are the calls into quotas and reservations. They change nothing for a pod in a cluster that uses neither.

A bound pod whose in-place resize is deferred takes the same steps, so that it can preempt; see `resizes`.

Source: k8s pkg/scheduler/schedule_one.go, ``ScheduleOne``.
"""

import logging

from berth.api.quantity import QuantityError
from berth.core.framework.must_wait import MustWait, Progress
from berth.core.framework.status import error
from berth.core.log_lines import schedule_one as log_lines
from berth.core.queueing.entries import QueueEntry
from berth.core.scheduling.attempt import Attempt, Unfit
from berth.core.scheduling.batch_hooks import BatchHooks
from berth.core.scheduling.binding_cycle import AssumedPod, Bindings, FittingResize
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.evicting.evictions import Evictions
from berth.core.scheduling.extenders.extenders import Extenders, SuspendedError
from berth.core.scheduling.failures import failed_scheduling, handle_failure, requeue
from berth.core.scheduling.groups.ignored_groups import warn_of_ignored_groups
from berth.core.scheduling.groups.schedule_group import GroupScheduler
from berth.core.scheduling.pod_cycle import CycleOutcome, run_cycle
from berth.core.scheduling.recording.recorder import Recorder
from berth.core.scheduling.resizes import waiting_version
from berth.core.scheduling.spread_waits import retry_at_end_of_spread_wait, warn_of_invalid_spread_wait
from berth.core.scheduling.waiting.waiting_attempts import WaitingAttempts
from berth.core.search.failure import Failure

_LOG = logging.getLogger(__name__)


class Attempts:
    """Runs the scheduling attempts, one at a time.

    Attributes:
        recorder: receives the inputs and the outcome of each cycle while a recording runs.
    """

    def __init__(
        self,
        core: CoreState,
        bindings: Bindings,
        evictions: Evictions,
        extenders: Extenders,
        suspended: WaitingAttempts,
        groups: GroupScheduler,
        hooks: BatchHooks,
    ) -> None:
        self._core = core
        self._cluster = core.cluster
        self._queue = core.queue
        self._observer = core.observer
        self._bindings = bindings
        self._evictions = evictions
        self._extenders = extenders
        self._suspended = suspended
        self._groups = groups
        self._hooks = hooks
        self.recorder: Recorder | None = None

    def schedule_one(self) -> None:
        """Run the next scheduling attempt, until it reaches a decision or is suspended."""
        # 1. Pop the next pod.
        attempt = self._pop()
        if attempt is None:
            return
        if attempt.entry.is_group:
            self._groups.schedule(attempt, self.recorder)
            return
        try:
            # 2. Skip the pod if it was deleted or bound meanwhile.
            if not self._begin(attempt):
                return

            # 3. Run the scheduling cycle, which assumes the pod on a node. Without quotas, the hook only calls it.
            outcome = self._hooks.run_cycles(attempt, self._scheduling_cycle, _victims_if_failed)

            # 4. Start the binding cycle. If no node fits, preempt other pods or requeue this one.
            if isinstance(outcome, AssumedPod):
                self._start_binding(attempt, outcome)
            elif isinstance(outcome, FittingResize):
                self._start_resize(attempt, outcome)
            else:
                self._handle_failed_cycle(attempt, outcome)
        except MustWait as wait:
            self._suspended.add(attempt, wait)
        except Exception as fault:  # noqa: BLE001 - one pod must not stop the others
            _LOG.exception("pod %s: the scheduling attempt raised an unexpected exception", attempt.entry.key)
            self._recover(attempt, fault)
        finally:
            if attempt.was_suspended:  # other attempts are too short to count against their namespace's CPU time
                self._suspended.run_ended(attempt)

    # -- 1. pop ---------------------------------------------------------------------------------------------------

    def _pop(self) -> Attempt | None:
        """Return a suspended attempt whose wait is over, or else a new attempt for the head of the scheduling queue."""
        if self._suspended.goes_next():
            return self._suspended.resume()
        start_s = self._observer.stopwatch()
        entry = self._queue.pop()
        if entry is None:
            return None
        progress = Progress(ahead=self._suspended.wait_lists, kept={})
        return Attempt(entry, start_s, run_start_s=start_s, progress=progress)

    # -- 2. check the pod -----------------------------------------------------------------------------------------

    def _begin(self, attempt: Attempt) -> bool:
        """Prepare for the scheduling cycle. If the pod needs none, end the attempt and return False.

        Raises:
            MustWait: the pod's spec is so large that its cycle would delay other pods.
        """
        entry = attempt.entry
        if not attempt.was_suspended:
            warn_of_ignored_groups(self._core, entry)
        self._hooks.attempt_begins(entry)
        if (attempt.was_suspended and not self._refresh(entry)) or self._must_skip(entry):
            self._queue.done(entry.uid)
            return False
        if not attempt.was_suspended:
            log_lines.attempt_begins(entry.info)
            self._suspended.suspend_if_slow(attempt)
        warn_of_invalid_spread_wait(self._core, entry)
        return True

    def _refresh(self, entry: QueueEntry) -> bool:
        """Load the newest version of the pod of a resumed attempt. Returns False if it is deleted, bound or gated."""
        pending = waiting_version(self._core, entry.pod)
        if pending is None:
            return False
        if pending is not entry.pod:
            entry.update(entry.info.next(pending))
        return self._queue.recheck_suspended(entry)

    def _must_skip(self, entry: QueueEntry) -> bool:
        """Return True if the pod has no profile, is terminating, or is already assumed, as `skipPodSchedule` does."""
        pod = entry.pod
        if pod.spec.scheduler_name not in self._core.profiles.by_name:
            _LOG.error("profile not found for scheduler name %r", pod.spec.scheduler_name)
            return True
        if pod.metadata.deletion_timestamp is not None:
            log_lines.pod_is_going(pod)
            self._core.tasks.emit(failed_scheduling(pod, f"skip schedule deleting pod: {pod.key}"))
            return True
        return self._cluster.is_assumed(entry.uid)

    # -- 3. the scheduling cycle ----------------------------------------------------------------------------------

    def _scheduling_cycle(self, attempt: Attempt) -> CycleOutcome:
        """Call `run_cycle` with the pod's profile and extenders, and report the cycle to a running recording."""
        entry = attempt.entry
        (pod,) = entry.members
        finder = self._core.profiles.finders[entry.profile]
        if entry.is_resize:
            finder = finder.for_pod(pod)
        recorder = self.recorder
        on_found = None
        if recorder is not None:
            recorder.cycle_begins(finder)
            on_found = recorder.nodes_found
        try:
            extenders = None if finder.is_for_resizes else self._extenders.consult(attempt)
            outcome = run_cycle(
                finder, self._cluster, pod, entry.attempts, extenders, progress=attempt.progress, on_found=on_found
            )
        except SuspendedError as fault:
            return Failure(error(str(fault)))
        except QuantityError as fault:
            return Failure(error(f"pod {entry.key}: {fault}"))
        finally:
            # If this cycle has assumed volumes or claims and given them back, no other pod can have waited for them.
            self._cluster.objects.released.clear()
        if recorder is not None:
            recorder.pod_decided(pod, entry.attempts, extenders, attempt.progress, outcome)
        if extenders is not None:
            extenders.forget()  # free memory: the binding keeps this object, and may take long
        return outcome

    # -- 4. bind, or handle the failure ---------------------------------------------------------------------------

    def _start_binding(self, attempt: Attempt, assumed: AssumedPod) -> None:
        self._hooks.placed(attempt.entry)
        self._observer.algorithm_finished(self._observer.stopwatch() - attempt.start_s)
        self._bindings.start(attempt.entry, assumed, attempt.start_s)

    def _start_resize(self, attempt: Attempt, resize: FittingResize) -> None:
        self._observer.resize_checked(self._observer.stopwatch() - attempt.start_s)
        self._bindings.start_resize(attempt.entry, resize)

    def _handle_failed_cycle(self, attempt: Attempt, failure: Failure) -> None:
        entry = attempt.entry
        if failure.eviction and self._queue.stale.needed_by(entry.members, failure.eviction.victims):
            if requeue(self._core, entry, failure):  # like any rejected pod, it takes resources that become free
                self._queue.hold_preemptor(entry, failure.eviction.victims)
            return
        _log_failure(entry, failure)
        failure = self._hooks.pod_failed(entry, failure)
        if not (failure.is_preempting or entry.is_resize):
            self._bindings.others.attempt_failed(entry)
        self._preempt_or_requeue(attempt, failure)
        retry_at_end_of_spread_wait(self._core, entry)
        self._hooks.returned(entry)

    def _preempt_or_requeue(self, attempt: Attempt, failure: Failure) -> None:
        """Evict the victims that PostFilter has chosen, or else return the pod to the queue."""
        entry = attempt.entry
        self._suspended.note_rejection(attempt)
        if not self._evictions.start(entry, failure):
            handle_failure(self._core, entry, self._evictions.with_victim_wait(entry, failure))
        duration_s = self._observer.stopwatch() - attempt.start_s
        if entry.is_resize:  # a resize does not count as an attempt to find a node
            self._observer.resize_checked(duration_s)
        else:
            self._observer.algorithm_finished(duration_s)
            self._observer.attempt_finished(failure.result, entry.profile, duration_s)

    def _recover(self, attempt: Attempt, fault: Exception) -> None:
        """End an attempt that raised an unexpected exception, and return its pod to the scheduling queue."""
        entry = attempt.entry
        self._cluster.nominations.delete(entry.uid)
        self._core.profiles.finders[entry.profile].forget()  # the cached filter and score results may be wrong
        placed = self._cluster.placed(entry.uid)
        if placed is not None and placed.assumed:
            self._cluster.forget(placed.info, placed.node_name)
        try:
            self._preempt_or_requeue(attempt, Failure(error(f"{type(fault).__name__}: {fault}")))
        except Exception:  # noqa: BLE001 - one pod must not stop the others
            _LOG.exception("pod %s could not be requeued; the self-audit will find it", entry.key)
            self._queue.done(entry.uid)


def _victims_if_failed(outcome: CycleOutcome) -> Unfit | None:
    """Return the victims that a failed cycle has chosen, if any, or None if the cycle has found a node."""
    if not isinstance(outcome, Failure):
        return None
    return Unfit(outcome.eviction.victims, outcome.eviction.violations) if outcome.eviction else Unfit()


def _log_failure(entry: QueueEntry, failure: Failure) -> None:
    if failure.fit_error is not None:
        log_lines.no_fit(entry, failure.status.message)
    elif failure.status.rejected:
        log_lines.no_nodes(entry)
    else:
        log_lines.attempt_failed(entry, failure.status.message)
