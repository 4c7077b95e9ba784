"""Which caller tokens the port accepts. tests/integration/test_leader.py has the real tokens and the real policy."""

import base64
import json
from types import SimpleNamespace

import pytest
from multidict import CIMultiDict
from testkit.fakes.reviews import TOKEN_REVIEWS, FakeApi, pace

from berth.kube.caller_tokens import POLICY_MESSAGE, CallerAccount, UserInfo, audiences_of
from berth.kube.errors import ApiError, ForbiddenError
from berth.process.runtime.serving.authentication import Authenticator, Refused, User
from berth.process.runtime.serving.caller_review import CallerReview
from berth.process.runtime.serving.client_cas import Trust

ACCOUNT = CallerAccount.of_lease("berth", "berth")
DRY_RUN = "/api/v1/namespaces/berth/serviceaccounts/berth-caller/token?dryRun=All"
JANE = UserInfo("oidc:jane doe", "7", ["dev ops", "system:authenticated"], {"a.example/scopes": ["user:info", "a b"]})
FOR_JANE = audiences_of("digest", JANE)
REJECTION = ApiError(422, "Invalid", f"denied request: {POLICY_MESSAGE}")


def a_token(audiences=FOR_JANE, lifetime_s=600):
    claims = json.dumps({"aud": audiences, "iat": 1000, "exp": 1000 + lifetime_s})
    return f"head.{base64.urlsafe_b64encode(claims.encode()).decode().rstrip('=')}.signature"


def an_api(owner=ACCOUNT.username, dry_run=REJECTION, **status):
    def review(request):
        audiences = request["spec"].get("audiences", ["api"])
        return {"status": {"authenticated": True, "user": {"username": owner}, "audiences": audiences, **status}}

    def issue(_request):
        if dry_run is not None:
            raise dry_run
        return {"status": {"token": ""}}

    api = FakeApi()
    api.answers |= {TOKEN_REVIEWS: review, DRY_RUN: issue}
    return api


async def user_of(token, api):
    callers = CallerReview(api, ACCOUNT, lambda: "digest")
    authenticator = Authenticator(api, pace(), SimpleNamespace(current=Trust()), token_ttl_s=10, callers=callers)
    return await authenticator.authenticate(CIMultiDict(Authorization=f"Bearer {token}"), None)


async def test_a_caller_token_stands_for_the_whole_user_and_not_for_its_account():
    extra = {"a.example/scopes": ("user:info", "a b")}
    assert await user_of(a_token(), an_api()) == User("oidc:jane doe", tuple(JANE.groups), "7", extra)


INVALID = "invalid bearer token"
REFUSED = {
    "for another leader": (a_token(audiences_of("other", JANE)), {}, INVALID),
    "of an account that no policy guards": (a_token(), {"owner": "system:serviceaccount:team:berth-caller"}, INVALID),
    "with a wrong signature": (a_token(), {"authenticated": False}, INVALID),
    "whose audiences the API server does not confirm": (a_token(), {"audiences": []}, INVALID),
    "that lasts longer than the policy allows": (a_token(lifetime_s=601), {}, INVALID),
    "while the policy is missing": (a_token(), {"dry_run": None}, "berth/berth-caller is not in force"),
    "if the policy cannot be tried": (a_token(), {"dry_run": ForbiddenError(403, "Forbidden")}, "cannot be checked"),
}


@pytest.mark.parametrize(("token", "server", "reason"), REFUSED.values(), ids=REFUSED)
async def test_a_caller_token_is_refused(token, server, reason):
    with pytest.raises(Refused, match=reason) as refusal:
        await user_of(token, an_api(**server))
    assert token not in str(refusal.value)


@pytest.mark.parametrize("token", [a_token(["api"]), a_token("api"), "opaque", "a.b.c", "a.é.c", "a.W10.c"])
async def test_any_other_token_costs_one_review_for_the_api_servers_audience(token):
    api = an_api("prometheus")
    assert (await user_of(token, api)).name == "prometheus"
    assert [each["spec"] for asked in api.asked.values() for each in asked] == [{"token": token}]
