"""Finds the first scheduling decision in which several runs differ."""

from collections.abc import Sequence
from itertools import chain, zip_longest

import numpy as np
from numpy.typing import NDArray

from berth.api.meta import PodKey
from berth.core.scheduling.history.journal import Journal
from berth.tools.simulate.results import NodeChoice, RunResult


class ChoiceLog(Journal):
    """A `Journal` that keeps only the scores of chosen nodes, by pod and node. Members of groups have none."""

    def __init__(self) -> None:
        self.choices: dict[tuple[str, str | None], NodeChoice] = {}

    def nodes_scored(
        self, pod: PodKey, chosen: str, _rows: NDArray[np.intp], totals: NDArray[np.signedinteger], /
    ) -> None:
        best = int(totals.max())
        lower = totals[totals < best]
        next_score = int(lower.max()) if len(lower) else None
        self.choices.setdefault((pod, chosen), NodeChoice(pod, chosen, best, len(totals) - len(lower), next_score))


def first_difference(runs: Sequence[RunResult], logs: Sequence[ChoiceLog]) -> list[NodeChoice]:
    """Return each run's choice for the first pod that got different nodes, or an empty list if the runs agree."""
    first_nodes = [{step.pod: step.node for step in reversed(run.bound)} for run in runs]
    for step in filter(None, chain.from_iterable(zip_longest(*(run.bound for run in runs)))):
        keys = [(step.pod, each.get(step.pod)) for each in first_nodes]
        if len(set(keys)) > 1:
            return [log.choices.get(key) or NodeChoice(*key) for log, key in zip(logs, keys, strict=True)]
    return []
