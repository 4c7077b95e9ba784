"""Detects reservations that are useless because a limit in a user plugin would still reject the job.

For example, a plugin allows each user 8 GPUs, and the job's user already has 8. Reserving the resources that other
users free would only leave them idle.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence

import numpy as np
from msgspec.structs import replace

from berth.core.batch.reservations.starvation.lifecycle import Plan
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.nodes import NodeTable
from berth.core.cluster.table.slots import free_amounts
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import UsersPlugin
from berth.core.framework.profile import Profile
from berth.core.framework.protocol_check import implements
from berth.core.framework.traits import Checks
from berth.core.queueing.entries import QueueEntry
from berth.core.scheduling.core_state import CoreState
from berth.core.search.nodes.diagnosis import FitError
from berth.core.search.nodes.find_nodes import Found, NodeFinder


def limiting_plugins(profile: Profile) -> set[str]:
    """Return the names of the user plugins that enforce a cluster-wide limit, which reserving nodes cannot satisfy."""
    plugins = (*profile.pre_filter, *profile.filter)
    return {plugin.name for plugin in plugins if implements(plugin, UsersPlugin) and plugin.has_limit}


def idles_for_limit(core: CoreState, entry: QueueEntry, plan: Plan) -> bool:
    """Return True if reserving nodes is useless, because a user plugin's limit would still reject the job *entry*.

    For example, the plugin allows each user 8 GPUs, and the job's user has 8 on other nodes. *plan* has the nodes to
    reserve and the running pods to wait for. The check assumes that only those pods finish whose resources the job
    needs on these nodes. If that is all of the pods, the result is False, because the plan has already passed the
    plugin.
    """
    if not limiting_plugins(core.profiles.by_name[entry.profile]):
        return False
    reserved = defaultdict[str, Counter[str]](Counter)
    for member in plan.members:
        reserved[member.pod.spec.node_name].update(member.asked)
    ended = [
        pod for pod in plan.blocking_pods if _is_in_the_way(core.cluster.table, pod, reserved[pod.pod.spec.node_name])
    ]
    return len(ended) < len(plan.blocking_pods) and is_refused_without(core, core.queue.needed_pods(entry), ended)


def _is_in_the_way(table: NodeTable, pod: PodInfo, reserved: Counter[str]) -> bool:
    """Return True if the running *pod* occupies resources that a pending job wants to reserve on the pod's node.

    *reserved* has the amounts that the job needs on that node. The pod must use a resource of which less than that is
    free. A pod with ResourceClaims always counts, unless *reserved* is empty.
    """
    if not reserved:
        return False
    rows = np.array([table.row_of(pod.pod.spec.node_name)])
    lacking = (name for name, amount in reserved.items() if free_amounts(table, name, rows).item() < amount)
    return bool(pod.pod.spec.resource_claims) or any(map(pod.taken.get, lacking))


def is_refused_without(core: CoreState, pods: Sequence[PodInfo], ended: Sequence[PodInfo]) -> bool:
    """Return True if a user plugin's limit would reject one of *pods* after the pods in *ended* have finished.

    An example of such a limit is 8 GPUs per user. A dry run places the pods one by one. It checks only those limits and
    the node constraints, not free resources. The result is False if one of *pods* is nominated.
    """
    cluster = core.cluster
    profile = core.profiles.by_name[pods[0].pod.spec.scheduler_name]
    if not (limiting := limiting_plugins(profile)) or any(cluster.nominations.node_of(pod.uid) for pod in pods):
        return False
    names = limiting | profile.checking(Checks.NODE, Checks.TAINTS)
    pre_filters = tuple(each for each in profile.pre_filter if each.name in names)
    filters = tuple(each for each in profile.filter if each.name in names)
    finder = NodeFinder(replace(profile, pre_filter=pre_filters, filter=filters, pre_score=(), score=()), cluster)
    with cluster.suppose(without=ended, ignoring=cluster.reservations) as supposition:
        for pod in pods:
            found = finder.schedule(CycleState(), pod, 0)
            if not isinstance(found, Found):
                return isinstance(found, FitError) and not limiting.isdisjoint(found.unschedulable_plugins)
            supposition.add([pod.on(found.node_name)])
    return False
