"""Turns the writes of plugins into API requests, and the responses into results or exceptions.

An update is a merge patch of the changed fields, with the original resource version as a precondition. So it preserves
the fields that Berth does not decode, and overwrites no concurrent change by another component. Patches of a pod's
status, and the removal of one consumer from a ResourceClaim, do not require a resource version.

Source: k8s pkg/scheduler/framework/plugins/volumebinding/binder.go, ``bindAPIUpdate``, and
dynamicresources/dynamicresources.go, ``bindClaim``.
"""

import logging
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any, Final, cast

from berth.api.dra import DeviceRequestAllocationResult, ResourceClaim
from berth.api.meta import Condition, ObjectMeta
from berth.api.pod import ExtraResources, Pod, PodExtendedResourceClaimStatus
from berth.api.storage import PersistentVolume, PersistentVolumeClaim
from berth.api.volcano import ADMITTED_ANNOTATION
from berth.core.cluster.cache import Cluster
from berth.core.cluster.stores.kinds import PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM, POD, RESOURCE_CLAIM
from berth.core.cluster.stores.objects import ApiObject, Kind
from berth.core.framework.handle import BindingRefusedError, WriteConflictError, WriteError
from berth.core.framework.status import SUCCESS, Code, NodeChangedStatus, Status, error
from berth.core.framework.user_plugin_messages import BackgroundCall, Notice
from berth.core.messages.core_events import Answered, WriteResult
from berth.core.messages.instructions import (
    BindPod,
    CreateObject,
    DeleteObject,
    PatchObject,
    PatchPodStatus,
    RecordEvent,
)
from berth.core.messages.metrics_observer import Observer
from berth.core.scheduling.coroutine_runner import Tasks, TimedWait

_LOG = logging.getLogger(__name__)

_CLAIM_STATUS: Final = {"allocation": "allocation", "reserved_for": "reservedFor", "devices": "devices"}


class PluginWrites:
    """Sends the API writes of the built-in plugins: bindings, and changes to pod statuses, volumes and claims.

    Implements `PodBinder`, `ObjectWriter` and `ClaimWriter` for the framework handle.
    """

    def __init__(self, tasks: Tasks, observer: Observer, cluster: Cluster) -> None:
        self._tasks = tasks
        self._observer = observer
        self._cluster = cluster

    async def bind(self, pod: Pod, node_name: str) -> Status:
        # With quotas, the binding records the pod's tenant queue in an annotation. A restored or forged pod has that
        # annotation already. A binding cannot remove an annotation, so a pod without a queue gets an empty value.
        annotations = {ADMITTED_ANNOTATION: ""} if ADMITTED_ANNOTATION in pod.metadata.annotations else {}
        for handler in self._cluster.pod_event_handlers:
            annotations |= handler.annotations_for(pod)
        answer = await self._tasks.write(BindPod(pod, node_name, annotations))
        if answer.result is WriteResult.OK:
            return SUCCESS
        if answer.result is WriteResult.REFUSED:
            raise BindingRefusedError(answer.message)
        if answer.result is WriteResult.NODE_CHANGED:
            return NodeChangedStatus(Code.ERROR, (answer.message,))
        return error(answer.message)

    async def set_condition(self, pod: Pod, condition: Condition) -> Status:
        answer = await self._tasks.write(PatchPodStatus(pod, condition, urgent=True, follows_generation=True))
        return SUCCESS if answer.result in (WriteResult.OK, WriteResult.GONE) else error(answer.message)

    async def update_persistent_volume(self, before: PersistentVolume, after: PersistentVolume) -> PersistentVolume:
        patch = _annotations_patch(before.metadata, after.metadata)
        if before.spec.claim_ref != after.spec.claim_ref:
            patch["spec"] = {"claimRef": after.spec.claim_ref}
        return await self._patch(PERSISTENT_VOLUME, before, patch)

    async def update_persistent_volume_claim(
        self, before: PersistentVolumeClaim, after: PersistentVolumeClaim
    ) -> PersistentVolumeClaim:
        return await self._patch(PERSISTENT_VOLUME_CLAIM, before, _annotations_patch(before.metadata, after.metadata))

    async def create(self, claim: ResourceClaim) -> ResourceClaim:
        answer = await self._tasks.write(CreateObject(RESOURCE_CLAIM, claim))
        self._observer.claim_created(answer.result is WriteResult.OK)
        return cast("ResourceClaim", _checked(answer))

    async def update_finalizers(self, before: ResourceClaim, after: ResourceClaim) -> ResourceClaim:
        metadata = {**_precondition(before.metadata), "finalizers": after.metadata.finalizers}
        return await self._patch(RESOURCE_CLAIM, before, {"metadata": metadata})

    async def update_status(self, before: ResourceClaim, after: ResourceClaim) -> ResourceClaim:
        status = {
            key: getattr(after.status, field) or None
            for field, key in _CLAIM_STATUS.items()
            if getattr(before.status, field) != getattr(after.status, field)
        }
        patch = {"metadata": _precondition(before.metadata), "status": status}
        return await self._patch(RESOURCE_CLAIM, before, patch, "status")

    async def release(self, claim: ResourceClaim, consumer_uid: str) -> None:
        status = {"reservedFor": [{"$patch": "delete", "uid": consumer_uid}]}
        await self._patch_any_version(RESOURCE_CLAIM, claim.metadata, status)

    async def delete(self, claim: ResourceClaim) -> None:
        answer = await self._tasks.write(DeleteObject(RESOURCE_CLAIM, claim.metadata))
        if answer.result is not WriteResult.GONE:
            _checked(answer)

    async def write_extended_claim_status(self, pod: Pod, status: PodExtendedResourceClaimStatus) -> None:
        await self._patch_any_version(POD, pod.metadata, {"extendedResourceClaimStatus": status})

    async def write_extra_resources(self, pod: Pod, extra: ExtraResources) -> None:
        await self._patch_any_version(POD, pod.metadata, {"extraNodeAllocatableResources": extra})

    def wait(self, timeout_s: float) -> TimedWait:
        return TimedWait(self._tasks, timeout_s)

    def later(self, write: Callable[[], Coroutine[Any, Any, None]]) -> None:
        if not self._cluster.is_dry_run:
            self._tasks.start(_logged(write))

    def record_event(self, pod: Pod, reason: str, action: str, note: str) -> None:
        self._tasks.emit(RecordEvent(pod, "Normal", reason, action, note, pod.spec.scheduler_name))

    def count_wait(self, pod: Pod, device: DeviceRequestAllocationResult, status: str, seconds: float) -> None:
        has_conditions = bool(device.binding_conditions)
        self._observer.device_waited(pod.spec.scheduler_name, device.driver, status, seconds, has_conditions)

    async def _patch[K: ApiObject](self, kind: Kind[K], before: K, patch: dict[str, Any], subresource: str = "") -> K:
        return cast("K", _checked(await self._tasks.write(PatchObject(kind, before.metadata, patch, subresource))))

    async def _patch_any_version(self, kind: Kind[Any], metadata: ObjectMeta, status: dict[str, Any]) -> None:
        patch = {"metadata": {"uid": metadata.uid}, "status": status}
        _checked(await self._tasks.write(PatchObject(kind, metadata, patch, "status", strategic=True)))


class CoreUserCalls:
    """Lets user-written plugins run background calls, sleep and notify the scheduler. Implements `UserCalls`.

    Notifications are dropped during a dry run, which must have no side effects.
    """

    def __init__(self, tasks: Tasks, observer: Observer, notices: deque[Notice], cluster: Cluster) -> None:
        self._tasks = tasks
        self._observer = observer
        self._notices = notices
        self._cluster = cluster

    async def call(self, call: BackgroundCall) -> Any:
        answer = await self._tasks.call_plugin(call)
        return answer.object if answer.result is WriteResult.OK else RuntimeError(answer.message)

    async def sleep(self, seconds: float) -> None:
        await self._tasks.sleep_until(self._tasks.now_s + seconds)

    def start(self, coroutine: Coroutine[Any, Any, None]) -> None:
        self._tasks.start(coroutine)

    def notify(self, notice: Notice) -> None:
        if not self._cluster.is_dry_run:
            self._notices.append(notice)

    def count_fault(self, plugin: str, point: str, kind: str, message: str) -> None:
        self._observer.plugin_failed(plugin, point, kind, message)

    def note_data(self, plugin: str, timer: str) -> None:
        self._observer.plugin_has_data(plugin, timer)


def _checked(answer: Answered) -> Any:
    if answer.result is WriteResult.CONFLICT:
        raise WriteConflictError(answer.message)
    if answer.result is not WriteResult.OK:
        raise WriteError(answer.message)
    return answer.object


async def _logged(write: Callable[[], Coroutine[Any, Any, None]]) -> None:
    try:
        await write()
    except WriteError as fault:
        _LOG.warning("a claim of devices was not changed: %s", fault)


def _precondition(metadata: ObjectMeta) -> dict[str, Any]:
    return {"uid": metadata.uid, "resourceVersion": metadata.resource_version}


def _annotations_patch(before: ObjectMeta, after: ObjectMeta) -> dict[str, Any]:
    old = before.annotations
    new = after.annotations
    changed = {key: new.get(key) for key in (*new, *old) if old.get(key) != new.get(key)}
    return {"metadata": _precondition(before) | ({"annotations": changed} if changed else {})}
