"""The cause of a DaemonSet's waiting pod. Its first sentence names no node, so that the DaemonSet's pods share it."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.requests import HUGE_PAGES_PREFIX, quantity_text
from berth.api.selectors import IN
from berth.core.cluster.pods import PodInfo
from berth.tools.explain.document import Explanation
from berth.tools.explain.obstacles import Obstacle
from berth.tools.explain.words import amount_text, counted, listed, natural

_OWN_NODE: Final = " Its node is "  # begins the part of a cause that differs from node to node
_REVISION: Final = "controller-revision-hash"


def own_node(pod: PodInfo) -> str:
    """Return the node to which a DaemonSet has pinned its *pod*, or an empty string."""
    selector = pod.required_node_affinity.selector
    fields = (field for term in (selector.terms if selector else ()) for field in term.fields)
    return next((field.value for field in fields if field.operator == IN), "")


def on_own_node(inner: Obstacle, node: str, *, may_preempt: bool) -> Obstacle:
    """Reword *inner*, the obstacle on the only *node* of a DaemonSet's pod. A new node is never the advice."""
    lack = inner.because
    asked = amount_text(lack.resource, lack.asked) if lack.asked else ""
    has = quantity_text(lack.resource, lack.largest or 0) if asked else ""
    clause = inner.clause.replace("the only node", "its node").replace("no node has", "its node does not have")
    advice = inner.advice
    detail = ""
    if lack.kind == "too-large":
        clause = f"it asks for {asked}, and its node {'is too small for that' if lack.largest else 'has none'}"
        advice = f"{'ask for less' if lack.largest else 'provide it there'}, or keep the DaemonSet off such nodes"
        detail = f", which can give it {has} at most" if lack.largest else ""
    elif lack.kind in ("pieces", "full"):
        clause = f"its node does not have {asked} free"
        advice = "ask for less, make room there, or give the DaemonSet a higher priority"
        detail = f", which has {has} free" + ("" if may_preempt else ", and no less important pods")
    elif lack.kind == "pod-limit":
        clause = "its node has reached its limit of pods"
        advice = "raise maxPods of its kubelet, or give the DaemonSet a higher priority"
        detail = f", which may hold {counted(lack.largest or 0, 'pod')}"
    elif lack.kind == "combination":
        advice = "ask for less, or make room there"
    elif lack.kind == "port":
        advice = "keep either the DaemonSet or the holder of the port off that node"
    if lack.resource.startswith(HUGE_PAGES_PREFIX):
        advice = "reserve huge pages there, and restart the kubelet"
    more = (each for each in inner.more if not each.startswith("the most is "))
    return replace(inner, clause=clause, advice=advice, more=(f"{_OWN_NODE.lstrip()}{node}{detail}", *more))


def shared_part(cause: str) -> str:
    """Return *cause* without what it says about the one node of a DaemonSet's pod."""
    return cause.partition(_OWN_NODE)[0]


def daemon_key(pod: Pod, found: Explanation) -> tuple[str | None, ...] | None:
    """Return a key that is equal for a DaemonSet's pods that wait for the same reason, or None for other pods."""
    if _OWN_NODE not in found.cause:
        return None
    return pod.metadata.controller_uid, pod.metadata.labels.get(_REVISION), found.because.kind, shared_part(found.cause)


def for_nodes(found: Explanation, nodes: Sequence[str]) -> Explanation:
    """Make the explanation of one pod of a DaemonSet that of its pods for all these *nodes*."""
    if len(nodes) <= 1:
        return found
    own = found.cause.removeprefix(shared_part(found.cause))
    shared = f" That holds for the DaemonSet's pods on {listed(sorted(nodes, key=natural))}."
    return replace(found, cause=found.cause.replace(own, shared), summary=found.summary.replace(own, shared))
