"""Virtual pods: in-memory copies of pods that reserve node resources by being nominated to a node.

No scheduler binds a virtual pod. It carries everything that a scheduling cycle needs to know about its reservation, so
a recorded cycle can be replayed from the nominations alone.
"""

import enum
from typing import Final, cast

import msgspec
from msgspec.structs import replace

from berth.api.dra import ResourceClaim
from berth.api.pod import Pod, PodStatus
from berth.core.cluster.pods import PodInfo

_CLAIMS: Final = "claims of the stand-in"  # an annotation in recordings; no real one has spaces


class ReservationKind(enum.Enum):
    """The reason why node resources are reserved.

    An in-memory copy of a real pod occupies the resources. The value prefixes the copy's uid, to keep that uid unique.
    """

    LOST_MEMBER = "kept-"  # for the replacement of a lost member
    RESTART = "restart-"  # like LOST_MEMBER, but charged to the quota, because the whole gang may restart
    RELOCATED = "moved-"  # for the replacement of a pod within guarantee that a reclaim evicts; charged to the quota
    LATE_MEMBER = "late-"  # for the members that a started job has yet to create; charged to the quota
    STARVED_BORROWER = "held-"  # for a gang or a pod that has waited long
    STARVED_WITHIN_GUARANTEE = "owed-"  # like STARVED_BORROWER, but the job is within its queue's guarantee
    BYPASSED = "yielded-"  # replaces another kind during a cycle in which pods within guarantee may bypass it


class VirtualPod(Pod, frozen=True):
    """A pod that exists only in the scheduler's memory, to reserve resources on its nominated node.

    Attributes:
        backfill_window_s: pods that are sure to finish within this time may use the resources. None forbids backfill.
        claims: the ResourceClaims of a lost gang member. They are copied because generated claims are deleted with
            their pod.
    """

    purpose: ReservationKind = ReservationKind.LOST_MEMBER
    backfill_window_s: int | None = None
    claims: tuple[ResourceClaim, ...] = ()


def virtual_pod_for(
    info: PodInfo,
    node_name: str,
    purpose: ReservationKind,
    backfill_window_s: int | None = None,
    claims: tuple[ResourceClaim, ...] = (),
) -> PodInfo:
    """Return an in-memory copy of a pod that reserves the pod's requests by being nominated to *node_name*.

    For *backfill_window_s* and *claims*, see `VirtualPod`.
    """
    pod = info.pod
    copy = VirtualPod(
        metadata=replace(pod.metadata, uid=purpose.value + real_uid(pod), deletion_timestamp=None),
        spec=replace(pod.spec, node_name="", scheduler_name="", scheduling_group=None, active_deadline_seconds=None),
        status=PodStatus(nominated_node_name=node_name, resource_claim_statuses=pod.status.resource_claim_statuses),
        purpose=purpose,
        backfill_window_s=backfill_window_s,
        claims=claims,
    )
    return PodInfo(copy, info.rules)


def real_uid(pod: Pod) -> str:
    """Return a pod's uid. For an in-memory copy that reserves resources, return the uid of the original pod."""
    return pod.uid.removeprefix(pod.purpose.value) if isinstance(pod, VirtualPod) else pod.uid


def reserved_claims(pod: Pod) -> tuple[ResourceClaim, ...]:
    return pod.claims if isinstance(pod, VirtualPod) else ()


def takes_quota(nominated: Pod) -> bool:
    return not isinstance(nominated, VirtualPod) or nominated.purpose in (
        ReservationKind.RESTART,
        ReservationKind.RELOCATED,
        ReservationKind.LATE_MEMBER,
    )


def is_starvation_reservation(nominated: Pod) -> bool:
    """Return True if *nominated* is an in-memory pod that reserves resources for a long-waiting job.

    Such a reservation is weaker than a real nomination: more pods may ignore it. The result is also True for any
    reservation that is temporarily open to pods within their queue's guarantee.
    """
    return isinstance(nominated, VirtualPod) and nominated.purpose in (
        ReservationKind.STARVED_BORROWER,
        ReservationKind.STARVED_WITHIN_GUARANTEE,
        ReservationKind.BYPASSED,
    )


def is_for_lost_member(nominated: Pod) -> bool:
    return isinstance(nominated, VirtualPod) and nominated.purpose in (
        ReservationKind.LOST_MEMBER,
        ReservationKind.RESTART,
        ReservationKind.RELOCATED,
    )


def is_for_late_members(nominated: Pod) -> bool:
    return isinstance(nominated, VirtualPod) and nominated.purpose is ReservationKind.LATE_MEMBER


def as_bypassed(virtual_pod: PodInfo) -> PodInfo:
    """Return a copy of a reservation's in-memory pod that pods within their queue's guaranteed quota may ignore."""
    pod = cast("VirtualPod", virtual_pod.pod)
    meta = replace(pod.metadata, uid=ReservationKind.BYPASSED.value + real_uid(pod))
    return PodInfo(replace(pod, metadata=meta, purpose=ReservationKind.BYPASSED), virtual_pod.rules)


def is_bypassed(nominated: Pod) -> bool:
    return isinstance(nominated, VirtualPod) and nominated.purpose is ReservationKind.BYPASSED


def is_reserved_for_borrower(nominated: Pod) -> bool:
    return isinstance(nominated, VirtualPod) and nominated.purpose is ReservationKind.STARVED_BORROWER


def as_recorded(nominated: Pod) -> Pod:
    """Convert a nominated pod to a plain `Pod`, to record a scheduling cycle for replay.

    The extra fields of a `VirtualPod` move to `activeDeadlineSeconds` and an annotation.
    """
    if not isinstance(nominated, VirtualPod):
        return nominated
    spec = replace(nominated.spec, active_deadline_seconds=nominated.backfill_window_s)
    meta = nominated.metadata
    if nominated.claims:
        meta = replace(meta, annotations={**meta.annotations, _CLAIMS: msgspec.json.encode(nominated.claims).decode()})
    return Pod(metadata=meta, spec=spec, status=nominated.status)


def from_recorded(nominated: Pod) -> Pod:
    """Restore a nominated pod from a recording. A pod without a scheduler name becomes a `VirtualPod` again."""
    if nominated.spec.scheduler_name:
        return nominated
    annotations = dict(nominated.metadata.annotations)
    claims = msgspec.json.decode(annotations.pop(_CLAIMS, "[]"), type=tuple[ResourceClaim, ...])
    return VirtualPod(
        metadata=replace(nominated.metadata, annotations=annotations),
        claims=claims,
        spec=replace(nominated.spec, active_deadline_seconds=None),
        status=nominated.status,
        purpose=next(
            (each for each in ReservationKind if nominated.uid.startswith(each.value)),
            ReservationKind.STARVED_WITHIN_GUARANTEE,
        ),
        backfill_window_s=nominated.spec.active_deadline_seconds,
    )
