"""Turns nodes and pods with GPUs into manifests. Whole GPUs are an extended resource, and shared ones are claims."""

from collections.abc import Iterator

from testkit.generators.gpu_mix import WHOLE, GpuNode, GpuPod
from testkit.live.device_claims import GPU, a_device_claim, a_device_class, a_pod_with, a_slice
from testkit.live.manifests import a_node

from berth.api.json_objects import JsonObject

MODEL = "example.com/gpu-model"


def cluster_manifests(nodes: list[GpuNode], *, shared: bool) -> Iterator[JsonObject]:
    """The nodes, with their devices."""
    if shared:
        yield a_device_class()
    for node in nodes:
        made = a_node(node.name, cpu=f"{node.cpu_milli}m", memory=f"{node.memory_mib}Mi", labels={MODEL: node.model})
        if shared:
            names = (f"gpu-{number}" for number in range(node.gpus))
            yield a_slice(node.name, *names, allowMultipleAllocations=True, capacity={"share": {"value": str(WHOLE)}})
        else:
            for amounts in made["status"].values():
                amounts[GPU] = str(node.gpus)
        yield made


def pod_manifests(name: str, pod: GpuPod, annotations: dict[str, str], *, shared: bool) -> Iterator[JsonObject]:
    """The pod, after its claim if it has one."""
    claims = [name] if shared and pod.gpus else []
    made = a_pod_with(name, *claims, cpu=f"{pod.cpu_milli}m", memory=f"{pod.memory_mib}Mi")
    made["metadata"]["annotations"] = annotations
    if pod.models:
        term = {"matchExpressions": [{"key": MODEL, "operator": "In", "values": list(pod.models)}]}
        required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
        made["spec"]["affinity"] = {"nodeAffinity": required}
    if claims:
        yield a_device_claim(name, count=pod.gpus, capacity={"requests": {"share": str(pod.share_milli)}})
    elif pod.gpus:
        made["spec"]["containers"][0]["resources"]["limits"] = {GPU: str(pod.gpus)}
    yield made
