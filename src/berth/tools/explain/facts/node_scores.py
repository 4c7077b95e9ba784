"""Explains the choice of a node by comparing the plugins' scores for all feasible nodes."""

from collections.abc import Sequence

from berth.core.cluster.pods import PodInfo
from berth.core.dry_runs import DryRunScheduler, Found
from berth.core.framework.cycle_state import CycleState
from berth.core.scheduling.dry_run_verdicts import equal_columns
from berth.tools.explain.document import NodeScores
from berth.tools.explain.formatting import Viewer, counted, listed, natural


def node_scores(dry_runs: DryRunScheduler, pod: PodInfo, node_name: str, viewer: Viewer) -> tuple[NodeScores, ...]:
    """Score all feasible nodes for *pod*, and return them in groups of nodes with equal scores.

    The group of *node_name*, the node that the pod has or would get, comes first. The others follow by descending total
    score. The result is empty if that node is not feasible. Call this function within `DryRunScheduler.asking`.

    Raises:
        CycleError: a plugin failed.
    """
    finder = dry_runs.finder(pod.pod)
    state = CycleState(None, dry_runs.progress)
    table = dry_runs.cluster.table
    found = finder.schedule(state, pod, 1, in_full=True, within=table.live_rows())
    own = table.row_of(node_name)
    if not isinstance(found, Found) or (scored := found.scored) is None:
        return ()
    if own is None or own not in found.rows:
        return ()
    raw = {
        each.name: each.score(state, pod, found.rows) for each in finder.profile.score if each.name in scored.by_plugin
    }
    alike = equal_columns([*raw.values(), -scored.totals])
    alike.sort(key=lambda indices: own not in found.rows[indices])
    scores = []
    for indices in alike:
        rows = sorted(found.rows[indices].tolist(), key=lambda row: row != own)
        first = indices.item(0)
        scores.append(
            NodeScores(
                len(rows),
                tuple(map(table.name, rows)) if viewer.sees_nodes else (),
                scored.totals.item(first),
                {plugin: each.item(first) for plugin, each in scored.by_plugin.items()},
                {plugin: each.item(first) for plugin, each in raw.items()},
                _siblings(pod, list(table.pods(rows[0]).values())) if len(rows) == 1 else "",
            )
        )
    return tuple(scores)


def _siblings(pod: PodInfo, there: Sequence[PodInfo]) -> str:
    own = pod.pod.metadata
    others = (each.pod.metadata for each in there)
    names = [
        each.name
        for each in others
        if (each.namespace, each.controller_uid or "") == (own.namespace, own.controller_uid)
    ]
    return f"{listed(sorted(names, key=natural))} {'is' if len(names) == 1 else 'are'} there" if names else ""


def choice_text(scores: Sequence[NodeScores], *, is_past: bool) -> str:
    """Return the words that follow the name of the pod's node in a sentence, such as ``, which scored 450``.

    *scores* starts with that node. Set *is_past* if the scores are those of the actual scheduling decision, to get the
    past tense. Otherwise the text is like ``, which scores 450 now``.
    """
    if not scores:
        return "."
    total = scores[0].total
    verb = "scored" if is_past else "scores"
    ties = sum(each.count for each in scores if each.total == total) - 1
    runner_up = next((each for each in scores if each.total != total), None)
    if runner_up is None and not ties:
        return ", the only node that fits."
    text = f", which {verb} {total}{'' if is_past else ' now'}"
    if ties and is_past:
        text += f"; so did {counted(ties, 'other')}, and the tie was broken at random"
    elif ties:
        text += f"; so {'does' if ties == 1 else 'do'} {counted(ties, 'other')}"
    return (
        f"{text}. {runner_up.names[0] if runner_up.names else 'Another node'} {verb} {runner_up.total}."
        if runner_up
        else f"{text}."
    )
