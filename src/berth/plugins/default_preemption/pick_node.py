"""Chooses one of the nodes where evictions help.

Source: k8s pkg/scheduler/framework/preemption/preemption.go, ``DryRunPreemption`` and ``pickOneNodeForPreemption``.
"""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np

from berth.cluster.columns import Amounts, Indices
from berth.config.plugin_args import DefaultPreemptionArgs
from berth.framework.interface import Victims
from berth.plugins.default_preemption.dry_run import DryRun
from berth.plugins.default_preemption.ranking import NOT_STARTED, started_us

PRIORITY_OFFSET: Final = 2**31  # makes every victim raise the sum, even one of negative priority


def num_candidates(args: DefaultPreemptionArgs, num_nodes: int) -> int:
    share = num_nodes * args.min_candidate_nodes_percentage // 100
    return min(num_nodes, max(share, args.min_candidate_nodes_absolute))


def sample_candidates(found: DryRun, order: Sequence[int], enough: int) -> Indices:
    """Collect candidates in *order* until there are *enough*, and one of them violates no budget."""
    candidates, violations = set(found.candidates.tolist()), found.violations()
    harmless: list[int] = []
    violating: list[int] = []
    for node in filter(candidates.__contains__, order):
        group = violating if violations[node] else harmless
        if len(group) < enough:
            group.append(node)
        if harmless and len(harmless) + len(violating) >= enough:
            break
    return np.array(harmless + violating, dtype=np.intp)


def pick_candidate(found: DryRun, candidates: Indices) -> int:
    return _least_loss(candidates, losses_of(found))


def num_level(found: DryRun, node: int) -> int:
    """The other candidates that equal *node* in all criteria but the last."""
    return int(np.all([each[found.candidates] == each[node] for each in losses_of(found)[:-1]], axis=0).sum()) - 1


def losses_of(found: DryRun) -> tuple[Amounts, ...]:
    ranked, victims = found.ranked, np.flatnonzero(found.is_victim)
    nodes, priorities, starts_us = ranked.pods.nodes[victims], ranked.priorities[victims], ranked.starts_us[victims]
    return _losses(found.violations(), found.broken_gangs(), nodes, priorities, starts_us, found.sizes(victims))


def pick_reviewed(candidates: Mapping[str, Victims]) -> str:
    """As `pick_candidate`, for the victims that extenders chose."""
    victims = [
        (node, pod.priority, started_us(pod), 1) for node, each in enumerate(candidates.values()) for pod in each.pods
    ]
    violations = np.array([each.violations for each in candidates.values()], dtype=np.int64)
    losses = _losses(violations, np.zeros_like(violations), *np.array(victims, dtype=np.int64).T)
    return list(candidates)[_least_loss(np.arange(len(candidates)), losses)]


def _losses(
    violations: Amounts, broken_gangs: Amounts, nodes: Indices, priorities: Amounts, starts_us: Amounts, sizes: Amounts
) -> tuple[Amounts, ...]:
    """The criteria for the choice, each of the shape (nodes,). The last four arguments have the shape (victims,).

    They are, in order: the fewest violated budgets, the lowest priority of the most important victim, the fewest broken
    gangs, the smallest sum of priorities, the fewest victims, the latest start of the most important victims.
    """
    firsts = np.flatnonzero(np.diff(nodes, prepend=-1))  # the most important victim of each node
    at = nodes[firsts]
    highest, sums, counts, earliest_us = np.zeros((4, len(violations)), dtype=np.int64)
    highest[at] = priorities[firsts]
    sums[at] = np.add.reduceat((priorities + PRIORITY_OFFSET) * sizes, firsts)
    counts[at] = np.add.reduceat(sizes, firsts)
    earliest_us[at] = np.minimum.reduceat(np.where(priorities == highest[nodes], starts_us, NOT_STARTED), firsts)
    return violations, highest, broken_gangs, sums, counts, -earliest_us


def _least_loss(candidates: Indices, criteria: Sequence[Amounts]) -> int:
    """The first candidate wins a tie."""
    for criterion in criteria:
        losses = criterion[candidates]
        candidates = candidates[losses == losses.min()]
    return int(candidates[0])
