"""Reads the cluster's admission policies with their bindings, for the checks of `berth doctor`."""

from typing import Final, Literal

import msgspec

from berth.api.meta import ApiStruct, ObjectMeta
from berth.api.selectors import LabelSelector, Selector, compile_label_selector
from berth.kube.discovery import discover
from berth.kube.session import Api
from berth.tools.doctor.paged_lists import Page, list_objects

_VERSIONS: Final = ("admissionregistration.k8s.io/v1", "admissionregistration.k8s.io/v1beta1")


class Policy(msgspec.Struct, frozen=True, kw_only=True):
    """A ValidatingAdmissionPolicy or a MutatingAdmissionPolicy.

    Attributes:
        namespaces: selects the namespaces to which the policy applies.
        is_bound: False if no binding names the policy, which then has no effect.
        denies: True if a binding has the validation action Deny.
    """

    name: str
    namespaces: Selector
    is_bound: bool
    denies: bool


class _MatchConstraints(ApiStruct, frozen=True):
    namespace_selector: LabelSelector = LabelSelector()


class _Spec(ApiStruct, frozen=True):
    """The fields of a policy and those of a binding."""

    match_constraints: _MatchConstraints = _MatchConstraints()
    policy_name: str = ""
    validation_actions: tuple[str, ...] = ()


class _Object(ApiStruct, frozen=True):
    metadata: ObjectMeta
    spec: _Spec = _Spec()


async def read_policies(session: Api, kind: Literal["validating", "mutating"]) -> list[Policy]:
    """List the policies of a kind, or none if the cluster lacks their API. Raises `KubeError` and `InputError`."""
    plural = f"{kind}admissionpolicies"
    discovery = await discover(session, _VERSIONS)
    version = next((each for each in _VERSIONS if discovery.serves(each, plural)), None)
    if version is None:
        return []
    policies = [each async for each in list_objects(session, f"/apis/{version}/{plural}", Page[_Object])]
    bindings = list_objects(session, f"/apis/{version}/{kind}admissionpolicybindings", Page[_Object])
    actions_by_policy: dict[str, set[str]] = {}
    async for binding in bindings:
        actions_by_policy.setdefault(binding.spec.policy_name, set()).update(binding.spec.validation_actions)
    return [
        Policy(
            name=each.metadata.name,
            namespaces=compile_label_selector(each.spec.match_constraints.namespace_selector),
            is_bound=each.metadata.name in actions_by_policy,
            denies="Deny" in actions_by_policy.get(each.metadata.name, ()),
        )
        for each in policies
    ]
