"""Token reviews and access reviews. They are answered, but not stored.

The sandbox's token grants all permissions. If the sandbox has no token, all requests are allowed.
"""

from typing import Final

from berth.api.json_objects import JsonObject, section

USER: Final = {"username": "sandbox-admin", "groups": ["system:masters", "system:authenticated"]}
REVIEW_KINDS: Final = frozenset(
    {
        "TokenReview",
        "SelfSubjectReview",
        "SubjectAccessReview",
        "SelfSubjectAccessReview",
        "SelfSubjectRulesReview",
        "LocalSubjectAccessReview",
    }
)


def reviewed(kind: str, review: JsonObject, token: str | None) -> JsonObject:
    """Return the review with its status.

    Args:
        kind: one of `REVIEW_KINDS`.
        review: the request body.
        token: the token that the server accepts; None accepts all.
    """
    review = {"metadata": {}, **review}
    if kind == "TokenReview":
        return {**review, "status": _token_status(section(review, "spec").get("token", ""), token)}
    if kind == "SelfSubjectReview":
        return {**review, "status": {"userInfo": USER}}
    if kind == "SelfSubjectRulesReview":
        every = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}
        urls = {"verbs": ["*"], "nonResourceURLs": ["*"]}
        return {**review, "status": {"resourceRules": [every], "nonResourceRules": [urls], "incomplete": False}}
    return {**review, "status": {"allowed": True}}


def _token_status(given: str, wanted: str | None) -> JsonObject:
    if not given or wanted not in (None, given):
        return {"authenticated": False, "user": {}, "error": "the token is not that of this sandbox"}
    return {"authenticated": True, "user": USER}
