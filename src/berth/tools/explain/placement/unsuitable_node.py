"""Finds a property of a bound pod's node that keeps the pod from running, while other nodes differ in it.

Example: a Linux image cannot be pulled on a Windows node. The kubelet's message suggests another image, but the pod
only has to stay off the Windows nodes.
"""

import math
import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, section
from berth.api.node import Node
from berth.api.pod import Pod
from berth.core.cluster.pod_deadlines import seconds_of
from berth.tools.explain.cause_sentences import NOT_STARTED, cause_text
from berth.tools.explain.diagnosis import Diagnosis, with_evidence, with_finding
from berth.tools.explain.document import Because, Finding, UsualFix
from berth.tools.explain.formatting import counted, shortened
from berth.tools.explain.messages.restart_loops import stopped_states
from berth.tools.explain.misplacement import Misplacement
from berth.tools.explain.placement.bound_pod import BoundPod
from berth.tools.explain.placement.node_checks import blanket_toleration
from berth.tools.explain.placement.node_labels import selector_edit, separating_label

UNSUITABLE_NODE: Final = "unsuitable-node"

Lookup = Callable[[str, str, str], JsonObject | None]

_OS: Final = "kubernetes.io/os"
_ARCH: Final = "kubernetes.io/arch"
_USUAL_PLATFORM: Final = {(_OS, "linux"), (_ARCH, "amd64")}
_AT_ONCE_S: Final = 1.0  # the times in a status have whole seconds
_MOST_READ: Final = 4000  # characters of a pod's messages; its program can write them
_EXEC_FAILURES: Final = (126, 132, 255)  # the exit codes of a program that the processor cannot execute
_OF_PLATFORM: Final = re.compile(
    r"no match(ing manifest| for platform)|exec format error|cannot be used on this platform|PodOSNotSupported",
    re.IGNORECASE,
)
_OF_WINDOWS: Final = re.compile(r"Windows system call|hcsshim|hcs::")  # errors of the container runtime of Windows


class _Feature(NamedTuple):
    """Software that a node may lack. *offers* returns True if a node reports that it has the named one."""

    pattern: str
    noun: str
    offers: Callable[[Lookup, str, str], bool] = lambda _get, _node, _name: False


def _has_driver(get: Lookup, node: str, name: str) -> bool:
    return any(each.get("name") == name for each in items(section(get("CSINode", "", node) or {}, "spec"), "drivers"))


def _has_handler(get: Lookup, node: str, name: str) -> bool:
    status = section(get("Node", "", node) or {}, "status")
    return any(isinstance(each, dict) and each.get("name") == name for each in items(status, "runtimeHandlers"))


_FEATURES: Final = (
    _Feature(r'(?:no runtime for|RuntimeHandler|runtime handler) "?([\w.-]+)', "the runtime {}", _has_handler),
    _Feature(r"(?:driver name|not contain driver) ([\w.-]*\w)", "the CSI driver {}", _has_driver),
    _Feature(r"mount\.<type> helper", "the client for this file system"),
    _Feature(r"hostPath type check failed: (\S+)", "the path {}"),
    _Feature(r"(?:cannot|unable to) load (?:local )?(?:seccomp )?profile", "its seccomp profile"),
    _Feature(r"apparmor profile not found|Cannot enforce AppArmor", "its AppArmor profile"),
    _Feature(r"CPU does not support ([\w-]+)", "a processor with {}"),
)


def with_unsuitable_node(found: Diagnosis, pod: Pod, get: Lookup, bound: BoundPod | None = None) -> Diagnosis:
    """Blame the pod's node if the kubelet's error is a property of that node.

    Without *bound*, or without its node, the result has no edits, and only shows that the nodes are worth comparing.
    """
    has_failed_there = pod.spec.node_name and not _is_ready(pod) and pod.status.phase != "Succeeded"
    if not has_failed_there or found.root_cause or pod.metadata.deletion_timestamp:
        return found
    manifest = get("Pod", pod.metadata.namespace, pod.metadata.name) or {}
    text = shortened(" ".join((cause_text(found), *found.quotes, *_messages(manifest))), _MOST_READ)
    lacking = next(((each, match) for each in _FEATURES if (match := re.search(each.pattern, text))), None)
    if bound and bound.node:
        if lacking:
            return _with_missing_feature(found, bound, get, *lacking)
        return _with_wrong_platform(found, bound, manifest, text) or found
    if not (lacking or _OF_PLATFORM.search(text) or _OF_WINDOWS.search(text) or _fails_to_execute(manifest)):
        return found
    if _OF_PLATFORM.search(text):
        advice = f"add a node selector for {_OS} and {_ARCH} that suits the image, or use a multi-platform image"
        found = _with_cause(found, pod, "its image is not built for the node's platform", advice, manifest)
    return replace(found, misplacement=Misplacement("node", "its node may be unsuitable"))


def _with_wrong_platform(found: Diagnosis, bound: BoundPod, manifest: JsonObject, text: str) -> Diagnosis | None:
    """Blame the node's operating system or architecture, if another node differs in it."""
    own_os = bound.domain_of(bound.node_name, _OS)
    wanted_os = _wanted_os(manifest)
    if own_os and wanted_os and wanted_os != own_os:
        return _excluding_platform(found, bound, manifest, (_OS, wanted_os), f"its spec.os is {wanted_os}")
    is_certain = bool(_OF_PLATFORM.search(text))
    if not (is_certain or _OF_WINDOWS.search(text) or _fails_to_execute(manifest)):
        return None
    working = _working_nodes(bound)
    candidates = working or (bound.nodes if is_certain else [])
    if not candidates and (_OF_WINDOWS.search(text) or _fails_at_once(manifest)):
        # A pod that is meant for another platform than the most common one usually selects it.
        candidates = [each for each in bound.allowed_nodes if each.metadata.labels.items() >= _USUAL_PLATFORM]
    fault = f"its image is {'probably ' * (not is_certain)}not built for that"
    # Most images are for Linux, so a Linux node more probably has the wrong architecture.
    for key in (_ARCH, _OS) if own_os == "linux" else (_OS, _ARCH):
        own = bound.domain_of(bound.node_name, key)
        values = Counter(each.metadata.labels[key] for each in candidates if key in each.metadata.labels)
        is_refuted = working and own in values
        others = [value for value, _ in values.most_common() if value != own]
        if own and others and not is_refuted:
            return _excluding_platform(found, bound, manifest, (key, others[0]), fault)
    return None


def _excluding_platform(
    found: Diagnosis, bound: BoundPod, manifest: JsonObject, wanted: tuple[str, str], fault: str
) -> Diagnosis:
    """Blame the node's value of a platform label, and propose to select the label *wanted* instead."""
    key, value = wanted
    own = bound.domain_of(bound.node_name, key)
    suitable = {each.metadata.name for each in bound.nodes if each.metadata.labels.get(key) == value}
    has_replica_there = any(each.metadata.name in suitable for each in _working_nodes(bound))
    is_proven = has_replica_there or _wanted_os(manifest) == value
    edits = [selector_edit(bound.pod, key, value, "" if is_proven else f", if the image is built for {value}")]
    replicas = ", and a replica is ready on such a node" * has_replica_there
    evidence = [f"the cluster has {counted(len(suitable), 'node')} with {key}={value}{replicas}"]
    if blanket := blanket_toleration(bound):
        evidence.append(f"it {blanket.symptom}; {blanket.clause}")
        edits += blanket.edits
    clause = f"its node has the {'operating system' if key == _OS else 'architecture'} {own}, but {fault}"
    unsuitable = frozenset(each.metadata.name for each in bound.nodes if each.metadata.labels.get(key) == own)
    found = _with_cause(found, bound.pod, clause, edits[0].text, manifest, evidence)
    misplacement = Misplacement(key, clause, edits=tuple(edits), unsuitable_nodes=unsuitable)
    return replace(found, misplacement=misplacement, usual_fix=UsualFix(f"use an image that is also built for {own}"))


def _with_cause(
    found: Diagnosis, pod: Pod, clause: str, advice: str, manifest: JsonObject, evidence: Sequence[str] = ()
) -> Diagnosis:
    message = next(filter(_OF_PLATFORM.search, _messages(manifest)), "")
    finding = Finding(
        clause, advice, f"cannot run on {pod.spec.node_name}", tuple(evidence), message, node=pod.spec.node_name
    )
    if found.because.kind == NOT_STARTED and found.finding:
        if not (found.finding.quote or message):  # the earlier cause quotes an unknown error
            finding = replace(finding, evidence=(*evidence, found.finding.clause))
        return with_finding(found, replace(finding, lead=found.finding.lead, quote=found.finding.quote or message))
    unscored = replace(found, nodes=(), scores=(), weights={}, limits=())
    return with_finding(unscored, finding, Because(UNSUITABLE_NODE))


def _with_missing_feature(
    found: Diagnosis, bound: BoundPod, get: Lookup, feature: _Feature, match: re.Match[str]
) -> Diagnosis:
    """Name the nodes that have the software which the pod's node lacks, and propose to select them."""
    name = next(iter(match.groups()), "")
    names = {each.metadata.name for each in bound.allowed_nodes if feature.offers(get, each.metadata.name, name)}
    names.update(each.metadata.name for each in _working_nodes(bound))
    if not names or bound.node_name in names:
        return found
    noun = feature.noun.format(name)
    if found.finding and found.finding.quote:  # a known error, whose advice is to repair the node
        is_for_all_nodes = feature.offers is _has_driver
        found = replace(found, usual_fix=UsualFix(found.finding.advice, is_for_all_nodes, found.finding.command))
    else:
        found = _with_cause(found, bound.pod, f"its node lacks {noun}", "provide that there, or avoid such nodes", {})
    found = with_evidence(found, f"{noun} is available on {bound.viewer.nodes(list(names))}")
    suitable = [each for each in bound.nodes if each.metadata.name in names]
    label = separating_label(suitable, [each for each in bound.allowed_nodes if each.metadata.name not in names])
    edits = [selector_edit(bound.pod, *label)] if label else []
    if blanket := blanket_toleration(bound):
        edits += blanket.edits
    unsuitable = frozenset(each.metadata.name for each in bound.nodes) - names
    return replace(found, misplacement=Misplacement(noun, noun, edits=tuple(edits), unsuitable_nodes=unsuitable))


def _working_nodes(bound: BoundPod) -> list[Node]:
    """Return the nodes on which a replica with the same images is ready."""
    images = [each.image for each in bound.pod.spec.containers]
    alike = (each for each in bound.replicas if [it.image for it in each.spec.containers] == images)
    names = dict.fromkeys(each.spec.node_name for each in alike if _is_ready(each))
    return list(filter(None, map(bound.cluster.node, names)))


def _is_ready(pod: Pod) -> bool:
    return any((each.type, each.status) == ("Ready", "True") for each in pod.status.conditions)


def _wanted_os(manifest: JsonObject) -> str:
    field = section(manifest, "spec").get("os")
    return str(field.get("name") or "") if isinstance(field, dict) else ""  # the scheduler does not validate it


def _messages(manifest: JsonObject) -> list[str]:
    return [each.message for each in stopped_states(manifest) if each.message]


def _failed_executions(manifest: JsonObject) -> Iterator[float | None]:
    """Yield the run time in seconds, if it is known, of each container that may not have been executable at all."""
    for each in stopped_states(manifest):
        if each.exit_code in _EXEC_FAILURES and each.reason != "Unknown":  # as after a reboot of the node
            has_times = each.started_at and each.finished_at
            yield seconds_of(each.finished_at, math.inf) - seconds_of(each.started_at, 0.0) if has_times else None


def _fails_to_execute(manifest: JsonObject) -> bool:
    return any(run_s is None or run_s <= _AT_ONCE_S for run_s in _failed_executions(manifest))


def _fails_at_once(manifest: JsonObject) -> bool:
    return any(run_s is not None and run_s <= _AT_ONCE_S for run_s in _failed_executions(manifest))
