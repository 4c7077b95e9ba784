"""Posts the binding of a pod, and determines its outcome.

A response can be lost after the server has applied the request. In that case the pod is read, and its uid and node
decide. If it has no node, the binding is posted again for the same node, because the first request may still be running
in the server.

If the node has become unsuitable, nothing more is posted. The pod must keep its resources there for as long as an
unanswered request can still be applied. For example, a request is lost at second 0, and the node is found cordoned at
second 8. The pod is then read again at second 35, and the binding fails only if the pod still has no node.

A binding that an extender or a user's plugin sends does not pass through this module, and gets no such check.

Source: k8s pkg/scheduler/framework/plugins/defaultbinder/default_binder.go, ``Bind``.
"""

import enum
from collections.abc import Callable
from typing import NamedTuple

import msgspec

from berth.kube.clock import Backoff, Clock
from berth.kube.errors import (
    ConflictError,
    ForbiddenError,
    KubeError,
    NotFoundError,
    ServerError,
    TooManyRequestsError,
    TransportError,
)
from berth.kube.rate_limit import TokenBucket
from berth.kube.request_limiter import Call
from berth.kube.session import WRITE_TIMEOUT_S, Api

_MAX_POSTS = 5  # enough for a transient error; after that, the pod goes back to the queue
_BACKOFF_FIRST_S = 0.05  # short, because the pod stays assumed on its node meanwhile
_BACKOFF_CAP_S = 5.0  # so that the outcome is known soon after the server is back
_HOLD_S = 0.1  # between two checks of `may_bind`


class BindResult(enum.Enum):
    """The result of a binding, and what the caller does next."""

    BOUND = "bound"  # the pod runs on our node: go on to PostBind
    CONFLICT = "conflict"  # the pod has another node, or the name belongs to another pod: forget ours
    GONE = "gone"  # there is no such pod any more: forget it
    FAILED = "failed"  # rejected, not bound when it was last read, or not to be read: requeue with the error


class BindOutcome(msgspec.Struct, frozen=True):
    """The outcome of one binding.

    Attributes:
        result: see `BindResult`.
        error: the error of the last POST, or of a forbidden read; None if BOUND.
        node: for a CONFLICT, the node that the pod has; empty if the pod has another uid.
        posts: the number of POSTs.
    """

    result: BindResult
    error: KubeError | None = None
    node: str = ""
    posts: int = 1


class BindingChecks(NamedTuple):
    """The safety checks of one binding.

    Attributes:
        may_bind: each POST is held back while this returns False, also if it has already waited for its connection.
        recheck_node: if this returns a message before a POST, the binding fails with that message as soon as no earlier
            POST can be applied any more.
        on_interruption: called if a POST gets no answer or a server error.
    """

    may_bind: Callable[[], bool]
    recheck_node: Callable[[], str]
    on_interruption: Callable[[], None]


class UnsuitableNodeError(KubeError):
    """A POST was not sent, because the node has become unsuitable for the pod."""


class _Target(msgspec.Struct):
    kind: str
    name: str


class BindingMeta(msgspec.Struct, omit_defaults=True):
    """The pod that a Binding names, and the annotations that it gets."""

    name: str
    namespace: str
    uid: str
    annotations: dict[str, str] | None = None


class _Binding(msgspec.Struct, rename="camel"):
    api_version: str
    kind: str
    metadata: BindingMeta
    target: _Target


class _PodMeta(msgspec.Struct, rename="camel"):
    uid: str = ""
    deletion_timestamp: str | None = None


class _PodSpec(msgspec.Struct, rename="camel"):
    node_name: str = ""


class _Pod(msgspec.Struct):
    metadata: _PodMeta
    spec: _PodSpec


_encode = msgspec.json.Encoder().encode
_decode_pod = msgspec.json.Decoder(_Pod).decode


class PostBinding(msgspec.Struct):
    """The requests of one binding. `Dispatcher.bind_pod` runs it."""

    session: Api
    pace: TokenBucket
    clock: Clock
    call: Call
    pod_path: str
    pod: BindingMeta
    node: str
    checks: BindingChecks
    posts: int = 0
    sent_s: float = 0.0  # when the last POST left, which can be long after it was handed to the session
    in_doubt_until_s: float | None = None  # until then, the server may still apply an earlier POST

    async def run(self) -> BindOutcome:
        """Post the binding, and return its outcome once that is certain."""
        error = await self._post()
        return _BOUND if error is None else await self._retry(error)

    async def _retry(self, error: KubeError | None) -> BindOutcome:
        backoff = Backoff(initial_s=_BACKOFF_FIRST_S, cap_s=_BACKOFF_CAP_S, clock=self.clock)
        while error is not None:
            if isinstance(error, UnsuitableNodeError):
                return await self._give_up(error, backoff)
            if isinstance(error, NotFoundError):
                return self._outcome(BindResult.GONE, error)
            if _is_in_doubt(error):
                if (outcome := await self._read_outcome(error, backoff)) is not None:
                    return outcome
            elif not isinstance(error, TooManyRequestsError | TransportError):
                return self._outcome(BindResult.FAILED, error)
            if self.posts >= _MAX_POSTS:
                return self._outcome(BindResult.FAILED, error)
            await self.call.pause(backoff.wait(error.retry_after_s))
            error = await self._post()
        return self._outcome(BindResult.BOUND)

    async def _post(self) -> KubeError | None:
        body = _encode(_Binding("v1", "Binding", self.pod, _Target("Node", self.node)))
        await self.pace.acquire(aside=self.call.yields_rate)
        while not self.checks.may_bind():
            await self.call.pause(self.clock.sleep(_HOLD_S))
        if message := self.checks.recheck_node():
            return UnsuitableNodeError(message)
        self.call.sent()
        self.posts += 1
        self.sent_s = self.clock.monotonic()
        try:
            await self.session.request("POST", self.pod_path + "/binding", body, may_send=self._check_departure)
        except KubeError as error:
            if _is_in_doubt(error):
                self.in_doubt_until_s = self.sent_s + WRITE_TIMEOUT_S
            if isinstance(error, TransportError | ServerError):
                self.checks.on_interruption()
            return error
        return None

    def _check_departure(self) -> bool:
        """Note the time and repeat the checks, because a request can wait long for its connection."""
        self.sent_s = self.clock.monotonic()
        return self.checks.may_bind() and not self.checks.recheck_node()

    async def _give_up(self, error: KubeError, backoff: Backoff) -> BindOutcome:
        """Fail the binding with *error*, unless an earlier POST turns out to be applied."""
        if self.in_doubt_until_s is not None:
            await self.call.pause(self.clock.sleep(max(0.0, self.in_doubt_until_s - self.clock.monotonic())))
            if (outcome := await self._read_outcome(error, backoff)) is not None:
                return outcome
        return self._outcome(BindResult.FAILED, error)

    async def _read_outcome(self, error: KubeError, backoff: Backoff) -> BindOutcome | None:
        """Read the outcome from the pod; None if it has no node yet. Retries until the server answers or refuses."""
        while True:
            self.call.sent()
            try:
                return self._outcome_in(_decode_pod(await self.session.request("GET", self.pod_path)), error)
            except NotFoundError:
                return self._outcome(BindResult.GONE, error)
            except ForbiddenError as refused:  # a retry would not help; if the pod is bound, the next binding shows it
                return self._outcome(BindResult.FAILED, refused)
            except KubeError as unread:
                await self.call.pause(backoff.wait(unread.retry_after_s))
            except msgspec.MsgspecError:
                await self.call.pause(backoff.wait())

    def _outcome_in(self, pod: _Pod, error: KubeError) -> BindOutcome | None:
        if pod.metadata.uid != self.pod.uid:
            return self._outcome(BindResult.CONFLICT, error)
        if pod.spec.node_name == self.node:
            return self._outcome(BindResult.BOUND)
        if pod.spec.node_name:
            return self._outcome(BindResult.CONFLICT, error, pod.spec.node_name)
        if pod.metadata.deletion_timestamp is not None:
            return self._outcome(BindResult.FAILED, error)
        return None

    def _outcome(self, result: BindResult, error: KubeError | None = None, node: str = "") -> BindOutcome:
        return BindOutcome(result, error, node, self.posts)


_BOUND = BindOutcome(BindResult.BOUND)


def _is_in_doubt(error: KubeError) -> bool:
    """True if a POST that failed with *error* may have been applied, or if only a read can explain the error."""
    if isinstance(error, TransportError):
        return error.may_be_applied
    return isinstance(error, ServerError | ConflictError)
