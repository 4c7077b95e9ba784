"""Chooses between the cause of a pending pod and that of its pod group, and adds what is reserved for its job."""

import re
from typing import Final

from msgspec.structs import replace

from berth.api.kueue import GANG_ANNOTATION
from berth.api.pod import Pod
from berth.api.requests import quantity_text
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.jobs.group_specs import Form
from berth.core.cluster.jobs.needed_members import devices_of
from berth.core.cluster.jobs.unreachable_minimum import dead_end_of
from berth.core.cluster.reservations.wait_cause_messages import WaitCause, WaitKind
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.core.dry_runs import Cause, DryRunScheduler
from berth.tools.explain.batch import network_facts
from berth.tools.explain.batch.leader_causes import LeaderCauses
from berth.tools.explain.document import (
    Because,
)
from berth.tools.explain.facts.scheduler_name_policy import is_sent
from berth.tools.explain.formatting import (
    Viewer,
    amount_text,
    counted,
    domain_noun,
    its_group,
    listed,
    short_amount_text,
)
from berth.tools.explain.kinds import of_group_cause
from berth.tools.explain.messages import last_attempt
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.nodes.timed_waits import with_reported_deferral

_REPEATED_SHORTAGE: Final = re.compile(r"(on a suitable node is \S+) \(\d+ Insufficient [^,()]+\)")
# The end of a gang's message. The explanation lists it as evidence.
_NO_RECLAIM: Final = re.compile(r"; Queue [^;]+ cannot reclaim$")
_GROUP_ADVICE: Final = {
    "no_object": "create the group",
    "quorum": "create the missing members, or lower the group's minimum",
    "gated_member": "release that member",
    "mixed": "give all members the same value",
    "invalid": "correct the group",
    "size": "split the group",
    "later": "wait for that attempt",
}
_MINIMUM_FIELDS: Final = {
    Form.BUILT_IN: "spec.schedulingPolicy.gang.minCount",
    Form.CUSTOM: "spec.minMember",
    Form.VOLCANO: "spec.minMember",
}
_KUEUE_ADVICE: Final = {
    "no_object": "check that Kueue runs",
    "quorum": f'wait for the other pods, or annotate those that start later with {GANG_ANNOTATION}: "false"',
}
OWN_RESERVATION_CAUSE: Final = WaitCause(WaitKind.OWN_RESERVATION)


def of_group(dry_runs: DryRunScheduler, pod: Pod, cause: Cause | None, alone: Obstacle | None) -> Obstacle | None:
    """Choose which cause to report for a pending pod: that of its pod group, or that of the pod itself.

    *cause* is why the group could not be placed. *alone* is why the pod would not fit even without its group, or None
    if it would fit. *alone* is more specific, so it wins, with two exceptions. The group may have a problem of its own,
    such as missing members or an invalid topology. Or *alone* is a pod affinity, which another member may satisfy.
    """
    group = dry_runs.cluster.group_of(pod)
    if cause is None or group is None:
        return alone
    topology_advice = network_facts.advice_on_limits(dry_runs, pod, group) if cause.kind == "topology" else ""
    is_group_problem = topology_advice or cause.kind in _GROUP_ADVICE
    is_pod_problem = alone and not is_group_problem and alone.because.kind != "affinity"
    if alone and is_pod_problem:
        alone = _for_whole_gang(dry_runs, pod, group, alone)
        if not (level := network_facts.hard_limits(dry_runs, pod).of_gang):
            return alone
        members = counted(group.spec.min_count, "member")
        need = f"{its_group(group)} needs {members} in one {domain_noun(level.name)}"
        return replace(alone, more=(*alone.more, need))
    is_incomplete = cause.kind in ("no_object", "quorum", "gated_member")
    lack = cause.sentence.rpartition("; ")[2] if is_incomplete else _without_repeats(cause.sentence)
    clause = f"{its_group(group)} {'is not complete' if is_incomplete else 'cannot be placed'}: {lack}"
    because = Because(of_group_cause(cause.kind), subject=group.name)
    if cause.plugin:
        obstacle = Obstacle(because, clause, last_attempt.advice_on_gang(cause.sentence), quote=lack)
        return with_reported_deferral(obstacle, cause.sentence, dry_runs.now_s)
    return Obstacle(because, clause, topology_advice or _group_advice(dry_runs, pod, group, cause), quote=lack)


def _without_repeats(message: str) -> str:
    """Return the scheduler's *message* about a gang without the parts that the explanation gives elsewhere."""
    return _NO_RECLAIM.sub("", _REPEATED_SHORTAGE.sub(r"\1", message))


def _for_whole_gang(dry_runs: DryRunScheduler, pod: Pod, group: Group, alone: Obstacle) -> Obstacle:
    """Change a gang member's cause *alone* from "fragmented" to "full" if the whole gang needs more than is free.

    For example, 12 GPUs are free in total, but no node has 8. For one member with 8 GPUs, that is fragmentation, which
    moving pods could fix. A gang of two such members needs 16, so moving pods cannot help.
    """
    lack = alone.because
    if lack.kind != "pieces":
        return alone
    own = dry_runs.info(pod).required_node_affinity  # `lack.free` covers only the nodes that this pod selects
    members = (member for member in dry_runs.needed_with(pod) if member.required_node_affinity == own)
    if (needed := sum(member.asked.get(lack.resource, 0) for member in members)) <= (lack.free or 0):
        return alone
    free = quantity_text(lack.resource, lack.free or 0)
    clause = f"{its_group(group)} needs {amount_text(lack.resource, needed)}, and {free} are free"
    each = f"this member asks for {quantity_text(lack.resource, lack.asked or 0)} on one node"
    return replace(alone, because=replace(lack, kind="full"), clause=clause, more=(each, *alone.more))


def _group_advice(dry_runs: DryRunScheduler, pod: Pod, group: Group, cause: Cause) -> str:
    if cause.is_throttled:
        return LeaderCauses(dry_runs).worded(pod, WaitCause(WaitKind.DRIVER_THROTTLE)).advice
    if cause.kind == "quorum" and (advice := _advice_on_missing_members(dry_runs, pod, group)):
        return advice
    if group.form is Form.KUEUE and cause.kind in _KUEUE_ADVICE:  # a Workload's minimum cannot be edited
        return _KUEUE_ADVICE[cause.kind]
    if cause.kind == "topology" and (advice := network_facts.advice_on_resources(dry_runs, pod)):
        return advice
    must_match = not group.form.is_custom and dry_runs.features.behaviours.group_members_share_priority
    has_priority_mismatch = (
        cause.kind == "mixed" and must_match and any(each.priority != group.spec.priority for each in group.waiting())
    )
    if has_priority_mismatch:
        return "give the PodGroup and its pods the same priorityClassName; to change a PodGroup's, create it again"
    return _GROUP_ADVICE.get(cause.kind, "make room for the missing members, or lower the group's minimum")


def _advice_on_missing_members(dry_runs: DryRunScheduler, pod: Pod, group: Group) -> str:
    if outsider := next(iter(group.outsiders.values()), None):
        if outsider.spec.scheduler_name != pod.spec.scheduler_name:
            is_undone = pod.spec.scheduler_name == DEFAULT_SCHEDULER_NAME and is_sent(dry_runs.cluster, outsider)
            name = (outsider if is_undone else pod).spec.scheduler_name
            return f"set spec.schedulerName to {name} in all pods with the label"
        return "let all pods of the gang name the same PodGroup"
    dead_end = dead_end_of(dry_runs.cluster.objects, group)
    return dead_end.advice if dead_end else _advice_on_uncreated_pods(group)


def _advice_on_uncreated_pods(group: Group) -> str:
    """Return advice that names the PodGroup's minimum, or "" if that field is not what the gang falls short of."""
    field = _MINIMUM_FIELDS.get(group.form)
    minimum = group.spec.min_count
    absent = group.missing - sum(1 for _ in group.waiting())
    if not field or group.written.min_count != minimum or not 0 < absent < minimum:
        return ""
    pods = "the other pod was" if absent == 1 else f"the other {absent} pods were"
    rule = f"the PodGroup {group.name} requires {minimum} pods to start together, as a gang ({field})"
    return f"find out why {pods} not created, for example from the job's events; {rule}"


def with_own_reservation(dry_runs: DryRunScheduler, pod: Pod, obstacle: Obstacle, viewer: Viewer) -> Obstacle:
    """Add to *obstacle* the nodes that the scheduler has reserved for the pod's job after a long wait, if any."""
    if (reservation := dry_runs.starvation_reservations.of(dry_runs.key_in_queue(pod))) is None:
        return obstacle
    where = (
        reservation.own_cause().detail if viewer.sees_nodes else f"on {viewer.nodes(list(set(reservation.node_names)))}"
    )
    text = f"resources are reserved for it {where}".rstrip()
    return replace(obstacle, more=(*obstacle.more, text))


def with_idle_devices(dry_runs: DryRunScheduler, pod: Pod, obstacle: Obstacle) -> Obstacle:
    """Mention the devices that the pod's partially bound gang occupies, which may idle until the gang is complete."""
    group = dry_runs.cluster.group_of(pod)
    may_idle = group and group.is_partially_bound and not group.succeeded
    devices = devices_of(group.scheduled_members()) if group and may_idle else {}
    if not (group and devices):
        return obstacle
    amounts = listed(short_amount_text(name, amount) for name, amount in sorted(devices.items()))
    size = f"{its_group(group)} needs {group.spec.min_count} pods to work, and runs only {group.bound}"
    return replace(obstacle, more=(*obstacle.more, f"{size}, so {amounts} may be idle"))
