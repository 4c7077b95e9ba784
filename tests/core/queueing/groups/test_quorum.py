"""The members that a group needs before and after its start, and the reasons why it waits."""

from typing import Any

import pytest
from testkit.builders.groups import a_composite, a_group, a_member, succeeded
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.queued_groups import QueuedGroups
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import VOLCANO_PROFILE, BuiltInGroups, CustomGroups, VolcanoGroups
from testkit.operators.orders import of_kuberay
from testkit.operators.simulated_jobs import TASK

from berth.api.json_objects import merge_patch
from berth.core.cluster.jobs.group_kinds import COMPOSITE_POD_GROUP, POD_GROUP, SUCCEEDED_POD
from berth.core.cluster.jobs.group_specs import ELASTIC_ANNOTATION

RAY = {"ray.io/node-type": "worker"}
BOTH_FORMS = pytest.mark.parametrize("form", [BuiltInGroups(), CustomGroups()], ids=["built-in", "custom"])
STARTED = {
    BuiltInGroups: {},
    CustomGroups: {"status": {"scheduleStartTime": "2030-01-01T00:00:00Z"}},
}  # by the operator


def sentences(world: QueuedGroups) -> list[str]:
    world.tick(0.5)
    found = [each.subject.message.partition("; ")[2] for each in world.queue.reports.unsent.values()]
    world.queue.reports.unsent.clear()
    return found


@pytest.mark.parametrize(
    ("fields", "sentence"),
    [
        ({"gates": ["quota"]}, "1 of 2 members are ready, member default/p has the scheduling gate quota"),
        ({"spec": {"scheduler_name": "x"}}, '1 of 2 members are ready, member default/p has the scheduler name "x"'),
        ({"metadata": {"deletion_timestamp": "2030-01-01T00:00:00Z"}}, "1 of 2 members exist"),
    ],
)
def test_a_wait_is_reported_once(fields: dict[str, Any], sentence: str) -> None:
    world = QueuedGroups(2)
    [member] = world.gang("g", 2, 1)
    assert sentences(world.add(a_member("p", **fields))) == [sentence]
    world.update(member)
    assert sentences(world) == []


def test_the_group_of_another_scheduler_is_not_reported() -> None:
    assert sentences(QueuedGroups(1).add(a_member("p", spec={"scheduler_name": "x"}))) == []


def test_a_tree_waits_for_its_top_and_then_for_enough_groups() -> None:
    world = QueuedGroups(9)
    world.gang("a", 2, 2, parent="top")
    world.gang("b", 2, 1, parent="top")
    assert sentences(world) == ["CompositePodGroup default/top does not exist, 3 pod(s) wait for it"]
    world.put(COMPOSITE_POD_GROUP, a_composite("top", 2))
    assert sentences(world) == ["1 of 2 groups have enough members, in PodGroup b 1 of 2 members exist"]
    assert world.add(a_member("last", "b")).queue.has_work()


def test_the_removal_of_a_gate_completes_a_gang() -> None:
    world = QueuedGroups(2)
    world.gang("g", 2, 1)
    assert not world.add(a_member("p", gates=["quota"])).run(1)
    world.update(a_member("p"))
    assert world.run() == {"g-0", "p"}


@pytest.mark.parametrize(("min_count", "bound"), [(4, 4), (6, 0)])
def test_a_changed_minimum_counts_at_once(min_count: int, bound: int) -> None:
    world = QueuedGroups(9)
    world.gang("g", 5, 4)
    world.put(POD_GROUP, a_group("g", min_count))
    assert (len(world.run()), world.run(40), world.attempts["g"]) == (bound, set(), bool(bound))


def test_a_raised_minimum_delays_new_members_for_thirty_seconds() -> None:
    world = QueuedGroups(9)
    world.gang("g", 2, 2, on="n1")
    world.put(POD_GROUP, a_group("g", 5))
    assert (world.add(a_member("new")).run(29), world.run(1)) == (set(), {"new"})


@pytest.mark.parametrize(("elastic", "bound"), [("true", {"new"}), ("false", set())])
def test_one_of_two_replacements_is_placed_unless_the_annotation_forbids_it(elastic: str, bound: set[str]) -> None:
    world = QueuedGroups(3)
    for pod in world.gang("g", 3, 3, on="n1", metadata={"annotations": {ELASTIC_ANNOTATION: elastic}})[1:]:
        world.delete(pod)
    assert world.add(a_member("new", cpu="1")).run() == bound


@pytest.mark.parametrize(("done", "at_once", "later"), [(0, 0, 0), (2, 1, 0), (3, 0, 1)])
def test_after_all_members_have_ended_the_succeeded_ones_decide(done: int, at_once: int, later: int) -> None:
    world = QueuedGroups(3)
    pods = world.gang("g", 3, 3, on="n1")
    for pod in pods:
        world.delete(pod)
    for pod in pods[:done]:
        world.put(SUCCEEDED_POD, succeeded(pod))
    assert (len(world.add(a_member("new")).run()), len(world.run(31))) == (at_once, later)


def a_job_pod(form, name, job="first", **status):
    pod = form.join(a_pod(name, cpu="1"), "g")
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": job, "uid": job, "controller": True}
    return merge_patch(pod, {"metadata": {"ownerReferences": [owner]}, "status": status})


def a_running_job(form, size):
    cluster = GroupSimulation()
    cluster.put(a_node("n1", cpu="9"), form.group("g", size), *(a_job_pod(form, f"p{it}") for it in range(size)))
    cluster.run(2)
    assert len(cluster.bound()) == size
    return cluster


@BOTH_FORMS
def test_after_a_restart_a_succeeded_member_of_the_same_job_proves_the_start(form):
    cluster = a_running_job(form, 2)
    cluster.put(a_job_pod(form, "p0", phase="Succeeded"), a_job_pod(form, "p1", phase="Failed"))
    cluster.put(a_job_pod(form, "new"))
    cluster.restart()
    cluster.run()
    assert cluster.bound("new")


@BOTH_FORMS
@pytest.mark.parametrize("restarts", [False, True])
def test_a_job_goes_on_after_its_succeeded_pods_were_deleted(form, restarts):
    cluster = a_running_job(form, 3)
    done = [a_job_pod(form, name, phase="Succeeded") for name in ("p0", "p1")]
    cluster.put(*done, {**form.group("g", 3), **STARTED[type(form)]})
    cluster.delete(*done)
    cluster.put(a_job_pod(form, "p2", phase="Failed"), a_job_pod(form, "new"))
    if restarts:
        cluster.restart()
    cluster.run(29)
    assert not cluster.bound("new")
    cluster.run(2)
    assert cluster.bound("new")


@BOTH_FORMS
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(
    ("phase", "job"), [("Running", "first"), ("Succeeded", "second")], ids=["a resumed Job", "the next Job"]
)
def test_a_new_run_needs_its_minimum(form, restarts, phase, job):
    cluster = a_running_job(form, 3)
    cluster.put({**form.group("g", 3), **STARTED[type(form)]})
    if restarts:
        cluster.restart()
    old = [a_job_pod(form, f"p{number}", phase=phase) for number in range(3)]
    cluster.put(*old)
    cluster.delete(*old)
    cluster.put(a_job_pod(form, "new", job))
    cluster.run(100)
    assert not cluster.bound()


def test_a_ray_cluster_that_has_lost_its_head_gets_no_new_worker_before_a_new_head():
    form = VolcanoGroups()
    head, worker, lost, new_head, new_worker = (
        merge_patch(form.join(a_pod(name), "g"), {"metadata": {"annotations": {TASK: task}, "labels": RAY}})
        for name, task in zip("abcde", ["headgroup", "gpu", "gpu", "headgroup", "gpu"], strict=True)
    )
    cluster = GroupSimulation(**VOLCANO_PROFILE)
    cluster.put(a_node("n1"), of_kuberay(form.group("g", 3), "RayCluster", "g"), head, worker, lost)
    cluster.settle(1).delete(head, lost)
    cluster.put(new_worker)
    assert sorted(cluster.settle(40).bound()) == ["b"]
    assert "2 of 3 members exist, 1 of them bound" in cluster.notes["g"]
    cluster.put(new_head)
    assert sorted(cluster.settle(1).bound()) == ["b", "d", "e"]
