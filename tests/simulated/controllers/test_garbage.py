"""Garbage collection: objects whose owners are deleted."""

from datetime import UTC, datetime, timedelta

import pytest
from testkit.drivers.workload_controllers import ControlledObjects, workload

from berth.simulated.controllers.controllers import Controllers


@pytest.fixture
def world() -> ControlledObjects:
    world = ControlledObjects(stops_slowly=True)
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    world.create("Deployment", workload("web", strategy=strategy, progressDeadlineSeconds=600))
    world.finish_rollout()
    return world


def test_dependents_are_deleted_after_their_owner(world: ControlledObjects) -> None:
    world.delete("Deployment", "web")
    world.settle()
    assert world.names("ReplicaSet") == []
    assert all("deletionTimestamp" in pod["metadata"] for pod in world.all("Pod"))
    world.stop()
    assert world.objects == {}


def test_foreground_deletion_deletes_the_owner_last(world: ControlledObjects) -> None:
    world.delete("Deployment", "web", "foregroundDeletion")
    world.settle()
    assert world.names("Deployment") == ["web"]
    assert len(world.names("ReplicaSet")) == 1
    world.stop()
    assert world.objects == {}


def test_orphans_stay_and_are_adopted_again(world: ControlledObjects) -> None:
    pods = world.names("Pod")
    world.delete("Deployment", "web", "orphan")
    world.settle()
    assert world.names("Deployment") == []
    (replica_set,) = world.all("ReplicaSet")
    assert replica_set["metadata"]["ownerReferences"] == []
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    world.create("Deployment", workload("web", strategy=strategy, progressDeadlineSeconds=600))
    world.finish_rollout()
    assert world.names("Pod") == pods


def test_an_object_with_two_owners_is_deleted_after_the_last(world: ControlledObjects) -> None:
    owners = [
        {
            "kind": "ConfigMap",
            "name": name,
            "uid": world.create("ConfigMap", {"metadata": {"name": name}})["metadata"]["uid"],
        }
        for name in ("a", "b")
    ]
    world.create("Secret", {"metadata": {"name": "s", "ownerReferences": owners}})
    world.delete("ConfigMap", "a")
    world.settle()
    assert world.get("Secret", "s")["metadata"]["ownerReferences"] == owners[1:]
    world.delete("ConfigMap", "b")
    world.settle()
    assert world.names("Secret") == []


def test_an_object_with_an_unknown_owner_is_deleted(world: ControlledObjects) -> None:
    owner = {"kind": "ReplicaSet", "name": "gone", "uid": "unknown", "controller": True}
    world.create("Pod", {"metadata": {"name": "p", "ownerReferences": [owner]}, "spec": {"containers": []}})
    world.settle()
    assert "deletionTimestamp" in world.get("Pod", "p")["metadata"]


def test_a_refused_write_is_retried_once() -> None:
    controllers = Controllers()
    now = datetime(2026, 1, 1, tzinfo=UTC)
    owner = {"kind": "ReplicaSet", "name": "gone", "uid": "unknown"}
    controllers.observe("Pod", {"metadata": {"name": "p", "namespace": "n", "uid": "u", "ownerReferences": [owner]}})
    refused = controllers.next(now)
    assert refused is not None
    later = now + timedelta(seconds=5)
    controllers.requeue(refused, later)
    assert (controllers.next(now), controllers.next_at) == (None, later)
    again = controllers.next(later)
    assert again is not None
    assert [step.verb for step in again.steps] == ["delete"]
    assert (controllers.next(later), controllers.next_at) == (None, None)
