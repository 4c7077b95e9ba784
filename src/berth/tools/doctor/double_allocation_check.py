"""The check of `berth doctor` for devices that are allocated twice."""

from collections.abc import AsyncIterator

from berth.api.allocation_conflicts import DeviceLedger, taken_devices
from berth.api.dra import ResourceClaim, ResourceSlice
from berth.core.cluster.stores.kinds import RESOURCE_CLAIM, RESOURCE_SLICE
from berth.kube.discovery import discover
from berth.kube.session import Api
from berth.tools.doctor.paged_lists import Page, list_objects


async def devices_allocated_twice(session: Api, *, shares_hold_counters: bool) -> AsyncIterator[str]:
    """Yield a sentence for each such device, and then one with advice. Raises `KubeError` and `InputError`."""
    version = RESOURCE_CLAIM.group_version
    if not (await discover(session, [version])).serves(version, RESOURCE_CLAIM.plural):
        return
    ledger = DeviceLedger(shares_hold_counters=shares_hold_counters)
    async for piece in list_objects(session, RESOURCE_SLICE.watched_path, Page[ResourceSlice]):
        ledger.slice_changed(None, piece)
    claims = list_objects(session, RESOURCE_CLAIM.watched_path, Page[ResourceClaim])
    allocated = [claim async for claim in claims if taken_devices(claim)]
    for claim in allocated:
        ledger.claim_changed(None, claim)
    by_subject = {collision.subject: collision for claim in allocated for collision in ledger.collisions(claim)}
    for subject, collision in sorted(by_subject.items()):
        yield f"the {subject} is allocated twice: to {' and '.join(sorted(map(_described, collision.claims)))}"
    if by_subject:
        harm = "kube-scheduler would consider the device free, and allocate it again"
        yield f"do not delete just one of these claims or pods: {harm}; see BerthDeviceAllocatedTwice in the manual"


def _described(claim: ResourceClaim) -> str:
    users = ", ".join(f"{user.resource}/{user.name}" for user in claim.status.reserved_for)
    owners = ", ".join(f"owned by {owner.kind} {owner.name}" for owner in claim.metadata.owner_references)
    return f"the claim {claim.key} ({users or owners or 'a pod may wait with it'})"
