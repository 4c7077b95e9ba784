"""Posts TokenReviews and SubjectAccessReviews to the API server, and caches their results.

Source: k8s apiserver pkg/util/webhook/webhook.go; pkg/authentication/token/cache.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable
from typing import Any, Final

import msgspec

from berth.kube.caller_tokens import UserInfo
from berth.kube.clock import SYSTEM_CLOCK, Backoff, Clock
from berth.kube.errors import ApiError, KubeError, ServerError, TooManyRequestsError, TransportError
from berth.kube.rate_limit import TokenBucket
from berth.kube.session import Api
from berth.process.metrics.auth_metrics import AuthMetrics
from berth.process.metrics.client_metrics import NO_ANSWER

REVIEW_QPS: Final = 200.0  # as in k8s apiserver's delegating clients
REVIEW_BURST: Final = 400  # likewise
_MOST_PENDING: Final = 400  # reviews of new keys; the last of them waits two seconds at that rate
_TIMEOUT_S: Final = 10.0  # likewise
_TRIES: Final = 5  # this and the next three are k8s apiserver's default backoff for webhooks
_BACKOFF_FIRST_S: Final = 0.5
_BACKOFF_FACTOR: Final = 1.5
_JITTER: Final = 0.2
_CREATED: Final = "201"


class ReviewError(Exception):
    """A review failed or its response is invalid. The text names the kind of review and the reason."""


class TooManyReviewsError(Exception):
    """So many reviews are pending that a further one is not started."""


class TokenReviewStatus(msgspec.Struct):
    """The status of a TokenReview. *audiences* are those of the review that the token has too."""

    authenticated: bool = False
    user: UserInfo = msgspec.field(default_factory=UserInfo)
    audiences: list[str] = []
    error: str = ""


class Reviewer[S: msgspec.Struct]:
    """Posts reviews of one kind, such as TokenReview, to the API server.

    Args:
        api: the API server.
        pace: shared by all kinds of review.
        name: ``authn`` or ``authz``, for the metrics.
        path: of the collection that reviews are posted to.
        kind: of the review, such as ``TokenReview``.
        status: the type of its ``status``.
        metrics: count each request.
        clock: for the backoff.
    """

    def __init__(
        self,
        api: Api,
        pace: TokenBucket,
        *,
        name: str,
        path: str,
        kind: str,
        status: type[S],
        metrics: AuthMetrics | None = None,
        clock: Clock = SYSTEM_CLOCK,
    ) -> None:
        self._api = api
        self._pace = pace
        self._clock = clock
        self._metrics = metrics
        self._name = name
        self._path = path
        group = path.removeprefix("/apis/").rpartition("/")[0]
        self._head = {"apiVersion": group, "kind": kind}
        answer: Any = msgspec.defstruct(kind, [("status", status)])
        self._decode = msgspec.json.Decoder(answer).decode

    async def review(self, spec: dict[str, Any]) -> S:
        """Post a review with *spec*, and return its status. Transient errors are retried.

        Raises:
            ReviewError: there is no answer.
        """
        body = msgspec.json.encode({**self._head, "spec": spec})
        backoff = Backoff(
            initial_s=_BACKOFF_FIRST_S, cap_s=math.inf, factor=_BACKOFF_FACTOR, jitter=_JITTER, clock=self._clock
        )
        for tries_left in reversed(range(_TRIES)):
            try:
                status: S = self._decode(await self._post(body)).status
            except (ServerError, TooManyRequestsError, TransportError) as error:
                if not tries_left:
                    raise ReviewError(f"{self._head['kind']}: {error}") from error
                await backoff.wait(error.retry_after_s)
            except (KubeError, msgspec.MsgspecError) as error:
                raise ReviewError(f"{self._head['kind']}: {error}") from error
            else:
                return status
        raise AssertionError("the last try returns or raises")

    async def _post(self, body: bytes) -> bytes:
        await self._pace.acquire()
        began_s = self._clock.monotonic()
        code = _CREATED
        try:
            return await self._api.request("POST", self._path, body, timeout_s=_TIMEOUT_S)
        except KubeError as error:
            code = str(error.status) if isinstance(error, ApiError) else NO_ANSWER
            raise
        finally:
            if self._metrics is not None:
                self._metrics.reviewed(self._name, code, self._clock.monotonic() - began_s)


class ReviewCache[V]:
    """Caches up to *limit* results, each for its own time. Concurrent requests for one key share a review.

    A flood of wrong tokens must not harm the clients that were accepted before. So the results that pass *is_accepted*
    have their own *limit*, and their keys are reviewed again however many reviews are pending.
    """

    def __init__(
        self, monotonic: Callable[[], float], limit: int = 4096, is_accepted: Callable[[V], bool] = bool
    ) -> None:
        self._monotonic = monotonic
        self._limit = limit
        self._is_accepted = is_accepted
        self._accepted: dict[bytes, tuple[V, float]] = {}
        self._refused: dict[bytes, tuple[V, float]] = {}
        self._asked: dict[bytes, asyncio.Task[tuple[V, float]]] = {}

    async def get(self, key: bytes, ask: Callable[[], Awaitable[tuple[V, float]]]) -> V:
        """Return the cached result for *key*, or else call *ask*.

        *ask* returns a result and its lifetime in seconds. Errors are not cached.

        Raises:
            TooManyReviewsError: the key needs a review, and was not accepted before.
        """
        known = self._accepted.get(key) or self._refused.get(key)
        if known is not None and self._monotonic() < known[1]:
            return known[0]
        task = self._asked.get(key)
        if task is None:
            if len(self._asked) >= _MOST_PENDING and key not in self._accepted:
                raise TooManyReviewsError(f"{_MOST_PENDING} reviews of other requests are pending")
            task = self._asked[key] = asyncio.ensure_future(ask())
            task.add_done_callback(lambda done: self._answered(key, done))
        return (await asyncio.shield(task))[0]  # the first client may disconnect while others still wait

    def _answered(self, key: bytes, task: asyncio.Task[tuple[V, float]]) -> None:
        del self._asked[key]
        if task.cancelled() or task.exception() is not None:
            return
        answer, ttl_s = task.result()
        self._accepted.pop(key, None)
        self._refused.pop(key, None)
        known = self._accepted if self._is_accepted(answer) else self._refused
        known[key] = (answer, self._monotonic() + ttl_s)
        if len(known) > self._limit:
            del known[next(iter(known))]
