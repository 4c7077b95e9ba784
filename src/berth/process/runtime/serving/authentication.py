"""Authenticates requests by front proxy, client certificate or bearer token, in this order.

A request with invalid credentials is rejected. One without any is anonymous. The API server checks tokens with a
TokenReview. Berth's own commands send caller tokens, which `caller_review` checks.

Source: k8s apiserver pkg/authentication/authenticatorfactory/delegating.go; pkg/authentication/request/.
"""

import hashlib
import hmac
import math
import secrets
import ssl
from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Final, Protocol
from urllib.parse import unquote

import msgspec
from multidict import MultiMapping

from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.kube.rate_limit import TokenBucket
from berth.kube.session import Api
from berth.process.metrics.auth_metrics import AuthMetrics
from berth.process.runtime.serving.access_reviews import ReviewCache, Reviewer, ReviewError, TokenReviewStatus
from berth.process.runtime.serving.caller_review import CallerReview, caller_claims
from berth.process.runtime.serving.client_cas import FrontProxy, Trust

AUTHENTICATED: Final = "system:authenticated"
_PATH: Final = "/apis/authentication.k8s.io/v1/tokenreviews"
_UID_ATTRIBUTE: Final = "1.3.6.1.4.1.57683.2"
_CREDENTIAL_ID: Final = "authentication.kubernetes.io/credential-id"
_DER: Final = 2
"""The number of this encoding for `public_bytes` of a connection's certificate."""
_NOTHING: Final[Mapping[str, tuple[str, ...]]] = MappingProxyType({})


class User(msgspec.Struct, frozen=True):
    """A user, as Kubernetes describes it."""

    name: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: Mapping[str, tuple[str, ...]] = _NOTHING


ANONYMOUS: Final = User("system:anonymous", ("system:unauthenticated",))


class Peer(msgspec.Struct, frozen=True):
    """The client's certificate.

    Attributes:
        chain: the verified chain, in DER; empty if unknown.
        subject: attributes of the subject in order, by OpenSSL's long names.
        expires_s: when the first certificate of the chain expires, in seconds since 1970.
    """

    chain: tuple[bytes, ...]
    subject: tuple[tuple[str, str], ...]
    expires_s: float = math.inf

    def values(self, attribute: str) -> tuple[str, ...]:
        """The values of *attribute* in the certificate's subject, in order."""
        return tuple(value for name, value in self.subject if name == attribute)

    @property
    def common_name(self) -> str:
        """The certificate's common name. If there are several, the last one counts, as in Go."""
        return next(reversed(self.values("commonName")), "")


class Refused(Exception):  # noqa: N818 - the sender is at fault, nothing here went wrong
    """The client's credentials are invalid. The text is for the log and contains no secret."""


class TrustSource(Protocol):
    """Provides the current client CAs."""

    @property
    def current(self) -> Trust: ...


class Authenticator:
    """Determines the user of a request.

    Args:
        api: the API server for TokenReviews; None to ignore tokens.
        pace: the rate limit of reviews, shared with authorization.
        trust: the client CAs.
        token_ttl_s: the time for which a review is cached.
        callers: verifies caller tokens; None to reject them.
        metrics: count attempts and reviews.
        clock: for the cache and retries.
    """

    def __init__(
        self,
        api: Api | None,
        pace: TokenBucket,
        trust: TrustSource,
        *,
        token_ttl_s: float,
        callers: CallerReview | None = None,
        metrics: AuthMetrics | None = None,
        clock: Clock = SYSTEM_CLOCK,
    ) -> None:
        self._trust = trust
        self._ttl_s = token_ttl_s
        self._callers = callers
        self._metrics = metrics
        self._clock = clock
        self._key = secrets.token_bytes(32)  # so that the cache's keys reveal no token
        self._cache: ReviewCache[User | None] = ReviewCache(clock.monotonic)
        self._reviewer = None
        if api is not None:
            self._reviewer = Reviewer(
                api,
                pace,
                name="authn",
                path=_PATH,
                kind="TokenReview",
                status=TokenReviewStatus,
                metrics=metrics,
                clock=clock,
            )

    async def authenticate(self, headers: MultiMapping[str], peer: Peer | None) -> User:
        """Determine the user of a request with these *headers*, on a connection with this *peer*.

        Raises:
            Refused: the request has credentials, but no valid ones.
        """
        began_s = self._clock.monotonic()
        result = "error"
        try:
            user = await self._identify(headers, peer)
            result = "success"
        finally:
            if self._metrics is not None:
                self._metrics.authenticated(result, self._clock.monotonic() - began_s)
        return user

    async def _identify(self, headers: MultiMapping[str], peer: Peer | None) -> User:
        faults: list[str] = []
        try:
            user = None if peer is None else self._from_peer(headers, peer)
        except Refused as refused:
            faults.append(str(refused))
        else:
            if user is not None:
                return _authenticated(user)
        token = _bearer_token(headers)
        if token and (reviewer := self._reviewer) is not None:
            try:
                user = await self._cache.get(self._digest(token), lambda: self._look_up(reviewer, token))
            except ReviewError as error:
                faults.append(str(error))
            else:
                if user is not None:
                    return _authenticated(user)
                faults.append("invalid bearer token")
        if faults:
            raise Refused("; ".join(faults))
        return ANONYMOUS

    def _from_peer(self, headers: MultiMapping[str], peer: Peer) -> User | None:
        trust = self._trust.current
        proxy = trust.front_proxy
        if proxy is None and not trust.client_authorities:
            return None
        if self._clock.wall_ns() > peer.expires_s * 1e9:  # the handshake checked this too, but may be long ago
            raise Refused("the client certificate has expired")
        fault = ""
        if proxy is not None and not proxy.certificates.isdisjoint(peer.chain):
            if proxy.allowed_names and peer.common_name not in proxy.allowed_names:
                fault = "the certificate's common name is not allowed for a front proxy"
            elif (user := _from_headers(headers, proxy)) is not None:
                return user
        if not trust.client_authorities.isdisjoint(peer.chain):
            return _from_certificate(peer)
        if trust.client_authorities or fault:
            raise Refused(fault or "the certificate is not signed by a client CA")
        return None

    def _digest(self, token: str) -> bytes:
        return hmac.digest(self._key, token.encode("utf-8", "surrogateescape"), "sha256")

    async def _look_up(self, reviewer: Reviewer[TokenReviewStatus], token: str) -> tuple[User | None, float]:
        if self._callers is not None and (claims := caller_claims(token)):
            info = await self._callers.user_of(token, claims, reviewer)
        else:
            status = await reviewer.review({"token": token})
            info = status.user if status.authenticated else None
        if info is None:
            return None, self._ttl_s
        extra = {key: tuple(values) for key, values in info.extra.items()}
        return User(info.username, tuple(info.groups), info.uid, extra), self._ttl_s


def _authenticated(user: User) -> User:
    if AUTHENTICATED in user.groups or user.name == ANONYMOUS.name:
        return user
    return msgspec.structs.replace(user, groups=(*user.groups, AUTHENTICATED))


def _bearer_token(headers: MultiMapping[str]) -> str:
    scheme, _, token = headers.get("Authorization", "").strip().partition(" ")
    return token.strip() if scheme.lower() == "bearer" else ""


def _from_certificate(peer: Peer) -> User | None:
    """The user of a client certificate; None if it has no common name.

    Raises:
        Refused: the certificate has several uids, or an empty one.
    """
    if not peer.common_name:
        return None
    uids = peer.values(_UID_ATTRIBUTE)
    if len(uids) > 1 or "" in uids:
        raise Refused("the client certificate has several uids, or an empty one")
    fingerprint = hashlib.sha256(peer.chain[0]).hexdigest()
    return User(
        peer.common_name,
        peer.values("organizationName"),
        "".join(uids),
        {_CREDENTIAL_ID: (f"X509SHA256={fingerprint}",)},
    )


def _from_headers(headers: MultiMapping[str], proxy: FrontProxy) -> User | None:
    name = next((headers[header] for header in proxy.username_headers if headers.get(header)), "")
    if not name:
        return None
    groups = tuple(value for header in proxy.group_headers for value in headers.getall(header, []))
    uid = next((headers[header] for header in proxy.uid_headers if headers.get(header)), "")
    extra: dict[str, tuple[str, ...]] = {}
    for header, value in headers.items():
        for prefix in proxy.extra_prefixes:
            if header.lower().startswith(prefix.lower()):
                key = unquote(header[len(prefix) :].lower())
                extra[key] = (*extra.get(key, ()), value)
    return User(name, groups, uid, extra)


def peer_of(tls: Any) -> Peer | None:
    """The client's certificate on a connection; None if it has shown none, or the connection is not encrypted.

    Args:
        tls: the `ssl.SSLObject` of the connection, or None.
    """
    certificate = tls.getpeercert() if tls is not None else None
    if not certificate:
        return None
    subject = tuple((name, value) for names in certificate.get("subject", ()) for name, value in names)
    # The public method of the same name gives bytes only, and no dates.
    chain = tls._sslobj.get_verified_chain() or ()  # noqa: SLF001 - see above
    expires_s = min((ssl.cert_time_to_seconds(each.get_info()["notAfter"]) for each in chain), default=math.inf)
    return Peer(tuple(each.public_bytes(_DER) for each in chain), subject, expires_s)
