"""Recommends the customary fix for a pending pod if the search for remedies could not verify that fix.

Without it, the first remedy would be one that admins rarely want, such as a new node for each stuck rollout.
"""

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.requests import CPU, MEMORY
from berth.core.framework.preemption.eligibility import NEVER
from berth.simulated.controllers.state import full_kind
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.diagnosis import (
    Diagnosis,
)
from berth.tools.explain.document import UsualFix
from berth.tools.explain.formatting import ON_HOST_NETWORK
from berth.tools.explain.nodes.daemon_causes import service_of
from berth.tools.explain.unverified_advice import full_nodes, pods_on
from berth.tools.remedies.templates import controllers_above


def with_customary_fix(world: SimulatedCluster, pod: Pod, found: Diagnosis) -> Diagnosis:
    """Return the diagnosis with an untested fix first, if one applies. *found* must have the verified remedies."""
    if found.usual_fix:
        text = _port_of_generated_daemon_set(world, pod, found)
    else:
        text = _rollout_of_operator(world, pod, found) or _daemon_priority(world, pod, found)
    return replace(found, usual_fix=UsualFix(text, is_first=True)) if text else found


def _port_of_generated_daemon_set(world: SimulatedCluster, pod: Pod, found: Diagnosis) -> str:
    """Suggest another host port in the owner of a DaemonSet, in place of the usual fix that edits the DaemonSet."""
    if found.because.kind != "port" or not pod.metadata.is_of_daemon_set or service_of(pod):
        return ""
    stored = world.get("Pod", pod.metadata.namespace, pod.metadata.name)
    owners = controllers_above(stored, world.get)[1:] if stored else []
    if not owners:
        return ""
    return (
        f"change the host port in the {owners[-1]['kind']} {owners[-1]['name']}, which generates this DaemonSet "
        f"and would undo edits of it{ON_HOST_NETWORK * pod.spec.host_network}"
    )


def _rollout_of_operator(world: SimulatedCluster, pod: Pod, found: Diagnosis) -> str:
    """Suggest a rollout strategy in the resource of an operator, which would undo any edit of its workload."""
    if not (found.finding and found.finding.blames == "old-pods"):
        return ""
    stored = world.get("Pod", pod.metadata.namespace, pod.metadata.name)
    owners = controllers_above(stored, world.get) if stored else []
    if not owners or "." not in full_kind(owners[-1]):
        return ""
    return (
        f"set maxUnavailable: 1 for this rollout in the {owners[-1]['kind']} {owners[-1]['name']}, whose operator "
        "manages it; if there is no such setting, delete the old pods one at a time"
    )


def _daemon_priority(world: SimulatedCluster, pod: Pod, found: Diagnosis) -> str:
    """Suggest a higher priority for a DaemonSet on a full node.

    The search rejects that remedy if the victims fit on no other node. But only the victims can use a new node.
    """
    lack = found.because
    may_preempt = world.cluster.preemptions.is_enabled_for(pod) and pod.spec.preemption_policy != NEVER
    if not (pod.metadata.is_of_daemon_set and may_preempt and lack.resource in (CPU, MEMORY)):
        return ""
    if any(each.is_single("priority") for each in found.remedies):
        return ""
    others = (each for each in pods_on(world.cluster, full_nodes(found)) if not each.pod.metadata.is_of_daemon_set)
    freed = sum(each.taken.get(lack.resource, 0) for each in others if each.priority == pod.priority)
    if not freed or (lack.largest or 0) + freed < (lack.asked or 0):
        return ""
    return (
        "give the DaemonSet a higher priority with a PriorityClass, so that it preempts pods on full nodes; "
        "those pods may then need a new node"
    )
