"""Decides when a guaranteed job that finds no victims may relocate pods; see `berth.core.batch.reclaim.relocation`.

A relocation restarts work that a guarantee covers, so pods get ten minutes to finish by themselves first. The search is
costly, and no event announces that it would succeed. It is therefore repeated on a timer.
"""

import math
from collections.abc import Sequence
from typing import Final

from berth.core.batch.quotas.quotas import TenantQueue, Unit, quotas_of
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
        return self._has_borrowing_sibling(self._guaranteed_units(state.entry))

    def attempt_failed(self, entry: QueueEntry, *, has_plan: bool) -> None:
        """Start, repeat or stop the job's timer. *has_plan* is True if the attempt found victims, or waits for them."""
        guaranteed = [] if has_plan else self._guaranteed_units(entry)
        if not guaranteed:
            self._waiting.get(entry).relocates_at_s = math.inf
        if not self._has_borrowing_sibling(guaranteed):  # a running timer goes on, as another job's victims may return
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

    def _guaranteed_units(self, entry: QueueEntry) -> list[tuple[Unit, Sequence[TenantQueue]]]:
        """Return the job's demand on each GPU model for which some queues' guarantees cover it, with these queues."""
        quotas = self._quotas
        pods = self._core.queue.needed_pods(entry) if quotas.is_on and not entry.is_resize else ()
        found: list[tuple[Unit, Sequence[TenantQueue]]] = []
        for unit in quotas.units_by_model(pods).values():
            with quotas.models.trying(unit.models):
                if levels := quotas.guarantees.guaranteed_levels(unit):
                    found.append((unit, levels))
        return found

    def _has_borrowing_sibling(self, guaranteed: Sequence[tuple[Unit, Sequence[TenantQueue]]]) -> bool:
        """Return True if a sibling of a queue that covers the job exceeds its guarantee in what the job needs."""
        for unit, levels in guaranteed:
            siblings = (each for level in levels if level.parent for each in level.parent.children.values())
            wanted = contested_by(self._core.cluster, unit)
            if any(each not in unit.queue.path and not wanted.isdisjoint(exceeded(each)) for each in siblings):
                return True
        return False
