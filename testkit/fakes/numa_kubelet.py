"""`Kubelet`: a node with NUMA zones, and its exporter. It shares no code with NodeResourceTopologyMatch."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any, Final

import xxhash

from berth.api.json_objects import JsonObject

GPU: Final = "nvidia.com/gpu"
PLUGIN: Final = "NodeResourceTopologyMatch"


def a_report(node: str, zones: Mapping[str, Sequence[Sequence[Any]]], **attributes: str) -> JsonObject:
    """A NodeResourceTopology. *zones* has, by resource, each zone's capacity, allocatable and available amount."""
    return {
        "apiVersion": "topology.node.k8s.io/v1alpha2",
        "kind": "NodeResourceTopology",
        "metadata": {"name": node},
        "attributes": [{"name": name, "value": value} for name, value in attributes.items()],
        "zones": [
            {
                "name": f"node-{number}",
                "type": "Node",
                "resources": [
                    {"name": name, **dict(zip(("capacity", "allocatable", "available"), map(str, each), strict=True))}
                    for name, each in zip(zones, amounts, strict=True)
                ],
            }
            for number, amounts in enumerate(zip(*zones.values(), strict=True))
        ],
    }


class Kubelet:
    """A kubelet with the policy single-numa-node, that aligns the GPUs of pods with one container.

    Attributes:
        free: the GPUs of each zone.
        pods: the zone and the GPUs of each admitted pod, by namespace and name.
    """

    def __init__(self, name: str, zones: Sequence[int] = (4, 4), *, has_fingerprint: bool = True) -> None:
        self.name = name
        self.zones = zones
        self.pods: dict[tuple[str, str], tuple[int, int]] = {}
        self._has_fingerprint = has_fingerprint

    @property
    def free(self) -> list[int]:
        used = Counter[int]()
        for zone, count in self.pods.values():
            used[zone] += count
        return [size - used[zone] for zone, size in enumerate(self.zones)]

    def sync(self, pods: Sequence[JsonObject]) -> list[JsonObject]:
        """Forget the pods that are not among *pods*, and admit the new ones in this order. Return the refused ones."""
        here = {
            (pod["metadata"]["namespace"], pod["metadata"]["name"]): pod
            for pod in pods
            if pod["spec"].get("nodeName") == self.name
            and pod.get("status", {}).get("phase") not in ("Succeeded", "Failed")
        }
        self.pods = {key: held for key, held in self.pods.items() if key in here}
        refused = []
        for key, pod in here.items():
            if key not in self.pods:
                count = int(pod["spec"]["containers"][0]["resources"].get("requests", {}).get(GPU, 0))
                zone = next((zone for zone, free in enumerate(self.free) if free >= count), None)
                if zone is None:
                    refused.append(pod)
                else:
                    self.pods[key] = zone, count
        return refused

    def report(self) -> JsonObject:
        hashes = sorted(
            xxhash.xxh64(name.encode(), seed=xxhash.xxh64(namespace.encode()).intdigest()).intdigest()
            for namespace, name in self.pods
        )
        digest = xxhash.xxh64(b"".join(each.to_bytes(8, "little") for each in hashes)).hexdigest()
        return a_report(
            self.name,
            {GPU: list(zip(self.zones, self.zones, self.free, strict=True))},
            topologyManagerPolicy="single-numa-node",
            topologyManagerScope="pod",
            **({"nodeTopologyPodsFingerprint": f"pfp0v001{digest}"} if self._has_fingerprint else {}),
        )
