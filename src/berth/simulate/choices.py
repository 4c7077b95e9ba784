"""The first decision in which runs differ."""

from collections.abc import Sequence
from functools import partial
from itertools import chain, zip_longest
from typing import Any

from berth.cluster.cache import Cluster
from berth.cluster.pods import PodInfo
from berth.framework.group_interface import GroupPostFilterResult
from berth.scheduling.binding_cycle import Placement
from berth.scheduling.core_events import CoreEvent
from berth.scheduling.failures import Failure
from berth.scheduling.find_nodes import Found, NodeFinder
from berth.scheduling.groups.decision import RootDecision
from berth.scheduling.groups.group_cycle import GroupCycle
from berth.scheduling.schedule_one import run_cycle
from berth.simulate.results import NodeChoice, RunResult


class ChoiceLog:
    """A `Journal` that keeps only the scores of chosen nodes, by pod and node. Members of groups have none."""

    def __init__(self) -> None:
        self.choices: dict[tuple[str, str | None], NodeChoice] = {}

    def event_begins(self, event: CoreEvent, now_s: float) -> None:
        """Inputs are not kept."""

    def catch_up(self) -> None:
        """Inputs are not kept."""

    def run_cycle(
        self, finder: NodeFinder, cluster: Cluster, pod: PodInfo, *more: Any, **named: Any
    ) -> Placement | Failure:
        return run_cycle(finder, cluster, pod, *more, on_found=partial(self._keep, pod.key), **named)

    def decide_group(self, cycle: GroupCycle) -> tuple[RootDecision, GroupPostFilterResult | None]:
        return cycle.decide()

    def _keep(self, pod: str, found: Found) -> None:
        if found.scored is not None:
            totals = found.scored.totals
            lower = totals[totals < (best := int(totals.max()))]
            next_score = int(lower.max()) if len(lower) else None
            choice = NodeChoice(pod, found.node_name, best, len(totals) - len(lower), next_score)
            self.choices.setdefault((pod, found.node_name), choice)


def first_difference(runs: Sequence[RunResult], logs: Sequence[ChoiceLog]) -> list[NodeChoice]:
    """One choice for each run. Empty if each pod got the same node in all."""
    first_nodes = [{step.pod: step.node for step in reversed(run.bound)} for run in runs]
    for step in filter(None, chain.from_iterable(zip_longest(*(run.bound for run in runs)))):
        keys = [(step.pod, each.get(step.pod)) for each in first_nodes]
        if len(set(keys)) > 1:
            return [log.choices.get(key) or NodeChoice(*key) for log, key in zip(logs, keys, strict=True)]
    return []
