"""`Quotes`: adds to an explanation what kubelets, provisioners, autoscalers and Kueue say in statuses and events."""

import re
from collections.abc import Callable, Iterator
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, section
from berth.api.node import Node
from berth.api.pod import Pod
from berth.core.cluster.volumes import claims_of
from berth.simulated.controllers.volumes import class_name_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.explain.document import Because, Explanation
from berth.tools.explain.events import Event, Events
from berth.tools.explain.explanation import last_message, with_remedy
from berth.tools.explain.kueue_objects import AllOf
from berth.tools.explain.kueue_refusals import KueueRefusals, Refusal, has_kueue_gate
from berth.tools.explain.last_attempt import ON_COLLISION
from berth.tools.explain.obstacles import Obstacle
from berth.tools.explain.taints import condition_text
from berth.tools.explain.words import listed, quoted, sentence

NOT_STARTED: Final = "not-started"

_STARTING: Final = ("ContainerCreating", "PodInitializing")
_OF_ACCESS_MODES: Final = re.compile(r"access ?mode|multi.?node|(Write|Only)Many|capabilit", re.IGNORECASE)
_OF_SCALE_UP: Final = re.compile(r"No node is requested for it[^.]*\.")
_OF_DELAY: Final = re.compile(r"waits for a new node until \S+ and then evicts other pods")
_SANDBOX_IMAGE: Final = "sandbox image"  # in an event's message; the pod's pull secrets do not apply to this image
_ADVICE: Final = {  # by a part of the reason of a container or an event
    _SANDBOX_IMAGE: "let the container runtime of its node pull that image: check its name, and the runtime's login",
    "DeviceAllocatedTwice": ON_COLLISION,
    "Image": "correct the name of the image, or give the pod a pull secret",
    "ConfigError": "create the Secret or ConfigMap that it names, or correct the container",
    "CrashLoop": "read the log of that container",
    "Attach": "check the volume's driver, and that no other node has the volume",
    "Mount": "provide the volume, Secret or ConfigMap that it names",
    "Sand": "check the network plugin and the container runtime of its node",
    "Network": "check the network plugin of its node",
}


class Quotes:
    """The reports of other components in one source. *get* finds an object by kind, namespace and name."""

    def __init__(self, source: Snapshot, get: Callable[[str, str, str], JsonObject | None], all_of: AllOf) -> None:
        self.events = Events(source.events, all_of("Node") if source.events else ())
        self.kueue = KueueRefusals(source, all_of)
        self._get = get
        self._has_all_nodes = source.version is not None and "nodes" not in source.refused

    def added_to(self, found: Explanation, pod: Pod) -> Explanation:
        """Add quotes to an explanation. For a pod that Kueue gates or that has not started, also replace the cause."""
        if found.state == "waiting" and has_kueue_gate(pod):
            return _refused_by_kueue(found, pod, self.kueue.of(pod.metadata))
        if obstacle := self.start_obstacle(pod):
            found = as_not_started(found, pod, obstacle)
        if found.because.kind == "claim" and (refusal := self._refusal_of_provisioner(pod, found.because.subject)):
            found = _refused_by_provisioner(found, pod, refusal)
        answer = self.events.autoscaler(pod) if found.state == "waiting" else None
        quotes = [sentence(each) for each in self._about_pod(pod, found)]
        if found.state == "waiting" and (remark := _OF_SCALE_UP.search(last_message(pod))):
            quotes.insert(0, remark[0])
        if found.because.kind == "preemption" and (delay := _OF_DELAY.search(last_message(pod))):
            found = with_remedy(found, f"next step: none, because it {delay[0]}")
        if answer and answer.has_come:
            belief = f"believes that {pod.metadata.name} fits on a node that exists, and will add no other"
            quotes.insert(0, f"{answer.reporter} {belief}: {quoted(answer.message)}.")
        elif answer:
            verb = "has announced a node" if answer.is_coming else "adds no node"
            quotes.insert(0, f"{answer.reporter} {verb} for {pod.metadata.name}: {quoted(answer.message)}.")
            if answer.is_coming and not found.repairs:
                found = with_remedy(found, "next step: wait for the node that was announced")
        return replace(found, quotes=tuple(quotes))

    def start_obstacle(self, pod: Pod) -> Obstacle | None:
        """Return why a pod that has a node is still Pending, or None if it is not Pending or no reason is known."""
        if not pod.spec.node_name or pod.status.phase != "Pending" or pod.metadata.deletion_timestamp:
            return None
        node = self._get("Node", "", pod.spec.node_name)
        if node is None and self._has_all_nodes:
            return _obstacle(f"its node {pod.spec.node_name} does not exist", "correct or remove spec.nodeName")
        if node and (condition := condition_text(decoded(node, Node), ("Ready",))):
            return _obstacle(condition, "bring that node back into service")
        return self._of_kubelet(pod)

    def _of_kubelet(self, pod: Pod) -> Obstacle | None:
        status = self._status(pod)
        warning = self._warning(pod)
        for noun, name, state in _containers(status):
            reason = section(state, "waiting").get("reason")
            if reason and reason not in _STARTING:
                return _obstacle(_waiting_text(noun, name, state), _advice_on(reason))
            if noun == "init container" and "running" in state and name not in _sidecars(pod):
                return _obstacle(f"its init container {name} has not finished", "read the log of that container")
        if warning:
            reason = _SANDBOX_IMAGE if _SANDBOX_IMAGE in warning.message else warning.reason
            return _obstacle(_event_text(warning), _advice_on(reason))
        if any(section(state, "waiting") for _, _, state in _containers(status)):
            return _obstacle("its kubelet is still creating its containers", "wait, or read its events")
        return None

    def _refusal_of_provisioner(self, pod: Pod, name: str) -> Obstacle | None:
        claim = self._get("PersistentVolumeClaim", pod.metadata.namespace, name)
        if not claim or claim["spec"].get("volumeName") or not self._get("StorageClass", "", class_name_of(claim)):
            return None
        refusals = (each for each in self.events.about(claim) if each.reason == "ProvisioningFailed")
        if (event := next(refusals, None)) is None:
            return None
        shared = [each for each in items(claim["spec"], "accessModes") if each.endswith("Many")]
        advice = "correct what the message names, or show it to those who run the storage"
        if shared and _OF_ACCESS_MODES.search(event.message):
            instead = f"with ReadWriteOnce instead of {listed(shared)}, or with a StorageClass that shares files"
            advice = f"create the claim anew {instead}; it has no data yet"
        clause = f'the provisioner refuses its claim "{name}": {quoted(event.message)}'
        return Obstacle(Because("claim", subject=name), clause, advice)

    def _status(self, pod: Pod) -> JsonObject:
        return section(self._get("Pod", pod.metadata.namespace, pod.metadata.name) or {}, "status")

    def _warning(self, pod: Pod) -> Event | None:
        """Return the pod's newest warning that names a cause. A failed attachment wins over a failed mount."""
        events = self.events.about_pod(pod)
        warnings = [it for it in events if it.is_warning and it.reason != "FailedScheduling"]
        telling = (it for it in warnings if not it.message.startswith(("Error: ", "Back-off ")))
        return min(telling, key=lambda it: it.reason != "FailedAttachVolume", default=None)

    def _about_pod(self, pod: Pod, found: Explanation) -> Iterator[str]:
        status = self._status(pod)
        if found.because.kind == NOT_STARTED:
            if (warning := self._warning(pod)) and quoted(warning.message) not in found.cause:
                yield f"an event of {pod.metadata.name} says {quoted(warning.message)}"
        elif found.state == "ended" and status.get("reason"):
            yield f"its status says {status['reason']}: {quoted(status.get('message') or '')}"
        elif found.state == "bound":
            yield from (_waiting_text(*each) for each in _containers(status) if section(each[2], "waiting"))
        elif found.state in ("waiting", "binding"):
            yield from self._about_claims(pod, found)

    def _about_claims(self, pod: Pod, found: Explanation) -> Iterator[str]:
        for name in dict.fromkeys(use.name for use in claims_of(pod, pod.spec.volumes)):
            claim = self._get("PersistentVolumeClaim", pod.metadata.namespace, name)
            if claim and section(claim, "status").get("phase") != "Bound":
                telling = (it for it in self.events.about(claim) if not it.reason.startswith("WaitFor"))
                event = max(telling, key=lambda it: it.is_warning, default=None)
                if event and quoted(event.message) not in found.cause:
                    yield f'an event of the claim "{name}" says {quoted(event.message)}'


def _obstacle(clause: str, advice: str) -> Obstacle:
    return Obstacle(Because(NOT_STARTED), clause, advice)


def as_not_started(found: Explanation, pod: Pod, obstacle: Obstacle) -> Explanation:
    """Reword an explanation for a bound pod that has not started. The cause omits the node, so replicas share it."""
    remedy = f"next step: {obstacle.advice}"
    start = f"{pod.metadata.name} is bound to {pod.spec.node_name}"
    return replace(
        found,
        state="bound",
        summary=f"{start}, but has not started: {obstacle.clause}; {remedy}.",
        cause=sentence(f"it is bound, but has not started: {obstacle.clause}"),
        because=obstacle.because,
        remedy=sentence(remedy),
        nodes=(),
        scores=(),
        weights={},
        limits=(),
    )


def _refused_by_provisioner(found: Explanation, pod: Pod, obstacle: Obstacle) -> Explanation:
    remedy = f"next step: {obstacle.advice}"
    summary = f"{pod.metadata.name} waits: {obstacle.clause}; {remedy}."
    return replace(found, summary=summary, cause=sentence(obstacle.clause), remedy=sentence(remedy))


def _refused_by_kueue(found: Explanation, pod: Pod, refusal: Refusal) -> Explanation:
    """Reword the explanation of a gated pod. To remove Kueue's gate is no repair, since it would evade the quota."""
    remedy = f"next step: {refusal.advice}"
    return replace(
        found,
        summary=f"{pod.metadata.name} waits for Kueue: {refusal.clause}; {remedy}.",
        cause=f"Kueue holds it back: {refusal.clause}.",
        because=Because("gate", subject=listed(gate.name for gate in pod.spec.scheduling_gates)),
        remedy=sentence(remedy),
        repairs=(),
        searched="",
        quotes=tuple(map(sentence, refusal.more)),
    )


def _containers(status: JsonObject) -> Iterator[tuple[str, str, JsonObject]]:
    """Yield the noun, the name and the state of each container, init containers first."""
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


def _advice_on(reason: str) -> str:
    return next((advice for part, advice in _ADVICE.items() if part in reason), "correct what the message names")
