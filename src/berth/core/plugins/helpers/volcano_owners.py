"""Keeps a pod pending until its PodGroup exists, if an annotation on the pod's owner requests a gang.

Volcano's controller manager or `berth operator` sees the owner when the scheduler sees its pods, and then creates the
PodGroup. A pod that is bound before that has no gang.

Both controllers are optional, so only the pods of such owners wait. The price is that Jobs and DaemonSets are watched.

Source: volcano-sh/volcano pkg/controllers/podgroup/pg_controller_handler.go, for the kinds of owners.
"""

from datetime import datetime
from functools import partial
from typing import Any, Final

from berth.api.meta import ObjectMeta
from berth.api.owner_groups import OWNER_VERSIONS, minimum_of
from berth.api.pod import Pod
from berth.api.volcano import GROUP_ANNOTATIONS, MIN_MEMBER_ANNOTATION, SCHEDULER_NAME
from berth.core.cluster.cache import Cluster
from berth.core.cluster.jobs.group_kinds import OWNER_KINDS, owner_of
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.objects import Kind
from berth.core.framework.events import Action, ClusterEvent, Hint, Registration, Topic
from berth.core.framework.status import SUCCESS, Status, error, unresolvable
from berth.core.plugins.helpers.hints import optional, queue_if, required

_OWNER_LAG_S: Final = 5.0  # pods and owners come by different watches, so under load a pod may come first


def awaited_group_status(cluster: Cluster, pod: Pod, now_s: float) -> Status:
    """Return success unless a pod must wait for its group, or for its owner to be seen."""
    meta = pod.metadata
    if not meta.owner_references or any(map(meta.annotations.get, GROUP_ANNOTATIONS)):
        return SUCCESS
    has_operator = cluster.groups.groups_for_owners
    if has_operator and (group := cluster.group_of(pod)) and not group.yields_to_label:
        return SUCCESS
    for reference in meta.owner_references:
        if (kind := OWNER_KINDS.get((reference.api_version, reference.kind))) is None:
            continue
        owner = cluster.objects.get(kind, reference.name, meta.namespace)
        if owner is None or owner.metadata.uid != reference.uid:
            may_ask = pod.spec.scheduler_name == SCHEDULER_NAME or (has_operator and kind.name in OWNER_VERSIONS)
            if may_ask and not cluster.is_dry_run and _is_new(pod, now_s):
                # Only an error brings another attempt without an event, and none comes if the owner is gone.
                return error(f'the {kind.name} "{reference.name}" of the pod has not been seen yet')
        elif text := (_text_with_operator if has_operator else _text_with_volcano)(kind.name, owner.metadata):
            return unresolvable(text)
    return SUCCESS


def has_unseen_owner(cluster: Cluster, kind: Kind[Any], info: PodInfo) -> bool:
    """Return True if a pod without a group has a controller of *kind* that is not cached, and may ask for a gang.

    Berth's operator makes gangs only of Jobs and StatefulSets, whereas Volcano's controller manager takes any owner.
    """
    pod = info.pod
    if (cluster.groups.groups_for_owners and kind.name not in OWNER_VERSIONS) or cluster.group_of(pod):
        return False
    named = kind.group_version, kind.name
    is_owned = any(each.controller and (each.api_version, each.kind) == named for each in pod.metadata.owner_references)
    return is_owned and owner_of(cluster.objects, pod.metadata) is None


def _text_with_volcano(kind: str, owner: ObjectMeta) -> str:
    if (minimum := minimum_of(owner) or 1) == 1:  # the controller takes a bad value as 1
        return ""
    return (
        f"waiting for Volcano's controller manager to put the pod into a PodGroup, because its {kind} has "
        f"{MIN_MEMBER_ANNOTATION}: {minimum} (if this lasts, check that the controller manager runs, and that its "
        "--scheduler-name has the pod's schedulerName; for Jobs and StatefulSets, Berth's chart value "
        "podGroups.forOwners does without it)"
    )


def _text_with_operator(kind: str, owner: ObjectMeta) -> str:
    if (minimum := minimum_of(owner)) == 1:
        return ""
    if minimum is None:
        value = owner.annotations[MIN_MEMBER_ANNOTATION]
        return f"the annotation {MIN_MEMBER_ANNOTATION} of its {kind} must be a number of pods, got {value!r:.40}"
    if kind not in OWNER_VERSIONS:
        return (
            f"its {'Deployment' if kind == 'ReplicaSet' else kind} has {MIN_MEMBER_ANNOTATION}, but Berth makes gangs "
            "only of Jobs and StatefulSets, because a rolling update creates too few pods at once (remove the "
            "annotation and restart the rollout, or use a StatefulSet)"
        )
    return (
        f"waiting for berth operator to create a PodGroup, because its {kind} has {MIN_MEMBER_ANNOTATION}: {minimum} "
        "(if this lasts, check that the operator runs with --groups-for-owners, and read its log)"
    )


def _is_new(pod: Pod, now_s: float) -> bool:
    created = pod.metadata.creation_timestamp
    # The two clocks may differ.
    return bool(created and abs(now_s - datetime.fromisoformat(created).timestamp()) < _OWNER_LAG_S)


def owner_registrations() -> list[Registration]:
    """Return the events that requeue a pod whose owner stops asking for a gang."""
    return [
        Registration(
            ClusterEvent(kind.event_resource, Action.UPDATE | Action.DELETE),
            partial(_hint_for_owner, kind.type),
            _BY_OWNER,
            by_template=True,
        )
        for kind in OWNER_KINDS.values()
    ]


def _hint_for_owner(owner_type: type[Any], pod: PodInfo, old: Any, new: Any) -> Hint:
    changed = _with_other_minimum(required(owner_type, old), optional(owner_type, new))
    return queue_if(any(uid in changed for uid in _owners(pod)))


def _with_other_minimum(old: Any, new: Any) -> list[str]:
    """Return the UID of an owner if its minimum has changed. A deleted owner asks for no gang."""
    minimum = 1 if new is None else minimum_of(new.metadata)
    return [] if minimum == minimum_of(old.metadata) else [old.metadata.uid]


def _owners(pod: PodInfo) -> list[str]:
    return [reference.uid for reference in pod.pod.metadata.owner_references]


_BY_OWNER: Final = Topic(_with_other_minimum, _owners)
