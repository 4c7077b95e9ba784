"""Authentication by certificate, front proxy or token."""

import hashlib
from typing import Any

import pytest
from msgspec.structs import replace
from multidict import CIMultiDict, CIMultiDictProxy
from testkit.fakes.reviews import TOKEN_REVIEWS, FakeApi, HandClock, pace

from berth.kube.errors import ServerError
from berth.process.metrics.auth_metrics import AuthMetrics
from berth.process.metrics.instruments import MetricRegistry
from berth.process.runtime.serving.authentication import ANONYMOUS, Authenticator, Peer, Refused, User
from berth.process.runtime.serving.client_cas import FrontProxy, Trust

CLIENT_CA = b"client authority"
PROXY_CA = b"proxy authority"
OTHER_CA = b"other authority"
UID = "1.3.6.1.4.1.57683.2"
"""The subject attribute with the user's uid."""
LEAF = hashlib.sha256(b"leaf").hexdigest()
CREDENTIAL = {"authentication.kubernetes.io/credential-id": (f"X509SHA256={LEAF}",)}
PROXY = FrontProxy(
    certificates=frozenset({PROXY_CA}),
    allowed_names=frozenset({"front-proxy-client"}),
    username_headers=("X-Remote-User",),
    group_headers=("X-Remote-Group",),
    uid_headers=("X-Remote-Uid",),
    extra_prefixes=("X-Remote-Extra-",),
)


class Fixed:
    """Trust that does not change."""

    def __init__(self, trust: Trust) -> None:
        self.current = trust


def authenticator(
    api: FakeApi | None = None,
    trust: Trust | None = None,
    time: HandClock | None = None,
    metrics: AuthMetrics | None = None,
) -> Authenticator:
    if trust is None:
        trust = Trust(frozenset({CLIENT_CA}), PROXY)
    clock = (time or HandClock()).clock
    return Authenticator(api, pace(), Fixed(trust), token_ttl_s=10.0, clock=clock, metrics=metrics)


def headers(*pairs: tuple[str, str]) -> CIMultiDictProxy[str]:
    return CIMultiDictProxy(CIMultiDict(pairs))


def bearer(token: str) -> CIMultiDictProxy[str]:
    return headers(("Authorization", f"Bearer {token}"))


def peer(authority: bytes, *subject: tuple[str, str]) -> Peer:
    return Peer((b"leaf", authority), subject)


ALICE = peer(CLIENT_CA, ("organizationName", "dev"), ("organizationName", "ops"), ("commonName", "alice"))
FRONT = peer(PROXY_CA, ("commonName", "front-proxy-client"))


async def test_without_credentials_one_is_anonymous() -> None:
    assert await authenticator().authenticate(headers(), None) == ANONYMOUS


async def test_a_certificate_names_user_and_groups() -> None:
    user = await authenticator().authenticate(headers(), ALICE)
    assert user == User("alice", ("dev", "ops", "system:authenticated"), extra=CREDENTIAL)


SUBJECTS: dict[str, tuple[tuple[tuple[str, str], ...], str, str]] = {
    "of several names the last one counts": ((("commonName", "first"), ("commonName", "last")), "last", ""),
    "a name after the uid": (((UID, "u7"), ("commonName", "alice")), "alice", "u7"),
    "an empty last name is no name": ((("commonName", "first"), ("commonName", "")), ANONYMOUS.name, ""),
}


@pytest.mark.parametrize("case", SUBJECTS)
async def test_a_subject_is_read_as_the_api_server_reads_it(case: str) -> None:
    subject, name, uid = SUBJECTS[case]
    user = await authenticator().authenticate(headers(), peer(CLIENT_CA, *subject))
    assert (user.name, user.uid) == (name, uid)


async def test_of_several_names_the_last_one_makes_a_front_proxy() -> None:
    said = headers(("X-Remote-User", "bob"))
    posing = peer(PROXY_CA, ("commonName", "front-proxy-client"), ("commonName", "mallory"))
    with pytest.raises(Refused, match="not allowed for a front proxy"):
        await authenticator().authenticate(said, posing)
    proxy = peer(PROXY_CA, ("commonName", "other"), ("commonName", "front-proxy-client"))
    assert (await authenticator().authenticate(said, proxy)).name == "bob"


@pytest.mark.parametrize("shown", [ALICE, FRONT])
async def test_a_certificate_that_expires_on_an_open_connection_is_rejected(shown: Peer) -> None:
    api = FakeApi()
    said = headers(("X-Remote-User", "bob"))
    api.knows_tokens(t1={"username": "prometheus"})
    who = authenticator(api)
    now_s = HandClock().clock.wall_ns() / 1e9
    await who.authenticate(said, replace(shown, expires_s=now_s + 3600))
    expired = replace(shown, expires_s=now_s - 1)
    with pytest.raises(Refused, match="expired"):
        await who.authenticate(said, expired)
    assert (await who.authenticate(bearer("t1"), expired)).name == "prometheus"


async def test_a_front_proxy_speaks_for_others() -> None:
    said = headers(
        ("x-remote-user", "bob"),
        ("x-remote-group", "dev"),
        ("x-remote-group", "ops"),
        ("x-remote-uid", "u7"),
        ("x-remote-extra-Acme.com%2Fproject", "one"),
        ("x-remote-extra-acme.com%2fproject", "two"),
    )
    user = await authenticator().authenticate(said, FRONT)
    assert user == User("bob", ("dev", "ops", "system:authenticated"), "u7", {"acme.com/project": ("one", "two")})


REFUSED = {
    "a certificate of an unknown authority": peer(OTHER_CA, ("commonName", "alice")),
    "a certificate whose authority is not known, on a resumed connection": Peer((), (("commonName", "alice"),)),
    "a front proxy that says nothing": FRONT,
    "a certificate of the proxies' authority with another name": peer(PROXY_CA, ("commonName", "mallory")),
    "a certificate with two uids": peer(CLIENT_CA, ("commonName", "alice"), (UID, "u1"), (UID, "u2")),
    "a certificate with an empty uid": peer(CLIENT_CA, ("commonName", "alice"), (UID, "")),
}


@pytest.mark.parametrize("case", REFUSED)
async def test_a_certificate_that_proves_nothing_is_refused(case: str) -> None:
    with pytest.raises(Refused):
        await authenticator().authenticate(headers(), REFUSED[case])


async def test_proxy_headers_from_other_clients_are_ignored() -> None:
    said = headers(("X-Remote-User", "system:admin"), ("X-Remote-Group", "system:masters"))
    assert await authenticator().authenticate(said, None) == ANONYMOUS
    assert (await authenticator().authenticate(said, ALICE)).name == "alice"
    with pytest.raises(Refused):
        await authenticator().authenticate(said, peer(PROXY_CA, ("commonName", "mallory")))


async def test_without_a_list_of_names_any_proxy_certificate_will_do() -> None:
    proxy = FrontProxy(frozenset({PROXY_CA}), username_headers=("X-Remote-User",))
    someone = peer(PROXY_CA, ("commonName", "someone"))
    user = await authenticator(trust=Trust(front_proxy=proxy)).authenticate(headers(("X-Remote-User", "bob")), someone)
    assert user.name == "bob"


async def test_a_certificate_without_a_name_is_anonymous() -> None:
    assert await authenticator().authenticate(headers(), peer(CLIENT_CA, ("organizationName", "dev"))) == ANONYMOUS


async def test_a_token_is_looked_up_and_remembered() -> None:
    api = FakeApi()
    time = HandClock()
    api.knows_tokens(t1={"username": "prometheus", "uid": "u1", "groups": ["mon"], "extra": {"k": ["v"]}})
    who = authenticator(api, time=time)
    for _ in range(2):
        user = await who.authenticate(bearer("t1"), None)
        assert user == User("prometheus", ("mon", "system:authenticated"), "u1", {"k": ("v",)})
    assert api.asked[TOKEN_REVIEWS] == [
        {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {"token": "t1"}}
    ]
    time.now_s += 10.1
    await who.authenticate(bearer("t1"), None)
    assert len(api.asked[TOKEN_REVIEWS]) == 2


async def test_an_unknown_token_is_refused_without_being_quoted_in_the_reason() -> None:
    api = FakeApi()
    api.knows_tokens()
    with pytest.raises(Refused) as caught:
        await authenticator(api).authenticate(bearer("very-secret"), None)
    assert "very-secret" not in str(caught.value)


async def test_the_cache_does_not_contain_the_token() -> None:
    api = FakeApi()
    api.knows_tokens(very_secret={"username": "prometheus"})
    who = authenticator(api)
    await who.authenticate(bearer("very_secret"), None)
    assert not any(b"very_secret" in key for key in who._cache._accepted)


async def test_when_tokens_cannot_be_looked_up_they_are_refused() -> None:
    api = FakeApi()

    def answer(_: Any) -> Any:
        raise ServerError(500, "InternalError")

    api.answers[TOKEN_REVIEWS] = answer
    with pytest.raises(Refused, match="500"):
        await authenticator(api).authenticate(bearer("t1"), None)


async def test_without_an_api_server_tokens_are_ignored() -> None:
    assert await authenticator().authenticate(bearer("t1"), None) == ANONYMOUS


async def test_a_token_makes_up_for_a_certificate_that_proves_nothing() -> None:
    api = FakeApi()
    api.knows_tokens(t1={"username": "prometheus"})
    assert (await authenticator(api).authenticate(bearer("t1"), peer(OTHER_CA))).name == "prometheus"


NO_TOKENS = ("", "Basic dXNlcjpwYXNz", "Bearer", "Bearer   ")


@pytest.mark.parametrize("value", NO_TOKENS)
async def test_other_authorization_headers_are_no_credentials(value: str) -> None:
    api = FakeApi()
    assert await authenticator(api).authenticate(headers(("Authorization", value)), None) == ANONYMOUS
    assert not api.asked


async def test_attempts_are_counted() -> None:
    registry = MetricRegistry()
    who = authenticator(metrics=AuthMetrics(registry))
    await who.authenticate(headers(), None)
    with pytest.raises(Refused):
        await who.authenticate(headers(), peer(OTHER_CA))
    [family] = [metric for metric in registry.collect() if metric.name == "authentication_attempts"]
    assert {s.labels["result"]: s.value for s in family.samples} == {"success": 1, "error": 1}
