"""Fills a control plane with many nodes and bound pods. They go straight into etcd, as the API would take minutes."""

import base64
import json
import uuid

from hack.suites.chaos.network_site import START_S, Site
from testkit.live.manifests import a_node, a_pod
from testkit.live.quotas import in_namespace
from testkit.servers.client import ApiClient, collection_path

from berth.api.json_objects import JsonObject, merge_patch

NODE_COUNT = 5000
POD_COUNT = 40_000
_NAMESPACE = "kube-public"  # so that a list of the scene's own pods stays small
_PUTS_PER_TRANSACTION = 128  # etcd's limit


def fill_large_cluster(site: Site) -> None:
    node = _with_defaults(site, a_node("node"))
    pod = _with_defaults(site, in_namespace(_NAMESPACE, a_pod("pod", cpu="100m", memory="100Mi")))
    stored = {}
    for number in range(NODE_COUNT):
        name = f"node-{number}"
        labels = {"kubernetes.io/hostname": name}
        stored[f"/registry/minions/{name}"] = _copy(node, name, {"metadata": {"labels": labels}})
    for number in range(POD_COUNT):
        name = f"running-{number}"
        changes = {"spec": {"nodeName": f"node-{number % NODE_COUNT}"}, "status": {"phase": "Running"}}
        stored[f"/registry/pods/{_NAMESPACE}/{name}"] = _copy(pod, name, changes)
    puts = [{"requestPut": {"key": _base64(key), "value": _base64(json.dumps(obj))}} for key, obj in stored.items()]
    etcd = ApiClient(site.plane.etcd_url)
    for first in range(0, len(puts), _PUTS_PER_TRANSACTION):
        etcd.post("/v3/kv/txn", {"success": puts[first : first + _PUTS_PER_TRANSACTION]})
    cached = f"/api/v1/namespaces/{_NAMESPACE}/pods/running-{POD_COUNT - 1}?resourceVersion=0"
    for server in (site.plane.server, site.redundant.weak_server):
        ApiClient(server, site.plane.token_of("admin")).wait_for(cached, bool, deadline_s=START_S)


def _with_defaults(site: Site, obj: JsonObject) -> JsonObject:
    return site.api.post(collection_path(obj), obj, {"dryRun": "All"})


def _copy(template: JsonObject, name: str, changes: JsonObject) -> JsonObject:
    return merge_patch(merge_patch(template, changes), {"metadata": {"name": name, "uid": str(uuid.uuid4())}})


def _base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
