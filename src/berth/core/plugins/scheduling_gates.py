"""SchedulingGates: a pod is gated until its last scheduling gate is removed.

Source: k8s pkg/scheduler/framework/plugins/schedulinggates/scheduling_gates.go; KEP-3521.
"""

from collections.abc import Sequence

from berth.core.cluster.pods import PodInfo
from berth.core.framework.events import Action, ClusterEvent, Registration
from berth.core.framework.handle import Handle
from berth.core.framework.status import SUCCESS, Status, unresolvable
from berth.core.plugins.helpers.hints import OWN_CHANGES, hint_for_own_change, own_pod


class SchedulingGates:
    """Keeps gated pods out of the active queue."""

    name = "SchedulingGates"

    def __init__(self, handle: Handle) -> None:
        self._own_pod = own_pod(handle.behaviours)

    def events_to_register(self) -> Sequence[Registration]:
        event = ClusterEvent(self._own_pod, Action.UPDATE_POD_SCHEDULING_GATES_ELIMINATED)
        return (Registration(event, hint_for_own_change, OWN_CHANGES),)

    def pre_enqueue(self, pod: PodInfo) -> Status:
        gates = pod.pod.spec.scheduling_gates
        if not gates:
            return SUCCESS
        names = " ".join(gate.name for gate in gates)
        return unresolvable(f"waiting for scheduling gates: [{names}]")
