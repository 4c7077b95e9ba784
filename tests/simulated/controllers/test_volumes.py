"""Binding PersistentVolumeClaims to PersistentVolumes."""

from typing import Any

import pytest
from testkit.drivers.workload_controllers import ControlledObjects

from berth.api.json_objects import JsonObject, replaced

ONCE = ["ReadWriteOnce"]


def claim(**spec: Any) -> JsonObject:
    wanted = {"requests": {"storage": "2Gi"}}
    return {
        "metadata": {"name": "c"},
        "spec": {"accessModes": ONCE, "volumeMode": "Filesystem", "resources": wanted, **spec},
    }


def volume(name: str, size: str, **spec: Any) -> JsonObject:
    kept = {"capacity": {"storage": size}, "accessModes": ONCE, "volumeMode": "Filesystem", **spec}
    return {"metadata": {"name": name}, "spec": kept}


def storage_class(mode: str = "Immediate", provisioner: str = "example.com/disks") -> JsonObject:
    return {
        "metadata": {"name": "fast"},
        "provisioner": provisioner,
        "volumeBindingMode": mode,
        "reclaimPolicy": "Delete",
    }


VOLUMES = (
    volume("small", "1Gi"),
    volume("fits", "3Gi"),
    volume("large", "9Gi"),
    volume("taken", "2Gi", claimRef={"namespace": "default", "name": "another"}),
    volume("of-a-class", "2Gi", storageClassName="fast"),
)
BOUND: dict[str, tuple[JsonObject, str]] = {
    "the smallest that is large enough": ({}, "fits"),
    "the one that it names": ({"volumeName": "large"}, "large"),
    "one of its class": ({"storageClassName": "fast"}, "of-a-class"),
}


@pytest.mark.parametrize("name", BOUND)
def test_a_claim_gets(name: str) -> None:
    spec, expected = BOUND[name]
    world = ControlledObjects()
    for each in VOLUMES:
        world.create("PersistentVolume", each)
    made = world.create("PersistentVolumeClaim", claim(**spec))
    world.settle()
    bound = world.get("PersistentVolumeClaim", "c")
    taken = world.get("PersistentVolume", expected)
    assert (bound["spec"]["volumeName"], bound["status"]["phase"]) == (expected, "Bound")
    assert bound["status"]["capacity"] == taken["spec"]["capacity"]
    assert bound["metadata"]["annotations"]["pv.kubernetes.io/bind-completed"] == "yes"
    assert taken["spec"]["claimRef"]["uid"] == made["metadata"]["uid"]
    phases = {each["metadata"]["name"]: each["status"]["phase"] for each in world.all("PersistentVolume")}
    assert phases == {each["metadata"]["name"]: "Available" for each in VOLUMES} | {expected: "Bound"}


UNBOUND: dict[str, tuple[JsonObject, ...]] = {
    "no volume is there": (),
    "its volume is taken": (volume("v", "5Gi", claimRef={"namespace": "default", "name": "another"}),),
    "the class has no provisioner": (storage_class(provisioner="kubernetes.io/no-provisioner"),),
    "the class waits for a pod": (storage_class("WaitForFirstConsumer"),),
}


@pytest.mark.parametrize("name", UNBOUND)
def test_a_claim_waits_if(name: str) -> None:
    world = ControlledObjects()
    for each in UNBOUND[name]:
        world.create("StorageClass" if "provisioner" in each else "PersistentVolume", each)
    named = {"volumeName": "v"} if name == "its volume is taken" else {"storageClassName": "fast"}
    world.create("PersistentVolumeClaim", claim(**named))
    world.settle()
    assert "status" not in world.get("PersistentVolumeClaim", "c")


def test_a_late_volume_is_made_in_the_zone_of_the_chosen_node() -> None:
    world = ControlledObjects()
    world.create("Node", {"metadata": {"name": "n", "labels": {"topology.kubernetes.io/zone": "west"}}, "spec": {}})
    world.create("StorageClass", storage_class("WaitForFirstConsumer"))
    world.create("PersistentVolumeClaim", claim(storageClassName="fast"))
    world.settle()
    world.change("PersistentVolumeClaim", "c", "metadata.annotations", {"volume.kubernetes.io/selected-node": "n"})
    world.settle()
    (made,) = world.all("PersistentVolume")
    (term,) = made["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"]
    assert term["matchExpressions"][0]["values"] == ["west"]
    assert world.get("PersistentVolumeClaim", "c")["status"]["phase"] == "Bound"


@pytest.mark.parametrize(("policy", "left"), [("Delete", []), ("Retain", ["Released"])])
def test_a_volume_outlives_its_claim_only_if_it_is_retained(policy: str, left: list[str]) -> None:
    world = ControlledObjects()
    world.create("PersistentVolume", volume("v", "5Gi", persistentVolumeReclaimPolicy=policy))
    world.create("PersistentVolumeClaim", claim())
    world.settle()
    world.delete("PersistentVolumeClaim", "c")
    world.settle()
    assert [each["status"]["phase"] for each in world.all("PersistentVolume")] == left


def with_old_class(obj: JsonObject, name: str) -> JsonObject:
    return replaced(obj, ("metadata", "annotations"), {"volume.beta.kubernetes.io/storage-class": name})


OLD_CLASSES: dict[str, tuple[JsonObject, JsonObject, str]] = {
    "on the claim": (with_old_class(claim(), "fast"), volume("v", "2Gi", storageClassName="fast"), "v"),
    "on the volume": (claim(storageClassName="fast"), with_old_class(volume("v", "2Gi"), "fast"), "v"),
    "and a volume of no class": (with_old_class(claim(), "fast"), volume("v", "2Gi"), "pvc"),
    "against the field": (with_old_class(claim(storageClassName="slow"), "fast"), volume("v", "1Gi"), "pvc"),
    "and is empty": (with_old_class(claim(storageClassName="fast"), ""), volume("v", "2Gi"), "v"),
}


@pytest.mark.parametrize("name", OLD_CLASSES)
def test_the_old_annotation_names_the_class(name: str) -> None:
    wanted, existing, expected = OLD_CLASSES[name]
    world = ControlledObjects()
    world.create("StorageClass", storage_class())
    world.create("PersistentVolume", existing)
    world.create("PersistentVolumeClaim", wanted)
    world.settle()
    assert world.get("PersistentVolumeClaim", "c")["spec"]["volumeName"].partition("-")[0] == expected
