"""A `Watch` that is limited to a namespace or a name."""

import pytest

from berth.core.extending.views import UsageError
from berth.testing import a_node, a_pod, a_world, an_object
from berth.v1 import Event, Plugin, Watch


def a_map(key, **data):
    namespace, name = key.split("/")
    return an_object("v1", "ConfigMap", name, namespace=namespace, data=data)


class Maps(Plugin):
    every = Watch("v1", "configmaps")
    of_shop = Watch("v1", "configmaps", namespace="shop")
    plans = Watch("v1", "configmaps", name="plan")
    one = Watch("v1", "configmaps", namespace="shop", name="plan")

    def __init__(self):
        self.heard = []

    def pre_filter(self, _pod):
        return None if self.one.get("plan") else "no plan"

    def events_to_register(self):
        return [Event(self.one, "Add", lambda _pod, _old, new: self.heard.append(new.metadata.name) or True)]


def test_each_watch_has_only_its_objects():
    world = a_world(*map(a_map, ("shop/plan", "shop/other", "bank/plan", "bank/other")), plugins=[Maps])
    maps = world.plugin(Maps)

    def keys(watch):
        return {f"{each.metadata.namespace}/{each.metadata.name}" for each in watch}

    assert len(keys(maps.every)) == 4
    assert keys(maps.of_shop) == {"shop/plan", "shop/other"}
    assert keys(maps.plans) == {"shop/plan", "bank/plan"}
    assert keys(maps.one) == {"shop/plan"}
    world.delete(a_map("shop/plan"))
    assert maps.one.get("plan") is None


def test_a_hint_gets_no_object_of_a_wider_watch():
    world = a_world(a_node("n1"), a_pod(), plugins=[Maps])
    world.update(a_map("shop/other"), a_map("bank/plan"))
    assert world.plugin(Maps).heard == []
    world.update(a_map("shop/plan"))
    assert world.outcome(a_pod()).node == "n1"


@pytest.mark.parametrize("limit", [{"namespace": "a/b"}, {"namespace": "*"}, {"name": "shop/plan"}, {"name": "a,b"}])
def test_a_limit_that_is_no_name_is_refused(limit):
    with pytest.raises(UsageError, match=f"cannot watch the {next(iter(limit))} '"):
        Watch("v1", "configmaps", **limit)


@pytest.mark.parametrize("looks", ["node", "pods"])
def test_an_object_by_node_concerns_only_its_node(looks):
    asked = []

    class Doors(Plugin):
        looks_at = looks
        doors = Watch("example.com/v1", "doors", by_node=True)

        def filter(self, _pod, node):
            asked.append(node.metadata.name)
            door = self.doors.get(node.metadata.name)
            return None if door and door.spec["open"] else "closed"

    def a_door(name, *, is_open):
        return an_object("example.com/v1", "Door", name, spec={"open": is_open})

    world = a_world(a_node("n1"), a_node("n2"), a_pod(), plugins=[Doors])
    asked.clear()
    world.update(a_door("n2", is_open=False), a_door("no-node", is_open=True))
    world.advance(11)
    assert asked == ["n2"]  # by the hint: the pod sleeps on
    world.update(a_door("n2", is_open=True))
    assert (world.outcome(a_pod()).node, set(asked)) == ("n2", {"n2"})
    world.delete(a_door("n2", is_open=True))
    assert world.place(a_pod()).node is None
