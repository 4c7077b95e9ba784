"""Placeholders as JSON objects, for the tests of the tools."""

import msgspec
from testkit.live.manifests import a_pod

from berth.api.json_objects import JsonObject
from berth.api.placeholders import DEFAULT_NAMESPACE, placeholder_for
from berth.api.pod import Pod


def a_placeholder(
    key: str, node: str, *, cpu_milli: int = 3000, namespace: str = DEFAULT_NAMESPACE, exists: bool = True
) -> JsonObject:
    """The nominated placeholder of the pod *key*, with its host port 80."""
    own_namespace, _, name = key.partition("/")
    manifest = a_pod(name, schedulerName="berth") | {"metadata": {"name": name, "namespace": own_namespace, "uid": key}}
    pod = msgspec.convert(manifest, Pod)
    ports = [("0.0.0.0", "TCP", 80)]  # noqa: S104 - a field of a pod
    body = placeholder_for(
        pod, node, {"cpu": cpu_milli}, ports, namespace=namespace, scheduler_name="default-scheduler"
    )
    obj: JsonObject = msgspec.json.decode(msgspec.json.encode(body))
    if exists:
        obj["metadata"] |= {"uid": body.metadata.name.rpartition("-")[2], "creationTimestamp": "2026-01-01T00:00:00Z"}
    status = {"nominatedNodeName": node, "message": f"Reserves resources for {key}."}
    return {"apiVersion": "v1", "kind": "Pod", **obj, "status": status}
