"""The DeviceClass that provides each extended resource."""

import pytest
from testkit.builders.devices import a_device_class

from berth.api.dra import DeviceClass
from berth.core.cluster.stores.device_classes import DeviceClasses
from berth.core.cluster.stores.kinds import DEVICE_CLASS
from berth.core.cluster.stores.objects import Objects

GPU = "example.com/gpu"
OLD = "2026-01-01T00:00:00Z"
NEW = "2026-02-01T00:00:00Z"


def of(name: str) -> str:
    return f"deviceclass.resource.kubernetes.io/{name}"


def test_a_class_provides_its_resource_and_its_own_name_while_it_exists() -> None:
    objects = Objects()
    classes = DeviceClasses(objects)
    objects.put(DEVICE_CLASS, a_device_class("gpu", resource=GPU))
    assert [classes.class_for(name) for name in (GPU, of("gpu"), "gpu", "cpu")] == ["gpu", "gpu", None, None]
    objects.remove(DEVICE_CLASS, "gpu")
    assert [classes.class_for(name) for name in (GPU, of("gpu"))] == [None, None]


def test_a_class_that_names_another_resource_leaves_the_former() -> None:
    objects = Objects()
    classes = DeviceClasses(objects)
    objects.put(DEVICE_CLASS, a_device_class("gpu", resource=GPU))
    objects.put(DEVICE_CLASS, a_device_class("gpu", resource="example.com/card"))
    assert [classes.class_for(name) for name in (GPU, "example.com/card", of("gpu"))] == [None, "gpu", "gpu"]
    objects.put(DEVICE_CLASS, a_device_class("gpu"))
    assert [classes.class_for(name) for name in ("example.com/card", of("gpu"))] == [None, "gpu"]


@pytest.mark.parametrize(
    ("first", "second", "wins"),
    [
        (a_device_class("a", resource=GPU, created=OLD), a_device_class("b", resource=GPU, created=NEW), "b"),
        (a_device_class("a", resource=GPU, created=NEW), a_device_class("b", resource=GPU, created=OLD), "a"),
        (a_device_class("a", resource=GPU, created=OLD), a_device_class("b", resource=GPU, created=OLD), "a"),
        (a_device_class("b", resource=GPU, created=OLD), a_device_class("a", resource=GPU, created=OLD), "a"),
    ],
    ids=["the newer comes second", "the newer comes first", "by name, the first", "by name, the second"],
)
def test_of_two_classes_for_one_resource_the_newer_provides_it(
    first: DeviceClass, second: DeviceClass, wins: str
) -> None:
    objects = Objects()
    classes = DeviceClasses(objects)
    for each in (first, second):
        objects.put(DEVICE_CLASS, each)
    assert classes.class_for(GPU) == wins


def test_a_class_that_loses_its_resource_loses_its_implicit_name_too() -> None:
    objects = Objects()
    classes = DeviceClasses(objects)
    objects.put(DEVICE_CLASS, a_device_class("a", resource=GPU, created=NEW))
    objects.put(DEVICE_CLASS, a_device_class("b", resource=GPU, created=OLD))
    assert (classes.class_for(of("a")), classes.class_for(of("b"))) == ("a", None)


def test_a_deleted_class_removes_its_resource_even_if_another_class_won() -> None:
    objects = Objects()
    classes = DeviceClasses(objects)
    objects.put(DEVICE_CLASS, a_device_class("a", resource=GPU, created=OLD))
    objects.put(DEVICE_CLASS, a_device_class("b", resource=GPU, created=NEW))
    objects.remove(DEVICE_CLASS, "a")
    assert (classes.class_for(GPU), classes.class_for(of("b"))) == (None, "b")
