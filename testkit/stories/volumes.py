"""Bound volumes of a CSI driver, as manifests."""

from typing import Final

from testkit.live.quotas import in_namespace
from testkit.live.volume_claims import BOUND, DRIVER, a_claim, a_volume

from berth.api.json_objects import JsonObject, merge_patch

ZONE_LABEL: Final = "topology.kubernetes.io/zone"
SHARED_CLAIM: Final = "datasets"  # each namespace has one
_MOST_VOLUMES: Final = 127  # more than a node's pods, so the limit is checked and never reached


def bound_volume(namespace: str, claim: str, zone: str = "") -> list[JsonObject]:
    """A volume and its claim. Without a *zone*, all nodes reach it."""
    name = f"{namespace}-{claim}"
    modes = {"accessModes": ["ReadWriteMany"]}
    term = {"matchExpressions": [{"key": ZONE_LABEL, "operator": "In", "values": [zone]}]}
    affinity = {"required": {"nodeSelectorTerms": [term]}} if zone else None
    status = {"status": {"phase": "Bound"}}
    of_volume = {"spec": {**modes, "nodeAffinity": affinity, "claimRef": {"namespace": namespace, "name": claim}}}
    of_claim = {"metadata": {"annotations": BOUND}, "spec": {**modes, "volumeName": name}}
    return [
        merge_patch(a_volume(name, "", ""), of_volume | status),
        merge_patch(in_namespace(namespace, a_claim(claim, "")), of_claim | status),
    ]


def mounting(pod: JsonObject, claim: str) -> JsonObject:
    return merge_patch(pod, {"spec": {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]}})


def a_csi_node(name: str) -> JsonObject:
    spec = {"drivers": [{"name": DRIVER, "nodeID": name, "allocatable": {"count": _MOST_VOLUMES}}]}
    return {"apiVersion": "storage.k8s.io/v1", "kind": "CSINode", "metadata": {"name": name}, "spec": spec}
