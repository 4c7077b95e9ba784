"""Gives a job that does not fit a second scheduling cycle, in which it may use resources reserved for other jobs.

For example, three idle GPUs are reserved for a gang, and a pod within its queue's guarantee plans to evict another
team's job. The second cycle places the pod on an idle GPU, and nothing is evicted.

If a guaranteed job has found no victims for long, all its cycles run once more, and may then relocate pods.
"""

from collections.abc import Callable

from berth.core.batch.gpu_model_cycles import GpuModelCycles
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.batch.reservations.access import usable_instead_of_reclaim
from berth.core.batch.reservations.starvation.reservations import StarvationReservations
from berth.core.batch.waiting.relocation_timer import RelocationTimer
from berth.core.scheduling.attempt import Attempt, Unfit
from berth.core.scheduling.core_state import CoreState


class RepeatedCycles:
    """Implements `BatchHooks.run_cycles`."""

    def __init__(
        self, core: CoreState, models: GpuModelCycles, starvation: StarvationReservations, timer: RelocationTimer
    ) -> None:
        self._core = core
        self._quotas = quotas_of(core.cluster)
        self._reservations = core.queue.reservations
        self._models = models
        self._starvation = starvation
        self._timer = timer

    def run[T](self, attempt: Attempt, cycle: Callable[[Attempt], T], unfit: Callable[[T], Unfit | None]) -> T:
        if not attempt.may_relocate:  # otherwise the attempt was suspended in its last cycles
            outcome = self._run_with_bypass(attempt, cycle, unfit)
            failure = unfit(outcome)
            if failure is None or failure.victims or not self._timer.is_due(attempt.entry):
                return outcome
            attempt.may_relocate = True
        if not self._core.cluster.is_dry_run:
            attempt.entry.shortage = None  # or a group's cycle would repeat its last result without a search
        with self._core.cluster.preemptions.relocating():
            return self._run_with_bypass(attempt, cycle, unfit)

    def _run_with_bypass[T](
        self, attempt: Attempt, cycle: Callable[[Attempt], T], unfit: Callable[[T], Unfit | None]
    ) -> T:
        if not self._reservations:
            return self._run_per_model(attempt, cycle, unfit)
        with self._reservations.opening():
            return self._run_twice(attempt, cycle, unfit)

    def _run_twice[T](self, attempt: Attempt, cycle: Callable[[Attempt], T], unfit: Callable[[T], Unfit | None]) -> T:
        if attempt.bypassed_reservations:  # the attempt was suspended in its second cycle
            self._reservations.allow_bypass(attempt.bypassed_reservations)
        outcome = self._run_per_model(attempt, cycle, unfit)
        if (failure := unfit(outcome)) is not None and self._quotas.is_on:
            bypassed = usable_instead_of_reclaim(self._core, self._starvation, attempt.entry, failure.victims)
            if bypassed:
                self._reservations.allow_bypass(bypassed)
                attempt.bypassed_reservations += tuple(bypassed)
                attempt.consultation = None  # the extenders have not seen these nodes
                outcome = self._run_per_model(attempt, cycle, unfit)
        return outcome

    def _run_per_model[T](
        self, attempt: Attempt, cycle: Callable[[Attempt], T], unfit: Callable[[T], Unfit | None]
    ) -> T:
        return self._models.run(attempt, cycle, unfit) if self._quotas.models else cycle(attempt)
