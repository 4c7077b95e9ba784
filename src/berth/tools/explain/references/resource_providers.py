"""Says which component normally offers a resource that no node has."""

import re
from typing import Final

from berth.api.requests import HUGE_PAGES_PREFIX, is_extended
from berth.tools.explain.formatting import WHOLE_CLUSTER, NodeWords

# The first pattern that matches the start of a resource's name counts.
_PROVIDERS: Final = (
    (r"nvidia\.com/mig-", "NVIDIA's device plugin, with the MIG strategy mixed, on a GPU that has this MIG profile"),
    (r"nvidia\.com/gpu\.shared$", "NVIDIA's device plugin, with GPU sharing and renameByDefault"),
    (r"nvidia\.com/gpu$", "NVIDIA's device plugin, which its GPU Operator installs"),
    (r"amd\.com/gpu$", "AMD's device plugin, which its GPU Operator installs"),
    (r"(gpu|qat|sgx|fpga|dsa|iaa|npu)\.intel\.com/", "one of Intel's device plugins"),
    (r"habana\.ai/", "the device plugin for Intel Gaudi"),
    (r"devices\.kubevirt\.io/kvm$", "KubeVirt's virt-handler, on a node with hardware virtualization"),
    (r"devices\.kubevirt\.io/", "KubeVirt's virt-handler"),
    (r"rdma/", "the RDMA shared device plugin, whose configuration sets the name"),
    (r".*sriov", "the SR-IOV network device plugin, whose configuration sets the name"),
    (r"vpc\.amazonaws\.com/efa$", "AWS's EFA device plugin, on an instance with an EFA interface"),
    (r"aws\.amazon\.com/neuron", "AWS's Neuron device plugin"),
)
# No device plugin that an admin installs offers these resources.
_OTHER_SETUPS: Final = {
    "vpc.amazonaws.com/pod-eni": "set ENABLE_POD_ENI in the VPC CNI, and use an instance type that has ENI trunking",
    "vpc.amazonaws.com/PrivateIPv4Address": "set enable-windows-ipam for the VPC CNI, and use a Windows node",
    "google.com/tpu": "add a TPU node pool",
    **dict.fromkeys(("nvidia.com/gpumem", "nvidia.com/gpucores"), "install HAMi, and let its scheduler place the pod"),
}


def provider_text(resource: str) -> str:
    """Return a clause that names the usual provider of a well-known extended resource, or "" for other resources."""
    provider = next((text for pattern, text in _PROVIDERS if re.match(pattern, resource)), "")
    return provider and f"this resource normally comes from {provider}"


def setup_advice(resource: str, words: NodeWords = WHOLE_CLUSTER) -> str:
    """Return how to make existing nodes offer a *resource* that none of them has, or "" if that is not possible."""
    if resource.startswith(HUGE_PAGES_PREFIX):
        return f"reserve huge pages ({resource}) on a node, and restart its kubelet"
    if resource in _OTHER_SETUPS:
        return _OTHER_SETUPS[resource]
    if is_extended(resource):
        plugin = f"the device plugin that offers {resource}"
        return f"install or repair {plugin}, or {words.add_node} if none has the hardware"
    return ""
