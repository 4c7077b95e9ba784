"""Classifies taints, so that users are advised to tolerate only those that dedicate a node to certain pods.

Other taints mean that the node is out of service, starting, being removed, or temporarily reserved by Berth.
"""

from collections.abc import Collection, Container, Iterable, Sequence
from typing import Final, NamedTuple

from berth.api.move_taints import MOVE_TAINT_KEY
from berth.api.node import Node, Taint
from berth.api.pod import Toleration
from berth.api.temporary_taints import REMOVAL_KEYS, is_outage_taint, is_startup_taint
from berth.tools.explain.formatting import Share, quoted

CONTROL_PLANE_TAINTS: Final = ("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master")


class Meaning(NamedTuple):
    """The wording for one class of taints, such as those that mark a node as out of service.

    Attributes:
        state: completes the sentence "The node is ... the taint X", as in ``out of service, with``. It is
            empty for a taint that the pod could tolerate.
        advice: what the user should do about such a taint.
        tenant_advice: if set, it replaces *advice* for a user who may not read nodes, and so cannot change them.
    """

    state: str
    advice: str
    tenant_advice: str = ""

    def predicate(self, nodes: Share, taint: str) -> str:
        """Return the rest of a sentence that starts with the *nodes*. *taint* is "a taint" or "the taint X"."""
        if self.state:
            return f"{nodes.verb('is', 'are')} {self.state} {taint}"
        return f"{nodes.verb('has', 'have')} {taint}, which the pod does not tolerate"


KEPT: Final = Meaning(
    "",
    "tolerate the taint, if the pod is meant to run there",
    tenant_advice="ask a cluster admin which taint it is, and tolerate it if the pod is meant to run there",
)
_DOWN: Final = Meaning(
    "out of service, with",
    "bring a node back into service",
    tenant_advice="ask a cluster admin to bring a node back into service",
)
_LEAVING: Final = Meaning(
    "being removed by an autoscaler, with",
    "wait for another node, or add one",
    tenant_advice="wait for another node, or ask a cluster admin for one",
)
_STARTING: Final = Meaning(
    "not set up yet, with",
    "check the agent or the cloud controller that removes this taint",
    tenant_advice="wait for the node to start, and tell a cluster admin if that takes long",
)
_MOVING: Final = Meaning("held by berth move for another pod, with", "wait until the move has ended")
_BY_KEY: Final = {
    **dict.fromkeys(REMOVAL_KEYS, _LEAVING),
    MOVE_TAINT_KEY: _MOVING,
}
_CONDITIONS: Final = {
    "node.kubernetes.io/not-ready": "Ready",
    "node.kubernetes.io/unreachable": "Ready",
    "node.kubernetes.io/disk-pressure": "DiskPressure",
    "node.kubernetes.io/memory-pressure": "MemoryPressure",
    "node.kubernetes.io/pid-pressure": "PIDPressure",
    "node.kubernetes.io/network-unavailable": "NetworkUnavailable",
}


def meaning_of(taints_by_node: Collection[Sequence[Taint]]) -> Meaning:
    """Classify why a set of nodes is tainted, such as "out of service", given each node's untolerated taints.

    A class applies only if every node has a taint of that class. The taint of `berth move` decides the class only if
    the nodes have no other taints. The default is `KEPT`: the nodes are dedicated to other pods.
    """
    meanings = [set(map(_meaning, taints)) for taints in taints_by_node]
    shared = [meaning for meaning in (_DOWN, _LEAVING, _STARTING) if all(meaning in each for each in meanings)]
    shared += [_MOVING] if all(each == {_MOVING} for each in meanings) else []
    return shared[0] if shared else KEPT


def _meaning(taint: Taint) -> Meaning:
    if is_outage_taint(taint.key):
        return _DOWN
    if is_startup_taint(taint.key):
        return _STARTING
    return _BY_KEY.get(taint.key, KEPT)


def condition_text(node: Node, types: Container[str]) -> str:
    """Describe the node's first unhealthy condition of these *types*, or return an empty string."""
    for each in node.status.conditions:
        if each.type in types and (each.status == "True") != (each.type == "Ready"):
            why = each.message or each.reason
            return f"{node.metadata.name} has the condition {each.type}={each.status}{why and f', {quoted(why)}'}"
    return ""


def conditions_behind(taints: Iterable[Taint]) -> set[str]:
    return {_CONDITIONS[each.key] for each in taints if each.key in _CONDITIONS}


def near_miss(taints: Iterable[Taint], tolerations: Sequence[Toleration]) -> str:
    """Describe a toleration that has the key of one of the *taints* but does not match it, if there is one."""
    for taint in (each for each in taints if each.key not in _CONDITIONS):  # all pods tolerate some of those
        for each in (toleration for toleration in tolerations if toleration.key == taint.key):
            if each.effect not in ("", taint.effect):
                return f"its toleration of {taint.key} has the effect {each.effect}, but the taint has {taint.effect}"
            return f'its toleration of {taint.key} has the value "{each.value}", but the taint has "{taint.value}"'
    return ""
