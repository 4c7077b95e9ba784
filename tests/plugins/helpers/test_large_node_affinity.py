"""Terms that are evaluated in steps give the results of a single evaluation, also if nodes change in between."""

from collections.abc import Callable, Iterator

import numpy as np
import pytest
from testkit.builders.objects import a_cluster

from berth.cluster.nodes import NodeTable
from berth.cluster.pods import PodInfo
from berth.framework.unfinished import Progress, Unfinished
from berth.plugins.helpers.large_node_affinity import allowed_everywhere, weights_everywhere
from berth.plugins.helpers.node_selection import preferred_weights, required_mask
from berth.testing.builders import a_node, a_pod, a_term

TERMS = [a_term(("rack", "In", [f"r{i}"])) for i in range(2500)]
CHANGES: dict[str, Callable[[NodeTable, int], object]] = {
    "nothing changes": lambda *_: None,
    "a node gets another label once": lambda table, step: step == 1 and table.set_node(a_node("n0")),
    "a label changes at each step": lambda table, step: table.set_node(a_node("n0", labels={"rack": f"r{step * 999}"})),
    "nodes keep coming": lambda table, step: [table.set_node(a_node(f"m{step}-{i}")) for i in range(40)],
    "a node goes": lambda table, step: table.remove_node("n0") if step == 1 else None,
}


def _table_and_pod() -> tuple[NodeTable, PodInfo]:
    table = a_cluster(a_node(f"n{i}", labels={"rack": f"r{i * 300}"}) for i in range(12)).table
    return table, PodInfo(a_pod(required=TERMS, preferred=[(1 + i % 7, each) for i, each in enumerate(TERMS)]))


def _steps(table: NodeTable, pod: PodInfo) -> Iterator[None]:
    """Runs the evaluations as an attempt does."""
    progress = Progress((), {})
    while True:
        try:
            allowed_everywhere(table, pod, progress)
            weights_everywhere(table, pod, progress)
        except Unfinished as work:
            yield from work.steps
        else:
            return


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES.keys())
def test_the_steps_end_with_the_right_results_if(change: Callable[[NodeTable, int], object]) -> None:
    table, pod = _table_and_pod()
    steps = [change(table, step) for step, _ in enumerate(_steps(table, pod))]
    rows = table.live_rows()
    assert len(steps) > 2
    assert np.array_equal(allowed_everywhere(table, pod)[rows], required_mask(table, pod.required_node_affinity, rows))
    assert np.array_equal(
        weights_everywhere(table, pod)[rows], preferred_weights(table, pod.preferred_node_affinity, rows)
    )


def test_the_next_attempt_needs_steps_only_if_a_label_has_changed() -> None:
    table, pod = _table_and_pod()
    assert list(_steps(table, pod))
    table.set_node(a_node("n0", cpu="1", labels={"rack": "r0"}))
    assert not list(_steps(table, pod))
    table.set_node(a_node("n0"))
    assert list(_steps(table, pod))
    assert not allowed_everywhere(table, pod)[table.row_of("n0")]
