"""The environment of an integration test: a cluster, its schedulers, and queries of their results.

All results are read from the API server. Waits poll until a deadline. If a scheduler exits meanwhile, the wait fails at
once with its log.
"""

import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from decimal import Decimal
from pathlib import Path
from typing import Any

from testkit.live.matching import quantity
from testkit.servers.client import NODES, PODS
from testkit.servers.clusters import Cluster
from testkit.servers.history import node_histories
from testkit.servers.scheduler import COMMAND, DEADLINE_S, SchedulerError, SchedulerProcess

from berth.api.json_objects import JsonObject

EVENTS = "/apis/events.k8s.io/v1/namespaces/default/events"
POLL_S = 0.05
FAST = {"qps": 2000, "burst": 2000}  # a clientConnection that does not slow a scenario down
ALONE: Mapping[str, Any] = {"leaderElection": {"leaderElect": False}}


class Scene:
    """A cluster, and the schedulers that one test runs on it.

    Args:
        cluster: where.
        folder: for the schedulers' logs and configurations.
        command: the `berth` that the scene starts.
    """

    def __init__(self, cluster: Cluster, folder: Path, command: Path = COMMAND) -> None:
        self._command = (str(command),)
        self.cluster = cluster
        self.folder = folder
        self.api = cluster.api
        self.schedulers: list[SchedulerProcess] = []
        self._watched: SchedulerProcess | None = None  # has to run while something is waited for

    def start_scheduler(
        self,
        *flags: str,
        config: Mapping[str, Any] = ALONE,
        connection: Mapping[str, Any] = FAST,
        kubeconfig: Path | None = None,
    ) -> SchedulerProcess:
        """Start one more scheduler; it is killed when the scenario ends."""
        access = {"kubeconfig": str(kubeconfig or self.cluster.kubeconfig)}
        connection = {**connection, **access, **config.get("clientConnection", {})}
        return self.launch("--secure-port=0", *flags, config={**config, "clientConnection": connection})

    def launch(self, *flags: str, config: Mapping[str, Any] | None) -> SchedulerProcess:
        """As `start_scheduler`, with nothing added to flags and configuration."""
        name = f"berth-{len(self.schedulers)}"
        scheduler = SchedulerProcess(self.folder, *flags, config=config, name=name, command=self._command).start()
        self.schedulers.append(scheduler)
        self._watched = scheduler
        return scheduler

    def watch_over(self, scheduler: SchedulerProcess) -> None:
        """Monitor a scheduler that a fixture owns, and show its log on failures."""
        self._watched = scheduler

    def close(self) -> None:
        """Kill the schedulers that were started here."""
        for scheduler in self.schedulers:
            scheduler.kill()

    def until[T](self, what: str, probe: Callable[[], T | None], deadline_s: float = DEADLINE_S) -> T:
        """Poll *probe*, and return its first true result.

        Raises:
            SchedulerError: a scheduler that should run has ended, or the time was up.
        """
        until = time.monotonic() + deadline_s
        while True:
            asked_s = time.monotonic()
            if found := probe():
                return found
            if time.monotonic() > until:
                raise SchedulerError(f"not within {deadline_s:g} s: {what}\n{self._logs()}")
            if self._watched is not None and self._watched.should_run:
                self._watched.check()
            # Poll slow probes less often, because the servers share this machine.
            time.sleep(max(POLL_S, 3 * (time.monotonic() - asked_s)))

    def _logs(self) -> str:
        known = dict.fromkeys([*self.schedulers, *([self._watched] if self._watched else [])])
        return "\n".join(scheduler.log_tail() for scheduler in known)

    # -- pods -----------------------------------------------------------------------------------------------------

    def create(self, *objects: JsonObject) -> list[JsonObject]:
        return [self.api.create(each) for each in objects]

    def pod(self, name: str) -> JsonObject:
        return self.api.get(f"{PODS}/{name}")

    def delete_pod(self, name: str) -> None:
        self.api.delete(f"{PODS}/{name}")

    def placements(self) -> dict[str, str]:
        """The node of each pod that has one, by the pod's name."""
        pods = self.api.items(PODS)
        return {pod["metadata"]["name"]: node for pod in pods if (node := pod["spec"].get("nodeName"))}

    def pending(self) -> set[str]:
        """The names of the pods that have no node."""
        return {pod["metadata"]["name"] for pod in self.api.items(PODS, {"fieldSelector": "spec.nodeName="})}

    def bound(self, *names: str, deadline_s: float = DEADLINE_S) -> dict[str, str]:
        """Wait until the pods of these names have nodes; returns the nodes of all pods."""

        wanted = set(names)

        def all_bound() -> dict[str, str] | None:
            if wanted & self.pending():  # the shorter list to read again and again
                return None
            placements = self.placements()
            return placements if placements.keys() >= wanted else None

        return self.until(f"bound: {', '.join(names[:8])}", all_bound, deadline_s)

    def unschedulable(self, name: str, message: str) -> JsonObject:
        """Wait for the condition that says why a pod has no node, with a text that begins with *message*."""

        def told() -> JsonObject | None:
            condition = condition_of(self.pod(name), "PodScheduled")
            return condition if condition and condition.get("message", "").startswith(message) else None

        return self.until(f"pod {name} is told {message!r}", told)

    # -- events ---------------------------------------------------------------------------------------------------

    def events(self, reason: str = "", pod: Mapping[str, Any] | None = None) -> list[JsonObject]:
        """The events with this reason and this pod's uid."""
        return [
            event
            for event in self.api.items(EVENTS)
            if (not reason or event["reason"] == reason)
            and (pod is None or event["regarding"].get("uid") == pod["metadata"]["uid"])
        ]

    def event(self, reason: str, pod: Mapping[str, Any]) -> JsonObject:
        """Wait for the single event with this reason and this pod's uid."""
        name = pod["metadata"]["name"]
        (event,) = self.until(f"event {reason} about pod {name}", lambda: self.events(reason, pod))
        return event

    def can_resume(self, version: str) -> bool:
        """True if a watch of pods can still resume from *version*."""
        query = {"watch": "1", "resourceVersion": version, "timeoutSeconds": "1"}
        return '"reason":"Expired"' not in self.api.request("GET", PODS, params=query)

    # -- the cluster as a whole -----------------------------------------------------------------------------------

    def overcommitted(self) -> list[str]:
        """Describe each overcommitted resource and each host port conflict."""
        used: Counter[tuple[str, str]] = Counter()
        ports: Counter[tuple[str, int]] = Counter()
        for pod in self.api.items(PODS):
            node = pod["spec"].get("nodeName")
            if node:
                used.update({(node, resource): amount for resource, amount in _requests(pod).items()})
                ports.update((node, port) for port in _host_ports(pod))
        room = {
            (node["metadata"]["name"], resource): quantity(amount)
            for node in self.api.items(NODES)
            for resource, amount in node["status"]["allocatable"].items()
        }
        too_much = [
            f"{node}: {float(amount)} of {float(room.get((node, resource), 0))} {resource}"
            for (node, resource), amount in used.items()
            if amount > room.get((node, resource), 0)
        ]
        clashes = [f"{node}: port {port} given {count} times" for (node, port), count in ports.items() if count > 1]
        return sorted(too_much + clashes)

    def assert_bound_once(self, since: int) -> None:
        """Check that every pod is bound, and that none ever changed its node."""
        wanderers = {
            pod: journey
            for pod, journey in node_histories(self.cluster.written("pods", since)).items()
            if len([node for node in journey if node]) != 1
        }
        assert wanderers == {}
        assert [pod["metadata"]["name"] for pod in self.api.items(PODS) if not pod["spec"].get("nodeName")] == []

    def assert_each_scheduled_once(self, pods: Iterable[Mapping[str, Any]]) -> None:
        """Wait until each pod has its event, and see that none has two."""
        wanted = {pod["metadata"]["uid"]: pod["metadata"]["name"] for pod in pods}

        def all_told() -> Counter[str] | None:
            told = Counter(event["regarding"]["uid"] for event in self.events("Scheduled"))
            return told if told.keys() >= wanted.keys() else None

        told = self.until(f"{len(wanted)} pods have the event Scheduled", all_told)
        assert {name: told[uid] for uid, name in wanted.items() if told[uid] != 1} == {}


def condition_of(pod: Mapping[str, Any], kind: str) -> JsonObject | None:
    """The condition of a type, None where there is none."""
    return next((each for each in pod["status"].get("conditions", []) if each["type"] == kind), None)


def path_of(name: str) -> str:
    return f"{PODS}/{name}"


def _requests(pod: Mapping[str, Any]) -> dict[str, Decimal]:
    total = {"pods": Decimal(1)}
    for container in pod["spec"]["containers"]:
        for resource, amount in container["resources"].get("requests", {}).items():
            total[resource] = total.get(resource, Decimal(0)) + quantity(amount)
    return total


def _host_ports(pod: Mapping[str, Any]) -> list[int]:
    return [
        port["hostPort"]
        for container in pod["spec"]["containers"]
        for port in container.get("ports", [])
        if "hostPort" in port
    ]
