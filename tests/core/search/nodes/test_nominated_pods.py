"""Nominated pods count against pods of equal or lower priority, and leave no trace in the table."""

import pytest
from testkit.builders.objects import a_cluster
from testkit.builders.scheduling import Search, cluster_of, search_of
from testkit.fakes.plugins import Filter, PodCountFilter, PreFilter, Score

from berth.api.pod import Pod
from berth.api.requests import CPU
from berth.core.cluster.cache import Cluster
from berth.core.framework.interface import Scope
from berth.core.framework.status import SKIP, PluginError, unschedulable
from berth.core.search.nodes.filters import CycleError
from berth.testing.builders import a_node, a_pod, a_port

ALL = ["n1", "n2"]


class OnePod(PodCountFilter):
    """Rejects nodes that hold a pod."""

    def __init__(self, cluster: Cluster, scope: Scope = Scope.ROW) -> None:
        super().__init__("OnePod", cluster, bool, scope=scope)


def one_pod_search(scope: Scope = Scope.ROW) -> tuple[Search, OnePod]:
    cluster = cluster_of(*ALL)
    plugin = OnePod(cluster, scope)
    return search_of(cluster, plugin), plugin


# the pods nominated for n1; the nodes that fit a pod of priority 10, and those asked about
NOMINATIONS: dict[str, tuple[list[Pod], list[str], list[str]]] = {
    "nobody": ([], ALL, ALL),
    "a less important pod": ([a_pod("other", priority=9)], ALL, ALL),
    "a pod of the same importance": ([a_pod("other", priority=10)], ["n2"], ["n1", *ALL]),
    "a more important pod": ([a_pod("other", priority=11)], ["n2"], ["n1", *ALL]),
    "the pod itself": ([a_pod("me", priority=10)], ALL, ALL),
    "a pod of no importance": ([a_pod("other")], ALL, ALL),
    "several": ([a_pod("a", priority=1), a_pod("b", priority=99)], ["n2"], ["n1", *ALL]),
}


@pytest.mark.parametrize("scope", Scope)
@pytest.mark.parametrize(("nominated", "feasible", "asked"), NOMINATIONS.values(), ids=NOMINATIONS)
def test_nominated_pods_that_count(nominated: list[Pod], feasible: list[str], asked: list[str], scope: Scope) -> None:
    search, plugin = one_pod_search(scope)
    for pod in nominated:
        search.nominate(pod, "n1")
    assert search.feasible(a_pod("me", priority=10)) == feasible
    assert plugin.asked_of() == asked


def test_a_pod_that_already_counts_on_the_node_does_not_count_twice() -> None:
    cluster = cluster_of("n1")
    counts: list[int] = []

    def count(pods: int) -> bool:
        counts.append(pods)
        return False

    search = search_of(cluster, PodCountFilter("F", cluster, count))
    search.assume(a_pod("other"), "n1")
    search.nominate(a_pod("other"), "n1")
    search.nominate(a_pod("third"), "n1")
    search.schedule()
    assert counts == [1, 2]


def test_a_nomination_for_a_deleted_node_is_ignored() -> None:
    search, plugin = one_pod_search()
    search.nominate(a_pod("other", priority=99), "n9")
    assert search.feasible() == ALL
    assert plugin.asked_of() == ALL


def test_the_rejection_with_nominated_pods_is_reported() -> None:
    cluster = cluster_of("n1")
    small = PodCountFilter("Small", cluster, lambda pods: pods > 0, answer=unschedulable("small"))
    far = Filter("Far", cluster, answer=unschedulable("far"))
    search = search_of(cluster, small, far)
    assert search.failure().message == "0/1 nodes are available: 1 far."
    search.nominate(a_pod("other"), "n1")
    assert search.failure().message == "0/1 nodes are available: 1 small."
    search.clear_nominations()
    assert search.failure().message == "0/1 nodes are available: 1 far."


def test_a_node_that_fits_only_thanks_to_the_nominated_pod_does_not_fit() -> None:
    cluster = cluster_of(*ALL)
    lonely = PodCountFilter("Lonely", cluster, lambda pods: not pods)
    search = search_of(cluster, lonely)
    search.nominate(a_pod("other"), "n1")
    assert search.feasible() == []
    search.assume(a_pod("third"), "n1")
    assert search.feasible() == ["n1"]


def test_nominations_count_on_nodes_named_by_pre_filter() -> None:
    search, plugin = one_pod_search()
    search = search_of(search.cluster, plugin, PreFilter("P", nodes={"n1", "n2"}))
    search.nominate(a_pod("other"), "n1")
    assert search.feasible() == ["n2"]


# -- no trace ---------------------------------------------------------------------------------------------------------


def snapshot(cluster: Cluster) -> dict[str, object]:
    table = cluster.table
    rows = range(len(table.live))
    return {
        "requested": table.requested.tolist(),
        "non zero": table.non_zero.tolist(),
        "pods": table.pod_count.tolist(),
        "pods by name": [list(table.pods(row)) for row in rows if row in table.live_rows()],
        "ports": {row: dict(ports) for row, ports in table.rows_with_ports().items()},
        "mark": table.mark(),
        "membership": table.membership,
    }


BIG = 2**63 - 1
GREEDY = a_pod("greedy", cpu="2", memory="1Gi", ports=[a_port(80)], requests={"ephemeral-storage": str(BIG)})


@pytest.mark.parametrize("breaks", [False, True])
def test_a_nomination_leaves_no_trace(breaks: bool) -> None:
    cluster = a_cluster([a_node("n1"), a_node("n2")], [a_pod("old", on="n1", cpu="1", ports=[a_port(80)])])
    answer = PluginError("boom") if breaks else None
    plugin = PodCountFilter("F", cluster, lambda pods: pods > 1, answer=answer)
    search = search_of(cluster, plugin)
    assert search.feasible() == ALL
    before = snapshot(cluster)
    search.nominate(GREEDY, "n1")
    search.nominate(a_pod("odd", cpu="1m"), "n1")
    if breaks:
        with pytest.raises(CycleError):
            search.schedule()
    else:
        assert search.feasible() == ["n2"]
    assert snapshot(cluster) == before
    cluster.validate()
    plugin.asked_of()
    search.clear_nominations()
    assert search.feasible() == ALL
    assert plugin.asked_of() == []


def test_cached_results_follow_the_nominations() -> None:
    search, plugin = one_pod_search()
    search.nominate(a_pod("other", priority=5), "n1")
    assert search.feasible(a_pod("a", priority=1)) == ["n2"]
    assert search.feasible(a_pod("b", priority=9)) == ALL
    search.nominate(a_pod("third", priority=5), "n2")
    assert search.feasible(a_pod("c", priority=1)) == []
    search.clear_nominations()
    assert search.feasible(a_pod("d", priority=1)) == ALL
    assert plugin.asked_of() == ["n1", "n1", "n2", "n2"], "as they are, and once each with their nominated pods"


def test_scores_ignore_nominations() -> None:
    cluster = cluster_of(*ALL)
    score = Score("S", cluster, lambda name: 100 - int(cluster.table.requested[0, cluster.table.row_of(name)]))
    search = search_of(cluster, score)
    search.nominate(a_pod("other", cpu="10m"), "n1")
    assert search.totals() == dict.fromkeys(ALL, 100)


def test_a_nominated_pod_with_malformed_requests_takes_no_resources() -> None:
    search, _ = one_pod_search()
    before = snapshot(search.cluster)
    search.nominate(a_pod("faulty", cpu="much"), "n1")
    assert search.feasible() == ALL
    search.nominate(a_pod("other"), "n1")
    assert search.feasible() == ["n2"]
    assert snapshot(search.cluster) == before


class Skipping(PreFilter, OnePod):
    def __init__(self, cluster: Cluster) -> None:
        OnePod.__init__(self, cluster, Scope.CLUSTER)
        PreFilter.__init__(self, "OnePod", SKIP)


def test_a_skipped_plugin_does_not_run_for_nominated_pods() -> None:
    cluster = cluster_of(*ALL)
    plugin = Skipping(cluster)
    search = search_of(cluster, plugin)
    search.nominate(a_pod("other"), "n1")
    assert (search.feasible(), plugin.asked_of()) == (ALL, [])


@pytest.mark.parametrize("scope", Scope)
def test_a_plugin_that_fails_for_a_nominated_pod_ends_the_attempt(scope: Scope) -> None:
    search, plugin = one_pod_search(scope)
    plugin.answer = PluginError("boom")
    search.nominate(a_pod("other"), "n1")
    with pytest.raises(CycleError, match=r'^running "OnePod" filter plugin: boom$'):
        search.schedule()


# -- the pod's own nomination ------------------------------------------------------------------------------------------


# where the pod is nominated, and the nodes that do not fit; the node that it goes to, and those asked about
OWN: dict[str, tuple[str, list[str], str, list[str]]] = {
    "no nomination": ("", ["n1"], "n2", ALL),
    "a node that fits": ("n1", [], "n1", ["n1"]),
    "a node that does not": ("n1", ["n1"], "n2", ["n1", *ALL]),
    "a node that is gone": ("n9", ["n1"], "n2", ALL),
}


@pytest.mark.parametrize(("nomination", "bad", "node", "asked"), OWN.values(), ids=OWN)
def test_the_own_nominated_node_is_tried_first(nomination: str, bad: list[str], node: str, asked: list[str]) -> None:
    cluster = cluster_of(*ALL)
    plugin = Filter("F", cluster, lambda name, _pod: name in bad)
    search = search_of(cluster, plugin, Score("S", cluster, {"n1": 0, "n2": 100}))
    pod = a_pod("me", nominated=nomination)
    search.nominate(pod, nomination)
    found = search.found(pod)
    assert (found.node_name, plugin.asked_of()) == (node, asked)


def test_a_nomination_yields_to_one_of_higher_priority() -> None:
    search, _ = one_pod_search()
    search.nominate(a_pod("other", priority=5), "n1")
    assert search.found(a_pod("me", nominated="n1")).node_name == "n2"


def test_an_error_at_the_nominated_node_is_met_again_and_reported() -> None:
    cluster = cluster_of(*ALL)
    search = search_of(cluster, Filter("F", cluster, lambda name, _pod: name == "n1", answer=PluginError("boom")))
    with pytest.raises(CycleError, match=r'^running "F" filter plugin: boom$'):
        search.schedule(a_pod(nominated="n1"))


def test_a_nomination_outside_the_nodes_named_by_pre_filter_is_honoured() -> None:
    cluster = cluster_of(*ALL)
    search = search_of(cluster, PreFilter("P", nodes={"n1"}))
    assert search.found(a_pod(nominated="n2")).node_name == "n2"


def test_trying_the_nominated_node_does_not_advance_the_sample() -> None:
    cluster = cluster_of(*(f"n{number:03}" for number in range(200)))
    search = search_of(cluster, percentage=50)
    assert search.found(a_pod(nominated="n150")).node_name == "n150"
    assert search.feasible()[0] == "n000"


def test_nominations_apply_before_sampling() -> None:
    cluster = cluster_of(*(f"n{number:03}" for number in range(200)))
    search = search_of(cluster, OnePod(cluster), percentage=50)
    search.nominate(a_pod("other"), "n000")
    assert search.feasible() == [f"n{number:03}" for number in range(1, 101)]


def test_huge_requests_of_nominated_pods_leave_no_trace() -> None:
    cluster = cluster_of("n1")
    search = search_of(cluster, OnePod(cluster))
    for number in range(3):
        search.nominate(a_pod(f"p{number}", requests={CPU: str(BIG), "memory": str(BIG)}), "n1")
    before = snapshot(cluster)
    assert search.feasible() == []
    assert snapshot(cluster) == before
