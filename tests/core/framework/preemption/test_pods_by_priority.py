"""The pods of each node by priority, kept up to date while pods come, go and change."""

import random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace
from testkit.builders.objects import a_cluster, rows_of
from testkit.effort import cases

from berth.core.cluster.pods import NOT_STARTED
from berth.core.cluster.reservations.victim_policy import Preemptor, PriorityPolicy
from berth.core.framework.preemption.pods_by_priority import Ranking
from berth.testing.builders import a_node, a_pod

NAMES = ("n1", "n2", "n3")


def below(ranking, cluster, priority):
    answer = PriorityPolicy().rank_victims(Preemptor.of(cluster.info(a_pod(priority=priority))), ranking.placed_pods())
    return ranking.evictable(answer, rows_of(cluster))


def keys_below(ranking: Ranking, cluster: object, priority: int) -> dict[int, list[str]]:
    ranked = below(ranking, cluster, priority)
    found: dict[int, list[str]] = {}
    for index, row in enumerate(ranked.rows[ranked.pods.nodes].tolist()):
        found.setdefault(row, []).append(ranked.pods.pod(index).key)
    return found


def test_priority_comes_first_then_the_earlier_start_then_the_name() -> None:
    def pod(name: str, priority: int, start: str | None) -> object:
        return a_pod(name, on="n1", priority=priority, status={"start_time": start})

    early = "2026-01-01T00:00:00Z"
    late = "2026-01-02T00:00:00Z"
    pods = [
        pod("never", 1, None),
        pod("late", 1, late),
        pod("b", 1, early),
        pod("a", 1, early),
        pod("top", 5, late),
        pod("low", -1, early),
    ]
    cluster = a_cluster([a_node("n1")], pods)  # type: ignore[arg-type]  # pods
    ranking = Ranking(cluster.table)
    order = [f"default/{name}" for name in ("top", "a", "b", "late", "never", "low")]
    assert keys_below(ranking, cluster, 10) == {0: order}
    assert keys_below(ranking, cluster, 5) == {0: order[1:]}
    assert keys_below(ranking, cluster, -1) == {}


def test_start_times_are_microseconds_and_unstarted_pods_come_last() -> None:
    cluster = a_cluster()
    assert cluster.info(a_pod(status={"start_time": "1970-01-01T00:00:01.000002Z"})).started_us == 1_000_002
    assert cluster.info(a_pod(status={"start_time": "1970-01-01T01:00:00+01:00"})).started_us == 0
    assert cluster.info(a_pod()).started_us == NOT_STARTED
    assert cluster.info(a_pod(status={"start_time": "0000-01-01T00:00:00Z"})).started_us < 0


@given(seed=st.integers(0, 2**32 - 1))
@settings(max_examples=cases(60), deadline=None)
def test_an_updated_ranking_equals_a_new_one(seed: int) -> None:
    chance = random.Random(seed)
    cluster = a_cluster([a_node(name) for name in NAMES])
    kept = Ranking(cluster.table)
    for _ in range(chance.randrange(30)):
        name = f"p{chance.randrange(12)}"
        start = chance.choice((None, "2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"))
        pod = a_pod(name, on=chance.choice(NAMES), priority=chance.randrange(4), status={"start_time": start})
        there = cluster.placed(pod.uid)
        if there is None:
            cluster.add_pod(pod)
        elif chance.random() < 0.3:
            cluster.remove_pod(there.info.pod)
        else:
            cluster.update_pod(replace(pod, spec=replace(pod.spec, priority=there.info.priority)))
        if chance.random() < 0.5:
            assert keys_below(kept, cluster, 3) == keys_below(Ranking(cluster.table), cluster, 3)
    assert keys_below(kept, cluster, 3) == keys_below(Ranking(cluster.table), cluster, 3)


@pytest.mark.parametrize("gone", range(3))
def test_a_policy_is_asked_only_about_pods_that_exist(gone):
    pods = [a_pod(f"p{number}", on=name) for number, name in enumerate(NAMES)]
    cluster = a_cluster([a_node(name) for name in NAMES], pods)
    ranking = Ranking(cluster.table)
    ranking.placed_pods()
    cluster.remove_pod(pods[gone])
    exists = ranking.ask_families(lambda pod: cluster.placed(pod.uid) is not None, ranking.placed_pods().is_used)
    assert exists.tolist() == [1, 1]


def test_pods_that_are_equal_for_all_rules_share_a_class() -> None:
    pods = [a_pod(f"p{i}", on="n1", cpu="1", labels={"app": "web"}) for i in range(3)]
    other = a_pod("other", on="n1", cpu="2", labels={"app": "web"})
    cluster = a_cluster([a_node("n1")], [*pods, other])
    ranking = Ranking(cluster.table)
    assert len(set(below(ranking, cluster, 1).pods.classes.tolist())) == 2
    assert len(ranking.classes.samples) == 2


@given(st.lists(st.tuples(st.integers(0, 9), st.integers(1, 5)), max_size=40))
def test_a_class_exists_as_long_as_it_has_pods(changes: list[tuple[int, int]]) -> None:
    cluster = a_cluster([a_node(name) for name in NAMES])
    ranking = Ranking(cluster.table)
    for i, cpu in changes:
        pod = a_pod(f"p{i}", on=NAMES[i % len(NAMES)], cpu=str(cpu))
        there = cluster.placed(pod.uid)
        if there is None:
            cluster.add_pod(pod)
        else:
            cluster.remove_pod(there.info.pod)
        ranked = below(ranking, cluster, 1)
        asked = {number: ranked.pods.samples[number].taken for number in ranked.pods.classes.tolist()}
        kept = [sample for sample in ranking.classes.samples if sample.uid]
        assert len(kept) == len(asked) == len({tuple(amounts.items()) for amounts in asked.values()})
        for index, number in enumerate(ranked.pods.classes.tolist()):
            assert ranked.pods.pod(index).taken == asked[number]
