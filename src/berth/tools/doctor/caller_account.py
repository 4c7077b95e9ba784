"""The manifests of the caller account and of its admission policy. `berth.kube.caller_tokens` explains both.

The chart has the same objects in ``templates/caller.yaml``, and a test compares them.
"""

from typing import Final

from berth.api.json_objects import JsonObject
from berth.kube.caller_tokens import LEADER_PREFIX, LIFETIME_S, POLICY_MESSAGE, CallerAccount

_ADMISSION: Final = "admissionregistration.k8s.io/v1"
_VARIABLES: Final = {
    "audiences": "object.spec.audiences",
    "user": (
        '["user:" + request.userInfo.username, "uid:" + request.userInfo.?uid.orValue("")] + '
        'request.userInfo.?groups.orValue([]).map(group, "group:" + group)'
    ),
    "extra": (
        "request.userInfo.?extra.orValue({}).map(key, "
        'request.userInfo.extra[key].map(value, "extra:" + key + " " + value))'
    ),
}
_RULES: Final = (
    f"object.spec.expirationSeconds == {LIFETIME_S}",
    f'variables.audiences[0].startsWith("{LEADER_PREFIX}")',
    (
        "variables.audiences.all(each, each == variables.audiences[0] || each in variables.user || "
        "variables.extra.exists(values, each in values))"
    ),
    # A user who left out a group or a scope could escape a restriction.
    "sets.contains(variables.audiences, variables.user)",
    "variables.extra.all(values, sets.contains(variables.audiences, values))",
)


def caller_manifests(account: CallerAccount) -> list[JsonObject]:
    """Return the policy, its binding and the account."""
    name = f"{account.namespace}.{account.name}"
    tokens = {
        "apiGroups": [""],
        "apiVersions": ["v1"],
        "operations": ["CREATE"],
        "resources": ["serviceaccounts/token"],
        "resourceNames": [account.name],
    }
    policy = {
        "failurePolicy": "Fail",
        "matchConstraints": {
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": account.namespace}},
            "resourceRules": [tokens],
        },
        "variables": [{"name": key, "expression": expression} for key, expression in _VARIABLES.items()],
        "validations": [{"message": POLICY_MESSAGE, "expression": " && ".join(_RULES)}],
    }
    return [
        {"apiVersion": _ADMISSION, "kind": "ValidatingAdmissionPolicy", "metadata": {"name": name}, "spec": policy},
        {
            "apiVersion": _ADMISSION,
            "kind": "ValidatingAdmissionPolicyBinding",
            "metadata": {"name": name},
            "spec": {"policyName": name, "validationActions": ["Deny"]},
        },
        {
            "apiVersion": "v1",
            "kind": "ServiceAccount",
            "metadata": {"name": account.name, "namespace": account.namespace},
            "automountServiceAccountToken": False,
        },
    ]
