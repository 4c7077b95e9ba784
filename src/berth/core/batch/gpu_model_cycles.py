"""Runs a job's scheduling cycle once per GPU model until the job fits, because each model has its own quota.

For example, a tenant is guaranteed H100s, which other tenants are borrowing, and its job accepts any model. The H100
cycle finds victims to preempt. If the L4 cycle then finds free GPUs, the job starts there and preempts nothing.
Otherwise the H100 cycle runs again, and its preemption is carried out.

Only a summary of each failure is stored, because an attempt may be suspended for an extender call between two cycles.
"""

import math
from collections.abc import Callable, Hashable, Sequence

from berth.core.batch.quotas.limits import QuotaChecks, quota_rejection_of
from berth.core.batch.quotas.quotas import Unit, quotas_of
from berth.core.batch.reclaim.shortfall import may_preempt
from berth.core.batch.reservations.starvation.quota_reservations import QuotaReservations
from berth.core.batch.reservations.waiting_jobs import WaitingJobs
from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.queueing.entries import QueueEntry
from berth.core.scheduling.attempt import Attempt, Unfit
from berth.core.scheduling.core_state import CoreState


class GpuModelCycles:
    """Tries a pod or gang on each GPU model that its quota allows.

    Also requeues an unschedulable job when quota for another model becomes available, which no queueing hint detects.
    """

    def __init__(self, core: CoreState, waiting: WaitingJobs) -> None:
        self._core = core
        self._cluster = core.cluster
        self._quotas = quotas_of(core.cluster)
        self._quota_reservations = core.cluster.attached(QuotaReservations)
        self._checks = core.cluster.attached(QuotaChecks)
        self._waiting = waiting
        self._synced_state: object = None

    def run[T](self, attempt: Attempt, cycle: Callable[[Attempt], T], unfit: Callable[[T], Unfit | None]) -> T:
        """Call *cycle*, which runs one scheduling cycle for the job of *attempt*, per GPU model until the job fits.

        Only the models that the job's quota allows, possibly after a preemption, are tried. Returns the first outcome
        that is not a rejection. If the job fits on no model, returns the rejection whose preemption has the lowest
        cost.

        *unfit* converts an outcome into its preemption victims and PodDisruptionBudget violations. It returns None if
        the outcome is not a rejection.
        """
        entry = attempt.entry
        needed = self._core.queue.needed_pods(entry) or entry.members
        units = self._quotas.units_by_model(needed, entry.members)
        if not any(unit.models for unit in units.values()):
            if not self._cluster.is_dry_run:
                self._waiting.get(entry).allowed_models = None
            return cycle(attempt)
        allowed = self._allowed_models(units)
        if not self._cluster.is_dry_run:
            state = self._waiting.track(entry)
            state.allowed_models = allowed
            state.tried_models = {option: unit.models for option, unit in units.items()}
        models = [model for model, unit in units.items() if model in allowed or self._may_preempt_for(unit)]
        models = models or list(units)[:1]
        failures = attempt.failures

        def next_model() -> str:
            untried = (model for model in models if model not in failures)
            first = next(untried, None)
            return (
                min(models, key=lambda model: self._preemption_cost(entry, failures[model])) if first is None else first
            )

        while True:
            model = next_model()
            attempt.use_model(model)
            for member in entry.members:
                self._checks.refused.pop(member.uid, None)  # that rejection was for another model
            with self._quotas.models.trying(units[model].models):
                outcome = cycle(attempt)
            if (failure := unfit(outcome)) is not None:
                failures[model] = failure
            if failure is None or next_model() == model:
                failures.clear()
                return outcome

    def _preemption_cost(self, entry: QueueEntry, failure: Unfit) -> tuple[float, ...]:
        """Return a sort key for the preemption plan of one GPU model. The lowest key is the best plan.

        A failure without victims sorts last. Plans are compared by PodDisruptionBudget violations, by whether they
        preempt in the job's own tenant queue, by the highest victim priority, and by the number of victims.
        """
        quotas = self._quotas
        evicted = [victim.pod for victim in failure.victims if quotas.is_running(victim.uid)]
        takes_own = quotas.queue_of(entry.pod) in map(quotas.queue_of, evicted)
        highest = max(map(quotas.priority_of, evicted), default=-math.inf)
        return not failure.victims, failure.violations, takes_own, highest, len(evicted)

    def _needs_reserved_quota(self, unit: Unit) -> bool:
        group = self._cluster.group_of(unit.pods[0].pod)
        return not (group and group.is_restarting) and bool(
            self._quota_reservations.refusal_of_unit(unit, self._core.tasks.now_s)
        )

    def _allowed_models(self, units: dict[str, Unit]) -> set[str]:
        """Return the GPU models on which a job is within its limits, and needs no quota reserved for another job.

        *units* maps each candidate model to the job's quota demand on that model.
        """
        return {
            model
            for model, unit in units.items()
            if self._quotas.limits.is_allowed(unit) and not self._needs_reserved_quota(unit)
        }

    def _may_preempt_for(self, unit: Unit) -> bool:
        with self._quotas.models.trying(unit.models):
            rejection = quota_rejection_of(self._quotas, unit.pods)
            return (
                rejection is not None and may_preempt(self._cluster, rejection) and not self._needs_reserved_quota(unit)
            )

    # -- requeueing -------------------------------------------------------------------------------------------------

    def areas(self, entry: QueueEntry, member: PodInfo, rows: Rows) -> Sequence[Rows]:
        """Split the node indexes *rows* by GPU model, and return the sets that the quota allows for pod *member*.

        *entry* is the pending job that *member* belongs to. The result is `[rows]` if quotas per GPU model do not apply
        to the pod, or did not apply in the job's last scheduling attempt.
        """
        if not self._quotas.models:
            return [rows]
        state = self._waiting.get(entry)
        if state.allowed_models is None or not self._quotas.model_options.asked(member):
            return [rows]
        tried = state.tried_models
        usable = {tried[option].get(member.uid) for option in state.allowed_models if option in tried}
        return [area for model, area in self._quotas.models.split(rows).items() if model in usable]

    def sync(self) -> None:
        """Requeue each unschedulable job whose quota allows a GPU model that it did not allow at the previous check.

        For example, a job was limited to L4s and found no node, and its tenant has since freed H100 quota. A job that
        waits behind an older job is not requeued. Jobs with the same `_check_key` share one quota check.
        """
        queue = self._core.queue
        inputs = self._quotas.mark(), self._quotas.models.version, dict(self._quota_reservations.by_queue)
        if not self._quotas.models or inputs == self._synced_state:
            return
        self._synced_state = inputs
        known: dict[Hashable, set[str]] = {}
        for state in list(self._waiting):
            entry = state.entry
            if (before := state.allowed_models) is None:
                continue
            if queue.is_parked(entry) or not queue.waits_for_nodes(entry) or not (pods := queue.needed_pods(entry)):
                continue
            if (key := self._check_key(pods)) not in known:
                known[key] = self._allowed_models(self._quotas.units_by_model(pods))
            state.allowed_models = known[key]
            if known[key] - before:
                queue.activate([pods[0].pod])

    def _check_key(self, pods: Sequence[PodInfo]) -> Hashable:
        """Return the key under which `sync` caches the GPU models that the quota allows for a job's needed *pods*.

        The key has the tenant queue, the number of pods of each spec, the gang if it has placed members, and the
        group's `minResources`. A job with a nomination or a quota reservation has a key of its own.
        """
        first = pods[0]
        if self._cluster.nominations.node_of(first.uid) or self._quota_reservations.is_for(first.uid):
            return first.uid
        group = self._cluster.group_of(first.pod)
        min_resources = frozenset(group.spec.min_resources.items()) if group else None
        return self._quotas.queue_of(first.pod), self._quotas.model_options.key_of(pods), min_resources
