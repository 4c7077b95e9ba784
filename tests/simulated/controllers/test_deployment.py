"""Deployments and their ReplicaSets."""

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from testkit.drivers.workload_controllers import IMAGE, ControlledObjects, image, workload
from testkit.effort import cases

from berth.api.json_objects import JsonObject


def deployment(surge: int | str = "25%", missing: int | str = "25%", **spec: object) -> JsonObject:
    rolling = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": surge, "maxUnavailable": missing}}
    return workload("web", **{"strategy": rolling, "progressDeadlineSeconds": 600, **spec})


@pytest.fixture
def world() -> ControlledObjects:
    """A Deployment with three running pods."""
    world = ControlledObjects()
    world.create("Deployment", deployment())
    world.finish_rollout()
    return world


def replicas(world: ControlledObjects) -> dict[str, int]:
    """The replicas of each ReplicaSet, by its revision."""
    revision = "deployment.kubernetes.io/revision"
    return {each["metadata"]["annotations"][revision]: each["spec"]["replicas"] for each in world.all("ReplicaSet")}


def progress(world: ControlledObjects) -> str:
    conditions = world.get("Deployment", "web")["status"]["conditions"]
    return str(next(each["reason"] for each in conditions if each["type"] == "Progressing"))


def images(world: ControlledObjects) -> list[str]:
    return [pod["spec"]["containers"][0]["image"] for pod in world.all("Pod")]


def test_a_deployment_gets_a_set_and_the_set_its_pods(world: ControlledObjects) -> None:
    (replica_set,) = world.all("ReplicaSet")
    pods = world.all("Pod")
    number = replica_set["metadata"]["labels"]["pod-template-hash"]
    assert replica_set["metadata"]["name"] == f"web-{number}"
    assert replica_set["spec"]["selector"]["matchLabels"] == {"app": "web", "pod-template-hash": number}
    assert len(pods) == 3
    for pod in pods:
        assert pod["metadata"]["name"].startswith(f"web-{number}-")
        assert pod["metadata"]["labels"] == {"app": "web", "pod-template-hash": number}
        (owner,) = pod["metadata"]["ownerReferences"]
        assert (owner["kind"], owner["uid"], owner["controller"]) == (
            "ReplicaSet",
            replica_set["metadata"]["uid"],
            True,
        )
    status = world.get("Deployment", "web")["status"]
    assert status | {"conditions": ()} == {
        "observedGeneration": 1,
        "replicas": 3,
        "updatedReplicas": 3,
        "readyReplicas": 3,
        "availableReplicas": 3,
        "terminatingReplicas": 0,
        "conditions": (),
    }
    assert progress(world) == "NewReplicaSetAvailable"
    assert f"Scaled up replica set web-{number} from 0 to 3" in world.events


CHANGES: dict[str, tuple[Callable[[ControlledObjects], None], dict[str, int]]] = {
    "more replicas": (lambda world: world.change("Deployment", "web", "spec.replicas", 5), {"1": 5}),
    "fewer replicas": (lambda world: world.change("Deployment", "web", "spec.replicas", 1), {"1": 1}),
    "a deleted pod": (lambda world: world.delete("Pod", world.names("Pod")[0]), {"1": 3}),
    "another image": (lambda world: world.change("Deployment", "web", IMAGE, image("two")), {"1": 0, "2": 3}),
    "a deleted set": (lambda world: world.delete("ReplicaSet", world.names("ReplicaSet")[0]), {"1": 3}),
}


@pytest.mark.parametrize("name", CHANGES)
def test_it_follows(world: ControlledObjects, name: str) -> None:
    change, expected = CHANGES[name]
    change(world)
    world.finish_rollout()
    assert replicas(world) == expected
    assert len(world.all("Pod")) == sum(expected.values())


def test_after_a_rollback_the_old_revision_is_the_latest(world: ControlledObjects) -> None:
    for name in ("two", "one"):
        world.change("Deployment", "web", IMAGE, image(name))
        world.finish_rollout()
    assert replicas(world) == {"2": 0, "3": 3}
    assert images(world) == ["one"] * 3


@pytest.mark.slow
@settings(max_examples=cases(60), deadline=None)
@given(
    wanted=st.integers(0, 12),
    surge=st.one_of(st.integers(0, 5), st.sampled_from(["25%", "100%"])),
    missing=st.one_of(st.integers(0, 5), st.sampled_from(["25%", "50%"])),
    data=st.data(),
)
def test_a_rollout_keeps_its_bounds_and_ends(wanted: int, surge: Any, missing: Any, data: st.DataObject) -> None:
    world = ControlledObjects()
    world.create("Deployment", deployment(surge, missing, replicas=wanted))
    world.finish_rollout()
    world.change("Deployment", "web", IMAGE, image("two"))
    world.settle()
    most = wanted + (-(-wanted * int(surge[:-1]) // 100) if isinstance(surge, str) else surge)
    least = wanted - (wanted * int(missing[:-1]) // 100 if isinstance(missing, str) else missing)
    least -= most == least  # neither surge nor absence allowed: the reference allows one to be missing
    while waiting := [pod["metadata"]["name"] for pod in world.all("Pod") if "status" not in pod]:
        world.run(*data.draw(st.lists(st.sampled_from(waiting), min_size=1, unique=True)))
        assert len(world.all("Pod")) <= most
        assert sum("status" in pod for pod in world.all("Pod")) >= least
    assert images(world) == ["two"] * wanted


def test_recreate_deletes_all_old_pods_before_it_creates_new_ones() -> None:
    world = ControlledObjects(stops_slowly=True)
    world.create("Deployment", deployment(strategy={"type": "Recreate"}))
    world.finish_rollout()
    world.change("Deployment", "web", IMAGE, image("two"))
    world.settle()
    assert images(world) == ["one"] * 3
    world.stop()
    assert images(world) == ["two"] * 3


def test_a_paused_deployment_scales_and_does_not_roll(world: ControlledObjects) -> None:
    world.change("Deployment", "web", "spec.paused", True)
    world.change("Deployment", "web", IMAGE, image("two"))
    world.change("Deployment", "web", "spec.replicas", 4)
    world.finish_rollout()
    assert images(world) == ["one"] * 4
    assert progress(world) == "DeploymentPaused"
    world.change("Deployment", "web", "spec.paused", False)
    world.finish_rollout()
    assert images(world) == ["two"] * 4
    assert progress(world) == "NewReplicaSetAvailable"


def test_old_versions_are_forgotten_beyond_the_limit(world: ControlledObjects) -> None:
    world.change("Deployment", "web", "spec.revisionHistoryLimit", 2)
    for number in range(5):
        world.change("Deployment", "web", IMAGE, image(f"image-{number}"))
        world.finish_rollout()
    assert replicas(world) == {"4": 0, "5": 0, "6": 3}


def test_a_stalled_rollout_exceeds_its_deadline(world: ControlledObjects) -> None:
    world.change("Deployment", "web", IMAGE, image("two"))
    world.settle()
    world.pass_time(599)
    assert progress(world) == "ReplicaSetUpdated"
    world.pass_time(2)
    assert progress(world) == "ProgressDeadlineExceeded"


def test_pods_count_after_min_ready_seconds() -> None:
    world = ControlledObjects()
    world.create("Deployment", deployment(minReadySeconds=10))
    world.settle()
    world.run()
    assert "availableReplicas" not in world.get("Deployment", "web")["status"]
    world.pass_time(10)
    assert world.get("Deployment", "web")["status"]["availableReplicas"] == 3


def test_a_set_adopts_pods_that_it_selects_and_releases_others(world: ControlledObjects) -> None:
    label = world.all("ReplicaSet")[0]["metadata"]["labels"]
    world.create("Pod", {"metadata": {"name": "stray", "labels": label}, "spec": {"containers": []}})
    taken = next(name for name in world.names("Pod") if name != "stray")
    world.change("Pod", taken, "metadata.labels", {"app": "debug"})
    world.settle()
    assert len(world.all("Pod")) == 4
    assert world.get("Pod", taken)["metadata"]["ownerReferences"] == []
    assert world.get("Pod", "stray")["metadata"]["ownerReferences"][0]["kind"] == "ReplicaSet"


def test_a_scale_down_deletes_pods_in_the_order_of_kube_controller_manager() -> None:
    world = ControlledObjects()
    world.create("ReplicaSet", workload("web", replicas=5))
    world.settle()
    _waiting, cheap, *others = world.names("Pod")
    world.run(cheap, *others)
    world.change("Pod", cheap, "metadata.annotations", {"controller.kubernetes.io/pod-deletion-cost": "-1"})
    world.change("ReplicaSet", "web", "spec.replicas", 3)
    world.settle()
    assert world.names("Pod") == others
