"""Accounts for queueing in remedies: a job's position, and the resources reserved for other jobs that wait long.

Remedies are verified on a copy of the cluster that has no such reservations. So a job may still have to wait after a
verified remedy, and the remedy's text must say so.
"""

from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.requests import is_extended
from berth.core.dry_runs import DryRunScheduler
from berth.tools.explain.remedy import RESTORING, Remedy
from berth.tools.remedies.changes import Candidate

_THEN_WAITS: Final = "it may then wait its turn, because resources are reserved for another job"
_BYPASSES: Final = "it then takes resources that are reserved for another job"
_LOSES_POSITION: Final = "as a new job, it loses its place in the queue"


def restores_resources(candidate: Candidate) -> bool:
    return candidate.kind in RESTORING


def precedes_as_interrupted_gang(dry_runs: DryRunScheduler, pod: Pod, other: Pod) -> bool:
    """Return True if the pod's gang runs below its minimum, and so gets free resources before the pending pod *other*.

    That is not so if *other* has a higher priority, is in such a gang too, or could reclaim from the gang.
    """
    own, of_other = (dry_runs.cluster.group_of(each) for each in (pod, other))
    if not (own and own.is_partially_bound) or (of_other and of_other.is_partially_bound):
        return False
    if other.priority > pod.priority:
        return False
    quotas = dry_runs.quotas
    if not quotas.is_on:
        return True
    gang, later = (quotas.unit_of(dry_runs.needed_with(each)) for each in (pod, other))
    return gang is None or not quotas.guarantees.could_reclaim(quotas.guarantees.guaranteed_levels(later), gang)


def keeps_devices(candidate: Candidate) -> bool:
    return not (candidate.kind == "request" and is_extended(candidate.subject))


def with_reservation_warning(remedy: Remedy, *, is_blocked_by_reservation: bool, has_place: bool) -> Remedy:
    """Return the remedy with warnings in its text about its effect on the job's position in the queue.

    *has_place* means that the job would start if it just waited. Recreating it then loses that position, unless the
    remedy raises its priority.

    *is_blocked_by_reservation* means that resources are reserved for another job. A higher priority then takes those
    resources, and after other remedies the job may still wait. A remedy that adds nodes gets no warning about waiting,
    because its node count allows for the other pending jobs.
    """
    kinds = remedy.kind.split("+")
    remarks = []
    if "priority" in kinds:
        if is_blocked_by_reservation:
            remarks.append(_BYPASSES)
    else:
        is_recreated = "you" in remedy.who.split(" and ")
        if has_place and is_recreated:
            remarks.append(_LOSES_POSITION)
        if is_blocked_by_reservation and "node" not in kinds:
            remarks.append(_THEN_WAITS)
    return replace(remedy, text="; ".join((remedy.text, *remarks)))
