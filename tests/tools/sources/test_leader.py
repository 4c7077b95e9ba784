"""Selecting the leader's Lease. tests/integration/test_leader.py covers connecting to the leader."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from unittest.mock import AsyncMock, Mock

import msgspec
import pytest
from msgspec.structs import replace
from testkit.fakes.http_api import Answer, FakeServer, status_answer

from berth.api.json_objects import JsonObject
from berth.kube.credentials import Anonymous, CredentialKeeper
from berth.kube.leases import CONTACT_ANNOTATION, Contact
from berth.kube.session import ApiSession
from berth.kube.transport import HttpResponse
from berth.tools.sources.leader import NoLeaderError, NotInstalledError, find_leader

SELF_REVIEWS = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
TOKENS = "/api/v1/namespaces/kube-system/serviceaccounts/a-caller/token"


def a_lease(name: str, holder: str = "", text: str = "") -> JsonObject:
    contact = Contact(f"{name}-pod_1", 10259, "", (name,))
    annotations = {CONTACT_ANNOTATION: text or msgspec.json.encode(contact).decode()}
    metadata = {"name": name, "annotations": annotations}
    return {"metadata": metadata, "spec": {"holderIdentity": holder or contact.holder}}


@asynccontextmanager
async def in_kube_system(*leases: JsonObject, server: FakeServer | None = None) -> AsyncIterator[ApiSession]:
    server = server or FakeServer()
    for namespace, items in (("kube-system", leases), ("berth", ())):
        server.on("GET", f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases", Answer(body={"items": items}))
    async with server.running(), ApiSession(await CredentialKeeper.open(Anonymous(server.url))) as session:
        yield session


async def test_stale_and_broken_annotations_are_ignored() -> None:
    async with in_kube_system(
        a_lease("a", holder="kube-scheduler_2"), a_lease("b", text="[]"), {"metadata": {}}
    ) as api:
        with pytest.raises(NotInstalledError):
            await find_leader(api)


async def test_a_profile_chooses_among_several_leaders() -> None:
    async with in_kube_system(a_lease("a"), a_lease("b")) as session:
        assert (await find_leader(session, scheduler_name="b")).name == "kube-system/b-pod"
        with pytest.raises(NoLeaderError, match="--scheduler-name: a, b"):
            await find_leader(session)


async def test_a_replacement_has_its_lease_in_kube_system_and_its_pod_elsewhere() -> None:
    async with in_kube_system(a_lease("a")) as session:
        leader = await find_leader(session, "berth")
    assert (leader.name, leader.account) == ("berth/a-pod", ("kube-system", "a-caller"))


async def test_a_token_is_reused_for_half_of_its_lifetime(monkeypatch: pytest.MonkeyPatch) -> None:
    server = FakeServer()
    server.on("POST", SELF_REVIEWS, Answer(body={"status": {"userInfo": {"username": "jane"}}}))
    server.on("POST", TOKENS, *(Answer(body={"status": {"token": token}}) for token in ("first", "second")))
    get_from_pod = AsyncMock(return_value=HttpResponse(200, b"", None))
    monkeypatch.setattr("berth.kube.port_forward.get_from_pod", get_from_pod)
    async with in_kube_system(a_lease("a"), server=server) as session:
        leader = await find_leader(session)
        for now_s in (1000, 1299, 1300):
            monkeypatch.setattr("berth.tools.sources.leader.time", Mock(time=Mock(return_value=now_s)))
            await replace(leader, session=session).dump()  # as `berth ui` does
    assert [call.args[-1] for call in get_from_pod.call_args_list] == ["first", "first", "second"]


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (status_answer(403), "you may not create tokens of the service account kube-system/a-caller$"),
        (status_answer(404), "there is no service account kube-system/a-caller; see docs"),
        (status_answer(422, "Invalid", "a webhook objects"), "gave no token: 422 Invalid: a webhook objects"),
        (Answer(body={}), "gave no token: Object missing"),
    ],
)
async def test_without_a_token_the_leader_is_not_contacted(answer: Answer, reason: str) -> None:
    server = FakeServer()
    server.on("POST", SELF_REVIEWS, Answer(body={"status": {"userInfo": {"username": "jane"}}}))
    server.on("POST", TOKENS, answer)
    async with in_kube_system(a_lease("a"), server=server) as session:
        with pytest.raises(NoLeaderError, match=reason):
            await (await find_leader(session)).dump()
    assert server.seen[-1].path == TOKENS
