"""Releases the claims of a PodGroup that has no placed member and does not fit.

Source: k8s pkg/scheduler/framework/plugins/dynamicresources/dynamicresources.go, ``deallocatePodGroupClaims``.
"""

from collections.abc import Sequence
from functools import partial

from berth.api.groups import PodGroup
from berth.cluster.device_claims import DeviceClaims
from berth.framework.handle import ClaimWriter
from berth.framework.status import Status, unresolvable, unschedulable
from berth.plugins.dynamic_resources.claim_binding import deallocate_claim
from berth.plugins.dynamic_resources.claims import PodClaims, is_reserved_for


def release_group_claim(
    group: PodGroup, members: Sequence[PodClaims], known: DeviceClaims, writer: ClaimWriter
) -> Status | None:
    """Release one claim; None if there is none. The event of that write wakes the group."""
    uid = group.metadata.uid
    for claims in members:
        if claim := claims.in_the_way(uid):
            writer.later(partial(deallocate_claim, writer, claim))
            return unschedulable("deallocation of PodGroup ResourceClaim completed")
    generated = {each.name: each.resource_claim_name for each in group.status.resource_claim_statuses}
    for entry in group.spec.resource_claims:
        claim = known.get(entry.resource_claim_name or generated.get(entry.name) or "", group.metadata.namespace)
        if claim is not None and is_reserved_for(claim, uid):
            writer.later(partial(writer.release, claim, uid))
            return unresolvable("ResourceClaim unreserved for PodGroup")
    return None
