"""Finds the user whom a caller token names. `berth.kube.caller_tokens` describes these tokens."""

import base64
from collections.abc import Callable
from typing import Final

import msgspec

from berth.kube.caller_tokens import (
    LEADER_PREFIX,
    LIFETIME_S,
    POLICY_MESSAGE,
    CallerAccount,
    UserInfo,
    audiences_of,
    request_token,
    user_in,
)
from berth.kube.errors import ApiError, KubeError
from berth.kube.session import Api
from berth.process.runtime.serving.access_reviews import Reviewer, ReviewError, TokenReviewStatus

_FORGED: Final = UserInfo("system:anonymous")


class Claims(msgspec.Struct, frozen=True):
    """The claims of a caller token. They are unverified until the API server has reviewed the token."""

    audiences: list[str] = msgspec.field(name="aud")
    issued_s: int = msgspec.field(name="iat")
    expires_s: int = msgspec.field(name="exp")


def caller_claims(token: str) -> Claims | None:
    """Return the claims of a token that is meant for a leader, and None for any other token."""
    try:
        _, payload, _ = token.split(".")
        claims = msgspec.json.decode(base64.urlsafe_b64decode(payload + "=="), type=Claims)
    except ValueError, RecursionError, msgspec.DecodeError:  # a bearer token need not be a JWT
        return None
    return claims if any(each.startswith(LEADER_PREFIX) for each in claims.audiences) else None


class CallerReview(msgspec.Struct, frozen=True):
    """Verifies the caller tokens of one leader.

    Attributes:
        api: the API server that issues the tokens.
        account: the only account whose tokens count, because the policy guards no other.
        certificate_sha256: returns the digest of the port's current certificate.
    """

    api: Api
    account: CallerAccount
    certificate_sha256: Callable[[], str]

    async def user_of(self, token: str, claims: Claims, reviewer: Reviewer[TokenReviewStatus]) -> UserInfo | None:
        """Return the user whom *token* names. Return None if the token is invalid, or meant for another leader.

        Raises:
            ReviewError: the API server could not be asked, or lets users forge such tokens.
        """
        if claims.expires_s - claims.issued_s > LIFETIME_S:  # it was issued while the policy was not in force
            return None
        status = await reviewer.review({"token": token, "audiences": claims.audiences})
        is_for_this_leader = LEADER_PREFIX + self.certificate_sha256() in status.audiences
        if not (status.authenticated and is_for_this_leader and status.user.username == self.account.username):
            return None
        await self._require_policy()
        return user_in(status.audiences)

    async def _require_policy(self) -> None:
        """Try to get a token in another user's name, as a dry run. Without the policy, every caller could do that."""
        subject = f"the admission policy for the tokens of {self.account}"
        try:
            await request_token(
                self.api, self.account, audiences_of(self.certificate_sha256(), _FORGED), is_dry_run=True
            )
        except (KubeError, msgspec.DecodeError) as error:
            if isinstance(error, ApiError) and POLICY_MESSAGE in error.message:
                return
            raise ReviewError(f"{subject} cannot be checked: {error}") from error
        raise ReviewError(f"{subject} is not in force; upgrade the chart, or apply the output of berth doctor --rbac")
