"""ElasticQuotas as JSON, the pods and nodes of teams, and the profile that turns quotas on."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import yaml
from testkit.live.manifests import a_node, a_pod
from testkit.servers.client import ApiClient, collection_path, object_path

from berth.api.json_objects import JsonObject, merge_patch

GPU = "nvidia.com/gpu"
QUOTA_API_VERSION = "scheduling.x-k8s.io/v1alpha1"
_CRD = Path(__file__).parents[2] / "deploy" / "elasticquotas-crd.yaml"

Amounts = int | Mapping[str, int | str]
"""Quantities by resource. A plain number counts GPUs."""


def quota_profile(*others: str, **args: Any) -> JsonObject:
    """The fields of a profile with CapacityScheduling and its *args*, and with the *others* of the plugins."""
    enabled = [{"name": name} for name in ("CapacityScheduling", *others)]
    config = {"pluginConfig": [{"name": "CapacityScheduling", "args": args}]} if args else {}
    return {"plugins": {"multiPoint": {"enabled": enabled}}, **config}


def a_quota(
    namespace: str, guarantee: Amounts | None = None, limit: Amounts | None = None, *, name: str = "quota"
) -> JsonObject:
    """An ElasticQuota with *guarantee* as `min` and *limit* as `max`. None leaves the field out."""
    spec = {field: quantities(each) for field, each in (("min", guarantee), ("max", limit)) if each is not None}
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": QUOTA_API_VERSION, "kind": "ElasticQuota", "metadata": metadata, "spec": spec}


def a_team_pod(namespace: str, name: str, asked: Amounts = 1, **fields: Any) -> JsonObject:
    """A pod in *namespace*. *fields* go to `a_pod`, such as `priority` or `nodeName`."""
    pod = in_namespace(namespace, a_pod(name, **fields))
    requests = quantities(asked)
    extended = {resource: amount for resource, amount in requests.items() if "/" in resource}
    pod["spec"]["containers"][0]["resources"] = {"requests": requests, **({"limits": extended} if extended else {})}
    return pod


def team_pods(namespace: str, count: int, asked: Amounts = 1, *, prefix: str = "", **fields: Any) -> list[JsonObject]:
    """The pods PREFIX-0, PREFIX-1 and so on. The default prefix is the namespace."""
    return [a_team_pod(namespace, f"{prefix or namespace}-{number}", asked, **fields) for number in range(count)]


def a_gpu_node(name: str, offered: Amounts = 8, **fields: Any) -> JsonObject:
    """A node that has ample CPU and memory, unless *offered* names them. *fields* go to `a_node`."""
    node = a_node(name, **{"cpu": "64", "memory": "256Gi", **fields})
    return merge_patch(node, {"status": {"capacity": quantities(offered), "allocatable": quantities(offered)}})


def install_quota_crd(api: ApiClient) -> None:
    """Returns when ElasticQuotas are served."""
    crd = yaml.safe_load(_CRD.read_text(encoding="utf-8"))
    if all(each["metadata"]["name"] != crd["metadata"]["name"] for each in api.items(collection_path(crd))):
        api.create(crd)
    api.wait_for(f"/apis/{QUOTA_API_VERSION}/elasticquotas", lambda _: True)


def remove_quota_crd(api: ApiClient) -> None:
    """Returns when the definition is gone. Call this if other tests use the same API server."""
    crd = yaml.safe_load(_CRD.read_text(encoding="utf-8"))
    api.delete(object_path(crd))
    api.wait_for(collection_path(crd), lambda found: "elasticquotas" not in str(found["items"]), deadline_s=120)


def in_namespace(namespace: str, obj: JsonObject) -> JsonObject:
    return merge_patch(obj, {"metadata": {"namespace": namespace}})


def quantities(amounts: Amounts) -> dict[str, str]:
    return {GPU: str(amounts)} if isinstance(amounts, int) else {name: str(each) for name, each in amounts.items()}
