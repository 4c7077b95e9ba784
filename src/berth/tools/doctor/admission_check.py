"""The check of `berth doctor` for the emergency stop of evictions, and for the chart's admission policies.

A cluster does not record which policies its administrator wants. So the check reports a policy only if it has lost its
binding, if it only warns, or if a labelled namespace has no policy at all. A namespace whose pods are sent to Berth
without enforcement is a supported setup.
"""

from collections.abc import AsyncIterator, Collection, Iterator, Sequence
from typing import Final

from berth.api.workloads import Namespace
from berth.kube.session import Api
from berth.tools.doctor.admission_policies import Policy, read_policies
from berth.tools.doctor.doctor_report import Finding, Level
from berth.tools.doctor.namespace_label_check import labelled_namespaces
from berth.tools.explain.facts.scheduler_name_policy import NAMESPACE_LABEL
from berth.tools.explain.formatting import listed, plural

_STOP_POLICY: Final = "berth-stop-evictions"  # the name in docs/operate/emergency.md
# The chart prefixes these names with that of the release.
_ENFORCES: Final = ".enforce-quotas"
_SENDS_NAMESPACES: Final = ".namespace-label"
_SENDS_CLAIM_PODS: Final = ".claim-pods"
_PROTECTS_NAMESPACES: Final = ".protect-namespaces"  # a validating policy, and a mutating one


async def admission_findings(session: Api, profiles: Collection[str]) -> AsyncIterator[Finding]:
    """Yield the state of each protection that depends on a policy. Raises `KubeError` and `InputError`."""
    validating = await read_policies(session, "validating")
    yield _eviction_stop(validating)
    mutating = await read_policies(session, "mutating")
    enforcing = [each for each in validating if each.name.endswith(_ENFORCES)]
    sending = [each for each in mutating if each.name.endswith(_SENDS_NAMESPACES)]
    protecting = [each for each in validating if each.name.endswith(_PROTECTS_NAMESPACES)]
    sending_others = [each for each in mutating if each.name.endswith((_SENDS_CLAIM_PODS, _PROTECTS_NAMESPACES))]
    for finding in _lifted_policies([*enforcing, *protecting, *sending, *sending_others]):
        yield finding
    if any(each.is_bound and not each.denies for each in protecting):
        fact = "the protection of the queues' namespaces only warns, so their pods can bypass Berth and its quotas"
        yield Level.PROTECTION_OFF, f"{fact}; to end this stage, unset the chart's namespaceLabel.warn"
    labelled = await labelled_namespaces(session)
    ours = [each for each in labelled if each.metadata.labels[NAMESPACE_LABEL] in profiles]
    for finding in _coverage(ours, enforcing, sending):
        yield finding


def _eviction_stop(validating: Sequence[Policy]) -> Finding:
    if not any(each.name == _STOP_POLICY and each.denies for each in validating):
        return Level.OK, "the emergency stop of evictions is not in force"
    harm = "Berth cannot preempt or reclaim"
    undo = f"kubectl delete validatingadmissionpolicybinding,validatingadmissionpolicy {_STOP_POLICY}"
    return Level.PROTECTION_OFF, f"the emergency stop of evictions is in force, so {harm}; to end it, run: {undo}"


def _lifted_policies(policies: Sequence[Policy]) -> Iterator[Finding]:
    if names := list(dict.fromkeys(each.name for each in policies if not each.is_bound)):
        subject = f"policy {names[0]} has" if len(names) == 1 else f"policies {listed(names)} have"
        harm = "new pods can bypass Berth"
        advice = "to end this emergency stop, upgrade the Helm release"
        yield Level.PROTECTION_OFF, f"the admission {subject} no binding, so {harm}; {advice}"


def _coverage(
    namespaces: Sequence[Namespace], enforcing: Sequence[Policy], sending: Sequence[Policy]
) -> Iterator[Finding]:
    """Yield one finding for each state that some of the labelled *namespaces* are in."""
    enforced, warned, sent, uncovered = list[str](), list[str](), list[str](), list[str]()
    for namespace in namespaces:
        meta = namespace.metadata
        validators = [each for each in enforcing if each.namespaces.matches(meta.labels)]
        senders = [each for each in sending if each.namespaces.matches(meta.labels)]
        if any(each.denies for each in validators):
            enforced.append(meta.name)
        elif any(each.is_bound for each in validators):
            warned.append(meta.name)
        elif not (validators or senders):
            uncovered.append(meta.name)
        elif not validators and any(each.is_bound for each in senders):  # `_lifted_policies` reports the others
            sent.append(meta.name)
    if uncovered:
        fact = f"the label {NAMESPACE_LABEL} has no effect in {_named(uncovered)}"
        cause = "none of the chart's admission policies applies there"
        advice = "set the chart's namespaceLabel.enabled or namespaceLabel.enforce"
        yield Level.PROTECTION_OFF, f"{fact}, because {cause}; {advice}"
    if warned:
        fact = f"the admission policy only warns in {_named(warned)}, so pods can still bypass Berth and its quotas"
        yield Level.PROTECTION_OFF, f"{fact}; to reject such pods, set the chart's namespaceLabel.enforce"
    if enforced:
        yield Level.OK, f"an admission policy rejects pods that bypass Berth in {_named(enforced)}"
    if sent:
        yield Level.OK, f"an admission policy sends new pods to Berth in {_named(sent)}, unless they name a scheduler"


def _named(namespaces: Sequence[str]) -> str:
    return f"the {plural(len(namespaces), 'namespace')} {listed(namespaces)}"
