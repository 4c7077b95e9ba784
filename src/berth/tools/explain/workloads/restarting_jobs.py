"""Describes jobs whose containers keep restarting: to their owners, and to the jobs that wait for their devices."""

import shlex
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.api.quantity import QuantityError, value
from berth.api.requests import is_extended
from berth.core.plugins.node_resources.shortages import INSUFFICIENT
from berth.simulated.controllers.state import controller_of
from berth.tools.explain.batch.jobs import direct_owner
from berth.tools.explain.cause_kinds import may_pass
from berth.tools.explain.diagnosis import (
    Diagnosis,
)
from berth.tools.explain.document import Finding, RestartingContainer, RestartingJob
from berth.tools.explain.formatting import counted, listed, natural, short_amount_text
from berth.tools.explain.messages.restart_loops import may_be_restarting, restarting_container
from berth.tools.explain.placement.rule_checks import INEFFECTIVE_RULE

_PLAIN_REASONS: Final = ("", "Error", "Completed")  # these say no more than the exit code
_MOST_NAMED: Final = 3  # jobs in the explanation of a waiting pod; more would bury its own evidence
_MAY_NEVER_FINISH: Final = "A job that keeps restarting may never finish, so ask its owner to fix or delete it."
_UNRESOLVABLE: Final = "UnschedulableAndUnresolvable"  # the code of a rejection that no freed resource ends

_JobKey = tuple[str, str]
"""A namespace, and a name such as ``jobset/train``."""


class RestartingJobs:
    """Finds restart loops among the *bound_pods*. *get* returns a manifest by kind, namespace and name."""

    def __init__(
        self, bound_pods: Callable[[], Iterable[Pod]], get: Callable[[str, str, str], JsonObject | None], now_s: float
    ) -> None:
        self._bound_pods = bound_pods
        self._get = get
        self._now_s = now_s

    def container_of(self, pod: Pod) -> RestartingContainer | None:
        if not may_be_restarting(pod, self._now_s):  # saves decoding the manifests of most pods
            return None
        manifest = self._get("Pod", pod.metadata.namespace, pod.metadata.name) or {}
        return restarting_container(pod, manifest, self._now_s)

    def job(self, title: str, is_member: Callable[[Pod], bool]) -> RestartingJob | None:
        """Describe the job *title* if a container of one of its members keeps restarting."""
        pods = sorted(filter(is_member, self._bound_pods()), key=lambda each: natural(each.metadata.name))
        containers = list(filter(None, map(self.container_of, pods)))
        if not containers:
            return None
        example = most_restarted(containers)
        names = listed(dict.fromkeys(map(_title, containers)), "or")
        evidence = [f"in {example.pod}, the {_history(example)}"]
        if held := _amounts(_devices(pods)):
            evidence.append(f"the job keeps its {held} while it restarts")
        finding = Finding(
            f"the {names} fails repeatedly in {_share(len(containers), len(pods))}",
            "read the log of the last failure, and fix the error",
            lead="keeps restarting",
            evidence=tuple(evidence),
            command=logs_command(pods[0].metadata.namespace, example),
        )
        return RestartingJob(title, tuple(containers), finding)

    def added_to(self, found: Diagnosis, pod: Pod) -> Diagnosis:
        """Add to the diagnosis *found* that the pod keeps restarting, or that it waits for a job that does."""
        if found.state == "waiting" and _may_wait_for_devices(found, pod):
            return replace(found, quotes=(*found.quotes, *self._blockers(found, pod)))
        if found.state == "bound" and (container := self.container_of(pod)):
            quotes = [f"Its {_history(container)}."]
            if found.finding is None or found.because.kind == INEFFECTIVE_RULE:  # other findings have that command
                quotes.append(
                    f"For the log of the last failure, run: {logs_command(pod.metadata.namespace, container)}"
                )
            return replace(found, quotes=(*found.quotes, *quotes))
        return found

    def _blockers(self, found: Diagnosis, waiting: Pod) -> list[str]:
        """Name the restarting jobs that hold devices which the pod *waiting* could use, the largest first.

        CPU and memory do not count, because most clusters have a small failing pod on some node.
        """
        wanted = set(_devices([waiting]))
        if not wanted:
            return []
        namespace = waiting.metadata.namespace
        unsuitable = {
            name for kind in found.nodes if any(each.code == _UNRESOLVABLE for each in kind.no) for name in kind.names
        }
        jobs = []
        for (job_namespace, name), pods in self._restarting_jobs.items():
            if found.because.kind == "quota-limit":  # other teams' devices do not count against the limit
                usable = pods if job_namespace == namespace else []
            else:
                usable = [each for each in pods if each.spec.node_name not in unsuitable]
            held = {device: count for device, count in _devices(usable).items() if device in wanted}
            if held and (job_namespace, name) != self._job_of(waiting):
                place = "" if job_namespace == namespace else f" in the namespace {job_namespace}"
                share = _share(len(list(filter(self.container_of, pods))), len(pods))
                text = f"The job {name}{place} holds {_amounts(held)}, and keeps restarting in {share}."
                jobs.append((-sum(held.values()), text))
        texts = [text for _, text in sorted(jobs)[:_MOST_NAMED]]
        return [*texts, _MAY_NEVER_FINISH] if texts else []

    @cached_property
    def _restarting_jobs(self) -> dict[_JobKey, list[Pod]]:
        """The bound pods of each job that keeps restarting."""
        jobs: dict[_JobKey, list[Pod]] = {
            self._job_of(pod): [] for pod in filter(self.container_of, self._bound_pods())
        }
        namespaces = {namespace for namespace, _ in jobs}
        for pod in self._bound_pods():
            if pod.metadata.namespace in namespaces and (key := self._job_of(pod)) in jobs:
                jobs[key].append(pod)
        return jobs

    def _job_of(self, pod: Pod) -> _JobKey:
        """Return the pod's workload, or the controller of that workload, such as the JobSet of its Job."""
        namespace = pod.metadata.namespace
        kind, name = direct_owner(pod)
        workload = self._get(kind, namespace, name) if kind != "Pod" else None
        if owner := workload and controller_of(workload):
            return namespace, f"{owner['kind'].lower()}/{owner['name']}"
        return namespace, f"{kind.lower()}/{name}"


def _may_wait_for_devices(found: Diagnosis, pod: Pod) -> bool:
    """Return True if freed devices could start the pod. Without the nodes, only its scheduler's message shows that."""
    if found.because.kind == "last-attempt":
        return any(INSUFFICIENT + device in found.message for device in _devices([pod]))
    return may_pass(found.because)


def most_restarted(containers: Sequence[RestartingContainer]) -> RestartingContainer:
    """Return the container whose log is the best start, because the others may only fail for lack of that peer."""
    return max(containers, key=lambda each: each.restarts)


def logs_command(namespace: str, container: RestartingContainer) -> str:
    pod = f"pod/{container.pod}"
    return shlex.join(("kubectl", "logs", pod, "-n", namespace, f"--container={container.container}", "--previous"))


def _title(container: RestartingContainer) -> str:
    return f"{'init ' * container.is_init}container {container.container}"


def _share(count: int, total: int) -> str:
    if count < total:
        return f"{count} of {total} pods"
    return {1: "its only pod", 2: "both pods"}.get(total, f"all {total} pods")


def _history(container: RestartingContainer) -> str:
    text = f"{_title(container)} has restarted {counted(container.restarts, 'time')}"
    if container.exit_code is None:
        return text
    reason = "" if container.reason in _PLAIN_REASONS else f" ({container.reason})"
    return f"{text}, and last exited with code {container.exit_code}{reason}"


def _devices(pods: Iterable[Pod]) -> Counter[str]:
    devices = Counter[str]()
    for pod in pods:
        for container in pod.spec.containers:
            amounts = {**container.resources.limits, **container.resources.requests}
            with suppress(QuantityError):  # the pod's own explanation reports an invalid request
                devices.update({name: value(text) for name, text in amounts.items() if is_extended(name)})
    return +devices


def _amounts(devices: dict[str, int]) -> str:
    return listed(short_amount_text(name, count) for name, count in sorted(devices.items()))
