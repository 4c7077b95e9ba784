"""Authorizes requests.

Cluster administrators may read everything, and some paths are open to all. For other requests, the API server decides
with a SubjectAccessReview. Without an API server they are denied.

Source: k8s apiserver pkg/server/options/authorization.go; plugin/pkg/authorizer/webhook/webhook.go.
"""

import hashlib
from collections.abc import Sequence
from typing import Any, Final

import msgspec

from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.kube.rate_limit import TokenBucket
from berth.kube.session import Api
from berth.process.metrics.auth_metrics import AuthMetrics
from berth.process.runtime.serving.access_reviews import ReviewCache, Reviewer, ReviewError
from berth.process.runtime.serving.authentication import User

ADMINISTRATORS: Final = "system:masters"
"""The group whose members may do everything."""

_PATH: Final = "/apis/authorization.k8s.io/v1/subjectaccessreviews"
_LONGEST_CACHED_BYTES: Final = 10_000  # unauthenticated clients choose the size of a review


class Decision(msgspec.Struct, frozen=True):
    """The result of authorization, and the API server's reason."""

    allowed: bool
    reason: str = ""
    denied: bool = False
    """True for an explicit denial; False if no authorizer had an opinion."""


class AccessReviewStatus(msgspec.Struct):
    """The status of a SubjectAccessReview."""

    allowed: bool = False
    denied: bool = False
    reason: str = ""


class Authorizer:
    """Decides if a user may access a path.

    Args:
        api: the API server for reviews, if any.
        pace: the rate limit of reviews, shared with authentication.
        always_allow: paths that are open to all; a final ``*`` makes a path a prefix.
        allowed_ttl_s: the time for which a permission is cached.
        denied_ttl_s: the same for a denial.
        metrics: count decisions and reviews.
        clock: for the cache and retries.
    """

    def __init__(
        self,
        api: Api | None,
        pace: TokenBucket,
        *,
        always_allow: Sequence[str],
        allowed_ttl_s: float,
        denied_ttl_s: float,
        metrics: AuthMetrics | None = None,
        clock: Clock = SYSTEM_CLOCK,
    ) -> None:
        self._exact = frozenset(path for path in always_allow if not path.endswith("*"))
        self._prefixes = tuple(path[:-1] for path in always_allow if path.endswith("*"))
        self._ttl_s = {True: allowed_ttl_s, False: denied_ttl_s}
        self._metrics = metrics
        self._clock = clock
        self._cache: ReviewCache[Decision] = ReviewCache(clock.monotonic, is_accepted=lambda it: it.allowed)
        self._reviewer = None
        if api is not None:
            self._reviewer = Reviewer(
                api,
                pace,
                name="authz",
                path=_PATH,
                kind="SubjectAccessReview",
                status=AccessReviewStatus,
                metrics=metrics,
                clock=clock,
            )

    async def authorize(self, user: User, path: str, verb: str) -> Decision:
        """Decide if *user* may access *path* with *verb*, an HTTP method in lower case.

        Raises:
            ReviewError: the API server could not be asked.
        """
        began_s = self._clock.monotonic()
        result = "error"
        try:
            decision = await self._decide(user, path, verb)
            result = "allowed" if decision.allowed else "denied" if decision.denied else "no-opinion"
        finally:
            if self._metrics is not None:
                self._metrics.authorized(result, self._clock.monotonic() - began_s)
        return decision

    async def _decide(self, user: User, path: str, verb: str) -> Decision:
        if path in self._exact or path.startswith(self._prefixes):
            return Decision(allowed=True)
        return await self.review(user, nonResourceAttributes={"path": path, "verb": verb})

    async def review(self, user: User, **attributes: dict[str, str]) -> Decision:
        """Decide if *user* has the permission that *attributes* describe, by a SubjectAccessReview.

        The list of paths that are open to all does not apply.

        Raises:
            ReviewError: the API server could not be asked.
        """
        if ADMINISTRATORS in user.groups:
            return Decision(allowed=True)
        if (reviewer := self._reviewer) is None:
            return Decision(allowed=False)
        spec: dict[str, Any] = {"user": user.name, "groups": list(user.groups), **attributes}
        if user.uid:
            spec["uid"] = user.uid
        if user.extra:
            spec["extra"] = {key: list(values) for key, values in sorted(user.extra.items())}
        question = msgspec.json.encode(spec, order="deterministic")
        if len(question) > _LONGEST_CACHED_BYTES:
            return (await self._ask(reviewer, spec))[0]
        return await self._cache.get(hashlib.sha256(question).digest(), lambda: self._ask(reviewer, spec))

    async def _ask(self, reviewer: Reviewer[AccessReviewStatus], spec: dict[str, Any]) -> tuple[Decision, float]:
        status = await reviewer.review(spec)
        if status.allowed and status.denied:
            raise ReviewError("SubjectAccessReview: the answer is both yes and no")
        return Decision(status.allowed, status.reason, status.denied), self._ttl_s[status.allowed]
