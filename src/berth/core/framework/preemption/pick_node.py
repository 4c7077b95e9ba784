"""Chooses one of the nodes where evictions help.

Each of these criteria decides only if the earlier ones tie. By default, the rank of a victim is its priority.

1. The fewest violated disruption budgets.
2. The lowest maximum rank among the victims.
3. The fewest gangs that fall below their minimum.
4. The smallest sum of ranks, after adding 2**31 to each. So unless the ranks are extreme, fewer victims win.
5. The fewest victims.
6. The latest start of the highest-ranked victims.

So a node whose victims have the ranks 5, 5 and 5 wins over a node with one victim of rank 6.

If all criteria tie, the first node wins.

Source: k8s pkg/scheduler/framework/preemption/preemption.go, ``DryRunPreemption`` and ``pickOneNodeForPreemption``.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import numpy as np

from berth.core.cluster.columns import Amounts, Indices, Rows
from berth.core.cluster.pods import NOT_STARTED
from berth.core.cluster.reservations.victim_policy import LEAVING_RANK, VictimRanks
from berth.core.config.plugin_args import DefaultPreemptionArgs
from berth.core.framework.interface import Victims
from berth.core.framework.preemption.dry_run import DryRun

RANK_OFFSET: Final = 2**31  # makes every victim raise the sum, even one of negative rank
_PROMISING_NODES: Final = 16  # enough for a choice, and each may cost a millisecond
_WIDENING: Final = 4  # so the failed tries together cost a third of the last one


def num_candidates(args: DefaultPreemptionArgs, num_nodes: int) -> int:
    share = num_nodes * args.min_candidate_nodes_percentage // 100
    return min(num_nodes, max(share, args.min_candidate_nodes_absolute))


def sample_candidates(found: DryRun, order: Sequence[int], enough: int) -> Indices:
    """Collect candidates in *order* until there are *enough*, and one of them violates no budget."""
    candidates = set(found.candidates.tolist())
    violations = found.violations()
    harmless: list[int] = []
    violating: list[int] = []
    for node in filter(candidates.__contains__, order):
        group = violating if violations[node] else harmless
        if len(group) < enough:
            group.append(node)
        if harmless and len(harmless) + len(violating) >= enough:
            break
    return np.array(harmless + violating, dtype=np.intp)


def promising_first(ranks: VictimRanks, rows: Rows) -> Iterator[Rows]:
    """Yield growing subsets of the given nodes: the 16 with the lowest-ranked potential victims, then 64, and so on.

    Every subset also includes the nodes with pods that are already leaving. The caller tries all rows afterwards.
    """
    lowest = ranks.ranks[rows].min(axis=1, where=ranks.may_evict[rows], initial=RANK_OFFSET)
    order = rows[np.argsort(lowest, kind="stable")]
    leaving = int(np.count_nonzero(lowest == LEAVING_RANK))
    count = _PROMISING_NODES
    while leaving + count < np.count_nonzero(lowest < RANK_OFFSET):
        yield np.sort(order[: leaving + count])
        count *= _WIDENING


def pick_candidate(found: DryRun, candidates: Indices) -> int:
    return _least_loss(candidates, losses_of(found))


def num_tied(found: DryRun, node: int) -> int:
    """Count the other candidate nodes that tie with *node* on everything except the victims' start times."""
    return int(np.all([each[found.candidates] == each[node] for each in losses_of(found)[:-1]], axis=0).sum()) - 1


def losses_of(found: DryRun) -> tuple[Amounts, ...]:
    """Return one array per criterion for choosing a node, most significant first. Lower values are better."""
    ranked = found.ranked
    victims = np.flatnonzero(found.is_victim)
    return _losses(
        found.violations(),
        found.broken_gangs(),
        ranked.pods.nodes[victims],
        ranked.ranks[victims],
        ranked.starts_us[victims],
        found.sizes(victims),
    )


def pick_reviewed(candidates: Mapping[str, Victims], ranks: Amounts) -> str:
    """Pick among the nodes and victims that extenders have chosen. *ranks* are those of all victims, in their order."""
    victims = [(node, pod.started_us) for node, each in enumerate(candidates.values()) for pod in each.pods]
    nodes, starts_us = np.array(victims, dtype=np.int64).T
    violations = np.array([each.violations for each in candidates.values()], dtype=np.int64)
    losses = _losses(violations, np.zeros_like(violations), nodes, ranks, starts_us, np.ones_like(ranks))
    return list(candidates)[_least_loss(np.arange(len(candidates)), losses)]


def _losses(
    violations: Amounts, broken_gangs: Amounts, nodes: Indices, ranks: Amounts, starts_us: Amounts, sizes: Amounts
) -> tuple[Amounts, ...]:
    """Compute the criteria for each node. The last four arguments have the shape (victims,)."""
    firsts = np.flatnonzero(np.diff(nodes, prepend=-1))  # the highest-ranked victim of each node
    at = nodes[firsts]
    highest, sums, counts, earliest_us = np.zeros((4, len(violations)), dtype=np.int64)
    highest[at] = ranks[firsts]
    sums[at] = np.add.reduceat((ranks + RANK_OFFSET) * sizes, firsts)
    counts[at] = np.add.reduceat(sizes, firsts)
    earliest_us[at] = np.minimum.reduceat(np.where(ranks == highest[nodes], starts_us, NOT_STARTED), firsts)
    return violations, highest, broken_gangs, sums, counts, -earliest_us


def _least_loss(candidates: Indices, criteria: Sequence[Amounts]) -> int:
    """Return the candidate that is best by the *criteria*. The first candidate wins a tie."""
    for criterion in criteria:
        losses = criterion[candidates]
        candidates = candidates[losses == losses.min()]
    return int(candidates[0])
