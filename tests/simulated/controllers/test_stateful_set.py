"""StatefulSets: order, revisions and claims."""

from typing import Any

import pytest
from testkit.drivers.workload_controllers import IMAGE, ControlledObjects, image, workload

REVISION = "controller-revision-hash"
CLAIM = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {}}}


def made(**spec: Any) -> ControlledObjects:
    """A world with a new StatefulSet."""
    world = ControlledObjects(stops_slowly=True)
    rolling = {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}
    world.create("StatefulSet", workload("db", **{"serviceName": "db", "updateStrategy": rolling, **spec}))
    world.settle()
    return world


def images(world: ControlledObjects) -> dict[str, str]:
    return {name: world.get("Pod", name)["spec"]["containers"][0]["image"] for name in world.names("Pod")}


def test_pods_come_one_after_the_other() -> None:
    world = made()
    for count in (1, 2, 3, 3):
        assert world.names("Pod") == [f"db-{number}" for number in range(count)]
        world.run()
    status = world.get("StatefulSet", "db")["status"]
    assert (status["readyReplicas"], status["currentRevision"]) == (3, status["updateRevision"])


def test_parallel_management_creates_and_deletes_pods_together() -> None:
    world = made(podManagementPolicy="Parallel")
    assert world.names("Pod") == ["db-0", "db-1", "db-2"]
    world.change("StatefulSet", "db", "spec.replicas", 0)
    world.settle()
    assert all("deletionTimestamp" in pod["metadata"] for pod in world.all("Pod"))


def test_a_scale_down_deletes_one_pod_at_a_time_the_last_first() -> None:
    world = made()
    world.finish_rollout()
    world.change("StatefulSet", "db", "spec.replicas", 1)
    world.settle()
    assert [pod["metadata"]["name"] for pod in world.all("Pod") if "deletionTimestamp" in pod["metadata"]] == ["db-2"]
    world.stop()
    world.stop()
    assert world.names("Pod") == ["db-0"]


def test_a_pod_has_its_name_its_number_and_its_claim() -> None:
    pod = made(volumeClaimTemplates=[CLAIM]).get("Pod", "db-0")
    assert (pod["spec"]["hostname"], pod["spec"]["subdomain"]) == ("db-0", "db")
    assert pod["spec"]["volumes"] == [{"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}}]
    assert pod["metadata"]["labels"]["apps.kubernetes.io/pod-index"] == "0"
    assert pod["metadata"]["labels"]["statefulset.kubernetes.io/pod-name"] == "db-0"


@pytest.mark.parametrize(("policy", "left"), [("Retain", ["data-db-0", "data-db-1"]), ("Delete", ["data-db-0"])])
def test_claims_are_deleted_only_if_the_retention_policy_says_so(policy: str, left: list[str]) -> None:
    kept = {"whenScaled": policy, "whenDeleted": "Retain"}
    world = made(replicas=2, volumeClaimTemplates=[CLAIM], persistentVolumeClaimRetentionPolicy=kept)
    world.finish_rollout()
    world.change("StatefulSet", "db", "spec.replicas", 1)
    world.finish_rollout()
    assert world.names("PersistentVolumeClaim") == left


def test_an_update_goes_from_the_last_pod_to_the_partition() -> None:
    world = made(updateStrategy={"type": "RollingUpdate", "rollingUpdate": {"partition": 1}})
    world.finish_rollout()
    world.change("StatefulSet", "db", IMAGE, image("two"))
    world.settle()
    world.stop()
    assert images(world) == {"db-0": "one", "db-1": "one", "db-2": "two"}
    world.finish_rollout()
    assert images(world) == {"db-0": "one", "db-1": "two", "db-2": "two"}
    world.delete("Pod", "db-0")
    world.finish_rollout()
    assert images(world)["db-0"] == "one", "a pod below the partition comes back as it was"
    world.change("StatefulSet", "db", "spec.updateStrategy.rollingUpdate.partition", 0)
    world.finish_rollout()
    assert set(images(world).values()) == {"two"}
    status = world.get("StatefulSet", "db")["status"]
    assert status["currentRevision"] == status["updateRevision"]


def test_on_delete_only_deleted_pods_are_renewed() -> None:
    world = made(updateStrategy={"type": "OnDelete"})
    world.finish_rollout()
    world.change("StatefulSet", "db", IMAGE, image("two"))
    world.finish_rollout()
    world.delete("Pod", "db-1")
    world.finish_rollout()
    assert images(world) == {"db-0": "one", "db-1": "two", "db-2": "one"}


def test_versions_are_remembered_numbered_and_forgotten() -> None:
    world = made(revisionHistoryLimit=1)
    world.finish_rollout()
    for name in ("two", "three", "two"):
        world.change("StatefulSet", "db", IMAGE, image(name))
        world.finish_rollout()
    kept = {
        each["data"]["spec"]["template"]["spec"]["containers"][0]["image"]: each["revision"]
        for each in world.all("ControllerRevision")
    }
    assert kept == {"three": 3, "two": 4}


def test_a_pod_that_ended_is_made_again() -> None:
    world = made(replicas=1)
    world.run()
    uid = world.get("Pod", "db-0")["metadata"]["uid"]
    world.run("db-0", phase="Failed")
    world.stop()
    assert world.get("Pod", "db-0")["metadata"]["uid"] != uid
