"""The page ``/metrics/resources``: requests and limits of every pod.

The page has several lines for each pod of the cluster. It is rendered in short slices, with other work of the event
loop in between, so that a scrape of a large cluster does not delay scheduling.

Source: k8s pkg/scheduler/metrics/resources/resources.go.
"""

import asyncio
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import Final

from berth.api.placeholders import is_placeholder
from berth.api.pod import Pod
from berth.api.quantity import QuantityError
from berth.api.requests import (
    CPU,
    EPHEMERAL_STORAGE,
    HUGE_PAGES_PREFIX,
    MEMORY,
    SPEC_ONLY,
    RequestRules,
    pod_limits,
    pod_requests,
)
from berth.core.config.features import Features
from berth.process.metrics.exposition import packed

REQUEST: Final = "kube_pod_resource_request"
LIMIT: Final = "kube_pod_resource_limit"
_HELP: Final = {
    REQUEST: "What a pod asks for, as the scheduler and the kubelet count it, by resource and unit.",
    LIMIT: "What a pod may use at most, as the scheduler and the kubelet count it, by resource and unit.",
}
_UNITS: Final = {CPU: "cores", MEMORY: "bytes", "storage": "bytes", EPHEMERAL_STORAGE: "bytes"}
_UNITS_BY_PREFIX: Final = {HUGE_PAGES_PREFIX: "bytes", "attachable-volumes-": "integer"}
_FINISHED: Final = ("Succeeded", "Failed")
_SLICE: Final = 50  # pods at a time: about a millisecond of work
_ESCAPED: Final = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})


def shown_rules(features: Features) -> RequestRules:
    """The rules by which this version of kube-scheduler adds up the amounts on the page."""
    behaviours = features.behaviours
    return RequestRules(
        extra_resources=behaviours.dra_extra_node_resources and features.enabled("DRANodeAllocatableResources"),
        partial_limits=behaviours.partial_limits_count,
    )


class PodResources:
    """Renders the requests and limits of all pods. Only the leader has them; a standby's page is empty.

    Args:
        pods: returns the pods in the informer's cache.
        leads: True if this replica leads.
        rules: the result of `shown_rules`.
    """

    def __init__(
        self, pods: Callable[[], Iterable[Pod]], leads: Callable[[], bool], rules: RequestRules = SPEC_ONLY
    ) -> None:
        self._pods = pods
        self._leads = leads
        self._rules = rules

    async def expose(self, *, compress: bool) -> bytes:
        """Render the current requests and limits as a page, with gzip if *compress*."""
        pods = list(self._pods()) if self._leads() else []
        requests: list[str] = []
        limits: list[str] = []
        for start in range(0, len(pods), _SLICE):
            for pod in pods[start : start + _SLICE]:
                _add_lines(pod, self._rules, requests, limits)
            await asyncio.sleep(0)
        return await asyncio.to_thread(_page, {REQUEST: requests, LIMIT: limits}, compress=compress)


def _page(lines: dict[str, list[str]], *, compress: bool) -> bytes:
    text = "".join(
        f"# HELP {name} [STABLE] {_HELP[name]}\n# TYPE {name} gauge\n{''.join(samples)}"
        for name, samples in sorted(lines.items())
        if samples
    )
    return packed(text.encode(), compress=compress)


def _add_lines(pod: Pod, rules: RequestRules, requests: list[str], limits: list[str]) -> None:
    """Add the samples of one pod, unless it has ended or is a placeholder."""
    if (pod.spec.node_name and pod.status.phase in _FINISHED) or is_placeholder(pod):
        return
    try:
        requested = pod_requests(pod, rules)
        limited = pod_limits(pod, rules)
    except QuantityError:  # the core leaves this pod out too, and has logged it
        return
    meta = pod.metadata
    spec = pod.spec
    priority = "" if spec.priority is None else spec.priority
    labels = f'{{namespace="{meta.namespace}",node="{spec.node_name}",pod="{meta.name}",priority="{priority}"'
    for name, amounts, lines in ((REQUEST, requested, requests), (LIMIT, limited, limits)):
        lines.extend(
            f"{name}{labels}{_rest_of_labels(resource, spec.scheduler_name)} {_number(nano)}\n"
            for resource, nano in amounts.items()
            if nano
        )


@lru_cache(maxsize=1024)
def _rest_of_labels(resource: str, scheduler: str) -> str:
    unit = _UNITS.get(resource, "")
    for prefix, of_prefix in _UNITS_BY_PREFIX.items():
        if resource.startswith(prefix):
            unit = of_prefix
    return f',resource="{resource}",scheduler="{scheduler.translate(_ESCAPED)}",unit="{unit}"}}'


@lru_cache(maxsize=4096)
def _number(nano: int) -> str:
    return repr(nano / 10**9).removesuffix(".0")
