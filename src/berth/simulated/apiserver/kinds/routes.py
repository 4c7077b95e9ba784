"""Parses a URL path into resource, namespace, name and subresource.

This runs for every request, so it uses a table lookup instead of patterns.

Source: k8s apiserver/pkg/endpoints/request/requestinfo.go.
"""

from urllib.parse import unquote

import msgspec

from berth.simulated.apiserver.kinds.served_resources import ResourceTable, ServedResource


class Route(msgspec.Struct, frozen=True):
    """A parsed URL path.

    Attributes:
        resource: the kind.
        namespace: empty for cluster-scoped objects, and for lists across namespaces.
        name: empty for a list.
        subresource: empty for the object itself.
    """

    resource: ServedResource
    namespace: str
    name: str
    subresource: str


def resolve(table: ResourceTable, path: str) -> Route | None:
    """Parse a percent-encoded path. Returns None if it names no served resource."""
    parts = path.rstrip("/").split("/")[1:]
    if "%" in path:
        parts = [unquote(part) for part in parts]
    match parts:
        case ["api", version, first, *rest]:
            return _locate(table, "", version, [first, *rest])
        case ["apis", group, version, first, *rest]:
            return _locate(table, group, version, [first, *rest])
    return None


def _locate(table: ResourceTable, group: str, version: str, parts: list[str]) -> Route | None:
    namespace = ""
    match parts:
        case ["namespaces", _, "status" | "finalize"]:
            pass
        case ["namespaces", inside, _, *_]:
            namespace = inside
            parts = parts[2:]
    if len(parts) > len(("plural", "name", "subresource")):
        return None
    plural, name, subresource = (*parts, "", "")[:3]
    resource = table.find(group, version, plural)
    if resource is None or (subresource and subresource not in resource.subresources):
        return None
    if resource.namespaced != bool(namespace) and (name or not resource.namespaced):
        return None
    return Route(resource, namespace, name, subresource)
