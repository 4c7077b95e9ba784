"""The endpoints for discovery, version and health.

Responses are built for each request, because custom resources change the resource table.

Source: k8s apiserver/pkg/endpoints/discovery, apimachinery/pkg/apis/meta/v1/types.go (`APIResourceList`),
k8s.io/api/apidiscovery/v2.
"""

from typing import Final

from berth.api.json_objects import JsonObject
from berth.simulated.apiserver.kinds.errors import StatusError
from berth.simulated.apiserver.kinds.served_resources import STATUS_VERBS, ResourceTable, ServedResource

AGGREGATED: Final = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
_HEALTH: Final = ("/healthz", "/livez", "/readyz")
# (kind, group, version, verbs) of subresources with a kind of their own.
_SUBRESOURCE_KINDS: Final = {
    "attach": ("PodAttachOptions", "", "v1", ("create", "get")),
    "binding": ("Binding", "", "v1", ("create",)),
    "eviction": ("Eviction", "policy", "v1", ("create",)),
    "exec": ("PodExecOptions", "", "v1", ("create", "get")),
    "log": ("Pod", "", "v1", ("get",)),
    "portforward": ("PodPortForwardOptions", "", "v1", ("create", "get")),
    "scale": ("Scale", "autoscaling", "v1", STATUS_VERBS),
    "token": ("TokenRequest", "authentication.k8s.io", "v1", ("create",)),
}


class DiscoveryEndpoints:
    """Serves discovery for one resource table.

    Args:
        table: the served kinds.
        minor: the Kubernetes version, such as `1.37`.
    """

    def __init__(self, table: ResourceTable, minor: str) -> None:
        self._table = table
        self._minor = minor

    def answer(self, path: str, accept: str) -> JsonObject | str | None:
        """Answer a discovery path, such as `/apis`.

        Args:
            path: of the URL, without its query.
            accept: the Accept header.

        Returns:
            A JSON object or a text; None if nothing is served at *path*.

        Raises:
            StatusError: 404 for an unknown resource of a known group version.
        """
        path = path.rstrip("/")
        if path.startswith(_HEALTH):
            return "ok"
        fixed = {"": self._index, "/version": self._version}
        if path in fixed:
            return fixed[path]()
        return self._groups(path, aggregated="as=APIGroupDiscoveryList" in accept)

    def is_aggregated(self, path: str, accept: str) -> bool:
        """Return whether a request asks for aggregated discovery, which has its own content type."""
        return path.rstrip("/") in ("/api", "/apis") and "as=APIGroupDiscoveryList" in accept

    def _version(self) -> JsonObject:
        major, _, minor = self._minor.partition(".")
        return {
            "major": major,
            "minor": minor,
            "emulationMajor": major,
            "emulationMinor": minor,
            "minCompatibilityMajor": major,
            "minCompatibilityMinor": str(int(minor) - 1),
            "gitVersion": f"v{self._minor}.0",
            "gitCommit": "",
            "gitTreeState": "",
            "buildDate": "1970-01-01T00:00:00Z",
            "goVersion": "",
            "compiler": "berth-sandbox",
            "platform": "linux/amd64",
        }

    def _index(self) -> JsonObject:
        groups = {f"/apis/{resource.group}" for resource in self._table if resource.group}
        versions = {resource.base_path for resource in self._table}
        fixed = {"/api", "/apis", "/openapi/v2", "/openapi/v3", "/version", *_HEALTH}
        return {"paths": sorted(groups | versions | fixed)}

    def _groups(self, path: str, *, aggregated: bool) -> JsonObject | None:
        if path == "/api":
            return self._aggregated([""]) if aggregated else {"kind": "APIVersions", "versions": ["v1"]}
        if path == "/apis":
            return self._aggregated(self._group_names()) if aggregated else self._group_list()
        match path.split("/")[1:]:
            case ["api", version, *rest]:
                return self._versioned("", version, rest)
            case ["apis", group] if group in self._group_names():
                return {"kind": "APIGroup", "apiVersion": "v1", **self._group(group)}
            case ["apis", group, version, *rest]:
                return self._versioned(group, version, rest)
            case _:
                return None

    def _group_list(self) -> JsonObject:
        groups = [self._group(name) for name in self._group_names()]
        return {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}

    def _versioned(self, group: str, version: str, rest: list[str]) -> JsonObject | None:
        if not self._members(group, version):
            return None
        if rest:
            raise StatusError(404, "NotFound", "the server could not find the requested resource", {})
        return self._resource_list(group, version)

    def _group_names(self) -> list[str]:
        return list(dict.fromkeys(resource.group for resource in self._table if resource.group))

    def _members(self, group: str, version: str) -> list[ServedResource]:
        members = [resource for resource in self._table if resource.group == group and resource.version == version]
        return sorted(members, key=lambda resource: resource.plural)

    def _versions(self, group: str) -> list[str]:
        return list(dict.fromkeys(resource.version for resource in self._table if resource.group == group))

    def _group(self, name: str) -> JsonObject:
        versions = [{"groupVersion": f"{name}/{version}", "version": version} for version in self._versions(name)]
        return {"name": name, "versions": versions, "preferredVersion": versions[0]}

    def _resource_list(self, group: str, version: str) -> JsonObject:
        resources: list[JsonObject] = []
        for resource in self._members(group, version):
            resources.append(_named(resource))
            resources += [_named_subresource(resource, name) for name in resource.subresources]
        group_version = f"{group}/{version}" if group else version
        return {
            "kind": "APIResourceList",
            "apiVersion": "v1",
            "groupVersion": group_version,
            "resources": resources,
        }

    def _aggregated(self, groups: list[str]) -> JsonObject:
        items = [
            {
                "metadata": {"name": group} if group else {},
                "versions": [
                    {
                        "version": version,
                        "resources": [_aggregated(resource) for resource in self._members(group, version)],
                        "freshness": "Current",
                    }
                    for version in self._versions(group)
                ],
            }
            for group in groups
        ]
        return {
            "kind": "APIGroupDiscoveryList",
            "apiVersion": "apidiscovery.k8s.io/v2",
            "metadata": {},
            "items": items,
        }


def _names(resource: ServedResource) -> JsonObject:
    named: JsonObject = {}
    if resource.short_names:
        named["shortNames"] = list(resource.short_names)
    if resource.categories:
        named["categories"] = list(resource.categories)
    return named


def _named(resource: ServedResource) -> JsonObject:
    return {
        "name": resource.plural,
        "singularName": resource.singular,
        "namespaced": resource.namespaced,
        "kind": resource.kind,
        "verbs": list(resource.verbs),
        **_names(resource),
    }


def _named_subresource(resource: ServedResource, name: str) -> JsonObject:
    kind, group, version, verbs = _SUBRESOURCE_KINDS.get(name, (resource.kind, "", "", STATUS_VERBS))
    described: JsonObject = {
        "name": f"{resource.plural}/{name}",
        "singularName": "",
        "namespaced": resource.namespaced,
    }
    if group:
        described |= {"group": group, "version": version}
    return {**described, "kind": kind, "verbs": list(verbs)}


def _aggregated(resource: ServedResource) -> JsonObject:
    described: JsonObject = {
        "resource": resource.plural,
        "responseKind": {"group": "", "version": "", "kind": resource.kind},
        "scope": "Namespaced" if resource.namespaced else "Cluster",
        "singularResource": resource.singular,
        "verbs": list(resource.verbs),
        **_names(resource),
    }
    if resource.subresources:
        described["subresources"] = [_aggregated_subresource(resource, name) for name in resource.subresources]
    return described


def _aggregated_subresource(resource: ServedResource, name: str) -> JsonObject:
    kind, group, version, verbs = _SUBRESOURCE_KINDS.get(name, (resource.kind, "", "", STATUS_VERBS))
    response_kind = {"group": group, "version": version if group else "", "kind": kind}
    return {"subresource": name, "responseKind": response_kind, "verbs": list(verbs)}
