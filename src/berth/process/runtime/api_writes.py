"""Sends the core's requests and events to the API server, and turns the responses into answers for the core."""

import asyncio
import logging
from collections.abc import Callable
from functools import partial
from typing import Any, Protocol
from urllib.parse import quote

import msgspec

from berth.api.meta import ObjectReference, PodKey, PodUid
from berth.core.cluster.stores.kinds import POD
from berth.core.cluster.stores.objects import Kind
from berth.core.log_lines import schedule_one
from berth.core.messages.core_events import Answered, WriteResult
from berth.core.messages.instructions import (
    BindPod,
    CreateObject,
    DeletePod,
    ObjectRequest,
    PatchObject,
    PatchPodStatus,
    RecordEvent,
    Write,
)
from berth.kube.dispatcher import Dispatcher, PatchOutcome, PatchResult
from berth.kube.errors import ApiError, ConflictError, KubeError, NotFoundError, ServerError, TooManyRequestsError
from berth.kube.event_recorder import EventRecorder
from berth.kube.post_binding import BindingChecks, BindResult, UnsuitableNodeError
from berth.kube.status_patch import KnownStatus, StatusChange
from berth.kube.transport import JSON, MERGE_PATCH, STRATEGIC_MERGE_PATCH

_LOG = logging.getLogger(__name__)


class BindingGuard(Protocol):
    """Decides whether the binding of the pod with a given uid is still safe to send."""

    def must_wait(self, uid: PodUid, /) -> bool:
        """Return True while the binding must not be sent yet."""

    def recheck_node(self, uid: PodUid, /) -> str:
        """Return why the binding must not be sent any more, or ""."""

    def add(self, uid: PodUid, /) -> None:
        """Record that the binding has got no answer, or a server error."""


class ApiWrites:
    """Performs the core's writes to the API server.

    *is_leader* is True while this replica certainly leads. *on_event* is told of each event that is recorded.
    """

    def __init__(
        self,
        dispatcher: Dispatcher,
        recorder: EventRecorder,
        is_leader: Callable[[], bool],
        guard: BindingGuard,
        on_event: Callable[[RecordEvent], None] | None = None,
    ) -> None:
        self._dispatcher = dispatcher
        self._recorder = recorder
        self._is_leader = is_leader
        self._guard = guard
        self._on_event = on_event

    async def send(self, write: Write, on_slow: Callable[[], None]) -> Answered:
        request = write.request
        try:
            match request:
                case BindPod():
                    return await self._bind_pod(write.id, request, on_slow)
                case PatchPodStatus():
                    return await self._patch_pod_status(write.id, request)
                case DeletePod():
                    return await self._delete_pod(write.id, request)
                case _:
                    return await self._write_object(write.id, request, on_slow)
        except KubeError as fault:
            return _answer_to(write.id, fault)

    async def request(self, method: str, path: str, body: bytes | None, content_type: str) -> bytes:
        """Send a request of a user's plugin. Raises `KubeError`."""
        if method != "GET" and not self._is_leader():
            raise KubeError("leadership is in doubt")
        return await self._dispatcher.write(method, path, body, content_type=content_type, may_send=self._is_leader)

    def is_leader(self) -> bool:
        return self._is_leader()

    def record_event(self, event: RecordEvent) -> None:
        if self._on_event is not None:
            self._on_event(event)
        regarding = event.regarding
        if not isinstance(regarding, ObjectReference):
            meta = regarding.metadata
            regarding = ObjectReference(
                kind="Pod",
                namespace=meta.namespace,
                name=meta.name,
                uid=meta.uid,
                api_version="v1",
                resource_version=meta.resource_version,
            )
        self._recorder.event(
            regarding,
            event.type,
            event.reason,
            event.action,
            event.note,
            controller=event.controller,
            may_repeat=event.may_repeat,
        )

    def queue_patch(self, request: PatchPodStatus) -> asyncio.Future[PatchOutcome]:
        """Hand a status patch to the dispatcher. A failure is logged."""
        pod = request.pod
        meta = request.pod.metadata
        condition = request.condition
        logged = (condition.type, condition.status, condition.reason) if condition else None
        schedule_one.status_changes(pod, logged, request.nominated_node_name)
        written = self._dispatcher.patch_status(
            meta.namespace,
            meta.name,
            meta.uid,
            KnownStatus(conditions=pod.status.conditions, nominated_node_name=pod.status.nominated_node_name),
            StatusChange(
                conditions=(condition,) if condition else (),
                nominated_node_name=request.nominated_node_name,
                follows_generation=request.follows_generation,
                may_send=self._is_leader if request.only_as_leader else None,
            ),
            urgent=request.urgent,
        )
        written.add_done_callback(partial(_log_failed_patch, pod.key))
        return written

    async def _bind_pod(self, write_id: int, request: BindPod, on_slow: Callable[[], None]) -> Answered:
        meta = request.pod.metadata
        uid = request.pod.uid
        outcome = await self._dispatcher.bind_pod(
            meta.namespace,
            meta.name,
            uid,
            request.node_name,
            BindingChecks(
                lambda: self._is_leader() and not self._guard.must_wait(uid),
                partial(self._guard.recheck_node, uid),
                partial(self._guard.add, uid),
            ),
            on_slow,
            request.annotations,
        )
        if outcome.result is BindResult.BOUND:
            return Answered(write_id)
        if outcome.result is BindResult.FAILED:
            has_node_changed = isinstance(outcome.error, UnsuitableNodeError)
            result = WriteResult.NODE_CHANGED if has_node_changed else _refused_or_failed(outcome.error)
            return _answer_to(write_id, outcome.error, result)
        if outcome.result is BindResult.GONE:
            return _answer_to(write_id, outcome.error, WriteResult.GONE)
        if isinstance(outcome.error, ConflictError):
            return _answer_to(write_id, outcome.error)
        if outcome.node:  # the answer was lost, and the pod was read instead
            return Answered(write_id, WriteResult.CONFLICT, f'the pod is already assigned to node "{outcome.node}"')
        return Answered(write_id, WriteResult.CONFLICT, "the name belongs to another pod by now")

    async def _patch_pod_status(self, write_id: int, request: PatchPodStatus) -> Answered:
        if request.only_as_leader and not self._is_leader():
            return Answered(write_id, WriteResult.FAILED, "leadership is in doubt")
        written = self.queue_patch(request)
        await asyncio.wait([written])
        if written.cancelled():  # the dispatcher met a bug; without an answer, a preemptor would stay gated
            return Answered(write_id, WriteResult.FAILED, "the status patch was cancelled")
        outcome = written.result()
        return Answered(write_id) if outcome.error is None else _answer_to(write_id, outcome.error)

    async def _delete_pod(self, write_id: int, request: DeletePod) -> Answered:
        meta = request.pod.metadata
        if request.by_eviction:
            eviction = {
                "apiVersion": "policy/v1",
                "kind": "Eviction",
                "metadata": {"name": meta.name, "namespace": meta.namespace},
                "deleteOptions": {"preconditions": {"uid": meta.uid}},
            }
            await self.request(
                "POST", _path(POD, meta.namespace, meta.name, "eviction"), msgspec.json.encode(eviction), JSON
            )
            return Answered(write_id)
        if request.is_dry_run:
            options = {"kind": "DeleteOptions", "apiVersion": "v1", "dryRun": ["All"]}
            # The API server reads the query only without a body, which some proxies drop from a DELETE.
            path = f"{_path(POD, meta.namespace, meta.name)}?dryRun=All"
            await self.request("DELETE", path, msgspec.json.encode(options), JSON)
            return Answered(write_id)
        try:
            is_deleted = await self._dispatcher.delete_pod(
                meta.namespace, meta.name, meta.uid, self._is_leader, grace_period_s=request.grace_period_s
            )
        except ServerError as error:  # after a timeout in the server, the pod may be deleted nevertheless
            return _answer_to(write_id, error, WriteResult.FAILED)
        return Answered(write_id, WriteResult.OK if is_deleted else WriteResult.GONE)

    async def _write_object(self, write_id: int, request: ObjectRequest, on_slow: Callable[[], None]) -> Answered:
        if not self._is_leader():
            return Answered(write_id, WriteResult.FAILED, "no longer the leader")
        kind = request.kind
        content_type = JSON
        is_read = True
        if isinstance(request, CreateObject):
            method = "POST"
            path = _path(kind, request.object.metadata.namespace)
            body = {"apiVersion": kind.group_version, "kind": kind.name, **msgspec.to_builtins(request.object)}
        elif isinstance(request, PatchObject):
            method = "PATCH"
            path = _path(kind, request.metadata.namespace, request.metadata.name, request.subresource)
            body = request.patch
            is_read = not request.strategic
            content_type = STRATEGIC_MERGE_PATCH if request.strategic else MERGE_PATCH
        else:
            method = "DELETE"
            path = _path(kind, request.metadata.namespace, request.metadata.name)
            is_read = False
            body = {"kind": "DeleteOptions", "apiVersion": "v1", "preconditions": {"uid": request.metadata.uid}}
        can_wait = isinstance(request, PatchObject) and request.only_informs
        answer = await self._dispatcher.write(
            method,
            path,
            msgspec.json.encode(body),
            content_type=content_type,
            step_aside=on_slow,
            can_wait=can_wait,
            may_send=self._is_leader,
        )
        return Answered(write_id, object=msgspec.json.decode(answer, type=kind.type) if is_read else None)


def _path(kind: Kind[Any], namespace: str, *rest: str) -> str:
    parts = (namespace and "namespaces", namespace, kind.plural, *rest)
    return kind.path.removesuffix(kind.plural) + "/".join(quote(part) for part in parts if part)


def _answer_to(write_id: int, fault: KubeError | None, result: WriteResult | None = None) -> Answered:
    if isinstance(fault, NotFoundError | ConflictError) and result is None:
        result = WriteResult.GONE if isinstance(fault, NotFoundError) else WriteResult.CONFLICT
    message = fault.message if isinstance(fault, ApiError) and fault.message else str(fault)
    return Answered(write_id, result or _refused_or_failed(fault), message, str(fault))


def _refused_or_failed(fault: KubeError | None) -> WriteResult:
    is_refused = isinstance(fault, ApiError) and not isinstance(fault, TooManyRequestsError)
    return WriteResult.REFUSED if is_refused else WriteResult.FAILED


def _log_failed_patch(pod: PodKey, written: asyncio.Future[PatchOutcome]) -> None:
    if not written.cancelled() and written.result().result is PatchResult.FAILED:
        _LOG.warning("status of pod %s: %s", pod, written.result().error)
