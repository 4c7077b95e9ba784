import pytest
from testkit.worlds import a_workload, ended, events, six_nodes, waiting

from berth.api.json_objects import JsonObject, replaced
from berth.simulated.worlds.simulated_cluster import Timing
from berth.testing import a_node


def exported(*manifests: JsonObject, kinds: str) -> list[JsonObject]:
    """Some kinds of a cluster whose controllers have other hashes than ours."""
    objects = [each for each in ended(a_node(), *manifests).snapshot().objects if each["kind"] in kinds.split()]
    label = ("metadata", "labels", "controller-revision-hash")
    return [replaced(each, label, "other") if each["kind"] == "Pod" else each for each in objects]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("owners", ["", "ReplicaSet", "Deployment", "Deployment ReplicaSet StatefulSet DaemonSet Job"])
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet", "Job"])
def test_a_deleted_pod_is_replaced_once_whichever_owners_the_source_has(kind: str, owners: str) -> None:
    world = ended(*exported(a_workload(kind, "app"), kinds=f"Node Pod {owners}"))
    assert world.history == []
    (old,) = world.all("Pod")
    world.delete(old)
    assert len(world.all("Pod")) == (2 if kind in ("Deployment", "Job") else 1)
    world.run()
    (new,) = world.all("Pod")
    assert new["spec"] == old["spec"]
    assert (new["metadata"]["name"] == old["metadata"]["name"]) == (kind == "StatefulSet")
    assert events(world) == {"created": 1, "bound": 1, "gone": 1}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("kind", "owners"),
    [("Deployment", "Deployment ReplicaSet"), ("Deployment", "ReplicaSet"), ("StatefulSet", "StatefulSet")],
)
@pytest.mark.parametrize(("cpu", "replicas", "created", "gone"), [("1", 3, 0, 0), ("1", 4, 1, 0), ("2", 3, 3, 3)])
def test_a_manifest_over_a_running_workload_changes_only_what_differs(
    kind: str, owners: str, cpu: str, replicas: int, created: int, gone: int
) -> None:
    running = exported(a_workload(kind, "app", replicas=3), kinds=f"Node Pod {owners}")
    world = ended(*running, a_workload(kind, "app", cpu=cpu, replicas=replicas))
    assert (events(world)["bound"], events(world)["gone"], world.notes) == (created, gone, [])


def test_a_node_that_a_daemon_set_selects_only_now_gets_its_pod() -> None:
    world = ended(*exported(a_workload("DaemonSet", "d", pod={"nodeSelector": {"a": "b"}}), kinds="Node DaemonSet"))
    for labels in ({"a": "b"}, {"a": "b", "c": "d"}):
        world.put(replaced(world.all("Node")[0], ("metadata", "labels"), labels))
        world.run()
        assert events(world) == {"created": 1, "bound": 1}


def test_the_pods_of_a_lost_node_come_again_elsewhere_except_for_its_daemons() -> None:
    world = six_nodes()
    world.remove(world.all("Node")[0])
    world.run()
    assert (events(world)["gone"], events(world)["bound"], waiting(world)) == (4, 3, ["indexer"])


def test_the_pods_of_a_job_run_in_sequence() -> None:
    world = ended(a_node(cpu="1"), a_workload("Job", "j", parallelism=2, completions=3), timing=Timing(job_takes_s=60))
    assert [each.at_s - world.history[0].at_s for each in world.history if each.what == "finished"] == [60, 120, 180]


def test_pods_that_admission_rejects_get_one_note() -> None:
    world = ended(a_workload("ReplicaSet", "app", replicas=3, pod={"priorityClassName": "high"}))
    assert world.notes == ["ReplicaSet default/app cannot create a Pod: no PriorityClass with name high was found."]


@pytest.mark.parametrize(
    "workload", [a_workload("Job", "j", manualSelector=True), a_workload("Deployment", "d", replicas=10**9)]
)
def test_a_workload_that_would_create_pods_without_end_is_not_simulated(workload: JsonObject) -> None:
    assert "is not simulated" in ended(workload).notes[0]
