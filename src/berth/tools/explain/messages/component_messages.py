"""Adds to a diagnosis what kubelets, provisioners, autoscalers and Kueue say in statuses and events."""

import re
import shlex
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, section
from berth.api.node import Node
from berth.api.pod import Pod
from berth.core.cluster.pod_deadlines import seconds_of
from berth.core.cluster.table.volumes import claims_of
from berth.simulated.controllers.volumes import class_name_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.explain.cause_sentences import FOR_KUEUE, NOT_STARTED, cause_text
from berth.tools.explain.diagnosis import (
    Diagnosis,
    with_advice,
    with_finding,
    with_remedies,
)
from berth.tools.explain.document import Because, Finding
from berth.tools.explain.facts.claim_facts import NO_PROVISIONER
from berth.tools.explain.facts.relaxed_bindings import RELAXED_REASON
from berth.tools.explain.facts.taints import condition_text
from berth.tools.explain.formatting import duration_text, listed, quoted, sentence
from berth.tools.explain.messages.events import Event, Events
from berth.tools.explain.messages.failed_pods import kubelet_verdict
from berth.tools.explain.messages.known_errors import NO_GUESS, usual_fix
from berth.tools.explain.messages.kueue_objects import AllOf
from berth.tools.explain.messages.kueue_rejections import KueueRejection, KueueRejections, has_kueue_gate
from berth.tools.explain.messages.last_attempt import last_message
from berth.tools.explain.messages.restart_loops import restarting_container
from berth.tools.explain.remedy import SearchSummary

DEAD_NODE: Final = "dead-node"
STARTING: Final = ("ContainerCreating", "PodInitializing")
_PULL_FAILS: Final = ("ErrImagePull", "ImagePullBackOff")
_OF_ACCESS_MODES: Final = re.compile(r"access ?mode|multi.?node|(Write|Only)Many|capabilit", re.IGNORECASE)
_IMPLIED_REGISTRIES: Final = ("", "docker.io/", "docker.io/library/")  # a node lists images by their full names
_LONGEST_CREATION_S: Final = 3600.0  # the largest images take less
OF_NETWORK: Final = re.compile(r"network|\bcni\b", re.IGNORECASE)
NETWORK_POD: Final = re.compile(
    r"\b(sdn|cni|calico|canal|cilium|flannel|weave|ovn\w*|aws-node|multus|antrea|kube-router)\b"
)
_OF_SCALE_UP: Final = re.compile(r"No node is requested for it[^.]*\.")
_OF_DELAY: Final = re.compile(r"waits for a new node until \S+ and then evicts other pods")


class ComponentMessages:
    """Looks up what kubelets, provisioners, autoscalers and Kueue report about the pods in a cluster snapshot.

    *get* returns an object by kind, namespace and name. *all_of* lists the objects of a kind. See `Events`
    for *written_pods*.
    """

    def __init__(
        self,
        source: Snapshot,
        get: Callable[[str, str, str], JsonObject | None],
        all_of: AllOf,
        written_pods: Iterable[JsonObject] = (),
    ) -> None:
        self.events = Events(source.events, all_of("Node") if source.events else (), written_pods)
        self.kueue = KueueRejections(source, all_of)
        self._get = get
        self._all_of = all_of
        self._now_s = source.now_s
        self._has_all_nodes = source.version is not None and "nodes" not in source.refused

    def added_to(self, found: Diagnosis, pod: Pod) -> Diagnosis:
        """Return the diagnosis *found*, extended with other components' messages about the pod.

        A problem reported by Kueue, the pod's node or a volume provisioner replaces the scheduler's cause.
        """
        if found.state == "waiting" and has_kueue_gate(pod):
            return _gated_by_kueue(found, pod, self.kueue.of(pod.metadata))
        if finding := self.start_obstacle(pod):
            found = on_its_node(found, pod, finding)
        elif finding := self._provisioning_failure(pod, found.because) or self._kubelet_verdict(pod):
            found = with_finding(found, finding)
        answer = self.events.autoscaler(pod) if found.state == "waiting" else None
        quotes = [sentence(each) for each in self._about_pod(pod, found)]
        if found.state == "waiting" and (remark := _OF_SCALE_UP.search(last_message(pod))):
            quotes.insert(0, remark[0])
        if found.because.kind == "preemption" and (delay := _OF_DELAY.search(last_message(pod))):
            found = with_advice(found, f"none, because it {delay[0]}")
        if answer and answer.has_come:
            belief = f"believes that {pod.metadata.name} fits on a node that exists, and will add no other"
            quotes.insert(0, f"{answer.reporter} {belief}: {quoted(answer.message)}.")
        elif answer:
            verb = "has announced a node" if answer.is_coming else "adds no node"
            quotes.insert(0, f"{answer.reporter} {verb} for {pod.metadata.name}: {quoted(answer.message)}.")
            if answer.is_coming and not found.remedies:
                found = with_advice(found, "wait for the node that was announced")
        return replace(found, quotes=tuple(quotes))

    def start_obstacle(self, pod: Pod) -> Finding | None:
        """Return why a bound pod is still Pending or is stuck in Terminating, or None if no reason is known."""
        name = pod.spec.node_name
        is_starting_or_terminating = pod.status.phase == "Pending" or pod.metadata.deletion_timestamp
        if not name or not is_starting_or_terminating:
            return None
        node = self._get("Node", "", name)
        condition = condition_text(decoded(node, Node), ("Ready",)) if node else ""
        command = _kubectl("describe", f"node/{name}")
        if pod.metadata.deletion_timestamp:
            is_unreachable = any(
                (each.get("type"), each.get("status")) == ("Ready", "Unknown")
                for each in items(section(node or {}, "status"), "conditions")
            )
            advice = "bring that node back; force the deletion only if the machine is surely off, or two copies may run"
            stuck = Finding(f"its node {name} does not answer", advice, "is stuck in Terminating", command=command)
            return stuck if is_unreachable else None
        if node is None and self._has_all_nodes:
            return Finding(f"its node {name} does not exist", "correct or remove spec.nodeName")
        return (
            Finding(condition, "bring that node back into service", command=command)
            if condition
            else self._of_kubelet(pod)
        )

    def _of_kubelet(self, pod: Pod) -> Finding | None:
        status = self._status(pod)
        warning = self._warning(pod)
        events = [(warning.reason, warning.message)] if warning else []
        named = f"pod/{pod.metadata.name}", "-n", pod.metadata.namespace
        describe = _kubectl("describe", *named)
        restarting = restarting_container(pod, self._manifest(pod), self._now_s)
        for noun, name, state in _containers(status):
            waiting = section(state, "waiting")
            reason = waiting.get("reason") or ""
            logs = _kubectl("logs", *named, f"--container={name}")
            has_failed = reason == "CrashLoopBackOff" or section(state, "terminated").get("exitCode")
            runs_again = "running" in state and restarting and restarting.container == name
            if has_failed or runs_again:
                command = f"{logs} --previous" if runs_again else logs  # the current log has no error yet
                return Finding(f"its {noun} {name} keeps failing", "read its log", command=command)
            if reason and reason not in STARTING:
                pulls = [event for event in events if "Image" in reason and "pull " in event[1]]
                unknown = Finding(_waiting_text(noun, name, state), NO_GUESS)
                found = usual_fix(pulls or [(reason, waiting.get("message") or "")]) or unknown
                return self._if_image_is_there(pod, name, found) if reason in _PULL_FAILS else found
            blocks_startup = noun == "init container" and "running" in state and name not in _sidecars(pod)
            if blocks_startup:
                return Finding(f"its {noun} {name} has not finished", "read its log", command=logs, is_secondary=True)
        if warning:
            known = self._of_network_pod(pod, warning) or usual_fix(events)
            return known or Finding(_event_text(warning), NO_GUESS)
        if any(section(state, "waiting") for _, _, state in _containers(status)):
            return self._of_creation(pod, describe)
        return None

    def _of_creation(self, pod: Pod, describe: str) -> Finding:
        since_s = self._now_s - seconds_of(self._status(pod).get("startTime"), self._now_s)
        if since_s < _LONGEST_CREATION_S:
            return Finding("its kubelet is still creating its containers", "wait, or read its events", command=describe)
        clause = f"its kubelet has been creating its containers for {duration_text(since_s)}"
        renewal = "so that it is created again" if pod.metadata.controller_uid else "and create it again"
        return Finding(clause, f"unless its events show a long pull, delete the pod, {renewal}", command=describe)

    def _of_network_pod(self, pod: Pod, warning: Event) -> Finding | None:
        """Blame a crashing CNI pod on the pod's node for a *warning* event about networking.

        Return None if the event is about something else, or if no CNI pod on that node is in CrashLoopBackOff.
        """
        if not OF_NETWORK.search(warning.message):
            return None
        for other in self._all_of("Pod"):
            meta = other["metadata"]
            if section(other, "spec").get("nodeName") != pod.spec.node_name or not NETWORK_POD.search(meta["name"]):
                continue
            states = (section(state, "waiting").get("reason") for _, _, state in _containers(section(other, "status")))
            if "CrashLoopBackOff" in states:
                clause = f"the network pod {meta['namespace']}/{meta['name']} on its node keeps failing"
                logs = _kubectl("logs", f"pod/{meta['name']}", "-n", meta["namespace"], "--all-containers")
                return Finding(clause, "read that pod's log", quote=warning.message, command=logs)
        return None

    def _if_image_is_there(self, pod: Pod, container: str, failure: Finding) -> Finding:
        """Blame ``imagePullPolicy: Always`` for a failed pull if the node has the image, as after ``kind load``.

        Otherwise return *failure* unchanged.
        """
        spec = section(self._manifest(pod), "spec")
        containers = {each["name"]: each for field in ("initContainers", "containers") for each in items(spec, field)}
        own = containers.get(container, {})
        image = own.get("image", "")
        tagged = image if ":" in image.rpartition("/")[2] else f"{image}:latest"
        images = items(section(self._get("Node", "", pod.spec.node_name) or {}, "status"), "images")
        names = {name for each in images for name in items(each, "names")}
        is_there = any(registry + tagged in names for registry in _IMPLIED_REGISTRIES)
        if own.get("imagePullPolicy") != "Always" or not is_there:
            return failure
        clause = f"its node has {image}, but imagePullPolicy Always demands a pull, which fails"
        advice = "set imagePullPolicy to IfNotPresent, if the node's image is the right one"
        return Finding(clause, advice, quote=failure.quote)

    def _provisioning_failure(self, pod: Pod, because: Because) -> Finding | None:
        name = because.subject
        claim = self._get("PersistentVolumeClaim", pod.metadata.namespace, name) if because.kind == "claim" else None
        if not claim:
            return None
        storage_class = self._get("StorageClass", "", class_name_of(claim)) or {}
        if claim["spec"].get("volumeName") or storage_class.get("provisioner") in (None, NO_PROVISIONER):
            return None
        failures = (each for each in self.events.about(claim) if each.reason == "ProvisioningFailed")
        if (event := next(failures, None)) is None:
            return None
        shared = [each for each in items(claim["spec"], "accessModes") if each.endswith("Many")]
        clause = f'the provisioner rejects its claim "{name}"'
        if shared and _OF_ACCESS_MODES.search(event.message):
            instead = "with a StorageClass that shares files, or for a single pod with ReadWriteOnce"
            return Finding(clause, f"recreate the claim {instead}; it has no data yet", quote=event.message)
        if known := usual_fix([(event.reason, event.message)]):
            return replace(known, clause=f"{clause}: {known.clause}")
        return Finding(f"{clause}: {quoted(event.message)}", "read the log of that provisioner")

    def _kubelet_verdict(self, pod: Pod) -> Finding | None:
        if pod.status.phase != "Failed":
            return None
        status = self._status(pod)
        return kubelet_verdict(pod.spec.node_name, status.get("reason") or "", status.get("message") or "")

    def _manifest(self, pod: Pod) -> JsonObject:
        return self._get("Pod", pod.metadata.namespace, pod.metadata.name) or {}

    def _status(self, pod: Pod) -> JsonObject:
        return section(self._manifest(pod), "status")

    def _warning(self, pod: Pod) -> Event | None:
        """Return the pod's newest Warning event that can explain why the pod does not start on its node, or None.

        FailedScheduling and generic "Error:" or "Back-off" events are skipped. FailedAttachVolume wins over newer
        events, because a failed mount is only its consequence.
        """
        events = self.events.about_pod(pod)
        warnings = [each for each in events if each.is_warning and each.reason != "FailedScheduling"]
        informative = (each for each in warnings if not each.message.startswith(("Error: ", "Back-off ")))
        return min(informative, key=lambda each: each.reason != "FailedAttachVolume", default=None)

    def _about_pod(self, pod: Pod, found: Diagnosis) -> Iterator[str]:
        status = self._status(pod)
        if found.because.kind == NOT_STARTED:
            if (warning := self._warning(pod)) and quoted(warning.message) not in cause_text(found):
                yield f"an event of {pod.metadata.name} says {quoted(warning.message)}"
        elif found.state == "ended" and status.get("reason"):
            yield f"its status says {status['reason']}: {quoted(status.get('message') or '')}"
        elif found.state == "bound":
            yield from (_waiting_text(*each) for each in _containers(status) if section(each[2], "waiting"))
            if relaxed := next((each for each in self.events.about_pod(pod) if each.reason == RELAXED_REASON), None):
                yield f"its event {RELAXED_REASON} says {quoted(relaxed.message)}"
        elif found.state in ("waiting", "binding"):
            yield from self._about_claims(pod, found)

    def _about_claims(self, pod: Pod, found: Diagnosis) -> Iterator[str]:
        for name in dict.fromkeys(use.name for use in claims_of(pod, pod.spec.volumes)):
            claim = self._get("PersistentVolumeClaim", pod.metadata.namespace, name)
            if claim and section(claim, "status").get("phase") != "Bound":
                informative = (
                    each
                    for each in self.events.about(claim)
                    if not each.reason.startswith("WaitFor") and NO_PROVISIONER not in each.message
                )
                event = max(informative, key=lambda each: each.is_warning, default=None)
                if event and quoted(event.message) not in cause_text(found):
                    yield f'an event of the claim "{name}" says {quoted(event.message)}'


def _kubectl(*words: str) -> str:
    return shlex.join(("kubectl", *words))


def on_its_node(found: Diagnosis, pod: Pod, finding: Finding) -> Diagnosis:
    """Return the diagnosis *found* with *finding* as its cause, for a bound pod that cannot start or terminate.

    The Filter results and scores are dropped, because the problem arose after scheduling.
    """
    found = replace(found, state="bound", nodes=(), scores=(), weights={}, limits=())
    if pod.metadata.deletion_timestamp:
        return with_finding(found, finding, Because(DEAD_NODE, subject=pod.spec.node_name))
    lead = f"is bound to {pod.spec.node_name}, but has not started"
    return with_finding(found, replace(finding, lead=lead), Because(NOT_STARTED))


def _gated_by_kueue(found: Diagnosis, pod: Pod, rejection: KueueRejection) -> Diagnosis:
    """Make Kueue's *rejection* the cause for a pod that has Kueue's scheduling gate.

    The remedies in *found* are dropped, because they would suggest removing the gate, which evades Kueue's quota.
    """
    found = replace(with_remedies(found, (), SearchSummary()), quotes=tuple(map(sentence, rejection.more)))
    because = Because("gate", subject=listed(gate.name for gate in pod.spec.scheduling_gates))
    return with_finding(found, Finding(rejection.clause, rejection.advice, FOR_KUEUE), because)


def _containers(status: JsonObject) -> Iterator[tuple[str, str, JsonObject]]:
    """Yield ("init container" or "container", name, state) for each container status, init containers first."""
    for noun, field in (("init container", "initContainerStatuses"), ("container", "containerStatuses")):
        yield from ((noun, each.get("name", ""), section(each, "state")) for each in items(status, field))


def _sidecars(pod: Pod) -> set[str]:
    return {each.name for each in pod.spec.init_containers if each.is_sidecar}


def _waiting_text(noun: str, name: str, state: JsonObject) -> str:
    waiting = section(state, "waiting")
    message = f", {quoted(waiting['message'])}" if waiting.get("message") else ""
    return f"its {noun} {name} is in {waiting.get('reason') or 'waiting'}{message}"


def _event_text(event: Event) -> str:
    return f"{event.reporter or 'an event'} reports {event.reason}, {quoted(event.message)}"
