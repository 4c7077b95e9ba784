"""Creation and deletion of namespaces."""

import pytest
from testkit.sandbox.async_client import Client, Refused, pod

NAMESPACES = "/api/v1/namespaces"


async def test_a_new_namespace_is_active_and_labelled_with_its_name(api: Client) -> None:
    made = await api.post(NAMESPACES, {"metadata": {"name": "team"}})
    assert made["status"] == {"phase": "Active"}
    assert made["metadata"]["labels"] == {"kubernetes.io/metadata.name": "team"}


async def test_the_namespaces_of_the_system_are_there_and_stay(api: Client) -> None:
    assert await api.names(NAMESPACES) == ["default", "kube-node-lease", "kube-public", "kube-system"]
    with pytest.raises(Refused, match="this namespace may not be deleted"):
        await api.delete(f"{NAMESPACES}/default")


async def test_a_deleted_namespace_takes_everything_in_it_along(api: Client) -> None:
    await api.post(NAMESPACES, {"metadata": {"name": "team"}})
    await api.post(f"{NAMESPACES}/team/pods", pod("web"))
    await api.post(f"{NAMESPACES}/team/configmaps", {"metadata": {"name": "m"}})
    watch = await api.watch(NAMESPACES, fieldSelector="metadata.name=team")
    answer = await api.delete(f"{NAMESPACES}/team")
    assert answer["status"]["phase"] == "Terminating"
    assert await watch.take(3) == [("ADDED", "team"), ("MODIFIED", "team"), ("DELETED", "team")]
    assert await api.names(f"{NAMESPACES}/team/configmaps") == []
    assert await api.names("/api/v1/pods") == []


async def test_a_namespace_waits_for_objects_with_finalizers_and_lets_nothing_new_in(api: Client) -> None:
    await api.post(NAMESPACES, {"metadata": {"name": "team"}})
    await api.post(f"{NAMESPACES}/team/configmaps", {"metadata": {"name": "m", "finalizers": ["example.com/hold"]}})
    await api.delete(f"{NAMESPACES}/team")
    assert (await api.get(f"{NAMESPACES}/team"))["status"]["phase"] == "Terminating"
    with pytest.raises(Refused) as refused:
        await api.post(f"{NAMESPACES}/team/pods", pod("web"))
    assert refused.value.code == 403
    assert refused.value.details["causes"][0]["reason"] == "NamespaceTerminating"
    await api.patch(f"{NAMESPACES}/team/configmaps/m", {"metadata": {"finalizers": None}}, "merge")
    assert "team" not in await api.names(NAMESPACES)
