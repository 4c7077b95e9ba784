"""Caller tokens: they tell one leader who asks, and are useless anywhere else.

Anyone who may write Leases can pose as the leader, so a command must not send the user's own token. Only service
accounts can get a token for another audience than the API server. A command therefore requests a token of the *caller
account*, which has no permissions. The token's audiences name the leader's certificate, and the user:

    berth.dev/leader/9f86d0...   user:jane   uid:   group:developers   extra:scopes user:full

RBAC cannot restrict audiences, so an admission policy does. It rejects a request unless the audiences describe exactly
the user who sends it. The leader then checks that user's permissions, as it does for a client certificate.

`berth.tools.doctor.caller_account` and the chart define the account and the policy.
"""

from collections.abc import Iterable
from typing import Final, NamedTuple, Self
from urllib.parse import quote

import msgspec

from berth.kube.session import Api

LEADER_PREFIX: Final = "berth.dev/leader/"
LIFETIME_S: Final = 600  # the shortest that the API server issues
POLICY_MESSAGE: Final = "a token of this account must name Berth's leader and the requesting user, and last ten minutes"
"""The policy's reason for a rejection. The leader recognizes the policy by it."""

_SELF_REVIEWS: Final = "/apis/authentication.k8s.io/v1/selfsubjectreviews"


class UserInfo(msgspec.Struct):
    """A user, as the API server's reviews describe it."""

    username: str = ""
    uid: str = ""
    groups: list[str] = []
    extra: dict[str, list[str]] = {}


class CallerAccount(NamedTuple):
    """The service account whose tokens a leader accepts as caller tokens."""

    namespace: str
    name: str

    @classmethod
    def of_lease(cls, namespace: str, lease_name: str) -> Self:
        """Return the account that belongs to a Lease. The suffix keeps a forged Lease from naming any other account."""
        return cls(namespace, f"{lease_name}-caller")

    @property
    def username(self) -> str:
        return f"system:serviceaccount:{self.namespace}:{self.name}"

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


class _SelfReviewStatus(msgspec.Struct, rename="camel"):
    user_info: UserInfo


class _SelfReview(msgspec.Struct):
    status: _SelfReviewStatus


class _TokenStatus(msgspec.Struct):
    token: str


class _TokenRequest(msgspec.Struct):
    status: _TokenStatus


def audiences_of(certificate_sha256: str, user: UserInfo) -> list[str]:
    """Return the audiences of a token that names *user* to the leader with this certificate."""
    return [
        LEADER_PREFIX + certificate_sha256,
        f"user:{user.username}",
        f"uid:{user.uid}",
        *(f"group:{group}" for group in user.groups),
        *(f"extra:{key} {value}" for key, values in user.extra.items() for value in values),
    ]


def user_in(audiences: Iterable[str]) -> UserInfo:
    """Return the user whom *audiences* name. This is the inverse of `audiences_of`."""
    user = UserInfo()
    for audience in audiences:
        field, _, text = audience.partition(":")
        match field:
            case "user":
                user.username = text
            case "uid":
                user.uid = text
            case "group":
                user.groups.append(text)
            case "extra":
                key, _, value = text.partition(" ")  # a key is a path, which has no space
                user.extra.setdefault(key, []).append(value)
    return user


async def own_user(api: Api) -> UserInfo:
    """Ask the API server whose credentials *api* has. Raises `KubeError` and `msgspec.DecodeError`."""
    review = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
    answer = await api.request("POST", _SELF_REVIEWS, msgspec.json.encode(review))
    return msgspec.json.decode(answer, type=_SelfReview).status.user_info


async def request_token(api: Api, account: CallerAccount, audiences: list[str], *, is_dry_run: bool = False) -> str:
    """Request a token of *account*. Raises `KubeError` and `msgspec.DecodeError`."""
    namespace, name = (quote(each, safe="") for each in account)
    query = "?dryRun=All" if is_dry_run else ""
    path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token{query}"
    request = {
        "apiVersion": "authentication.k8s.io/v1",
        "kind": "TokenRequest",
        "spec": {"audiences": audiences, "expirationSeconds": LIFETIME_S},
    }
    answer = await api.request("POST", path, msgspec.json.encode(request))
    return msgspec.json.decode(answer, type=_TokenRequest).status.token
