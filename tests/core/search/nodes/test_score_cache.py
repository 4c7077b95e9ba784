"""Normalizing, weighting and summing scores, the errors for invalid scores, and tie-breaking."""

from collections import Counter

import numpy as np
import pytest
from testkit.builders.scheduling import Search, cluster_of, search_of
from testkit.fakes.plugins import Filter, NormalizedScore, PreFilter, PreScore, Score

from berth.core.framework.interface import Scope
from berth.core.framework.status import SKIP, PluginError, error
from berth.core.search.nodes.filters import CycleError
from berth.core.search.nodes.find_nodes import Found
from berth.core.search.nodes.score_cache import draw, select
from berth.testing.builders import a_pod

CLUSTER = cluster_of("n1", "n2", "n3")
NUMBER = {"n1": 1, "n2": 2, "n3": 3}
REVERSE = {"n1": 3, "n2": 2, "n3": 1}
SCOPES = pytest.mark.parametrize("scope", Scope)
ROWS = np.array([3, 5, 8, 9], dtype=np.intp)


def breaking(text: str, scope: Scope) -> NormalizedScore:
    """A plugin that cannot rescale."""
    plugin = NormalizedScore("Bad", CLUSTER, NUMBER, scope=scope)
    plugin.fault = PluginError(text)
    return plugin


@SCOPES
def test_the_node_with_the_highest_score_is_taken(scope: Scope) -> None:
    search = search_of(CLUSTER, Score("Number", CLUSTER, NUMBER, scope=scope))
    assert search.found().node_name == "n3"
    assert search.totals() == NUMBER


@SCOPES
def test_a_weight_can_change_the_choice(scope: Scope) -> None:
    plugins = [Score("Number", CLUSTER, NUMBER), Score("Reverse", CLUSTER, REVERSE, scope=scope)]
    search = search_of(CLUSTER, *plugins, weights={"Reverse": 2})
    assert search.found().node_name == "n1"
    assert search.totals() == {"n1": 7, "n2": 6, "n3": 5}


@SCOPES
def test_weights_come_after_rescaling(scope: Scope) -> None:
    plugin = NormalizedScore("Number", CLUSTER, {"n1": 1000, "n2": 500, "n3": 250}, scope=scope)
    assert search_of(CLUSTER, plugin, weights={"Number": 3}).totals() == {"n1": 300, "n2": 150, "n3": 75}


def test_the_scores_by_plugin_add_up_to_the_totals() -> None:
    plugins = [
        Score("Row", CLUSTER, NUMBER),
        NormalizedScore("RowNormalized", CLUSTER, NUMBER),
        Score("Cluster", CLUSTER, REVERSE, scope=Scope.CLUSTER),
        NormalizedScore("ClusterNormalized", CLUSTER, REVERSE, scope=Scope.CLUSTER),
    ]
    search = search_of(CLUSTER, *plugins, weights={"RowNormalized": 2, "Cluster": 5})
    in_full = search.schedule(in_full=True)
    in_short = search.schedule()
    assert isinstance(in_full, Found)
    assert isinstance(in_short, Found)
    assert in_full.scored is not None
    assert in_short.scored is not None
    assert {name: scores.tolist() for name, scores in in_full.scored.by_plugin.items()} == {
        "Row": [1, 2, 3],
        "RowNormalized": [66, 132, 200],
        "Cluster": [15, 10, 5],
        "ClusterNormalized": [100, 66, 33],
    }
    assert in_full.scored.totals.tolist() == in_short.scored.totals.tolist() == [182, 210, 241]
    assert in_short.scored.by_plugin == {}


def test_all_totals_are_equal_without_score_plugins() -> None:
    assert search_of(CLUSTER).totals() == {"n1": 0, "n2": 0, "n3": 0}


def test_a_single_node_that_fits_needs_no_score() -> None:
    pre = PreScore("P", error("must not be asked"))
    score = Score("S", CLUSTER, PluginError("must not be asked"))
    search = search_of(CLUSTER, Filter("F", CLUSTER, lambda node, _pod: node != "n2"), pre, score)
    found = search.schedule()
    assert isinstance(found, Found)
    assert (found.node_name, found.scored, pre.given) == ("n2", None, [])
    assert sorted(found.rejected().by_node()) == ["n1", "n3"]


@SCOPES
def test_only_nodes_that_fit_are_scored(scope: Scope) -> None:
    pre = PreScore("P")
    score = Score("S", CLUSTER, NUMBER, scope=scope)
    search = search_of(CLUSTER, Filter("F", CLUSTER, lambda node, _pod: node == "n3"), pre, score)
    assert search.totals() == {"n1": 1, "n2": 2}
    assert score.asked_of() == ["n1", "n2"]
    assert pre.given == [[0, 1]]


class Skippable(PreScore, Score):
    """A score plugin that can be skipped."""

    def __init__(self, name: str, scope: Scope, *, out: bool) -> None:
        Score.__init__(self, name, CLUSTER, NUMBER, scope=scope)
        PreScore.__init__(self, name)
        self.sit(out=out)

    def sit(self, *, out: bool) -> None:
        self.answer = SKIP if out else PreScore("").answer


@SCOPES
def test_a_skipped_plugin_gives_no_score(scope: Scope) -> None:
    idle = Skippable("Idle", scope, out=True)
    busy = Skippable("Busy", scope, out=False)
    search = search_of(CLUSTER, idle, busy, weights={"Idle": 7})
    found = search.found()
    assert found.scored is not None
    assert found.scored.by_plugin.keys() == {"Busy"}
    assert search.totals() == NUMBER
    assert idle.asked_of() == []


def test_all_plugins_may_be_skipped() -> None:
    search = search_of(CLUSTER, *(Skippable(name, Scope.ROW, out=True) for name in "AB"))
    assert search.totals() == {"n1": 0, "n2": 0, "n3": 0}


INVALID = "it should in the range of [0, 100] after normalizing"

# the plugin at fault, made for a scope; the whole text
FAULTS = {
    "PreScore fails": (lambda _: PreScore("Bad", error("boom")), 'running PreScore plugin "Bad": boom'),
    "PreScore raises": (lambda _: PreScore("Bad", PluginError("boom")), 'running PreScore plugin "Bad": boom'),
    "Score raises": (
        lambda scope: Score("Bad", CLUSTER, PluginError("boom"), scope=scope),
        'running Score plugins: plugin "Bad" failed with: boom',
    ),
    "Normalize raises": (
        lambda scope: breaking("boom", scope),
        'running Normalize on Score plugins: plugin "Bad" failed with: boom',
    ),
    "a score is too high": (
        lambda scope: Score("Bad", CLUSTER, {**NUMBER, "n2": 101}, scope=scope),
        f'applying score defaultWeights on Score plugins: plugin "Bad" returns an invalid score 101, {INVALID}',
    ),
    "a score is too low": (
        lambda scope: Score("Bad", CLUSTER, {**NUMBER, "n3": -1}, scope=scope),
        f'applying score defaultWeights on Score plugins: plugin "Bad" returns an invalid score -1, {INVALID}',
    ),
    "a rescaled score is too low": (
        lambda scope: NormalizedScore("Bad", CLUSTER, {"n1": 2, "n2": -1, "n3": 2}, scope=scope),
        f'applying score defaultWeights on Score plugins: plugin "Bad" returns an invalid score -50, {INVALID}',
    ),
}


@SCOPES
@pytest.mark.parametrize("in_full", [False, True])
@pytest.mark.parametrize(("make", "text"), FAULTS.values(), ids=FAULTS)
def test_errors_end_the_attempt(make: object, text: str, scope: Scope, in_full: bool) -> None:
    assert callable(make)
    search = search_of(CLUSTER, Score("Good", CLUSTER, NUMBER), make(scope))
    for _ in range(2):  # the next pod like it meets the same fault
        with pytest.raises(CycleError) as caught:
            search.schedule(in_full=in_full)
        assert str(caught.value) == text


def test_the_bounds_themselves_are_valid() -> None:
    assert search_of(CLUSTER, Score("S", CLUSTER, {"n1": 0, "n2": 100, "n3": 50})).totals()["n2"] == 100


def test_scores_of_nodes_named_by_pre_filter_are_worked_out_afresh() -> None:
    score = NormalizedScore("S", CLUSTER, NUMBER)
    search = search_of(CLUSTER, PreFilter("P", nodes={"n1", "n2"}), score)
    assert search.totals() == search.totals() == {"n1": 50, "n2": 100}
    assert score.asked_of() == ["n1", "n1", "n2", "n2"]


def totals_after_a_fault(search: Search, plugin: Score) -> dict[str, int]:
    plugin.scores, scores = PluginError("boom"), plugin.scores
    with pytest.raises(CycleError):
        search.schedule()
    plugin.scores = scores
    return search.totals()


def test_an_error_leaves_nothing_behind() -> None:
    cluster = cluster_of("n1", "n2", "n3")
    first = Score("A", cluster, dict(NUMBER))
    second = Score("B", cluster, NUMBER)
    search = search_of(cluster, first, second)
    assert search.totals() == {"n1": 2, "n2": 4, "n3": 6}
    assert isinstance(first.scores, dict)
    first.scores["n1"] = 50
    cluster.set_node(cluster.table.node(0))
    assert totals_after_a_fault(search, second) == {"n1": 51, "n2": 4, "n3": 6}


def chosen(*totals: int, seed: int = 0, uid: str = "uid", attempt: int = 1) -> int:
    return select(ROWS[: len(totals)], np.array(totals, dtype=np.int64), seed, uid, attempt)[0]


# totals; the rows that may be taken
BEST: dict[str, tuple[tuple[int, ...], set[int]]] = {
    "the only one": ((0,), {3}),
    "the best": ((1, 7, 3), {5}),
    "one of the best": ((7, 1, 7, 0), {3, 8}),
    "any where all are equal": ((0, 0, 0, 0), {3, 5, 8, 9}),
    "the largest that 64 bits hold": ((2**63 - 1, 2**63 - 2), {3}),
}


@pytest.mark.parametrize(("totals", "expected"), BEST.values(), ids=BEST)
def test_taken_is(totals: tuple[int, ...], expected: set[int]) -> None:
    assert {chosen(*totals, uid=f"uid-{number}") for number in range(64)} == expected


def test_the_same_seed_pod_and_attempt_give_the_same_choice() -> None:
    for number in range(20):
        uid = f"uid-{number}"
        assert chosen(0, 0, 0, 0, seed=7, uid=uid, attempt=3) == chosen(0, 0, 0, 0, seed=7, uid=uid, attempt=3)


# what differs between draws
STREAMS = {
    "pods": [(0, f"web-{number}", 1) for number in range(4000)],
    "attempts": [(0, "web", number) for number in range(4000)],
    "seeds": [(number, "web", 1) for number in range(4000)],
}


@pytest.mark.parametrize("stream", STREAMS.values(), ids=STREAMS)
@pytest.mark.parametrize("ways", [2, 3, 10, 64])
def test_choices_are_spread_over_ties(stream: list[tuple[int, str, int]], ways: int) -> None:
    counts = Counter(draw(*one) % ways for one in stream)
    even = len(stream) / ways
    assert len(counts) == ways
    assert sum((count - even) ** 2 / even for count in counts.values()) < 2 * ways + 10  # chi squared


def test_a_draw_has_64_bits_whatever_the_seed() -> None:
    for seed in (-(2**70), -1, 0, 1, 2**64, 2**70):
        assert 0 <= draw(seed, "uid", 1) < 2**64


def test_a_draw_is_the_same_on_every_machine() -> None:
    assert [draw(0, "uid-1", 1), draw(1, "uid-1", 1), draw(0, "uid-1", 2)] == [
        12945180946459913303,
        18040985753647719005,
        17145648142738328537,
    ]


def test_a_search_is_replayed_with_its_seed() -> None:
    cluster = cluster_of(*(f"n{number}" for number in range(16)))
    pods = [a_pod(f"p{number}") for number in range(20)]
    searches = [search_of(cluster, Score("S", cluster, lambda _: 5), seed=seed) for seed in (4, 4, 5)]
    first, second, other = ([search.found(pod).node_name for pod in pods] for search in searches)
    assert first == second != other
    assert len(set(first)) > 8
