"""The check of `berth doctor` whether a FlowSchema keeps the renewal of the lease apart from Berth's bindings."""

from typing import Final

from berth.api.json_objects import JsonObject, items, section
from berth.kube.session import Api
from berth.tools.doctor.paged_lists import Page, list_objects

_FLOW_SCHEMAS: Final = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas"
_SAFE_LEVELS: Final = ("leader-election", "exempt")
_SERVICE_ACCOUNT: Final = "system:serviceaccount:"


async def is_lease_protected(session: Api, username: str, lease_namespace: str) -> bool:
    """Return whether Berth's account renews the lease at a level of its own. Raises `KubeError` and `InputError`.

    If *username* is no service account, Berth is taken to have some account in the namespace of its lease.
    """
    account = username.removeprefix(_SERVICE_ACCOUNT) if username.startswith(_SERVICE_ACCOUNT) else lease_namespace
    namespace, _, name = account.partition(":")
    if namespace == "kube-system" or username == "system:kube-scheduler":  # Kubernetes has FlowSchemas for these
        return True
    specs = [section(schema, "spec") async for schema in list_objects(session, _FLOW_SCHEMAS, Page[JsonObject])]
    safe = (spec for spec in specs if section(spec, "priorityLevelConfiguration").get("name") in _SAFE_LEVELS)
    return any(
        any(_is_account(subject, namespace, name) for subject in items(rule, "subjects"))
        and any(_covers_renewal(resources, lease_namespace) for resources in items(rule, "resourceRules"))
        for spec in safe
        for rule in items(spec, "rules")
    )


def _is_account(subject: JsonObject, namespace: str, name: str) -> bool:
    account = section(subject, "serviceAccount")
    return account.get("namespace") == namespace and (not name or account.get("name") in (name, "*"))


def _covers_renewal(rule: JsonObject, namespace: str) -> bool:
    wanted = {"apiGroups": "coordination.k8s.io", "resources": "leases", "verbs": "update", "namespaces": namespace}
    return all({value, "*"}.intersection(rule.get(field) or ()) for field, value in wanted.items())
