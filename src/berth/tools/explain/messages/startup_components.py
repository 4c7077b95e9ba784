"""Recognizes the component that removes a start-up taint, such as the cloud controller manager or a CNI plugin.

Other pods should wait until the taint is gone. The component itself must tolerate the taint, or it waits forever. No
API names the component, so the names of a pod's workload and images decide.
"""

import re
from collections.abc import Iterable
from typing import Final

from berth.api.node import Node, Taint
from berth.api.node_selectors import required_node_affinity
from berth.api.pod import Pod
from berth.api.temporary_taints import is_startup_taint
from berth.api.tolerations import DO_NOT_SCHEDULE, Tolerations
from berth.tools.explain.formatting import listed, plural, taint_text, workload_of
from berth.tools.explain.messages.component_messages import NETWORK_POD, OF_NETWORK

_CLOUD_CONTROLLER: Final = re.compile(r"cloud-(controller|provider|node-manager)|\b(ccm|cpi)\b")
_CILIUM: Final = re.compile(r"(^| )cilium(-agent|-operator)?( |$)")
_NETWORK_OPERATOR: Final = re.compile(r"\b(tigera|network)-operator\b")


def own_taints(pod: Pod, nodes: Iterable[Node]) -> list[Taint]:
    """Return the untolerated taints that the pod's component removes, if taints keep the pod off all its nodes."""
    tolerations = Tolerations(pod.spec.tolerations)
    own = dict[tuple[str, str], Taint]()
    for node in filter(required_node_affinity(pod.spec).matches, nodes):
        hard = (each for each in node.spec.taints if each.effect in DO_NOT_SCHEDULE)
        untolerated = [each for each in hard if not tolerations.cover(each, comparison_operators=True)]
        if not untolerated:
            return []
        own.update(((each.key, each.effect), each) for each in untolerated if _removes(pod, each, node))
    return list(own.values())


def remover_among(pods: Iterable[Pod], node: Node) -> Pod | None:
    """Return the first of the *pods* whose component removes one of the taints of *node*."""
    return next((pod for pod in pods if any(_removes(pod, taint, node) for taint in node.spec.taints)), None)


def clause_and_advice(taints: Iterable[Taint]) -> tuple[str, str]:
    """Return the cause and the advice for a pod or DaemonSet that does not tolerate its own *taints*."""
    texts = dict.fromkeys(map(taint_text, taints))
    named = f"the {plural(len(texts), 'taint')} {listed(texts)}"
    return f"it does not tolerate {named}, which its own component has to remove", f"tolerate {named}"


def _removes(pod: Pod, taint: Taint, node: Node) -> bool:
    """Return True if the *taint* of *node* stays until the pod's component runs."""
    images = (each.image.partition("@")[0].rpartition("/")[2].partition(":")[0] for each in pod.spec.containers)
    names = " ".join((workload_of(pod), *images))
    # Without a network plugin, only pods on the host network can start.
    is_network_plugin = pod.spec.host_network and bool(NETWORK_POD.search(names) or _NETWORK_OPERATOR.search(names))
    match taint.key:
        case "node.cloudprovider.kubernetes.io/uninitialized":
            return bool(_CLOUD_CONTROLLER.search(names))
        case "node.kubernetes.io/network-unavailable":  # in some clouds, the route controller clears the condition
            return is_network_plugin or bool(_CLOUD_CONTROLLER.search(names))
        case "node.kubernetes.io/not-ready":
            conditions = (each for each in node.status.conditions if each.type == "Ready")
            return is_network_plugin and any(OF_NETWORK.search(each.message) for each in conditions)
        case "node.cilium.io/agent-not-ready":
            return bool(_CILIUM.search(names))
    return is_startup_taint(taint.key) and pod.metadata.is_of_daemon_set and _names_agent(taint.key, pod, names)


def _names_agent(key: str, pod: Pod, names: str) -> bool:
    """Return True if a taint's *key* names the pod's CSI driver or its DaemonSet. *names* includes the pod's images."""
    domain, _, name = key.partition("/")
    driver, *parents = domain.split(".")
    if "csi" in parents:  # as in ebs.csi.aws.com/agent-not-ready
        return {driver, "csi"} <= set(re.split(r"[ _.-]", names))
    return f"-{workload_of(pod)}-" in f"-{name}-" or workload_of(pod) == driver
