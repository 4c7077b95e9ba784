"""The reasons why `berth move` must never evict a pod. Each is a phrase such as "has no controller"."""

from typing import Final

from berth.api.eviction_marks import SAFE_TO_EVICT, is_unsafe_to_evict
from berth.api.job_operators import OPERATORS
from berth.api.json_objects import JsonObject, items, section
from berth.api.kueue import POD_GROUP_KEY
from berth.api.node import Taint
from berth.api.pod import Pod
from berth.core.cluster.jobs.custom_group_apis import custom_names
from berth.core.framework.preemption.victim_units import membership
from berth.simulated.controllers.pods import belongs_to_node, is_active, is_ready, is_terminating
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.remedies.edits import pod_spec
from berth.tools.remedies.moves.move_plan import tolerates

_ALWAYS_REPLACING: Final = ("ReplicaSet", "StatefulSet", "ReplicationController")
_FOREIGN_GROUP_KEYS: Final = (POD_GROUP_KEY, *(each.group_key for each in OPERATORS if each.group_key))


def manifest_in(world: SimulatedCluster, pod: Pod) -> JsonObject:
    return world.get("Pod", pod.metadata.namespace, pod.metadata.name) or {}


def reason_to_stay(world: SimulatedCluster, obj: JsonObject, taint: Taint) -> str:
    """Return why the pod *obj* must not be moved to another node, such as "has local data", or "" if it may move.

    *taint* is the taint that keeps replacements off the old node, so the pod must not tolerate it. PodDisruptionBudgets
    are not checked here, because the Eviction API enforces them.
    """
    pod = decoded(obj, Pod)
    owner = controller_of(obj)
    if belongs_to_node(obj):
        return "belongs to its node"
    if owner is None:
        return "has no controller"
    workload = world.get(owner["kind"], pod.metadata.namespace, owner["name"])
    is_safe = pod.metadata.annotations.get(SAFE_TO_EVICT) == "true"
    reasons = {
        "is marked as not to be evicted": is_unsafe_to_evict(pod.metadata),
        f"belongs to a {owner['kind']}, and may lose its work": not is_safe and owner["kind"] not in _ALWAYS_REPLACING,
        "has local data": not is_safe and any(map(_is_local, items(obj["spec"], "volumes"))),
        "has a controller that is being deleted": workload and is_terminating(workload),
        "has its node from its template": workload and pod_spec(workload).get("nodeName"),
        "has another scheduler": pod.spec.scheduler_name not in world.scheduler.profiles,
        "tolerates the move's taint, and could come back": tolerates(obj, taint),
        "is not ready": not (is_active(obj) and is_ready(obj)),
    }
    return next((reason for reason, applies in reasons.items() if applies), "") or _reason_of_group(world, pod)


def _is_local(volume: JsonObject) -> bool:
    is_in_memory = section(volume, "emptyDir").get("medium")
    return not is_in_memory and any(volume.get(each) is not None for each in ("emptyDir", "hostPath", "ephemeral"))


def _reason_of_group(world: SimulatedCluster, pod: Pod) -> str:
    groups = world.cluster.groups
    group = world.cluster.group_of(pod)
    is_foreign = any(key in pod.metadata.labels or key in pod.metadata.annotations for key in _FOREIGN_GROUP_KEYS)
    if is_foreign:
        group = None  # another controller defines the rules of this pod's group
    if group is None or not all(each.object for each in groups.ancestry(group)):
        is_member = is_foreign or pod.spec.scheduling_group or custom_names(pod.metadata)
        return "is in a group whose rules are unknown" if is_member else ""
    if membership(groups, world.cluster.info(pod)).whole:
        return "may only be evicted with its whole group"
    if not any(each.spec.is_gang for each in groups.ancestry(group)):
        return ""
    members = [each.pod for each in group.scheduled_members()]
    least = group.spec.min_count
    has_spare = len(members) > least and sum(is_ready(manifest_in(world, each)) for each in members) > least
    return "" if has_spare else "is needed by its gang"
