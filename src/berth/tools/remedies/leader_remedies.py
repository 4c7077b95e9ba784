"""Adapts the leader's remedies to the pod's workload, for a user who may not copy the cluster.

The leader keeps no pod templates, so it can only describe a patch of the pod. The user can read the Deployment or the
StatefulSet. So the client rebuilds each change from its JSON fields, and generates the commands for that workload.
"""

from msgspec.structs import replace

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.diagnosis import (
    Diagnosis,
)
from berth.tools.explain.remedy import Remedy
from berth.tools.remedies.changes import Change, units_in
from berth.tools.remedies.commands import commands_for, owner_uids
from berth.tools.remedies.memory_margin import WITH_MARGIN, capped_at
from berth.tools.remedies.mistakes.check_types import Case, Mistake
from berth.tools.remedies.mistakes.own_spec import mistake_behind
from berth.tools.remedies.mistakes.run_checks import with_mistake
from berth.tools.remedies.pod_candidates import described_edit
from berth.tools.remedies.remedy_builder import with_side_effects
from berth.tools.remedies.workload import Workload


def for_own_workload(world: SimulatedCluster, pod: Pod, reported: Diagnosis) -> Diagnosis:
    """Complete the leader's explanation with what only the pod's workload shows. *world* has the pod's namespace."""
    case = Case(world, pod)
    if not case.obj or pod.spec.node_name:  # the pod may have been bound since the leader answered
        return reported
    mistake = mistake_behind(case, reported.because)
    remedies = tuple(_adapted(case, each, mistake) for each in reported.remedies)
    return replace(with_mistake(reported, pod, mistake) if mistake else reported, remedies=remedies)


def _adapted(case: Case, remedy: Remedy, mistake: Mistake | None) -> Remedy:
    """Return the *remedy* with commands for the workload, or unchanged if this release does not know its change."""
    if len(remedy.changes) != 1:
        return remedy
    (data,) = remedy.changes
    if remedy.is_single("request") and (change := _fix_of(mistake, data)):
        remedy = replace(remedy, text=change.text, cuts_deeply=bool(change.costs["drastic"]))
    elif edit := described_edit(remedy):
        change = Change(remedy.text, remedy.who, {}, data, edit)
    else:
        return remedy
    commands = list[str]()
    if WITH_MARGIN in data:
        change, comment = capped_at(change, data[WITH_MARGIN])
        commands.append(comment)
    world = case.world
    workload = Workload(world, [case.pod])
    commands += commands_for([case.obj], [change], world.get, workload.replicas, owner_uids(world.all("Service")))
    return with_side_effects(replace(remedy, commands=tuple(commands)), workload.restarted_by([change]) or (), ())


def _fix_of(mistake: Mistake | None, data: JsonObject) -> Change | None:
    """Return the fix of the *mistake* that leads to the same request as the leader's change *data*, if it has one."""
    resource = data["resource"]
    if mistake is None or mistake.resource != resource or not mistake.candidates:
        return None
    return mistake.candidates[0].at(units_in(resource, data["from"]) - units_in(resource, data["to"]))
