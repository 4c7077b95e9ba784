"""Previews a second configuration: runs Berth with both configurations in the state of each decision.

Each pod is evaluated on the cluster as kube-scheduler has filled it, so the effects of the change do not add up.
"""

import numpy as np
from msgspec.structs import replace

from berth.api.pod import Pod
from berth.core.cluster.table.nodes import NodeTable
from berth.core.dry_runs import CycleError, DryRunScheduler, Found, PodEvaluation
from berth.tools.explain.formatting import listed, quoted
from berth.tools.shadow.caches import CacheWriter
from berth.tools.shadow.comparison import victim_rank
from berth.tools.shadow.results import Effect, Preview, PreviewChange
from berth.tools.shadow.tally import Examples


class Previewer:
    """Has the scheduler with the second configuration, whose cache is separate from that of the first.

    If the second configuration has only one profile, it gets all pods, whatever its scheduler name.
    """

    def __init__(self, first_table: NodeTable, dry_runs: DryRunScheduler, writer: CacheWriter) -> None:
        self._first_table = first_table
        self._dry_runs = dry_runs
        self.writer = writer
        self._compared = 0
        self._changes: dict[Effect, Examples] = {}

    def add(self, pod: Pod, first: PodEvaluation, bound_to: str) -> None:
        """Count the effect on a pod. *first* is its result with the first configuration."""
        profiles = self._dry_runs.profiles
        if len(profiles) == 1:
            pod = replace(pod, spec=replace(pod.spec, scheduler_name=next(iter(profiles))))
        self._compared += 1
        # The first configuration has not tried to preempt for a pod that was bound although it fits on no node.
        preempt = first.found is not None or not bound_to
        try:
            change = self._change(first, self._evaluate(pod, preempt=preempt), bound_to)
        except CycleError as error:
            change = Effect.ERROR, quoted(str(error))
        if change:
            self._changes.setdefault(change[0], Examples()).add(f"{pod.key}: {change[1]}")

    def result(self) -> Preview:
        changes = (PreviewChange(it, found.count, found.texts) for it in Effect if (found := self._changes.get(it)))
        return Preview(self._compared, tuple(changes))

    def _evaluate(self, pod: Pod, *, preempt: bool) -> PodEvaluation:
        if pod.spec.scheduler_name not in self._dry_runs.profiles:
            return PodEvaluation(message=f"no profile has the name {pod.spec.scheduler_name}")
        self.writer.flush()
        info = self._dry_runs.cluster.info(pod)
        if gated := self._dry_runs.gate(info):
            return PodEvaluation(message=f"{gated.gated_by}: {gated.status.message}")
        return self._dry_runs.evaluate(info, preempt=preempt)

    def _change(self, first: PodEvaluation, second: PodEvaluation, bound_to: str) -> tuple[Effect, str] | None:
        if second.found is None:
            return _change_without_node(first, second)
        if first.found is None:
            spared = f", instead of evicting {_eviction_text(first)}" if first.nominated else ""
            return Effect.SCHEDULED, f"on {second.found.node_name}{spared}"
        before = _best_nodes(self._first_table, first.found)
        if bound_to in before:  # the real choice settles the tie
            before = {bound_to}
        if before.isdisjoint(_best_nodes(self._dry_runs.cluster.table, second.found)):
            return Effect.OTHER_NODE, f"{second.found.node_name} instead of {min(before)}"
        return None


def _change_without_node(first: PodEvaluation, second: PodEvaluation) -> tuple[Effect, str] | None:
    """Return the effect on a pod that fits on no node with the second configuration."""
    if first.nominated and second.nominated:
        if _evict_alike(first, second):
            return None
        return Effect.OTHER_VICTIMS, f"evicts {_eviction_text(second)} instead of {_eviction_text(first)}"
    if second.nominated:
        return Effect.PREEMPTS, f"evicts {_eviction_text(second)}"
    if first.nominated:
        return Effect.DOES_NOT_PREEMPT, f"does not evict {_eviction_text(first)}"
    return (Effect.PENDING, quoted(second.message)) if first.found else None


def _evict_alike(first: PodEvaluation, second: PodEvaluation) -> bool:
    """Return True if two preemptions differ at most in how they break a tie of nodes or of victims."""
    if first.nominated != second.nominated:
        return not _tied_nodes(first).isdisjoint(_tied_nodes(second))
    return sorted(map(victim_rank, first.victims)) == sorted(map(victim_rank, second.victims))


def _tied_nodes(evaluation: PodEvaluation) -> set[str]:
    """Return the nominated node, and the other candidates with the same loss."""
    losses = evaluation.candidates.losses() if evaluation.candidates else {}
    own_loss = losses.get(evaluation.nominated)
    return {evaluation.nominated, *(name for name, loss in losses.items() if loss == own_loss)}


def _eviction_text(evaluation: PodEvaluation) -> str:
    return f"{listed(each.key for each in evaluation.victims)} from {evaluation.nominated}"


def _best_nodes(table: NodeTable, found: Found) -> set[str]:
    rows = found.rows if found.best is None else np.take(found.rows, found.best)
    return set(map(table.name, rows.tolist()))
