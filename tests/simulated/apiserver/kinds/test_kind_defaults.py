"""Defaults and validation of kinds other than pods."""

import pytest
from testkit.sandbox.async_client import NODES, Client, Refused, node

CLASSES = "/apis/scheduling.k8s.io/v1/priorityclasses"


async def test_allocatable_defaults_to_capacity(api: Client) -> None:
    made = await api.post(NODES, node("n", cpu="4000m"))
    assert made["status"]["allocatable"] == {"cpu": "4", "memory": "16Gi", "pods": "110"}


@pytest.mark.parametrize(
    ("taints", "told"),
    [
        ([{"key": "a b", "effect": "NoSchedule"}], 'metadata.taints[0].key: Invalid value: "a b"'),
        ([{"key": "a", "effect": "X"}], 'metadata.taints[0].effect: Unsupported value: "X"'),
        ([{"key": "a"}], "metadata.taints[0].effect: Required value"),
        ([{"key": "a", "effect": "NoSchedule"}] * 2, "taints must be unique by key and effect pair"),
    ],
)
async def test_invalid_taints_are_refused(api: Client, taints: list[dict[str, str]], told: str) -> None:
    with pytest.raises(Refused) as refused:
        await api.post(NODES, {**node("n"), "spec": {"taints": taints}})
    assert refused.value.code == 422
    assert told in refused.value.message


@pytest.mark.parametrize(
    ("name", "value", "told"),
    [
        ("huge", 2_000_000_000, "maximum allowed value of a user defined priority is 1000000000"),
        ("system-mine", 1, "priority class names with 'system-' prefix are reserved for system use only"),
    ],
)
async def test_priorities_of_the_system_are_reserved(api: Client, name: str, value: int, told: str) -> None:
    with pytest.raises(Refused) as refused:
        await api.post(CLASSES, {"metadata": {"name": name}, "value": value})
    assert refused.value.code == 422
    assert told in refused.value.message


async def test_a_priority_never_changes(api: Client) -> None:
    await api.post(CLASSES, {"metadata": {"name": "high"}, "value": 5})
    with pytest.raises(Refused, match="value: Forbidden: may not be changed in an update"):
        await api.patch(f"{CLASSES}/high", {"value": 6}, "merge")
