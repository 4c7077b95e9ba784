"""Explains pending DaemonSet pods, each of which can run on only one node.

The first sentence of the cause omits the node's name. So 50 pods that lack CPU on 50 nodes are reported as one cause.
"""

from collections.abc import Hashable, Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.requests import HUGE_PAGES_PREFIX
from berth.api.selectors import IN
from berth.core.cluster.pods import PodInfo
from berth.tools.explain.cause_sentences import cause_key
from berth.tools.explain.diagnosis import (
    Diagnosis,
    with_finding,
)
from berth.tools.explain.formatting import NodeWords, amount_text, counted, listed, natural, quantity_like
from berth.tools.explain.nodes.filter_rejections import Obstacle

OWN_NODE: Final = NodeWords(only_node="its node", none_has="its node does not have", compares_nodes=False)

_REVISION: Final = "controller-revision-hash"
_SERVICE_NAME: Final = "svccontroller.k3s.cattle.io/svcname"
_SERVICE_NAMESPACE: Final = "svccontroller.k3s.cattle.io/svcnamespace"


def own_node(pod: PodInfo) -> str:
    """Return the node to which a DaemonSet has pinned its *pod*, or an empty string."""
    selector = pod.required_node_affinity.selector
    fields = (field for term in (selector.terms if selector else ()) for field in term.fields)
    return next((field.value for field in fields if field.operator == IN), "")


def service_of(pod: Pod) -> str:
    """Return ``namespace/name`` of the Service from which k3s has generated the pod's DaemonSet, or an empty string.

    k3s can keep such a DaemonSet in another namespace than the Service, so it uses labels instead of an owner.
    """
    meta = pod.metadata
    name = meta.labels.get(_SERVICE_NAME)
    return f"{meta.labels.get(_SERVICE_NAMESPACE, meta.namespace)}/{name}" if name else ""


def on_own_node(inner: Obstacle, node: str, *, may_preempt: bool, is_preemption_enabled: bool) -> Obstacle:
    """Adapt a cause and its advice to a DaemonSet pod, which can run only on *node*, so adding a node would not help.

    Args:
        inner: why that node rejects the pod, worded with `OWN_NODE`.
        node: the name of the node.
        may_preempt: whether the node runs pods that this pod could preempt. If not, the details say so.
        is_preemption_enabled: if True, the advice suggests a higher priority, and otherwise a system-critical one.
    """
    lack = inner.because
    asked = amount_text(lack.resource, lack.asked) if lack.asked else ""
    has = quantity_like(lack.resource, lack.largest or 0, lack.asked) if lack.asked else ""
    clause = inner.clause
    advice = inner.advice
    detail = ""
    priority = "a higher priority" if is_preemption_enabled else "a system-critical priority"
    if lack.kind == "too-large":
        clause = f"it asks for {asked}, and its node {'is too small for that' if lack.largest else 'has none'}"
        advice = f"{'lower the request' if lack.largest else 'provide it there'}, or keep the DaemonSet off such nodes"
        detail = f", which can give it {has} at most" if lack.largest else ""
    elif lack.is_any("pieces", "full"):
        clause = f"its node does not have {asked} free"
        advice = f"lower the request, make room there, or give the DaemonSet {priority}, which evicts other pods"
        detail = f", which has {has} free" + ("" if may_preempt else ", and no pods of lower priority")
    elif lack.kind == "pod-limit":
        clause = "its node has reached its limit of pods"
        advice = f"raise maxPods of its kubelet, or give the DaemonSet {priority}, which evicts other pods"
        detail = f", which may hold {counted(lack.largest or 0, 'pod')}"
    elif lack.kind == "combination":
        advice = "lower the request, or make room there"
    elif lack.kind == "port":
        advice = "keep either the DaemonSet or the holder of the port off that node"
    if lack.resource.startswith(HUGE_PAGES_PREFIX):
        advice = "reserve huge pages there, and restart the kubelet"
    return replace(inner, clause=clause, advice=advice, more=(f"its node is {node}{detail}", *inner.more), node=node)


def daemon_key(pod: Pod, found: Diagnosis) -> Hashable:
    """Return a key that groups the pending pods of one DaemonSet revision by their cause, regardless of their nodes.

    Return None if the pod's diagnosis *found* is not about the single node of a DaemonSet pod.
    """
    if not (found.finding and found.finding.node):
        return None
    return pod.metadata.controller_uid, pod.metadata.labels.get(_REVISION), cause_key(found)


def for_nodes(found: Diagnosis, nodes: Sequence[str]) -> Diagnosis:
    """Generalize the explanation of one DaemonSet pod, so that it lists all *nodes* that have the same problem."""
    if len(nodes) <= 1 or found.finding is None:
        return found
    shared = f"that holds for the DaemonSet's pods on {listed(sorted(nodes, key=natural))}"
    return with_finding(found, replace(found.finding, evidence=(shared,), node=""))
