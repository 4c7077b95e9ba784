"""Derives causes and advice from a pod's FailedScheduling message.

This is the fallback when a dry run is impossible, because the nodes or the scheduler's configuration are unknown.
"""

import re
from collections.abc import Container
from contextlib import suppress
from typing import Final, NamedTuple

from berth.api.pod import Pod
from berth.api.quantity import QuantityError, nano_value
from berth.core.batch.quotas.limits import OVER_ALL_GUARANTEES, OVER_LIMIT
from berth.core.batch.reclaim.reclaim_messages import NOT_RECLAIMABLE
from berth.core.cluster.reservations.wait_cause_messages import WaitKind, cause_in
from berth.core.framework.preemption.eligibility import DISABLED
from berth.core.framework.user_plugin_messages import deferral_in
from berth.core.scheduling.exports_for_tools import REJECTED_BY_PLUGIN, WAITING_FOR_OTHER_SCHEDULER, WAITING_FOR_WATCH
from berth.tools.explain.formatting import counted, listed
from berth.tools.explain.messages.rare_rejections import RARE_REJECTIONS

OVER_QUOTA: Final = f"{OVER_LIMIT}|{OVER_ALL_GUARANTEES}|is reserved for other queues"  # a pattern

_COUNTED: Final = re.compile(r"0/\d+ nodes are available: (.*?)(?:\. .*|\.)?", re.DOTALL)
_NEXT_REASON: Final = re.compile(r", (?=\d+ )")
_REJECTION: Final = re.compile(r"Pod \S+ (is rejected [^:]*).*")
_OF_RECLAIM: Final = "so it cannot reclaim|is within its guarantee|has no guarantee of"
_NO_NODES: Final = "no nodes available to schedule pods"
_FIT: Final = "NodeResourcesFit"
_ON_TAINTS: Final = "tolerate the taint if such nodes are meant for it (a taint may also mean a broken node)"
_ON_UNSEEN_WAITS: Final = {
    WAITING_FOR_OTHER_SCHEDULER.name: (
        "wait; if that happens often, ask a cluster admin to give each scheduler its own nodes"
    ),
    WAITING_FOR_WATCH.name: "ask a cluster admin to look in Berth's log for the reason why that watch fails",
}
ON_QUEUE_ACCESS: Final = "name another queue, or have that queue created or changed; more nodes do not help"
_BEYOND_LIMIT: Final = "lower the request, or ask a cluster admin to raise the limit; waiting does not help"
_BEYOND_NODES: Final = "lower the request, or have a larger node added"
_ON_OTHER_NODES: Final = "if the nodes that lack resources are the wrong ones, check its node selector and tolerations"
_ON_DEVICES: Final = "wait if jobs use these devices, but have a node added if services do"
PREEMPTION_IS_OFF: Final = "it cannot evict other pods, because preemption is turned off in this cluster"
_WITHOUT_PREEMPTION: Final = "wait for other pods to finish, because preemption is turned off in this cluster"
_ON_SELECTORS: Final = "check its node selector and affinity"
_ON_OTHERS_ANTI_AFFINITY: Final = "ask a cluster admin which running pod's anti-affinity rejects it"
_USE: Final = re.compile(r" of (\d[\w.]*) \S+ in use, (\d[\w.]*) more requested")
_NO_NODE_COULD: Final = re.compile(r"preemption: 0/(\d+) nodes are available: \1 Preemption is not helpful")
ENABLE_TOPOLOGY: Final = "have the plugin NetworkTopology enabled, or remove the limit"
ON_REFUSALS: Final = "read the reason in the status of the failed pods, and show it to a cluster admin"
_FOR_DAEMONS: Final = "lower the request, or have resources freed on its own node"


class _Rule(NamedTuple):
    """The advice for one plugin's reasons. *pattern* finds them in a message, also in the words of older versions."""

    plugin: str
    pattern: str
    advice: str


_OF_QUOTAS: Final = _Rule(
    "CapacityScheduling",
    f"{OVER_QUOTA}|is rejected because queue ",
    "wait for other pods of its queue to end, or have its quota changed",
)
_RULES: Final = (
    _Rule(_OF_QUOTAS.plugin, "is rejected because queue ", ON_QUEUE_ACCESS),
    _OF_QUOTAS,
    *(_Rule(row.plugin, row.pattern, row.advice) for row in RARE_REJECTIONS),
    _Rule("KubeletRefusals", "had refused such pods", ON_REFUSALS),
    _Rule(_FIT, r"Insufficient [\w.-]+/", _ON_DEVICES),
    _Rule(_FIT, _NO_NODES, "ask a cluster admin why the cluster has no nodes"),
    _Rule(_FIT, "Too many pods", "have a node added"),
    _Rule(_FIT, "Insufficient ", "lower the request, or have a node added"),
    _Rule("VolumeBinding", "free storage", "request a smaller volume, or ask a cluster admin for more disk space"),
    _Rule("VolumeBinding", "volume node affinity|PersistentVolume's node affinity", "have a node added at its volume"),
    _Rule("VolumeBinding", "(?i)persistent ?volume|PVC|storageclass", "check its claims"),
    _Rule("VolumeZone", "volume zone", "have a node added in the zone of its volume"),
    _Rule("NodeVolumeLimits", "max volume count", "have a node added"),
    _Rule("DynamicResources", "(?i)resourceclaim|allocate all claims|device class", "check its device claims"),
    _Rule("NodeResourceTopologyMatch", "cannot align (pod|container)", "request no more than a NUMA zone has free"),
    _Rule("NodePorts", "free ports", "use another host port, or ask a cluster admin which pod has this one"),
    _Rule("InterPodAffinity", "existing pods anti-affinity", _ON_OTHERS_ANTI_AFFINITY),
    _Rule("InterPodAffinity", "pods? (anti-)?affinity", "check its pod affinity and anti-affinity"),
    _Rule("PodTopologySpread", "topology spread", "correct its spread constraints, or use ScheduleAnyway in them"),
    _Rule("NodeAffinity", r"Pod's node affinity|node selector|\[NodeAffinity]", _ON_SELECTORS),
    _Rule("TaintToleration", r"taint.*node\.kubernetes\.io/(?!unschedulable)", "have the broken nodes repaired"),
    _Rule("TaintToleration", "had (untolerated )?taint", _ON_TAINTS),
    _Rule("NodeUnschedulable", "were unschedulable", "have a node uncordoned"),
)


def last_message(pod: Pod) -> str:
    """Return the message, or else the reason, of the pod's ``PodScheduled=False`` condition. Empty if none or gated."""
    failed = (each for each in pod.status.conditions if (each.type, each.status) == ("PodScheduled", "False"))
    return next((each.message or each.reason for each in failed if each.reason != "SchedulingGated"), "")


def advice_on_unseen_wait(pod: Pod) -> str:
    """Return the advice for a pod that waits for another scheduler or for a watch, or else ""."""
    return next(filter(None, (_ON_UNSEEN_WAITS.get(each.reason) for each in pod.status.conditions)), "")


def without_preemption(message: str) -> str:
    """Shorten a "0/N nodes are available" message to its first sentence, which drops the part about preemption.

    Other messages lose only their final period.
    """
    found = _COUNTED.fullmatch(message)
    return message[: found.end(1)] if found else message.removesuffix(".")


def counts_nodes(message: str) -> bool:
    """Return True if the message has kube-scheduler's form "0/N nodes are available: ..."."""
    return _COUNTED.fullmatch(message) is not None


def gist(message: str) -> str:
    """Strip the pod's name and the amounts from a quota rejection, so that identical pods have equal messages.

    Other scheduling messages are returned unchanged.
    """
    found = _REJECTION.fullmatch(message)
    return found[1] if found and re.search(_OF_QUOTAS.pattern, message) else message


def mentions_quotas(message: str) -> bool:
    """Return True if a scheduling message shows that its scheduler enforces quotas, as a quota rejection does."""
    cause = cause_in(message)
    is_stated = cause is not None and cause.kind in (WaitKind.BEHIND, WaitKind.QUOTA_RESERVATION, WaitKind.TOO_LARGE)
    return is_stated or re.search(f"{_OF_QUOTAS.pattern}|{_OF_RECLAIM}", message) is not None


def blames_unreclaimable(message: str) -> bool:
    """Return True if a scheduling message says that a queue with `reclaimable: false` has borrowed the pod's quota.

    Return False if the message also says that preemption helps on no node, because that queue is then not the cause.
    """
    return NOT_RECLAIMABLE in message and not _NO_NODE_COULD.search(message)


def says_no_eviction_helps(message: str) -> bool:
    """Return True if a scheduling message says that the pod would not fit on any node, even after evictions."""
    return _NO_NODE_COULD.search(message) is not None


def reasons_in(message: str) -> list[str]:
    """Return the filters' reasons in a "0/N nodes are available" message, without their numbers of nodes."""
    found = _COUNTED.fullmatch(message)
    return [each.partition(" ")[2] for each in _NEXT_REASON.split(found[1])] if found else []


def says_preemption_is_off(message: str) -> bool:
    return DISABLED.removesuffix(".") in message


def has_other_reason(message: str, plugins: Container[str]) -> bool:
    """Return True if a FailedScheduling message has a rejection reason that none of the built-in *plugins* produces.

    A dry run with only these plugins then cannot reproduce the rejection.
    """
    found = _COUNTED.fullmatch(message)
    if found is None:
        is_of_quotas = _OF_QUOTAS.plugin in plugins and re.search(_OF_QUOTAS.pattern, message)
        return " " in message and message != _NO_NODES and not is_of_quotas
    patterns = [rule.pattern for rule in _RULES if rule.plugin in plugins]
    return not all(any(re.search(each, reason) for each in patterns) for reason in _NEXT_REASON.split(found[1]))


def advice_on(message: str, skipped: Container[str] = (), *, is_daemon: bool = False) -> str:
    """Return advice for the reasons in a FailedScheduling message, or "" if none is recognized.

    Reasons of the *skipped* plugins are ignored. Set *is_daemon* for a DaemonSet pod, which can use only its own node.
    """
    found = _COUNTED.fullmatch(message)
    nodes: dict[str, int] = {}
    for reason in _NEXT_REASON.split(found[1]) if found else [message]:
        rule = next((each for each in _RULES if re.search(each.pattern, reason)), None)
        if rule is None or rule.plugin in skipped:
            continue
        is_daemon_pinning = is_daemon and rule.plugin == "NodeAffinity"
        if not is_daemon_pinning:
            advice = _FOR_DAEMONS if is_daemon and rule.plugin == _FIT else _advice_of(rule, message)
            count = reason.partition(" ")[0]
            nodes[advice] = max(nodes.get(advice, 0), int(count) if count.isdecimal() else 0)
    if len(nodes) == 1 or not all(nodes.values()):
        return next(iter(nodes), "")
    # Taints and selectors are checked before resources. So the full nodes match the pod's node constraints, and the
    # other nodes may not matter.
    is_full = _FIT not in skipped and "Insufficient " in message and not _NO_NODE_COULD.search(message)
    secondary = {_ON_TAINTS, _ON_SELECTORS}.intersection(nodes) if is_full else set()
    main = sorted((advice for advice in nodes if advice not in secondary), key=lambda advice: -nodes[advice])
    parts = [f"for {counted(nodes[advice], 'node')}, {advice}" for advice in main] if len(main) > 1 else main
    return "; ".join([*parts, _ON_OTHER_NODES] if secondary else parts)


def _advice_of(rule: _Rule, message: str) -> str:
    """Return the advice of a rule, or other advice if the message shows that waiting cannot help.

    Waiting cannot help if the request exceeds the queue's limit, or the size of every node.
    """
    if rule is _OF_QUOTAS and (use := _USE.search(message)):
        with suppress(QuantityError):  # the message may come from a hand-edited file
            limit, asked = map(nano_value, use.groups())
            return _BEYOND_LIMIT if asked > limit else rule.advice
    if rule.pattern.startswith("Insufficient") and says_preemption_is_off(message):
        return _WITHOUT_PREEMPTION
    return _BEYOND_NODES if rule.pattern.startswith("Insufficient") and _NO_NODE_COULD.search(message) else rule.advice


def advice_on_plugin(message: str, otherwise: str = "") -> str:
    """Return "wait until TIME" if *message* says that a user plugin has deferred the pod, or else *otherwise*."""
    return f"wait until {time}, when it is tried again" if (time := deferral_in(message)) else otherwise


def advice_on_gang(message: str) -> str:
    """Return advice for a scheduling message about a whole gang, such as missing members, or "" for other messages."""
    if REJECTED_BY_PLUGIN in message:
        return advice_on_plugin(message, "resolve the plugin's reason, or show it to the cluster's administrators")
    if mentions_missing_topology_plugin(message):
        return ENABLE_TOPOLOGY
    if not re.search("(?i)members|minResources|minMember|minCount|pod ?group", message):
        return ""
    if re.search("members exist|does not exist|not found", message):
        return "create the missing members or their PodGroup, or lower the gang's minimum"
    return "wait until the whole gang fits, or make it smaller"


def requests_text(message: str, amounts: dict[str, str]) -> str:
    """Return a clause such as "it asks for 2 CPU" about the resources that *message* calls insufficient, or "".

    *amounts* maps each resource name to the pod's formatted request.
    """
    short = listed(text for resource, text in amounts.items() if f"Insufficient {resource}" in message)
    return short and f"it asks for {short}"


def mentions_missing_topology_plugin(message: str) -> bool:
    """Return True if the message shows that its scheduler runs without NetworkTopology."""
    return "lacks the plugin NetworkTopology" in message
