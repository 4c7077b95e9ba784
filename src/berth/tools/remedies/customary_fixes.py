"""Recommends the customary fix for a pending pod if the search for remedies could not verify that fix.

Without it, the first remedy would be one that admins rarely want, such as a new node for each stuck rollout.
"""

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.simulated.controllers.state import full_kind
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.cause_kinds import is_too_full
from berth.tools.explain.diagnosis import (
    Diagnosis,
)
from berth.tools.explain.document import UsualFix
from berth.tools.explain.formatting import ON_HOST_NETWORK, SEES_ALL, listed
from berth.tools.explain.nodes.daemon_causes import service_of
from berth.tools.remedies.templates import controllers_above


def with_customary_fix(world: SimulatedCluster, pod: Pod, found: Diagnosis) -> Diagnosis:
    """Return the diagnosis with an untested fix first, if one applies. *found* must have the verified remedies."""
    if found.usual_fix:
        text = _port_of_generated_daemon_set(world, pod, found)
    else:
        text = _rollout_of_operator(world, pod, found)
    fix = UsualFix(text, is_first=True) if text else found.usual_fix or _higher_priority(world, pod, found)
    return replace(found, usual_fix=fix)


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


def _higher_priority(world: SimulatedCluster, pod: Pod, found: Diagnosis) -> UsualFix | None:
    """Suggest a higher priority if the pod would then preempt, and a new node can take its victims.

    The search rejects that remedy if the victims fit on no existing node. But a DaemonSet's pod cannot use a new node
    itself, and an autoscaler that has announced a node would add it for the victims too.
    """
    is_daemon = pod.metadata.is_of_daemon_set
    kinds = {each.kind for each in found.remedies}
    is_batch_job = found.quota or found.group
    if not (is_daemon or "wait" in kinds) or "priority" in kinds or is_batch_job or not is_too_full(found.because):
        return None
    raised = replace(pod, spec=replace(pod.spec, priority=pod.priority + 1))
    victims = [each.pod for each in world.scheduler.dry_runs().attempt(raised).victims]
    if not victims or any(each.metadata.is_of_daemon_set for each in victims):
        return None
    if is_daemon:
        text = "give the DaemonSet a higher priority with a PriorityClass, so that it preempts pods on full nodes"
        return UsualFix(f"{text}; those pods may then need a new node", is_first=True)
    names = listed(dict.fromkeys(SEES_ALL.workload_name(each, pod.metadata.namespace) for each in victims))
    return UsualFix(f"if it cannot wait, give it a higher priority, so that pods of {names} wait for the node instead")
