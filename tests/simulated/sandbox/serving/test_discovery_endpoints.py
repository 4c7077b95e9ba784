"""Version, health and discovery endpoints."""

import pytest
from testkit.sandbox.async_client import Client

from berth.simulated.apiserver.kinds.catalogue import built_in
from berth.simulated.sandbox.api_server import EmbeddedApiServer, ServerOptions

AGGREGATED = (
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,"
    "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json"
)


@pytest.mark.parametrize("minor", ["1.36", "1.37"])
async def test_it_is_the_version_that_was_asked_for(minor: str) -> None:
    server = EmbeddedApiServer(ServerOptions(minor=minor))
    await server.start()
    async with Client(server.url) as api:
        version = await api.get("/version")
        assert f"{version['major']}.{version['minor']}" == minor
        assert version["gitVersion"] == f"v{minor}.0"
    await server.stop()


def test_an_unknown_version_is_refused() -> None:
    with pytest.raises(ValueError, match=r"speaks 1\.34, .*, not '1\.12'"):
        built_in("1.12")


@pytest.mark.parametrize("path", ["/healthz", "/livez", "/readyz", "/readyz/ping", "/readyz?verbose"])
async def test_it_is_healthy(api: Client, path: str) -> None:
    async with api.session.get(api.url + path) as response:
        assert (response.status, await response.text()) == (200, "ok")


async def test_discovery_names_groups_versions_and_resources(api: Client) -> None:
    assert (await api.get("/api"))["versions"] == ["v1"]
    groups = {group["name"]: group for group in (await api.get("/apis"))["groups"]}
    assert groups["apps"]["preferredVersion"] == {"groupVersion": "apps/v1", "version": "v1"}
    scheduling = [version["version"] for version in groups["scheduling.k8s.io"]["versions"]]
    assert scheduling == ["v1", "v1beta1", "v1alpha3"]
    assert (await api.get("/apis/apps"))["name"] == "apps"
    resources = {each["name"]: each for each in (await api.get("/api/v1"))["resources"]}
    assert resources["pods"]["shortNames"] == ["po"]
    assert resources["pods"]["namespaced"] is True
    assert resources["pods/eviction"]["group"] == "policy"
    assert resources["nodes/status"]["verbs"] == ["get", "patch", "update"]


async def test_aggregated_discovery(api: Client) -> None:
    headers = {"Accept": AGGREGATED}
    async with api.session.get(f"{api.url}/apis", headers=headers) as response:
        assert response.headers["Content-Type"] == (
            "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
        )
        found = await response.json(content_type=None)
    versions = {item["metadata"]["name"]: [v["version"] for v in item["versions"]] for item in found["items"]}
    assert versions["coordination.k8s.io"] == ["v1"]
    core = await api.get("/api", accept=AGGREGATED)
    pods = next(each for each in core["items"][0]["versions"][0]["resources"] if each["resource"] == "pods")
    assert pods["responseKind"]["kind"] == "Pod"
    assert {"binding", "eviction", "resize", "status"} <= {each["subresource"] for each in pods["subresources"]}
