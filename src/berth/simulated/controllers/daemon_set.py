"""DaemonSets: one pod for each eligible node, pinned to it by node affinity.

A rollout replaces up to `maxUnavailable` pods at a time. `maxSurge` is ignored.

Source: k8s pkg/controller/daemon/{daemon_controller,update}.go, util/daemonset_util.go.
"""

from collections.abc import Iterable
from datetime import datetime
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject, items, replaced, section
from berth.api.node import Node
from berth.api.node_selectors import NAME_FIELD, required_node_affinity
from berth.api.pod import PodSpec, Toleration
from berth.api.pod_templates import daemon_pod_spec
from berth.api.tolerations import DO_NOT_SCHEDULE, NO_EXECUTE, tolerates_all
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.pods import availability, claimed, is_terminating, phase, ready_since
from berth.simulated.controllers.revisions import REVISION_HASH, forget_oldest, latest_revisions, share, template_hash
from berth.simulated.controllers.state import ControllerCache

_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"


def reconcile(daemon_set: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Create missing pods, delete surplus ones, and continue the rollout."""
    plan = Plan("DaemonSet", daemon_set, state, now)
    pods = claimed(plan, "Pod")
    if is_terminating(daemon_set):
        return plan
    by_node: dict[str, list[JsonObject]] = {}
    for pod in pods:
        by_node.setdefault(_node_of(pod), []).append(pod)
    spec = daemon_pod_spec(daemon_set["spec"]["template"])
    revisions = latest_revisions(plan)
    version = template_hash(daemon_set["spec"]["template"])
    wanted, tolerable = _nodes(state.all("Node"), spec)
    _set_status(plan, by_node, wanted, version)
    for number, node_name in enumerate(wanted):
        if not by_node.get(node_name):
            _create(plan, node_name, number, spec, version)
    for node_name, own in by_node.items():
        # Replace pods that have ended. If a node has several pods, keep the oldest.
        ended = [pod for pod in own if phase(pod) in ("Succeeded", "Failed")]
        surplus = [pod for pod in own if pod not in ended][1:] if node_name in tolerable else own
        for pod in (*ended, *surplus):
            _delete(plan, pod)
    if section(daemon_set["spec"], "updateStrategy").get("type") != "OnDelete":
        _replace_outdated(plan, by_node, wanted, version)
    forget_oldest(plan, revisions, [f"{daemon_set['metadata']['name']}-{_version(pod)}" for pod in pods])
    return plan


def selects(daemon_set: JsonObject, node: JsonObject) -> bool:
    """True if the node should have a pod of the DaemonSet."""
    return bool(selected_nodes(daemon_set, [node]))


def selected_nodes(daemon_set: JsonObject, nodes: Iterable[JsonObject]) -> list[str]:
    return _nodes(nodes, daemon_pod_spec(daemon_set["spec"]["template"]))[0]


def _nodes(nodes: Iterable[JsonObject], spec: JsonObject) -> tuple[list[str], set[str]]:
    """The nodes that should have a pod, and the nodes where an existing pod may stay."""
    asked = {name: spec[name] for name in ("nodeSelector", "affinity") if spec.get(name)}
    affinity = required_node_affinity(msgspec.convert(asked, PodSpec))
    tolerations = msgspec.convert(spec["tolerations"], tuple[Toleration, ...])
    wanted = []
    tolerable = set()
    for obj in nodes:
        node = msgspec.convert({"metadata": _matched(obj), "spec": section(obj, "spec")}, Node)
        if not affinity.matches(node) or spec.get("nodeName") not in (None, "", node.metadata.name):
            continue
        taints = [taint for taint in node.spec.taints if taint.effect in DO_NOT_SCHEDULE]
        if tolerates_all(tolerations, taints):
            wanted.append(node.metadata.name)
        if tolerates_all(tolerations, (taint for taint in taints if taint.effect == NO_EXECUTE)):
            tolerable.add(node.metadata.name)
    return wanted, tolerable


def _matched(node: JsonObject) -> JsonObject:
    return {"name": node["metadata"]["name"], "labels": section(node["metadata"], "labels")}


def _node_of(pod: JsonObject) -> str:
    """The pod's node; if it is not scheduled yet, the node in its affinity."""
    if node_name := pod["spec"].get("nodeName"):
        return str(node_name)
    required = section(section(section(pod["spec"], "affinity"), "nodeAffinity"), _REQUIRED)
    for term in items(required, "nodeSelectorTerms"):
        for field in items(term, "matchFields"):
            if field["key"] == NAME_FIELD:
                return str(field["values"][0])
    return ""


def _version(pod: JsonObject) -> str:
    return str(section(pod["metadata"], "labels").get(REVISION_HASH, ""))


def _create(plan: Plan, node_name: str, number: int, spec: JsonObject, version: str) -> None:
    name = plan.unique_name(f"{plan.obj['metadata']['name']}-", number)
    generation = section(plan.obj["metadata"], "annotations").get("deprecated.daemonset.template.generation", "1")
    labels = {REVISION_HASH: version, "pod-template-generation": generation}
    term = {"matchFields": [{"key": NAME_FIELD, "operator": "In", "values": [node_name]}]}
    pinned = replaced(spec, ("affinity", "nodeAffinity", _REQUIRED), {"nodeSelectorTerms": [term]})
    plan.create("Pod", plan.new_pod(name, {**plan.obj["spec"]["template"], "spec": pinned}, labels=labels))
    plan.report("SuccessfulCreate", f"Created pod: {name}")


def _delete(plan: Plan, pod: JsonObject) -> None:
    if not is_terminating(pod):
        plan.delete("Pod", pod)
        plan.report("SuccessfulDelete", f"Deleted pod: {pod['metadata']['name']}")


def _set_status(plan: Plan, by_node: dict[str, list[JsonObject]], wanted: list[str], version: str) -> None:
    own = [by_node[node_name][0] for node_name in wanted if by_node.get(node_name)]
    available = sum(map(availability(plan), own))
    plan.set_status(
        {
            "observedGeneration": plan.obj["metadata"]["generation"],
            "desiredNumberScheduled": len(wanted),
            "currentNumberScheduled": len(own),
            "numberMisscheduled": len(set(by_node) - set(wanted)),
            "numberReady": sum(ready_since(pod) is not None for pod in own),
            "updatedNumberScheduled": sum(_version(pod) == version for pod in own),
            "numberAvailable": available,
            "numberUnavailable": len(wanted) - available,
        }
    )


def _replace_outdated(plan: Plan, by_node: dict[str, list[JsonObject]], wanted: list[str], version: str) -> None:
    """Delete outdated pods: all unavailable ones, and as many available ones as `maxUnavailable` permits."""
    rolling = section(section(plan.obj["spec"], "updateStrategy"), "rollingUpdate")
    is_available = availability(plan)
    may_miss = max(share(rolling.get("maxUnavailable", 1), len(wanted), up=True), 1)
    healthy = {
        node_name
        for node_name in wanted
        if any(is_available(pod) and not is_terminating(pod) for pod in by_node.get(node_name, ()))
    }
    may_miss -= len(wanted) - len(healthy)
    for node_name in wanted:
        for pod in by_node.get(node_name, ())[:1]:
            if _version(pod) == version or is_terminating(pod):
                continue
            if node_name in healthy:
                if may_miss <= 0:
                    continue
                may_miss -= 1
            _delete(plan, pod)
