"""A trial queues only the pending pods that its change concerns, and finds what it would find with all of them."""

import json
from itertools import count
from random import Random
from types import SimpleNamespace

import pytest
from testkit.effort import cases
from testkit.live.manifests import a_node, a_pod, a_taint, keep_apart_from
from testkit.live.remedy_cases import HOST
from testkit.worlds import a_workload, ended, world_of

from berth.api.json_objects import merge_patch
from berth.cli.main import main
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.answers import cluster_copy_answers
from berth.tools.remedies import search
from berth.tools.remedies.changes import added_nodes
from berth.tools.remedies.competing_pods import CompetingPods, Reach
from berth.tools.remedies.search import SearchOptions, find_remedies
from berth.tools.remedies.verification import OutOfTimeError, Verifier, change_cluster
from berth.tools.remedies.workload import Workload


def remedies_for(world, app):
    pod = next(each for each in world.waiting() if each.metadata.name.startswith(app))
    found, _ = find_remedies(world, pod, SearchOptions(depth=1, show_all=True), lambda: 0)
    return [(each.kind, each.text) for each in found]


def queue_all_in_each_trial(monkeypatch):
    monkeypatch.setattr(CompetingPods, "hide_blocked", lambda *_: None)
    monkeypatch.setattr(CompetingPods, "affected", lambda self, *_: [each.manifest for each in self.in_order])
    monkeypatch.setattr(Verifier, "may_fit", lambda *_: True)


def busy_world(seed):
    """A Deployment that does not fit wholly, and pending pods of several sizes, priorities and node selectors."""
    random = Random(seed)
    nodes = [a_node(f"n{number}", cpu="4", labels={"pool": random.choice("ab")}) for number in range(3)]
    nodes[0] = merge_patch(nodes[0], {"spec": {"unschedulable": random.random() < 0.5}})
    world = ended(*nodes, a_workload("Deployment", "web", cpu=random.choice("23"), replicas=7))
    for number in range(4):
        spec = {"priority": random.choice((0, 0, 5)), "nodeSelector": random.choice(({}, {"pool": "a"}, {"pool": "c"}))}
        world.apply(merge_patch(a_pod(f"other-{number}", cpu=random.choice("2345")), {"spec": spec}))
    if random.random() < 0.5:
        world.run()
    return world


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(cases(16)))
def test_the_remedies_are_those_found_with_all_pending_pods(seed, monkeypatch):
    found = remedies_for(busy_world(seed), "web")
    queue_all_in_each_trial(monkeypatch)
    assert found == remedies_for(busy_world(seed), "web")


def queued_beside(world, monkeypatch):
    names = set()
    affected = CompetingPods.affected

    def noting(*arguments):
        found = affected(*arguments)
        names.update(each["metadata"]["name"] for each in found)
        return found

    monkeypatch.setattr(CompetingPods, "affected", noting)
    assert remedies_for(world, "web")
    return names


def test_pods_that_no_change_can_help_are_never_queued(monkeypatch):
    elsewhere = merge_patch(a_pod("elsewhere", cpu="1"), {"spec": {"nodeSelector": {"pool": "none"}}})
    pending = a_pod("web", cpu="3"), a_pod("huge", cpu="99"), elsewhere, a_pod("small", cpu="3")
    world = ended(a_node("n", cpu="4"), a_pod("old", cpu="3"), *pending)
    assert queued_beside(world, monkeypatch) == {"small"}


def test_no_trial_adds_nodes_for_pods_that_cannot_use_them(monkeypatch):
    huge = (a_pod(f"huge-{number}", cpu="99") for number in range(5))
    world = ended(a_node("n", cpu="4"), a_pod("old", cpu="4"), a_pod("web", cpu="3"), a_pod("small", cpu="3"), *huge)
    sizes = set()
    monkeypatch.setattr(
        "berth.tools.remedies.verification.change_cluster",
        lambda world, changes: sizes.add(len(added_nodes(changes))) or change_cluster(world, changes),
    )
    monkeypatch.setattr(search, "candidates_of_pod", lambda *_: ())
    assert "node" in dict(remedies_for(world, "web"))
    assert max(sizes) == 2


def test_a_remedy_for_some_replicas_is_withdrawn_if_the_time_ends_before_larger_sizes_are_tried(monkeypatch):
    def end(*_):
        raise OutOfTimeError

    world = ended(a_node("n", cpu="4"), a_pod("old", cpu="4"), a_workload("Job", "web", cpu="3", parallelism=3))
    monkeypatch.setattr(search, "candidates_of_cluster", lambda *_: ())
    assert remedies_for(world, "web") == [("node", "add 3 more nodes like n")]
    monkeypatch.setattr(search._Search, "_try_larger", end)
    assert remedies_for(world, "web") == []


def affected(world, reach, change=None):
    with world.trial():
        competing = CompetingPods(world)
        competing.hide_blocked(world.scheduler.dry_runs())
        if change:
            world.put(change)
        return [each["metadata"]["name"] for each in competing.affected(world.scheduler.dry_runs(), reach)]


def test_a_pod_that_would_preempt_on_an_uncordoned_node_is_queued():
    cordoned = merge_patch(a_node("n", cpu="4"), {"spec": {"unschedulable": True}})
    old = merge_patch(a_pod("old", cpu="2"), {"spec": {"nodeName": "n"}})
    urgent = merge_patch(a_pod("urgent", cpu="4"), {"spec": {"priority": 5}})
    world = ended(cordoned, old, a_pod("patient", cpu="4"), urgent)
    assert affected(world, Reach({"n"}), {**world.get("Node", "", "n"), "spec": {}}) == ["urgent"]


@pytest.mark.slow
def test_a_pod_that_fits_into_what_a_rollout_frees_is_queued(monkeypatch):
    world = ended(a_node("n", cpu="4"), a_workload("Deployment", "web", cpu="3", replicas=2))
    world.apply(a_pod("other", cpu="2"))
    world.run()
    for others in ("node_candidates", "candidates_of_cluster"):
        monkeypatch.setattr(f"berth.tools.remedies.search.{others}", lambda *_: ())
    assert queued_beside(world, monkeypatch) == {"other"}


@pytest.mark.slow
def test_no_move_is_offered_if_a_pod_that_tolerates_the_hold_takes_the_freed_node():
    def moves(tolerations):
        web = a_workload("Deployment", "web", cpu="1500m", replicas=2)
        world = ended(a_node("n0", cpu="3"), a_node("n1", cpu="3"), web)
        world.apply(merge_patch(a_pod("rival", cpu="2"), {"spec": {"tolerations": tolerations}}))
        world.apply(a_pod("me", cpu="2"))
        return [kind for kind, _ in remedies_for(world, "me") if kind == "move"]

    assert moves([]) == ["move"]
    assert moves([{"operator": "Exists"}]) == []


def test_each_of_many_causes_gets_a_remedy_before_any_gets_its_best(monkeypatch, tmp_path, capsys):
    """Only the first searches get time."""
    share_s = cluster_copy_answers._share_s
    monkeypatch.setattr(cluster_copy_answers, "_SHORTEST_SEARCH_S", 1000)
    monkeypatch.setattr(cluster_copy_answers, "_share_s", lambda *it: share_s(*it) if it[2] < 1000 else 0)
    node = merge_patch(a_node("n", cpu="4"), {"spec": {"taints": [a_taint("dedicated")]}})
    cordoned = merge_patch(a_node("m", cpu="16"), {"spec": {"unschedulable": True}})
    world = world_of(node, cordoned, a_pod("small", cpu="1"), a_pod("large", cpu="8"))
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps(world.snapshot().objects), "utf-8")
    assert main(["why", "-A", str(file), "--time=600s", "-o", "json"]) == 0
    examples = [each["example"] for each in json.loads(capsys.readouterr().out)["causes"]]
    assert {each["pod"]: each["repairs"][0]["kind"] for each in examples} == {
        "default/small": "toleration",
        "default/large": "uncordon",
    }


def test_the_kind_of_cause_that_has_taken_the_least_time_comes_next(monkeypatch):
    def finding_none(_world, pod, *_):
        searched.append(pod.metadata.name[0])
        return (), search.SearchSummary()

    def now_s():
        return sum(2.5 if name in "ab" else 1 for name in searched)

    searched = []
    large = (a_workload("Job", name, cpu="9", parallelism=2) for name in "ab")
    elsewhere = (a_pod(name, nodeSelector={"pool": name}) for name in "cdef")
    world = ended(a_node("n", cpu="4"), *large, *elsewhere)
    monkeypatch.setattr("berth.tools.answers.procedure.find_remedies", finding_none)
    monkeypatch.setattr(cluster_copy_answers, "time", SimpleNamespace(monotonic=now_s))
    monkeypatch.setattr(cluster_copy_answers, "_SHORTEST_SEARCH_S", 1000)
    cluster_copy_answers.CopyAnswers(world, "test", SearchOptions(time_s=600)).about_many(world.waiting())
    assert "".join(searched[:6]) == "acdebf"


def contested_world(seed):
    """The workload `p` probably waits, beside pods of all kinds that run or wait."""
    random = Random(seed)
    nodes = [a_node(name, cpu="4", labels={"pool": random.choice("ab")}) for name in "abc"]
    nodes[0] = merge_patch(nodes[0], {"spec": random.choice(({"unschedulable": True}, {"taints": [a_taint("t")]}, {}))})
    world = ended(*nodes, a_workload("Deployment", "web", cpu=random.choice(("1", "1500m", "2")), replicas=3))
    rules = (
        {},
        {"preemptionPolicy": "Never"},
        {"nodeSelector": {"pool": "a"}},
        {"tolerations": [{"operator": "Exists"}], "preemptionPolicy": "Never"},
        {"affinity": keep_apart_from("web", HOST)},
    )
    for number in range(3):
        spec = {"priority": random.choice((0, 5, 5)), **random.choice(rules)}
        world.apply(merge_patch(a_pod(f"other-{number}", cpu=random.choice("234")), {"spec": spec}))
    world.run()
    cpu = random.choice(("2", "3"))
    world.apply(random.choice((a_pod("p", cpu=cpu), a_workload("Deployment", "p", cpu=cpu, replicas=2))))
    world.run()
    return world


def pod_p(world):
    return next((each for each in world.waiting() if each.metadata.name.startswith("p")), None)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(cases(12)))
def test_each_remedy_works_in_a_copy_that_hides_no_pod(seed, monkeypatch):
    kept = []
    keep = search._Search._keep

    def noting(self, candidates, changes, outcome, price):
        kept.append((changes, outcome))
        keep(self, candidates, changes, outcome, price)

    monkeypatch.setattr(search._Search, "_keep", noting)
    world = next(each for each in map(contested_world, count(100 * seed)) if pod_p(each))
    start = world.snapshot()
    world = SimulatedCluster(start, world.effective)
    find_remedies(world, pod_p(world), SearchOptions(depth=1, show_all=True), lambda: 0)
    assert kept
    for changes, outcome in (each for each in kept if not each[1].plan):
        plain = SimulatedCluster(start, world.effective)
        workload = Workload(plain, [pod_p(plain)])
        change_cluster(plain, changes)
        workload.change(changes)
        plain.run()
        assert workload.count_lacking() <= outcome.left, [each.text for each in changes]
