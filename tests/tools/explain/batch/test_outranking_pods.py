"""A job learns that priority protects the pods in its way, and only if that is the cause of its wait."""

import pytest
from testkit.drivers.reclaiming_teams import Teams
from testkit.gpu_teams import job, played, queue
from testkit.live.quotas import GPU, a_gpu_node, a_team_pod

from berth.api.json_objects import merge_patch
from berth.tools.explain.batch import outranking_pods
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import SEES_ALL, Viewer

CAUSE = "guarantee covers them and they have a higher priority than that queue's borrowing pods"
UNPREEMPTABLE = {"metadata": {"annotations": {"volcano.sh/preemptable": "false"}}}

pod_or_gang = pytest.mark.parametrize("size", [1, 2], ids=["pod", "gang"])


def full_cluster(size=1, priority=100, patch=None, guarantee=8):
    """The team `vision` fills *size* nodes within its guarantee, and borrows half of twice as many other nodes."""
    cluster = Teams(*[8] * 3 * size, a=guarantee * size, vision=8 * size, c=8 * size)
    for number in range(size):
        service = a_team_pod("vision", f"service-{number}", 8, priority=priority, nodeName=f"n{number}")
        cluster.arrive(merge_patch(service, patch or {}))
    for number in range(size, 3 * size):
        cluster.arrive(*(a_team_pod(team, f"{team}-{number}", 4, nodeName=f"n{number}") for team in ("vision", "c")))
    return cluster


def submit(cluster, size=1, **spec):
    if size == 1:
        return cluster.arrive(a_team_pod("a", "job-0", 8, **spec))
    group, *members = cluster.gang("a", "job", size, size, 8)
    return cluster.arrive(group, *(merge_patch(member, {"spec": spec}) for member in members))


def why(cluster, viewer=SEES_ALL):
    dry_runs = cluster.scheduler.dry_runs()
    found = explain(dry_runs, dry_runs.find("a/job-0"), viewer=viewer)
    assert (found.state, cluster.evicted) == ("waiting", [])
    return found


@pod_or_gang
def test_the_cause_is_named_and_only_administrators_learn_the_queue(size):
    cluster = submit(full_cluster(size), size)
    assert why(cluster).finding.clause.endswith(f"{CAUSE} (Queue vision)")
    of_tenant = why(cluster, Viewer("a".__eq__, sees_nodes=False))
    assert of_tenant.finding.clause.endswith(CAUSE)
    assert "vision" not in repr(of_tenant)
    assert "higher priority" not in of_tenant.message


@pod_or_gang
def test_the_same_pods_are_reclaimed_at_equal_priority(size):
    assert sorted(submit(full_cluster(size, priority=0), size).evicted) == [f"service-{each}" for each in range(size)]


@pod_or_gang
def test_outranking_pods_on_unusable_nodes_are_not_blamed(size):
    cluster = full_cluster(size)
    taint = {"spec": {"taints": [{"key": "services", "effect": "NoSchedule"}]}}
    cluster.put(merge_patch(cluster.listed("nodes")["n0"], taint))
    assert CAUSE not in why(submit(cluster, size)).summary


@pytest.mark.parametrize(
    ("cluster", "spec"),
    [
        pytest.param({"patch": UNPREEMPTABLE}, {}, id="an annotation protects the pod"),
        pytest.param({"guarantee": 4}, {}, id="the job exceeds its guarantee"),
        pytest.param({}, {"preemptionPolicy": "Never"}, id="the job may not preempt"),
    ],
)
def test_priority_is_not_blamed_for_another_cause(cluster, spec):
    assert CAUSE not in why(submit(full_cluster(**cluster), **spec)).summary


def test_a_queue_that_borrows_only_another_resource_is_not_blamed():
    cluster = Teams(8, a=8, vision={GPU: 8, "cpu": 1})
    cluster.arrive(a_team_pod("vision", "service", 8, priority=100), a_team_pod("vision", "batch", {"cpu": 4}))
    assert CAUSE not in why(submit(cluster)).summary


@pytest.mark.parametrize("full_node", ["n1", "n2"])
def test_priority_is_not_blamed_if_only_a_minimum_run_time_protects_a_whole_node(full_node):
    young = queue("vision", deserved=8, annotations={"berth.dev/min-run-time": "1h"})
    services = job("vision", "service", 1, 8, priority=100, nodeSelector={"kubernetes.io/hostname": full_node})
    nodes = a_gpu_node("n1"), a_gpu_node("n2")
    world = played(
        *nodes, queue("a", deserved=8), young, services, job("vision", "batch", 1, 8), job("a", "mine", 1, 8)
    )
    summary = explain(world.scheduler.dry_runs(), world.waiting()[0]).summary
    assert "minimum run time" in summary
    assert CAUSE not in summary


def test_the_check_is_skipped_if_it_would_pause_scheduling_for_long(monkeypatch):
    monkeypatch.setattr(outranking_pods, "_MOST_HIDDEN", 2)
    assert CAUSE not in why(submit(full_cluster())).summary


def test_the_dry_runs_leave_all_pods_on_their_nodes():
    cluster = submit(full_cluster())
    why(cluster)
    assert cluster.arrive(a_team_pod("c", "late")).bound("late") == {}
