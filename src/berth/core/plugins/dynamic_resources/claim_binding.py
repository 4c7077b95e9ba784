"""The writes of DynamicResources: allocating and reserving claims in PreBind, and releasing them again.

Berth binds a pod as soon as its devices are ready, while upstream polls every five seconds. Devices and unused
claims are released in the background, so a pod's condition may report the release a moment early. An existing
allocation without a time stamp gets none.

Source: k8s pkg/scheduler/framework/plugins/dynamicresources/dynamicresources.go, ``bindClaim``.
"""

import math
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from typing import Final

from msgspec.structs import replace

from berth.api.dra import (
    FINALIZER,
    ResourceClaim,
    ResourceClaimConsumerReference,
    ResourceClaimStatus,
)
from berth.api.groups import PodGroup
from berth.api.json_objects import rfc3339_at
from berth.api.meta import PodUid
from berth.api.number_parsing import is_older
from berth.api.pod import ExtraResources, Pod, PodExtendedResourceClaimStatus
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.stores.device_claims import AllocationWait, DeviceClaims
from berth.core.framework.group_interface import UnfitGroup
from berth.core.framework.handle import ClaimWriter, Wait, WriteConflictError, WriteError
from berth.core.framework.status import Status, unresolvable, unschedulable
from berth.core.plugins.dynamic_resources.claims import (
    PodClaim,
    PodClaims,
    SharedClaims,
    has_binding_conditions,
    is_reserved_for,
    readiness,
)
from berth.core.plugins.dynamic_resources.extended_resources import UNNAMED, ExtendedRequests, with_requests

_TRIES: Final = 10  # all pods that share a claim write to it
_CREATED_TIMEOUT_S: Final = 120.0  # until the watch shows a new claim
_NEWER_TIMEOUT_S: Final = 1.0  # short, because a server may also reject the latest version for a moment
_POLL_S: Final = 1.0  # the watch ends a wait sooner; this covers a missed wake-up
_POLL_CONDITIONS_S: Final = 5.0  # the same, but rarer, because a device may take minutes to attach


class _NotReadyError(WriteError):
    """A device has failed, or is not ready in time. *status* is the label of the metrics."""

    def __init__(self, message: str, status: str) -> None:
        super().__init__(message)
        self.status = status


class DevicesTakenError(WriteError):
    """Another scheduler has given the pod's devices to another claim."""


class ClaimBinder:
    """Writes the claims of one pod. Its methods raise `WriteError`, and do not undo earlier writes.

    *clock* gives the timestamp of allocations, in seconds since 1970. If it is None, they get none.
    *others* is None unless another scheduler allocates devices too.
    """

    def __init__(
        self,
        pod: Pod,
        cluster: Cluster,
        writer: ClaimWriter,
        clock: Callable[[], float] | None,
        others: AllocationWait | None = None,
    ) -> None:
        self._others = others
        self._assumed_uids: Sequence[str] = ()
        self._pod = pod
        self._writer = writer
        self._clock = clock
        self._claims = cluster.device_claims
        self._waits = cluster.device_waits

    async def bind(self, claims: PodClaims) -> None:
        """Write the assumed allocations, and reserve all claims for the pod."""
        self._assumed_uids = [used.assumed_uid for used in claims.in_use()]
        for each in claims.named:
            await (self._bind_named(each) if claims.shared is None else self._bind_serialized(each, claims.shared))
        if claims.extended and claims.extended_requests:
            await self._bind_extended(claims.extended, claims.extended_requests)
        if self._others and (reason := await self._others.after_write([used.claim for used in claims.in_use()])):
            raise DevicesTakenError(reason)

    async def write_extra_resources(self, extra: ExtraResources) -> None:
        """Write what the devices take from the node. It comes first, so that a rejection leaves no claim allocated."""
        with _prefixed(f"updating pod {self._pod.key} status"):
            await self._writer.write_extra_resources(self._pod, extra)

    async def wait_until_ready(self, claims: Sequence[ResourceClaim], timeout_s: float) -> None:
        """Wait for the binding conditions of those *claims* that have any, and report the wait for all."""
        waited_for = [claim for claim in claims if has_binding_conditions(claim)]
        start_s = self._clock() if self._clock else 0.0
        try:
            await self._wait_for_conditions(waited_for, timeout_s)
        except WriteError as fault:
            self._report_wait(claims, fault.status if isinstance(fault, _NotReadyError) else "error", start_s)
            raise
        self._report_wait(claims, "success", start_s)

    async def _wait_for_conditions(self, claims: Sequence[ResourceClaim], timeout_s: float) -> None:
        with self._waiting(claims, timeout_s) as wait:
            while pending := [claim for claim in claims if not self._is_ready(claim)]:
                if not await wait.pause(_POLL_CONDITIONS_S):
                    raise _NotReadyError(f"device binding timeout: claim={pending[-1].key}", "timeout")

    def _is_ready(self, claim: ResourceClaim) -> bool:
        is_ready, fault = readiness(self._current(claim))
        if fault:
            raise _NotReadyError(fault, "failure")
        return is_ready

    def _report_wait(self, claims: Iterable[ResourceClaim], status: str, start_s: float) -> None:
        waited_s = self._clock() - start_s if self._clock else 0.0
        for allocation in filter(None, (claim.status.allocation for claim in claims)):
            for result in allocation.devices.results:
                self._writer.count_wait(self._pod, result, status, waited_s)

    def _consumer(self, each: PodClaim) -> ResourceClaimConsumerReference:
        meta = self._pod.metadata
        return each.pod_group or ResourceClaimConsumerReference(resource="pods", name=meta.name, uid=meta.uid)

    async def _bind_named(self, each: PodClaim) -> None:
        if each.assumed or not is_reserved_for(each.claim, self._consumer(each).uid):
            each.claim = await self._bind_claim(each)
            self._claims.assume_written(each.claim)
            self._claims.forget_allocation(each.claim.metadata.uid, for_all=True)

    async def _bind_serialized(self, each: PodClaim, shared: SharedClaims) -> None:
        """Bind a claim after the other pods that are writing to it.

        The members of a group start PreBind together. If they wrote concurrently, all writes but one would conflict.
        """
        uid = each.claim.metadata.uid
        wait = self._writer.wait(math.inf)
        writers = shared.writers.setdefault(uid, deque())
        writers.append(wait)
        try:
            while writers[0] is not wait:
                await wait.pause(_POLL_CONDITIONS_S)
            each.claim = self._current(each.claim)
            if uid in shared.written:
                each.assumed = None
                each.assumed_uid = ""
            await self._bind_named(each)
            shared.written.add(uid)
        finally:
            writers.remove(wait)
            if writers:
                writers[0].wake()

    async def _bind_extended(self, each: PodClaim, requests: ExtendedRequests) -> None:
        if each.claim.metadata.name == UNNAMED:
            new = replace(with_requests(each.claim, requests), metadata=replace(each.claim.metadata, name="", uid=""))
            with _prefixed("create claim for extended resources"):
                each.claim = await self._writer.create(new)
        claim = each.claim = await self._bind_claim(each)
        # The devices stay assumed under the old uid until the cache knows the new claim.
        with self._waiting([claim], _CREATED_TIMEOUT_S) as wait:
            while not self._claims.assume_written(claim):
                if not await wait.pause(_POLL_S):
                    raise WriteError(f"claim {claim.key} was created, but is not shown")
        self._claims.forget_allocation(each.assumed_uid, for_all=True)
        status = PodExtendedResourceClaimStatus(
            request_mappings=requests.mappings, resource_claim_name=claim.metadata.name
        )
        with _prefixed(f"update pod with extended resource claim {claim.key}"):
            await self._writer.write_extended_claim_status(self._pod, status)

    async def _bind_claim(self, each: PodClaim) -> ResourceClaim:
        claim = each.claim
        for _ in range(_TRIES - 1):
            try:
                return await self._bind_version(claim, each)
            except WriteConflictError:
                claim = await self._newer_version(claim)
        return await self._bind_version(claim, each)

    async def _bind_version(self, claim: ResourceClaim, each: PodClaim) -> ResourceClaim:
        assumed = each.assumed
        if claim.metadata.deletion_timestamp is not None:
            raise WriteError(f"claim {claim.key} got deleted in the meantime")
        if (assumed is None) is (claim.status.allocation is None):
            raise WriteError(f"claim {claim.key} got {'' if assumed else 'de'}allocated elsewhere in the meantime")
        if assumed and FINALIZER not in claim.metadata.finalizers:
            with _prefixed(f"add finalizer to claim {claim.key}"):
                claim = await self._writer.update_finalizers(claim, with_finalizer(claim))
        if assumed:
            await self._wait_to_allocate()
        if assumed and self._clock:
            assumed = replace(assumed, allocation_timestamp=rfc3339_at(int(self._clock())))
        consumer = self._consumer(each)
        consumers = claim.status.reserved_for
        if not is_reserved_for(claim, consumer.uid):
            consumers += (consumer,)
        status = replace(claim.status, allocation=assumed or claim.status.allocation, reserved_for=consumers)
        with _prefixed(f"add {'allocation and ' if assumed else ''}reservation to claim {claim.key}"):
            try:
                return await self._writer.update_status(claim, replace(claim, status=status))
            except BaseException as fault:  # also if the binding is cancelled
                if not isinstance(fault, WriteConflictError | GeneratorExit):
                    self._keep_devices(claim, each.assumed_uid)
                raise

    async def _wait_to_allocate(self) -> None:
        """Wait for all claims of the pod that are still to be written, so that it gets all or none."""
        if self._others:
            pending = list(filter(None, map(self._claims.pending_allocation, self._assumed_uids)))
            if reason := await self._others.before_write(pending):
                raise DevicesTakenError(reason)

    def _keep_devices(self, claim: ResourceClaim, uid: str) -> None:
        """Keep the allocation *uid* pending until the watch has had time to show whether its write took effect.

        A write that failed or was cancelled may have been stored. The next pod would then get the same devices.
        """
        pending = self._claims.pending_allocation(uid)
        if pending is None:
            return

        async def release() -> None:
            with suppress(WriteError):  # the claim is deleted
                await self._newer_version(claim)
            if self._claims.pending_allocation(uid) is pending:
                self._claims.forget_allocation(uid)

        self._claims.assume_allocation(pending)
        self._writer.later(release)

    async def _newer_version(self, claim: ResourceClaim) -> ResourceClaim:
        """Wait for the claim's next version from the watch. Return *claim* itself if none comes soon."""
        with self._waiting([claim], _NEWER_TIMEOUT_S) as wait:
            while not is_older(claim.metadata.resource_version, self._current(claim).metadata.resource_version):
                if not await wait.pause(_POLL_S):
                    return claim
        return self._current(claim)

    def _current(self, claim: ResourceClaim) -> ResourceClaim:
        current = self._claims.current(claim)
        if current is None:
            raise WriteError(f"claim {claim.key} got deleted in the meantime")
        return current

    @contextmanager
    def _waiting(self, claims: Sequence[ResourceClaim], timeout_s: float) -> Iterator[Wait]:
        wait = self._writer.wait(timeout_s)
        with self._waits.waking(wait.wake, [claim.key for claim in claims]):
            yield wait


def with_finalizer(claim: ResourceClaim) -> ResourceClaim:
    finalizers = tuple(dict.fromkeys((*claim.metadata.finalizers, FINALIZER)))
    return replace(claim, metadata=replace(claim.metadata, finalizers=finalizers))


async def deallocate_claim(writer: ClaimWriter, claim: ResourceClaim) -> None:
    await writer.update_status(claim, replace(claim, status=ResourceClaimStatus()))


async def delete_claim(writer: ClaimWriter, claim: ResourceClaim) -> None:
    if FINALIZER in claim.metadata.finalizers:
        others = tuple(each for each in claim.metadata.finalizers if each != FINALIZER)
        await writer.update_finalizers(claim, replace(claim, metadata=replace(claim.metadata, finalizers=others)))
    await writer.delete(claim)


@contextmanager
def _prefixed(action: str) -> Iterator[None]:
    try:
        yield
    except WriteError as error:
        raise type(error)(f"{action}: {error}") from error


def release_claims(
    group: UnfitGroup, tried: Mapping[PodUid, PodClaims], known: DeviceClaims, writer: ClaimWriter, *, of_groups: bool
) -> Status:
    """Release one claim for each tried member. With *of_groups*, a claim of the PodGroup may follow.

    These writes requeue the group. A composite group, or one with a topology constraint, releases no claim.

    Source:
        k8s pkg/scheduler/framework/plugins/dynamicresources/dynamicresources.go, ``PodGroupPostFilter``.
    """
    root = group.root
    if root.children or group.domains:
        return unschedulable()
    # by claim, because members may share one
    writes = {}
    is_any_left = False
    for uid, claims in tried.items():
        if claim := claims.in_the_way(uid):
            writes[claim.key] = partial(deallocate_claim, writer, claim)
        elif claim := claims.created_extended():
            writes[claim.key] = partial(delete_claim, writer, claim)
        else:
            is_any_left = True
    for write in writes.values():
        writer.later(write)
    status = None
    if of_groups and is_any_left and not root.placed and isinstance(root.object, PodGroup):
        status = _release_group_claim(root.object, tried.values(), known, writer)
    return status or unschedulable("deallocation and deletion of ResourceClaims completed")


def release_left_over(members: Iterable[PodInfo], known: DeviceClaims, writer: ClaimWriter) -> None:
    """Release the claims that a failed binding has left to waiting *members*, and that tie them to that node."""
    for member in members:
        for claim in known.of(member.pod) if member.pod.spec.resource_claims else ():
            is_own = [consumer.uid for consumer in claim.status.reserved_for] == [member.uid]
            uid = claim.metadata.uid
            if is_own and claim.status.allocation and not (known.pending_allocation(uid) or uid in known.collided):
                writer.later(partial(deallocate_claim, writer, claim))


def _release_group_claim(
    group: PodGroup, members: Iterable[PodClaims], known: DeviceClaims, writer: ClaimWriter
) -> Status | None:
    uid = group.metadata.uid
    for claims in members:
        if (claim := claims.in_the_way(uid)) and is_reserved_for(claim, uid):
            writer.later(partial(deallocate_claim, writer, claim))
            return unschedulable("deallocation of PodGroup ResourceClaim completed")
    generated = {each.name: each.resource_claim_name for each in group.status.resource_claim_statuses}
    for entry in group.spec.resource_claims:
        claim = known.get(entry.resource_claim_name or generated.get(entry.name) or "", group.metadata.namespace)
        if claim is not None and is_reserved_for(claim, uid):
            writer.later(partial(writer.release, claim, uid))
            return unresolvable("ResourceClaim unreserved for PodGroup")
    return None
