"""Interprets a node's labels and taints: its pool, the pods that it is dedicated to, and whether it is unhealthy."""

import re
from typing import Final

from berth.api.json_objects import JsonObject, items, replaced, section
from berth.api.node import Taint
from berth.api.temporary_taints import REBOOT_KEY, is_temporary_taint
from berth.api.tolerations import DO_NOT_SCHEDULE
from berth.tools.explain.facts.taints import CONTROL_PLANE_TAINTS
from berth.tools.remedies.closest_nodes import Rejection
from berth.tools.remedies.edits import amount_in

ARCHITECTURE: Final = "kubernetes.io/arch"
# A pod that selects one of these labels is built or paid for such nodes.
POOL_LABELS: Final = (
    "kubernetes.io/os",
    ARCHITECTURE,
    "karpenter.sh/",
    "karpenter.k8s.aws/",
    "eks.amazonaws.com/",
    "alpha.eksctl.io/",
    "cloud.google.com/",
    "kubernetes.azure.com/",
    "agentpool",
)
_INHERENT_LABELS: Final = ("kubernetes.io/", "beta.kubernetes.io/", "node.kubernetes.io/", "topology.", *POOL_LABELS)
# Admins choose these labels freely, so only their words show that they describe hardware.
_HARDWARE: Final = re.compile(
    r"gpu|cpu|nvidia|cuda|accelerator|fpga|disk|ssd|nvme|rdma|infiniband|sriov|hardware|huge-?pages|feature\.node\."
    r"|(instance|machine)[-_]?type|high-?mem"
    r"|(?<![a-z])(amd|intel|tpu|npu|hdd|nic|usb|arch|arm64|memory|avx\d*|[abhv]\d00|mi\d{3}x?|t4|l40?s?)(?![a-z0-9])",
    re.IGNORECASE,
)
# The taints of unhealthy nodes, each with a description and the node condition that has the details.
FAULTS: Final = {
    REBOOT_KEY: ("is being rebooted by Karpenter", ""),
    "node.kubernetes.io/not-ready": ("is not ready", "Ready"),
    "node.kubernetes.io/unreachable": ("is unreachable", "Ready"),
    "node.kubernetes.io/disk-pressure": ("is short of disk space", "DiskPressure"),
    "node.kubernetes.io/memory-pressure": ("is short of memory", "MemoryPressure"),
    "node.kubernetes.io/pid-pressure": ("is short of process IDs", "PIDPressure"),
    "node.kubernetes.io/network-unavailable": ("has no network", "NetworkUnavailable"),
    "node.cloudprovider.kubernetes.io/uninitialized": ("waits for the cloud controller manager", ""),
    "node.cilium.io/agent-not-ready": ("waits for Cilium's agent", ""),
    "ebs.csi.aws.com/agent-not-ready": ("waits for the EBS driver", ""),
    "efs.csi.aws.com/agent-not-ready": ("waits for the EFS driver", ""),
    "node.cluster.x-k8s.io/uninitialized": ("waits for Cluster API", ""),
    "karpenter.sh/unregistered": ("waits for Karpenter", ""),
}
_SYSTEM_TAINTS: Final = (*CONTROL_PLANE_TAINTS, "CriticalAddonsOnly")


def is_inherent_label(rejection: Rejection, key: str) -> bool:
    """Return True if the node label *key* states a fact about the machine, such as its zone, pool or GPU model.

    A remedy must not suggest editing such a label.
    """
    return key.startswith(_INHERENT_LABELS) or key in ("nvidia.com/gpu.product", rejection.dry_runs.quotas.models.label)


def describes_hardware(key: str, value: str) -> bool:
    """Guess whether a node label such as ``disk=ssd`` is true only on machines with certain hardware."""
    return bool(_HARDWARE.search(f"{key}={value}"))


def lasting_taints(rejection: Rejection) -> list[Taint]:
    """Return the node's taints that reserve it for certain pods.

    Taints that report a state, such as not-ready, are left out: a controller would set them again.
    """
    taints = (each for each in rejection.node.spec.taints if each.effect in DO_NOT_SCHEDULE)
    return [each for each in taints if not is_temporary_taint(each.key)]


def is_meant_for_others(rejection: Rejection, taint: Taint) -> bool:
    """Return True if *taint* dedicates the rejecting node to other pods, so the pending pod should stay off it.

    That applies to control plane and `CriticalAddonsOnly` taints, and to any taint on a GPU node if the pod requests
    none of its GPUs. The result is False if the pod has no alternative: no node without the taint matches its node
    affinity.
    """
    allocatable = rejection.node.status.allocatable
    gpus = [name for name in allocatable if name.endswith("/gpu") and amount_in(allocatable, name)]
    is_dedicated = taint.key in _SYSTEM_TAINTS or (gpus and not any(name in rejection.pod.asked for name in gpus))
    if not is_dedicated:
        return False
    others = (each for each in rejection.all_nodes() if all(other.key != taint.key for other in each.spec.taints))
    return any(map(rejection.pod.required_node_affinity.matches, others))


def fault_text(node: JsonObject) -> str:
    """Return why a node is unhealthy, such as ``is not ready (network plugin is not ready)``, or an empty string."""
    keys = [each["key"] for each in items(section(node, "spec"), "taints") if each["key"] in FAULTS]
    if not keys:
        return ""
    words, condition = FAULTS[REBOOT_KEY if REBOOT_KEY in keys else keys[0]]  # a reboot causes the other taints
    conditions = (each for each in items(section(node, "status"), "conditions") if each.get("type") == condition)
    detail = next((each.get("message") or each.get("reason") for each in conditions), None)
    return f"{words} ({detail.removesuffix('.')})" if detail else words


def as_healthy(node: JsonObject) -> JsonObject:
    """Return the node without the taints that mark it as unhealthy or uninitialized."""
    taints = [each for each in items(section(node, "spec"), "taints") if each["key"] not in FAULTS]
    return replaced(node, ("spec", "taints"), taints)
