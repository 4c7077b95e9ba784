"""On a full cluster, a job's mistake comes before its wait, and advice says what it costs."""

import pytest
from testkit.gpu_teams import job, played, queue, running
from testkit.live.manifests import a_node
from testkit.live.quotas import GPU, a_gpu_node
from testkit.views import Views

from berth.api.json_objects import merge_patch
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.testing import an_object
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.remedies.search import SearchOptions

NODES = a_gpu_node("n1", 8), a_gpu_node("n2", 8)
TEAM = queue("a", deserved=8, capability=64)
HELD = *NODES, TEAM, job("a", "tune", 1, 2), job("a", "train", 2, 8)
RACK = "example.com/rack"
TAINT = {"key": GPU, "effect": "NoSchedule"}
TOLERATION = {"key": GPU, "operator": "Exists"}


def pod_of(world, name):
    return next(pod for pod in world.waiting() if pod.metadata.name.startswith(f"{name}-"))


def in_each_view(world, name):
    return Views(world).about(pod_of(world, name)).values()


def with_remedies(world, name, **options):
    copy = SimulatedCluster(world.snapshot(), world.effective)
    answers = CopyAnswers(copy, "copy", SearchOptions(time_s=60, depth=1, **options))
    return answers.about_many([copy.pod(pod_of(world, name).key)]).causes[0].example


@pytest.mark.slow
def test_a_missing_toleration_comes_first_although_the_right_nodes_are_full():
    tainted = merge_patch(NODES[0], {"spec": {"taints": [TAINT]}})
    world = played(tainted, a_node("cpu"), TEAM, job("a", "full", 1, 8, tolerations=[TOLERATION]), job("a", "mine"))
    for found in (*in_each_view(world, "mine"), with_remedies(world, "mine")):
        assert found.finding.advice.startswith("tolerate the taint")


def test_a_gang_that_no_rack_holds_is_told_that_and_not_of_full_nodes():
    in_racks = [merge_patch(each, {"metadata": {"labels": {RACK: each["metadata"]["name"]}}}) for each in NODES]
    ring = merge_patch(job("a", "ring", 2, 6), {"metadata": {"annotations": {"berth.dev/topology": RACK}}})
    world = played(*in_racks, TEAM, job("a", "full", 2, 8), ring)
    for found in in_each_view(world, "ring"):
        assert found.finding.clause.startswith("no rack holds")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["train", "next", "small"])
def test_a_job_that_only_has_to_wait_gets_no_lower_request_and_no_priority(name):
    world = played(*HELD, job("a", "next", 2, 8), job("a", "small", 2))
    for found in (*in_each_view(world, name), with_remedies(world, name)):
        assert found.finding.advice.startswith("wait until")
        assert "raise" not in found.remedy
        assert not found.remedies


@pytest.mark.slow
def test_the_admin_can_learn_how_many_nodes_start_the_next_job():
    world = played(*HELD, job("a", "next", 2, 8), job("a", "small", 2))
    assert "--all" in with_remedies(world, "train").searched
    found = with_remedies(world, "train", show_all=True, has_all_kinds=True)
    assert "loses its place" in next(each.text for each in found.remedies if each.kind == "request")
    assert "add one more node" in found.remedy
    world.apply(a_gpu_node("n3", 8))
    world.run(100)
    assert len(running(world, "train")) == 2


@pytest.mark.slow
def test_the_prices_order_the_remedies_of_a_job_that_only_has_to_wait():
    containers = [{"name": "main", "image": "main:1", "resources": {"requests": {"cpu": "33"}}}]
    world = played(*NODES, TEAM, job("a", "tune", containers=containers), job("a", "train", 2, containers=containers))
    cut, *others = with_remedies(world, "train", show_all=True, has_all_kinds=True).remedies
    assert "loses its place" in cut.text
    assert cut.price < next(each.price for each in others if each.text.startswith("add one more node"))


@pytest.mark.slow
def test_a_correction_says_that_the_job_may_still_wait():
    world = played(*HELD, job("a", "wide", 1, 12))
    views = Views(world)
    pod = pod_of(world, "wide")
    of_tenant = views.tenant("a").about_many([pod]).causes[0].example
    for found in (views.about(pod)["leader"], of_tenant):
        assert "wait its turn" in found.summary
    by_kind = {each.kind: each.text for each in with_remedies(world, "wide", show_all=True).remedies}
    assert "wait its turn" in by_kind["request"]


@pytest.mark.slow
def test_without_a_reservation_a_correction_has_no_such_warning():
    world = played(*NODES, TEAM, job("a", "wide", 1, 12))
    for found in (*in_each_view(world, "wide"), with_remedies(world, "wide")):
        assert "its turn" not in found.summary


@pytest.mark.slow
def test_a_job_that_fits_its_limit_when_others_end_is_not_told_to_give_up_gpus():
    world = played(*NODES, queue("a", deserved=8, capability=8), job("a", "tune", 1, 4), job("a", "train", 2, 4))
    for found in (*in_each_view(world, "train"), with_remedies(world, "train")):
        assert "ask for" not in " ".join((found.remedy, *(each.text for each in found.remedies)))


@pytest.mark.slow
def test_the_next_job_is_told_of_a_cordoned_node_that_would_start_it():
    world = played(merge_patch(a_gpu_node("n3", 8), {"spec": {"unschedulable": True}}), *HELD)
    assert with_remedies(world, "train").remedy == "What helps: uncordon n3."


@pytest.mark.slow
@pytest.mark.parametrize(
    "own", [a_gpu_node("own", 0), merge_patch(a_gpu_node("own", 8), {"spec": {"unschedulable": True}})]
)
def test_a_job_whose_own_node_is_out_of_service_is_not_sent_to_a_full_tainted_one(own):
    tainted = merge_patch(NODES[0], {"spec": {"taints": [TAINT]}})
    world = played(tainted, own, TEAM, job("a", "full", 1, 8, tolerations=[TOLERATION]), job("a", "mine"))
    assert "does not tolerate" not in with_remedies(world, "mine").finding.clause


def test_a_toleration_that_would_evict_says_so():
    tainted = merge_patch(NODES[0], {"spec": {"taints": [TAINT]}})
    high = an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=1000)
    full = job("a", "full", 1, 8, tolerations=[TOLERATION])
    world = played(tainted, high, TEAM, full, job("a", "mine", priorityClassName="high"))
    assert "may then preempt" in with_remedies(world, "mine").remedy


@pytest.mark.slow
def test_a_gang_for_one_rack_is_explained_in_a_cluster_without_nodes():
    world = played(TEAM, merge_patch(job("a", "ring", 2), {"metadata": {"annotations": {"berth.dev/topology": RACK}}}))
    assert {found.state for found in in_each_view(world, "ring")} == {"waiting"}
