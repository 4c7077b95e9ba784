"""The first plugin that rejects a node decides. Later plugins do not run on it."""

import numpy as np
import pytest
from testkit.builders.objects import rows_of
from testkit.builders.scheduling import cluster_of
from testkit.fakes.plugins import Filter, PodCountFilter, profile_of

from berth.api.quantity import QuantityError
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.node_view import MovablePods, NodeView
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import FilterResults, Rejections
from berth.core.framework.status import PluginError, Status, error, unresolvable
from berth.core.search.nodes.diagnosis import RejectedNodes
from berth.core.search.nodes.filters import (
    CycleError,
    WhatIfRunner,
    numbered_filters,
    position_of,
    run_filters,
    status_of,
)
from berth.testing.builders import a_pod

ALL = ["n1", "n2", "n3"]
CLUSTER = cluster_of(*ALL)
POD = CLUSTER.info(a_pod())


def rejecting(name: str, *nodes: str) -> Filter:
    return Filter(name, CLUSTER, lambda node, _pod: node in nodes)


def filtered(*plugins: Filter, state: CycleState | None = None, names: list[str] | None = None) -> FilterResults:
    filters = numbered_filters(profile_of(*plugins))
    return run_filters(filters, state or CycleState(), POD, NodeView(rows_of(CLUSTER, names)))


# the nodes that each plugin objects to, in order of plugins; who rejects each node, whom each plugin is asked about
CASES: dict[str, tuple[list[list[str]], list[str], list[list[str]]]] = {
    "no plugin objects": ([[], []], ["", "", ""], [ALL, ALL]),
    "the first objects to all": ([ALL, []], ["A", "A", "A"], [ALL, []]),
    "the last objects to all": ([[], ALL], ["B", "B", "B"], [ALL, ALL]),
    "each objects to one": ([["n2"], ["n1"]], ["B", "A", ""], [ALL, ["n1", "n3"]]),
    "several object to one": (
        [["n2"], ["n2", "n3"], ALL],
        ["C", "A", "B"],
        [ALL, ["n1", "n3"], ["n1"]],
    ),
    "there are no plugins": ([], ["", "", ""], []),
}


@pytest.mark.parametrize(("objections", "blamed", "asked"), CASES.values(), ids=CASES)
def test_the_first_rejection_decides(objections: list[list[str]], blamed: list[str], asked: list[list[str]]) -> None:
    plugins = [rejecting(name, *nodes) for name, nodes in zip("ABC", objections, strict=False)]
    results = filtered(*plugins)
    profile = profile_of(*plugins)
    assert [status_of(profile, result).plugin if result else "" for result in results.tolist()] == blamed
    assert [plugin.asked_of() for plugin in plugins] == asked


def test_results_have_the_order_of_the_rows() -> None:
    results = filtered(rejecting("A", "n1"), rejecting("B", "n3"), names=["n3", "n2", "n1"])
    assert position_of(results).tolist() == [2, 0, 1]


def test_no_rows_have_no_results() -> None:
    plugin = rejecting("A", *ALL)
    assert filtered(plugin, names=[]).tolist() == []


def test_a_skipped_plugin_does_not_run() -> None:
    state = CycleState()
    plugin = rejecting("A", *ALL)
    state.skip_filter.add("A")
    assert filtered(plugin, rejecting("B", "n2"), state=state).astype(bool).tolist() == [False, True, False]
    assert plugin.asked_of() == []


def test_a_result_gives_code_reasons_and_plugin() -> None:
    plugin = Filter("A", CLUSTER, answer=unresolvable("too far", "too small"))
    profile = profile_of(rejecting("Z"), plugin)
    result = int(run_filters(numbered_filters(profile), CycleState(), POD, NodeView(rows_of(CLUSTER)))[0])
    assert status_of(profile, result) == unresolvable("too far", "too small").by("A")


class Numbering(Filter):
    """Rejects each node with a number of its own, up to the largest that there is."""

    def filter(self, state: CycleState, pod: PodInfo, nodes: NodeView) -> Rejections:
        del state, pod
        return (np.iinfo(np.int16).max - nodes.rows).astype(np.int16)

    def rejection(self, code: int) -> Status:
        return unresolvable(str(code))


def test_a_plugin_may_use_all_int16_codes() -> None:
    profile = profile_of(rejecting("Z"), Numbering("A", CLUSTER))
    results = run_filters(numbered_filters(profile), CycleState(), POD, NodeView(rows_of(CLUSTER)))
    assert [status_of(profile, result).message for result in results.tolist()] == ["32767", "32766", "32765"]
    assert position_of(results).tolist() == [2, 2, 2]


def test_results_are_counted_one_by_one() -> None:
    results = filtered(rejecting("A", "n1"), rejecting("B", "n2", "n3"))
    profile = profile_of(rejecting("A"), rejecting("B"))
    results = np.append(results, np.array([0, -1, -2], dtype=np.int32))
    assert sorted(count for _, count in RejectedNodes(profile, CLUSTER.table, np.arange(6), results).tally()) == [1, 2]


FAULTS = {
    "it cannot tell": (PluginError("boom"), "boom"),
    "an amount is none": (QuantityError("much"), "want a quantity such as 500m, 2 or 4Gi, got 'much'"),
}


@pytest.mark.parametrize(("fault", "text"), FAULTS.values(), ids=FAULTS)
def test_a_plugin_that_fails_at_one_node_ends_the_attempt(fault: Exception, text: str) -> None:
    plugin = Filter("A", CLUSTER, lambda node, _pod: node == "n3", answer=fault)
    with pytest.raises(CycleError) as caught:
        filtered(rejecting("Z", "n1"), plugin)
    assert str(caught.value) == f'running "A" filter plugin: {text}'


def test_a_plugin_does_not_run_on_rejected_nodes() -> None:
    plugin = Filter("A", CLUSTER, lambda node, _pod: node == "n3", answer=PluginError("boom"))
    assert position_of(filtered(rejecting("Z", "n3"), plugin)).tolist() == [0, 0, 1]


def what_if_of(*plugins: Filter) -> WhatIfRunner:
    """A what-if with one movable pod per node, and no nominated pods."""
    pods, none = (MovablePods(np.arange(n), np.zeros(n, dtype=np.intp), [POD], lambda _: POD) for n in (len(ALL), 0))
    return WhatIfRunner(profile_of(*plugins), CycleState(), POD, rows_of(CLUSTER), pods, none)


def test_a_what_if_runs_only_plugins_again_that_read_pods() -> None:
    fixed = rejecting("Fixed")
    what_if = what_if_of(fixed, PodCountFilter("Counting", CLUSTER, bool))
    assert what_if.run(np.arange(3)).tolist() == [0, 0, 0]
    what_if.move(np.array([1]), 1)
    assert position_of(what_if.run(np.arange(3), again=True)).tolist() == [0, 2, 0]
    assert fixed.asked_of() == ALL


def test_an_error_in_a_what_if_affects_only_its_node() -> None:
    what_if = what_if_of(PodCountFilter("A", CLUSTER, bool, answer=PluginError("boom")), rejecting("B", "n3"))
    what_if.move(np.array([1]), 1)
    fits, failed, rejected = what_if.run(np.arange(3)).tolist()
    assert (fits, what_if.status(rejected).plugin) == (0, "B")
    assert what_if.status(failed) == error('running "A" filter plugin: boom')
    what_if.move(np.array([1]), -1)
    assert what_if.run(np.array([1])).tolist() == [0]
