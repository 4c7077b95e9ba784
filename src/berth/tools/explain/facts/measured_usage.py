"""Compares the CPU and memory usage of running pods with their requests.

The usage comes from PodMetrics, which are a single sample and do not show peaks.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from math import ceil
from typing import Final, NamedTuple

import msgspec

from berth.api.json_objects import JsonObject, items, section
from berth.api.pod import Pod
from berth.api.quantity import nano_value
from berth.api.requests import CPU, MEMORY, amount
from berth.core.cluster.pods import PodInfo
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import title_of
from berth.tools.explain.formatting import SEES_ALL, listed, resource_text, workload_of

MEASURED: Final = (CPU, MEMORY)
_IDLE_BELOW: Final = 0.5  # of the request; a pod that uses more may need the rest for its peaks
_MOST_IDLE: Final = 3  # workloads in a sentence
_GIB: Final = 2**30

Containers = dict[str, dict[str, int]]
"""Amounts by container and resource."""


class _Container(msgspec.Struct):
    name: str
    usage: dict[str, str | int | float]


class _WorkloadUsage(NamedTuple):
    name: str
    requested: int
    used: int


class MeasuredUsage:
    """The measured CPU and memory usage of the running pods in a cluster copy, from their PodMetrics."""

    def __init__(self, world: SimulatedCluster) -> None:
        self._world = world
        self._metrics = world.source.metrics
        self._by_workload = defaultdict[tuple[str, str], list[Pod]](list)
        if self._metrics.objects:
            for placed in world.cluster.placed_pods():
                self._by_workload[_workload(placed.info.pod)].append(placed.info.pod)

    @cached_property
    def _read(self) -> tuple[dict[str, Containers], list[str]]:
        """The parsed container usage by pod key, and an error message for each invalid PodMetrics object."""
        found = {}
        errors = []
        for obj in self._metrics.objects:
            try:
                found[f"{obj['metadata'].get('namespace')}/{obj['metadata'].get('name')}"] = containers_in(obj)
            except ValueError as error:
                errors.append(f"{title_of(obj)} ({error})")
        return found, errors

    @property
    def _by_pod(self) -> dict[str, Containers]:
        return self._read[0]

    def busiest(self, pod: Pod, resource: str) -> dict[str, int]:
        """Estimate the usage of *resource* for each container of *pod*, from the running pods of the same workload.

        Return the highest measured usage by container name. Containers without a measurement are omitted.
        """
        most = dict[str, int]()
        for containers in (self._by_pod.get(each.key, {}) for each in self._by_workload[_workload(pod)]):
            most |= {name: max(most.get(name, 0), use[resource]) for name, use in containers.items() if resource in use}
        # A Spark driver or a Ray head has other containers, and says nothing about the workers.
        own = {each.name for each in (*pod.spec.containers, *pod.spec.init_containers)}
        return {name: used for name, used in most.items() if name in own}

    def is_steady(self, pod: Pod) -> bool:
        """Return True if the usage of the pod's workload is credible: none of its pods is unready or OOM-killed.

        A crashing pod would look idle.
        """
        for each in self._by_workload[_workload(pod)]:
            status = section(self._world.get("Pod", each.metadata.namespace, each.metadata.name) or {}, "status")
            containers = (*items(status, "containerStatuses"), *items(status, "initContainerStatuses"))
            ends = (
                section(section(container, state), "terminated")
                for container in containers
                for state in ("state", "lastState")
            )
            is_unready = any(
                (condition.type, condition.status) == ("Ready", "False") for condition in each.status.conditions
            )
            if is_unready or any(end.get("reason") == "OOMKilled" for end in ends):
                return False
        return True

    def gaps(self) -> Iterator[str]:
        """Yield a sentence on metrics that could not be read."""
        if self._metrics.error:
            yield f"The pods' real use is unknown: {self._metrics.error}."
        if errors := self._read[1]:
            yield f"Invalid metrics are left out: {listed(errors)}."

    def clause(self, pods: Iterable[PodInfo], resource: str, own_namespace: str) -> str:
        """Return a clause that compares the pods' usage with their requests, and names the idlest workloads.

        The result is empty if none of the *pods* has metrics.
        """
        if not self._by_pod:
            return ""
        shares = dict[str, _WorkloadUsage]()
        are_all_measured = True
        for pod in pods:
            amounts = [each[resource] for each in self._by_pod.get(pod.key, {}).values() if resource in each]
            requested = pod.taken.get(resource, 0)
            are_all_measured &= bool(amounts) or not requested
            if amounts:
                name = SEES_ALL.workload_name(pod.pod, own_namespace)
                known = shares.get(name, _WorkloadUsage(name, 0, 0))
                shares[name] = _WorkloadUsage(name, known.requested + requested, known.used + sum(amounts))
        if not shares:
            return ""
        asked = use_text(resource, sum(each.requested for each in shares.values()))
        used = use_text(resource, sum(each.used for each in shares.values()))
        subject = "the pods there" if are_all_measured else "the measured pods there"
        total = f"{subject} request {asked} {resource_text(resource)}, and use {used}"
        return "; ".join(filter(None, (total, _idlest(list(shares.values()), resource))))


def containers_in(metrics: JsonObject) -> Containers:
    """Return the usage in a PodMetrics object by container and resource. Raises `ValueError` if it is invalid."""
    containers = msgspec.convert(metrics.get("containers") or [], list[_Container])
    found: Containers = {
        each.name: {name: amount(name, nano_value(str(each.usage[name]))) for name in MEASURED if name in each.usage}
        for each in containers
    }
    if any(used < 0 for each in found.values() for used in each.values()):
        raise ValueError("want no negative usage")
    return found


def _workload(pod: Pod) -> tuple[str, str]:
    return pod.metadata.namespace, workload_of(pod)


def _idlest(shares: Sequence[_WorkloadUsage], resource: str) -> str:
    idle = sorted(
        (each for each in shares if each.used < _IDLE_BELOW * each.requested),
        key=lambda each: each.used - each.requested,
    )
    texts = [f"{each.name} ({use_text(resource, each.used)} of {use_text(resource, each.requested)})" for each in idle]
    return f"the idlest {'is' if len(idle) == 1 else 'are'} {listed(texts[:_MOST_IDLE])}" if idle else ""


def use_text(resource: str, used: int) -> str:
    """Format CPU in cores, and memory rounded up in Gi, so that a usage and a request have the same unit."""
    return f"{round(used / 1000, 3):g}" if resource == CPU else f"{ceil(100 * used / _GIB) / 100:g}Gi"
