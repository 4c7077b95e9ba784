"""`Change`: one watch event, with the object's previous version."""

from typing import Any

import msgspec

from berth.api.pod import Pod
from berth.core.cluster.stores.kinds import NODE, POD
from berth.core.cluster.stores.objects import Kind
from berth.tools.shadow.results import Action

ObjectKey = tuple[str, str, str]
"""Kind, namespace, and the UID of a pod or the name of another object."""


class Change(msgspec.Struct, eq=False):
    """One watch event. It shows a decision of kube-scheduler if it has an *action*.

    Attributes:
        number: the event's position among all events.
        at_s: when the event arrived.
        old: None if the object was created.
        new: None if the object was deleted.
        matters: False for a heartbeat or a status update that no filter or score reads.
        is_detached: the event is applied on its own, whatever the timeline's position. All decisions are.
        effects: the events of other objects that are applied together with the decision.
        after: the number of an event that preceded the decision.
        before: the number of an event that followed the decision.
        decided_from_s: the earliest time of the decision. It is known once the decision is compared.
        is_first_attempt: the decision is the pod's first, so its place in kube-scheduler's queue is known.
        uses_devices: the decision's pod has ResourceClaims, or may get one for an extended resource.
        hides_decision: kube-scheduler may have assumed the pod on a node until this event, and no event shows on which.
    """

    number: int
    at_s: float
    kind: Kind[Any]
    key: ObjectKey
    old: Any
    new: Any
    is_applied: bool = False
    matters: bool = True
    action: Action | None = None
    is_detached: bool = False
    effects: tuple[Change, ...] = ()
    after: int = 0
    before: int = 0
    decided_from_s: float = 0.0
    is_first_attempt: bool = False
    uses_devices: bool = False
    hides_decision: bool = False

    def node_names(self) -> set[str]:
        """Return the names of the nodes that the event changes."""
        versions = [each for each in (self.old, self.new) if each is not None]
        if self.kind is POD:
            return set(map(node_of, versions))
        return {each.metadata.name for each in versions} if self.kind is NODE else set()


def key_of(kind: Kind[Any], obj: Any) -> ObjectKey:
    meta = obj.metadata
    return kind.name, meta.namespace, meta.uid if kind is POD else meta.name


def node_of(pod: Pod | None) -> str:
    """Return the node on which a pod is bound or nominated, or an empty string."""
    return (pod.spec.node_name or pod.status.nominated_node_name) if pod else ""


def failure_of(pod: Pod) -> tuple[str, str]:
    """Return the reason and the message of the pod's condition PodScheduled=False, or empty strings."""
    failures = (each for each in pod.status.conditions if each.type == "PodScheduled" and each.status == "False")
    return next(((each.reason, each.message) for each in failures), ("", ""))
