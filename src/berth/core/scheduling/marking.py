"""Chooses the reason in the condition of a rejected pod. Autoscalers add nodes only for `Unschedulable`.

An autoscaler judges a pod by kube-scheduler's rules alone. So a pod gets another reason if a rule of Berth's own keeps
it waiting, and a new node would not change that. A pod that uses none of these rules always stays Unschedulable.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.core.cluster.groups import Group
from berth.core.cluster.needed_members import needed_members
from berth.core.cluster.pods import PodInfo
from berth.core.queueing.marks import MarkState
from berth.core.scheduling.assembly import Parts
from berth.core.scheduling.nodes.diagnosis import FitError

_FEW_MEMBERS: Final = 16  # a larger gang is incomplete while it is created, and the writes would delay its start


class Mark(NamedTuple):
    """The reason in a pod's condition, and a sentence for its message if that does not explain the reason."""

    reason: str
    remark: str = ""


UNSCHEDULABLE: Final = Mark("Unschedulable")
WAITING_FOR_QUOTA: Final = Mark("WaitingForQuota")
WAITING_FOR_GROUP: Final = Mark("WaitingForPodGroup")
INVALID_GROUP: Final = Mark("InvalidPodGroup")
REFUSED_BY_PLUGIN: Final = Mark("RefusedByPlugin")
_BY_STATE: Final = {
    MarkState.MARKED: UNSCHEDULABLE,
    MarkState.OVER_BUDGET: WAITING_FOR_QUOTA._replace(
        remark="No node is requested for it: other pods that wait already fill the limit of its queue."
    ),
    MarkState.PAUSED: Mark("NewNodesDidNotHelp", "No node is requested for it for a while: new nodes have not helped."),
}


class Rejected(NamedTuple):
    """A pod that an attempt has rejected. It *is_promised* a node if it has victims."""

    pod: PodInfo
    fit_error: FitError | None
    is_promised: bool


def mark_of_pod(parts: Parts, rejected: Rejected) -> Mark:
    return _mark_of_unit(parts, [rejected], None)


def marks_of_members(
    parts: Parts, group: Group, members: Sequence[Rejected], missing: int, placed: int, fault: Mark | None
) -> dict[PodUid, Mark]:
    """Return the mark of each rejected member of a group.

    The group is *missing* so many of them, so many were *placed*, and it may have a *fault* of its own.
    """
    by_uid = {each.pod.uid: each for each in members}
    needed = needed_members(group, [each.pod for each in members], missing) if missing else ()
    unit = [by_uid.pop(each.uid) for each in needed]
    mark = _mark_of_unit(parts, unit or members, placed, fault) if unit or fault else UNSCHEDULABLE
    if mark is not UNSCHEDULABLE:  # further members wait for the gang
        for uid in by_uid:
            parts.queue.marks.remove(uid)
        return {each.pod.uid: mark for each in members}
    return {each.pod.uid: mark for each in unit} | {uid: mark_of_pod(parts, each) for uid, each in by_uid.items()}


def tells_incomplete(parts: Parts, group: Group, member: Pod, *, is_marked: bool) -> bool:
    """Say whether a member of an incomplete gang gets `WAITING_FOR_GROUP`. kube-scheduler writes no condition."""
    if parts.queue.marks.settings.cluster_grows:
        return True
    has_own_rules = group.form.is_custom or parts.cluster.quotas.queue_of(member) is not None
    return has_own_rules and (is_marked or len(group.pending) <= _FEW_MEMBERS)


def _mark_of_unit(parts: Parts, unit: Sequence[Rejected], placed: int | None, fault: Mark | None = None) -> Mark:
    marks = parts.queue.marks
    pods = [each.pod for each in unit]
    is_promised = any(each.is_promised for each in unit)
    if refusal := parts.queue.over_quota.refusal_in_attempt(pods):
        mark = UNSCHEDULABLE if refusal.is_for_lack_of_nodes else WAITING_FOR_QUOTA
    elif is_promised:  # autoscalers count it on its node
        mark = UNSCHEDULABLE
    elif own := fault or next(filter(None, (_by_pre_filter(parts, each) for each in unit)), None):
        mark = own
    elif _may_lose_mark(parts, pods[0], is_gang=placed is not None):
        return _BY_STATE[marks.note_failure(pods, placed)]
    else:
        mark = UNSCHEDULABLE
    for pod in pods:
        marks.remove(pod.uid)
    return mark


def _may_lose_mark(parts: Parts, pod: PodInfo, *, is_gang: bool) -> bool:
    profile = parts.profiles.by_name.get(pod.pod.spec.scheduler_name)
    has_quotas = parts.cluster.quotas.is_on and profile is not None and profile.quota_plugin is not None
    return has_quotas or (is_gang and parts.queue.marks.settings.cluster_grows)


def _by_pre_filter(parts: Parts, rejected: Rejected) -> Mark | None:
    """Return the mark of a pod that a user's plugin has refused as a whole, or that waits for its PodGroup."""
    fit_error = rejected.fit_error
    profile = parts.profiles.by_name.get(rejected.pod.pod.spec.scheduler_name)
    if fit_error is None or fit_error.nodes is not None or profile is None:
        return None
    traits = profile.traits.get(fit_error.absent.plugin)
    if traits and traits.is_users and parts.profiles.config.report_plugin_refusals:
        return REFUSED_BY_PLUGIN
    return WAITING_FOR_GROUP if traits and traits.gang_forms else None
