"""Decides when a guaranteed job that finds no victims may relocate pods; see `berth.core.batch.reclaim.relocation`.

A relocation restarts work that a guarantee covers, so pods get ten minutes to finish by themselves first. The search is
costly, and no event announces that it would succeed. It is therefore repeated on a timer.
"""

import math
from typing import Final

from berth.core.batch.quotas.quotas import quotas_of
from berth.core.batch.reclaim.movable_pods import contested_by
from berth.core.batch.reclaim.victim_substitution import exceeded
from berth.core.batch.reservations.waiting_jobs import WaitingJobs
from berth.core.queueing.entries import QueueEntry
from berth.core.scheduling.core_state import CoreState

_PATIENCE_S: Final = 600.0
_PERIOD_S: Final = 300.0  # as often as the periodic retry of unschedulable pods


class RelocationTimer:
    """Keeps `WaitingJobState.relocates_at_s`."""

    def __init__(self, core: CoreState, waiting: WaitingJobs) -> None:
        self._core = core
        self._quotas = quotas_of(core.cluster)
        self._waiting = waiting

    def is_due(self, entry: QueueEntry) -> bool:
        """Return True if the job's next attempt may relocate pods. *entry* may be a dry run's copy."""
        state = self._waiting.states.get(entry.uid)
        if state is None or self._core.tasks.now_s < state.relocates_at_s:
            return False
        return self._may_reclaim(state.entry)

    def attempt_failed(self, entry: QueueEntry, *, has_plan: bool) -> None:
        """Start, repeat or stop the job's timer. *has_plan* is True if the attempt found victims, or waits for them."""
        if has_plan or not self._may_reclaim(entry):
            self._waiting.get(entry).relocates_at_s = math.inf
            return
        state = self._waiting.track(entry)
        now_s = self._core.tasks.now_s
        if state.relocates_at_s == math.inf:
            state.relocates_at_s = now_s + _PATIENCE_S
            state.has_tried_to_relocate = False
        elif state.relocates_at_s <= now_s:
            state.relocates_at_s = now_s + _PERIOD_S
            state.has_tried_to_relocate = True

    def plan_attempt(self, entry: QueueEntry) -> None:
        self._core.queue.wake_at(entry, self._waiting.get(entry).relocates_at_s)

    @property
    def next_first_try_s(self) -> float:
        """The time at which the next job may relocate pods for the first time, or infinity."""
        times_s = (state.relocates_at_s for state in self._waiting if not state.has_tried_to_relocate)
        return min((time_s for time_s in times_s if time_s > self._core.tasks.now_s), default=math.inf)

    def _may_reclaim(self, entry: QueueEntry) -> bool:
        """Return True if the job is within a guarantee, and a sibling queue exceeds its own in what the job needs."""
        quotas = self._quotas
        pods = self._core.queue.needed_pods(entry) if quotas.is_on and not entry.is_resize else ()
        for unit in quotas.units_by_model(pods).values():
            with quotas.models.trying(unit.models):
                levels = quotas.guarantees.guaranteed_levels(unit)
            siblings = (each for level in levels if level.parent for each in level.parent.children.values())
            wanted = contested_by(self._core.cluster, unit) if levels else set()
            if any(each not in unit.queue.path and not wanted.isdisjoint(exceeded(each)) for each in siblings):
                return True
        return False
