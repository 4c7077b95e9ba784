"""Puts a scheduler's message about an ordinary pod into words, with the requests and rules from the pod's own spec.

This serves users who may not read nodes. "0/2 nodes are available: 2 Insufficient cpu" becomes "no node has 1 CPU
free". A message with any unknown reason is left to `last_attempt`, which quotes it.
"""

import re
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from berth.api.pod import Pod
from berth.api.pod_affinity import AffinityTerm
from berth.api.requests import HUGE_PAGES_PREFIX, is_extended
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.wait_cause_messages import without_cause
from berth.core.cluster.table.volumes import claims_of
from berth.core.plugins import node_affinity, node_ports, node_unschedulable, taint_toleration, volume_zone
from berth.core.plugins.inter_pod_affinity import plugin as pod_affinity
from berth.core.plugins.node_resources.shortages import INSUFFICIENT, TOO_MANY_PODS
from berth.core.plugins.node_volume_limits import plugin as volume_limits
from berth.core.plugins.pod_topology_spread import plugin as spread
from berth.core.plugins.pod_topology_spread.constraints import HARD, SOFT
from berth.core.plugins.volume_binding import plugin as volume_binding
from berth.core.plugins.volume_binding.volume_search import NODE_CONFLICT
from berth.tools.explain.document import Because
from berth.tools.explain.formatting import (
    ON_HOST_NETWORK,
    Share,
    amount_text,
    listed,
    platform_condition,
    quoted,
    requirement_text,
    selector_text,
)
from berth.tools.explain.messages import last_attempt
from berth.tools.explain.nodes.filter_rejections import Obstacle

ON_ERRORS: Final = "the scheduler retries by itself; if the error lasts, show it to a cluster admin"

_BINDING_ERROR: Final = re.compile(r"running (PreBind|Bind) plugins?\b|binding rejected", re.IGNORECASE)
_UNPROVISIONED: Final = re.compile(r'provisioning failed for PVC "([^"]+)"')
_UNBOUND: Final = "pod has unbound immediate PersistentVolumeClaims"
_REASONS: Final = re.compile(r"0/(\d{1,9}) nodes are available: (.*)")
_COUNTED_REASON: Final = re.compile(r"(\d{1,9}) (.*)")


class _Wording(NamedTuple):
    """One reason of a filter in words. *predicate* follows "has" or "have", after a number of nodes.

    *everywhere*, if set, is the whole clause for a reason that applies to all nodes.
    """

    predicate: str
    advice: str
    everywhere: str = ""


def has_scheduler_error(pod: Pod) -> bool:
    """Return True if the pod's last attempt ended with an error, as opposed to a rejection."""
    return any((each.type, each.reason) == ("PodScheduled", "SchedulerError") for each in pod.status.conditions)


def failed_binding(message: str) -> Obstacle | None:
    """Return the cause if a scheduling *message* reports an error after a node was chosen, or else None."""
    if not _BINDING_ERROR.match(message):
        return None
    if found := _UNPROVISIONED.search(message):
        clause = f'a node was chosen, but no volume could be provisioned for its claim "{found[1]}"'
        advice = "read the events of the claim, and the log of its provisioner"
        return Obstacle(Because("claim", subject=found[1]), clause, advice)
    clause = f"a node was chosen, but the binding failed: {quoted(message)}"
    return Obstacle(Because("last-attempt"), clause, last_attempt.advice_on_plugin(message, ON_ERRORS))


def unbound_claim(cluster: ClusterView, pod: PodInfo, message: str) -> Obstacle | None:
    """Name the claim and its StorageClass if *message* blames an unbound claim that the user can read, or else None."""
    if _UNBOUND not in message:
        return None
    namespace = pod.pod.metadata.namespace
    claims = (cluster.assumed_claims.get(use.name, namespace) for use in claims_of(pod.pod, pod.volumes))
    unbound = [each for each in claims if each and not each.spec.volume_name]
    if len(unbound) != 1:  # of several, the StorageClass of some may rightly wait for the pod
        return None
    (claim,) = unbound
    clause = f'its claim "{claim.metadata.name}" is not bound to a volume'
    advice = f'check that the StorageClass "{claim.class_name}" exists, and ask a cluster admin if its provisioner runs'
    if not claim.class_name:
        clause += ", and names no StorageClass"
        advice = "create the claim again with a StorageClass, or ask a cluster admin for a default class or a volume"
    return Obstacle(Because("last-attempt"), clause, advice, more=(_quote(message),))


def _quote(message: str) -> str:
    return f"its scheduler reports {quoted(last_attempt.without_preemption(message))}"


def described_rejections(pod: PodInfo, message: str, soft_spread: str = SOFT) -> Obstacle | None:
    """Describe each reason in a "0/N nodes are available" *message*, and advise on the nodes that came closest.

    Return None for other messages and unknown reasons, and if queues, reservations or disabled preemption play a part.
    For a DaemonSet pod, only a conflict of host ports is described.
    *soft_spread* names the alternatives to a hard spread constraint.
    """
    found = _REASONS.fullmatch(last_attempt.without_preemption(message))
    is_special = without_cause(message) != message or last_attempt.mentions_quotas(message)
    if not found or is_special:
        return None
    if pod.pod.metadata.is_of_daemon_set:
        return _port_on_own_node(pod, message)
    matches = list(map(_COUNTED_REASON.fullmatch, found[2].split(", ")))
    counts = {each[2]: int(each[1]) for each in matches if each}
    wordings = _wordings(pod, message, soft_spread, has_taints=taint_toleration.REASON in counts)
    if not all(matches) or not counts.keys() <= wordings.keys():
        return None
    reasons = [each for each in wordings if each in counts]
    shares = {reason: Share(counts[reason], int(found[1])) for reason in reasons}
    parts = [f"{nodes} {nodes.verb('has', 'have')} {wordings[each].predicate}" for each, nodes in shares.items()]
    clause = ", and ".join(filter(None, (", ".join(parts[:-1]), parts[-1])))
    if len(reasons) == 1 and counts[reasons[0]] == int(found[1]):
        clause = wordings[reasons[0]].everywhere or clause
    if last_attempt.says_preemption_is_off(message):
        clause += f"; {last_attempt.PREEMPTION_IS_OFF}"
    return Obstacle(Because("last-attempt"), clause, wordings[reasons[0]].advice, more=(_quote(message),))


def _port_on_own_node(pod: PodInfo, message: str) -> Obstacle | None:
    if node_ports.REASON not in last_attempt.reasons_in(message) or not pod.host_ports:
        return None
    ports = _host_ports(pod)
    clause = f"host port {ports} is taken on its node"
    return Obstacle(Because("last-attempt"), clause, advice_on_daemon_port(pod.pod, ports), more=(_quote(message),))


def advice_on_daemon_port(pod: Pod, ports: str) -> str:
    """Advise the owner of a DaemonSet, who may have no access to the pod that uses one of the host *ports*."""
    advice = f"give the DaemonSet a host port other than {ports}, or ask a cluster admin to free the port on that node"
    return advice + ON_HOST_NETWORK * pod.spec.host_network


def _missing_labels_text(keys: Sequence[str]) -> str:
    """The scheduler's message does not say which of several topology *keys* a node lacks."""
    if len(keys) > 1:
        return f"a missing label (its spread constraints require {listed(keys)})"
    return f"no label {keys[0] if keys else 'for the topology key'} (its spread constraint requires one)"


def _host_ports(pod: PodInfo) -> str:
    return listed(map(str, sorted({each.port for each in pod.host_ports})), "or")


def _wordings(pod: PodInfo, message: str, soft_spread: str, *, has_taints: bool) -> dict[str, _Wording]:
    """Return the wording for each known reason, with the most useful advice first.

    The scheduler reports only the first filter that rejects a node. So the reasons of later filters are about nodes
    that came closer. Shortages come before the other pods' rules and the volumes, because they are easier to remove.
    """
    terms = pod.affinity_terms
    constraints = pod.pod.spec.topology_spread_constraints
    keys = sorted({each.topology_key for each in constraints if each.when_unsatisfiable == HARD})
    elsewhere = _Wording("no access to its volume", "ask a cluster admin for a working node where its volume is")
    return {
        **{
            INSUFFICIENT + resource: _Wording(
                _shortage_text(resource, pod.asked[resource]),
                _advice_on_shortage(resource, message, has_taints=has_taints),
                f"no node has {amount_text(resource, pod.asked[resource])} free",
            )
            for resource in sorted(pod.asked, key=lambda each: not is_extended(each))
        },
        TOO_MANY_PODS: _Wording(
            "reached the kubelet's limit of pods",
            "delete pods that you do not need, or ask a cluster admin to raise maxPods or to add a node",
        ),
        pod_affinity.REASON_ANTI_AFFINITY: _Wording(
            f"a pod with {_selectors(terms.required_anti)} (its anti-affinity forbids that)",
            "run fewer replicas, or make the anti-affinity preferred; in a rollout, set maxUnavailable to 1",
        ),
        pod_affinity.REASON_EXISTING_ANTI_AFFINITY: _Wording(
            "a pod whose anti-affinity rejects this pod's labels",
            "remove the label that the other pod's anti-affinity matches; a cluster admin can name it",
        ),
        pod_affinity.REASON_AFFINITY: _Wording(
            f"no pod with {_selectors(terms.required)} (its affinity requires one)",
            "start such a pod, or correct the labels in its affinity",
        ),
        spread.REASON: _Wording(
            "too many matching pods for its spread constraint",
            "set nodeTaintsPolicy: Honor in the spread constraint"
            if has_taints
            else f"raise maxSkew, or use {soft_spread}",
        ),
        spread.REASON_MISSING_LABEL: _Wording(
            _missing_labels_text(keys),
            "set whenUnsatisfiable: ScheduleAnyway in the spread constraint, or ask a cluster admin to label the nodes",
        ),
        volume_limits.REASON: _Wording(
            "reached the limit of attached volumes", "stop pods that have volumes, or ask a cluster admin to add a node"
        ),
        node_ports.REASON: _Wording(
            f"a pod that already uses host port {_host_ports(pod)}",
            "run fewer replicas, or use another host port; in a rollout, set maxUnavailable to 1",
        ),
        node_unschedulable.REASON: _Wording("been cordoned", "ask a cluster admin when a node will be uncordoned"),
        volume_binding.REASONS[NODE_CONFLICT]: elsewhere,
        volume_zone.REASON: elsewhere,
        taint_toleration.REASON: _Wording(
            "a taint that the pod does not tolerate",
            "ask a cluster admin about the taint; tolerate it only if the node is healthy and meant for the pod",
        ),
        node_affinity.REASON_POD: _Wording(
            f"labels that do not match {_node_rules(pod)}",
            _advice_on_node_rules(pod),
            f"no node matches {_node_rules(pod)}",
        ),
    }


def _shortage_text(resource: str, asked: int) -> str:
    is_one_device = is_extended(resource) and asked == 1
    return f"no {resource} free" if is_one_device else f"less than {amount_text(resource, asked)} free"


def _advice_on_shortage(resource: str, message: str, *, has_taints: bool) -> str:
    if last_attempt.says_preemption_is_off(message):
        return "wait for other pods to finish"
    is_too_large = last_attempt.says_no_eviction_helps(message)
    if is_too_large and resource.startswith(HUGE_PAGES_PREFIX):
        return f"ask a cluster admin to reserve enough huge pages ({resource}) on a node"
    if is_too_large and is_extended(resource):
        tolerate = f"tolerate the taint of the nodes that have {resource}; a cluster admin can name it"
        ask = f"ask a cluster admin whether the device plugin for {resource} runs, and how many devices a node has"
        return tolerate if has_taints else ask
    if is_too_large:
        return "lower the request, or ask a cluster admin for a larger node"
    if is_extended(resource):
        return "wait for other pods to release these devices, or ask a cluster admin for more"
    return "lower the request if the program needs less, or ask a cluster admin for more capacity"


def _selectors(terms: Iterable[AffinityTerm]) -> str:
    return listed(dict.fromkeys(selector_text(each.selector) for each in terms), "or")


def _advice_on_node_rules(pod: PodInfo) -> str:
    """Advise on a node selector or affinity. A node must not be labelled with a platform that it does not have."""
    required = pod.required_node_affinity
    terms = required.selector.terms if required.selector else ()
    keys = {key for key, _ in required.labels} | {rule.key for term in terms for rule in term.labels}
    if keys and all(platform_condition([key]) for key in keys):
        condition = platform_condition(keys)
        return f"correct its node selector or affinity{condition}, or ask a cluster admin for a matching node"
    return "correct its node selector or affinity, or ask a cluster admin to label a node"


def _node_rules(pod: PodInfo) -> str:
    required = pod.required_node_affinity
    terms = required.selector.terms if required.selector else ()
    if len(terms) > 1 or any(each.fields for each in terms):
        return "its node affinity"
    rules = [f"{key}={value}" for key, value in required.labels]
    rules += [requirement_text(rule) for term in terms for rule in term.labels]
    return f"its node affinity {listed(rules)}" if terms else f"its node selector {listed(rules)}"
