"""Maintains the counters of a `Group` as its members come and go."""

from berth.api.pod import Pod
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.pods import PlacedPod


def count_placed(group: Group, placed: PlacedPod, delta: int) -> None:
    count_member(group, placed.info.pod, delta, is_scheduled=True)
    if placed.info.pod.metadata.deletion_timestamp is None:
        group.scheduled += delta
        group.bound += 0 if placed.assumed else delta
        group.running += delta if placed.info.pod.status.phase == "Running" else 0


def count_member(group: Group, pod: Pod, delta: int, *, is_scheduled: bool = False) -> None:
    if group.job:
        group.job.count(pod, group.name, delta, is_scheduled=is_scheduled)
    owner = pod.metadata.controller_uid
    if pod.metadata.deletion_timestamp is None and (total := group.owners.pop(owner, 0) + delta):
        group.owners[owner] = total


def count_outsider(group: Group, pod: Pod, *, exists: bool) -> None:
    if (old := group.outsiders.pop(pod.uid, None)) and old.spec.node_name:
        group.bound_outsiders -= 1
    if exists:
        group.outsiders[pod.uid] = pod
        group.bound_outsiders += bool(pod.spec.node_name)


def run_continues(group: Group) -> bool:
    """Return True if the group's job is still in progress, as opposed to finished or replaced by a new job.

    That is so if a member is bound, or if a current member has the same controller as a succeeded one.
    """
    return group.bound > 0 or any(owner is not None and owner in group.owners for owner in group.succeeded_by_owner)


def forget_earlier_runs(group: Group, num_members: int) -> None:
    """Stop counting the succeeded pods of earlier Jobs that used this PodGroup, once the current Job has started.

    It has started if *num_members*, its number of scheduled or bound members, reaches the group's minimum. Otherwise
    the earlier pods would count towards the minimum when the current Job loses a member.
    """
    if num_members < group.spec.min_count:
        return
    group.has_unseen_past = False
    group.finishing_owners = {each for each in group.finishing_owners if each in group.owners}
    for owner in [each for each in group.succeeded_by_owner if each not in group.owners]:
        group.succeeded -= group.succeeded_by_owner.pop(owner)
