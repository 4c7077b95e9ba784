"""Strategic merge patches."""

import json
from typing import Any

import pytest

from berth.simulated.apiserver.kinds.fields import message
from berth.simulated.apiserver.storage import strategic_merge

POD = message("core.Pod")


def named(*names: str, **fields: Any) -> list[dict[str, Any]]:
    return [{"name": name, **fields} for name in names]


STRATEGIC: dict[str, tuple[dict[str, Any], dict[str, Any], dict[str, Any]]] = {
    "containers merge by name": (
        {"spec": {"containers": [{"name": "a", "image": "1"}, {"name": "b", "image": "1"}]}},
        {"spec": {"containers": [{"name": "b", "image": "2"}]}},
        {"spec": {"containers": [{"name": "a", "image": "1"}, {"name": "b", "image": "2"}]}},
    ),
    "variables merge by name, inside containers": (
        {"spec": {"containers": [{"name": "a", "env": [{"name": "X", "value": "1"}]}]}},
        {"spec": {"containers": [{"name": "a", "env": [{"name": "X", "value": "2"}, {"name": "Y"}]}]}},
        {"spec": {"containers": [{"name": "a", "env": [{"name": "X", "value": "2"}, {"name": "Y"}]}]}},
    ),
    "ports merge by number": (
        {"spec": {"containers": [{"name": "a", "ports": [{"containerPort": 80}]}]}},
        {"spec": {"containers": [{"name": "a", "ports": [{"containerPort": 80, "name": "http"}]}]}},
        {"spec": {"containers": [{"name": "a", "ports": [{"containerPort": 80, "name": "http"}]}]}},
    ),
    "conditions merge by type": (
        {"status": {"conditions": [{"type": "Ready", "status": "False"}, {"type": "Initialized", "status": "True"}]}},
        {"status": {"conditions": [{"type": "Ready", "status": "True"}]}},
        {"status": {"conditions": [{"type": "Ready", "status": "True"}, {"type": "Initialized", "status": "True"}]}},
    ),
    "new items come first": (
        {"spec": {"volumes": named("a")}},
        {"spec": {"volumes": named("b")}},
        {"spec": {"volumes": named("b", "a")}},
    ),
    "the order is as the patch says, the others keep their place": (
        {"spec": {"volumes": named("a", "b", "c")}},
        {"spec": {"$setElementOrder/volumes": named("c", "d", "a"), "volumes": named("d")}},
        {"spec": {"volumes": named("b", "c", "d", "a")}},
    ),
    "only the order changes": (
        {"spec": {"volumes": named("a", "b")}},
        {"spec": {"$setElementOrder/volumes": named("b", "a")}},
        {"spec": {"volumes": named("b", "a")}},
    ),
    "an item is deleted": (
        {"spec": {"volumes": named("a", "b")}},
        {"spec": {"volumes": [{"name": "a", "$patch": "delete"}]}},
        {"spec": {"volumes": named("b")}},
    ),
    "a list is replaced on request": (
        {"spec": {"volumes": named("a", "b")}},
        {"spec": {"volumes": [{"$patch": "replace"}, {"name": "c"}]}},
        {"spec": {"volumes": named("c")}},
    ),
    "an object is replaced on request": (
        {"spec": {"nodeSelector": {"a": "1", "b": "2"}}},
        {"spec": {"nodeSelector": {"$patch": "replace", "c": "3"}}},
        {"spec": {"nodeSelector": {"c": "3"}}},
    ),
    "an object is emptied on request": (
        {"spec": {"nodeSelector": {"a": "1"}}},
        {"spec": {"nodeSelector": {"$patch": "delete"}}},
        {"spec": {"nodeSelector": {}}},
    ),
    "only some members are kept on request": (
        {"spec": {"volumes": [{"name": "a", "emptyDir": {}}]}},
        {"spec": {"volumes": [{"name": "a", "$retainKeys": ["name", "secret"], "secret": {"secretName": "s"}}]}},
        {"spec": {"volumes": [{"name": "a", "secret": {"secretName": "s"}}]}},
    ),
    "tolerations are one value": (
        {"spec": {"tolerations": [{"key": "a"}, {"key": "b"}]}},
        {"spec": {"tolerations": [{"key": "c"}]}},
        {"spec": {"tolerations": [{"key": "c"}]}},
    ),
    "finalizers are a set": (
        {"metadata": {"finalizers": ["a/a", "b/b"]}},
        {"metadata": {"finalizers": ["b/b", "c/c"]}},
        {"metadata": {"finalizers": ["a/a", "b/b", "c/c"]}},
    ),
    "finalizers are removed one by one": (
        {"metadata": {"finalizers": ["a/a", "b/b"]}},
        {"metadata": {"$deleteFromPrimitiveList/finalizers": ["a/a"]}},
        {"metadata": {"finalizers": ["b/b"]}},
    ),
    "owners merge by uid": (
        {"metadata": {"ownerReferences": [{"uid": "1", "name": "a"}]}},
        {"metadata": {"ownerReferences": [{"uid": "1", "name": "b"}]}},
        {"metadata": {"ownerReferences": [{"uid": "1", "name": "b"}]}},
    ),
    "null removes": (
        {"status": {"nominatedNodeName": "n", "phase": "Pending"}},
        {"status": {"nominatedNodeName": None}},
        {"status": {"phase": "Pending"}},
    ),
    "labels merge": (
        {"metadata": {"labels": {"a": "1", "b": "2"}}},
        {"metadata": {"labels": {"a": None, "c": "3"}}},
        {"metadata": {"labels": {"b": "2", "c": "3"}}},
    ),
}


@pytest.mark.parametrize(("original", "patch", "want"), STRATEGIC.values(), ids=STRATEGIC)
def test_strategic_merge(original: dict[str, Any], patch: dict[str, Any], want: dict[str, Any]) -> None:
    before = json.dumps(original)
    assert strategic_merge.merge(original, patch, POD) == want
    assert json.dumps(original) == before


def test_service_ports_and_budget_selectors_follow_their_own_types() -> None:
    service = strategic_merge.merge(
        {"spec": {"ports": [{"port": 80, "name": "a"}]}},
        {"spec": {"ports": [{"port": 80, "name": "b"}]}},
        message("core.Service"),
    )
    assert service == {"spec": {"ports": [{"port": 80, "name": "b"}]}}
    budget = strategic_merge.merge(
        {"spec": {"selector": {"matchLabels": {"a": "1"}}}},
        {"spec": {"selector": {"matchLabels": {"b": "2"}}}},
        message("policy.PodDisruptionBudget"),
    )
    assert budget == {"spec": {"selector": {"matchLabels": {"b": "2"}}}}


@pytest.mark.parametrize(
    "patch",
    [{"spec": {"$patch": "rub"}}, {"spec": {"volumes": [{"emptyDir": {}}]}}],
    ids=["an unknown directive", "an item without its key"],
)
def test_a_strategic_patch_that_cannot_be_carried_out_is_an_error(patch: dict[str, Any]) -> None:
    with pytest.raises(strategic_merge.StrategicPatchError):
        strategic_merge.merge({"spec": {}}, patch, POD)


def test_unpatched_parts_are_shared() -> None:
    original: dict[str, Any] = {
        "metadata": {"name": "a"},
        "spec": {"containers": named("a"), "nodeSelector": {"x": "y"}},
    }
    merged = strategic_merge.merge(original, {"spec": {"nodeSelector": {"z": "1"}}}, POD)
    assert merged["metadata"] is original["metadata"]
    assert merged["spec"]["containers"] is original["spec"]["containers"]
