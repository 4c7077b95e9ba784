"""Keeps remedies from lowering a request below the pods' measured usage plus a margin.

Example: three replicas request 10Gi each, and the busiest uses 2Gi. With the margin of 50 %, no remedy goes below 3Gi.
With usage metrics, no remedy goes below the request of an init container either, because its usage is not measured.
"""

from collections.abc import Iterator, Mapping
from functools import partial
from math import ceil
from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.requests import MEMORY
from berth.tools.explain.facts.measured_usage import MeasuredUsage, use_text
from berth.tools.remedies.changes import Candidate, Change, units_in
from berth.tools.remedies.edits import amount_in
from berth.tools.remedies.pod_candidates import lowers_memory_limit

USAGE_MARGIN: Final = 1.5  # multiplies the measured usage, because a single sample may miss the peak


def above_usage(candidate: Candidate, pod: Pod, use: MeasuredUsage) -> Iterator[Candidate]:
    """Yield the *candidate*, limited so that it keeps a request of *pod* 50 % above the measured usage.

    *candidate* lowers the request of a pending pod, or resizes running pods. *use* has the usage of the workload's
    busiest pod, and without a measurement no limit applies. Nothing is yielded if the request cannot be lowered at all.
    A memory resize without a reliable measurement gets a warning in its text.
    """
    resource = candidate.subject
    used = use.busiest(pod, resource)
    if used:
        spare = units_in(resource, candidate.at(1).data["from"]) - units_in(resource, _least(pod, resource, used))
        candidate = replace(candidate, most=min(candidate.most, spare))
    if candidate.most <= 0:
        return
    if any(used.values()) and use.is_steady(pod):
        is_drastic = candidate.kind == "request" and lowers_memory_limit(pod, resource)
        candidate = replace(candidate, at=partial(_measured, candidate, sum(used.values()), is_drastic))
    elif candidate.kind == "resize" and resource == MEMORY:  # with too little CPU, a pod only gets slower
        candidate = replace(candidate, at=partial(_unmeasured, candidate, pod.metadata.namespace))
    yield candidate


def _least(pod: Pod, resource: str, used: Mapping[str, int]) -> int:
    """Return the lowest safe total request of a pod, given the usage of each container in *used*.

    Lowering the total caps the largest containers at one common level, which must cover the usage of each with a
    margin. Containers without a measurement keep their requests. That includes init containers, which finish before the
    sample.
    """
    asked = {each.name: amount_in(each.resources.requests, resource) for each in pod.spec.containers}
    at_start = 0
    sidecars = 0
    for each in pod.spec.init_containers:
        amount = amount_in(each.resources.requests, resource)
        if each.is_sidecar:
            asked[each.name] = amount
            sidecars += amount
        elif amount:
            at_start = max(at_start, sidecars + amount)
    level = max((min(amount, ceil(USAGE_MARGIN * used.get(name, amount))) for name, amount in asked.items()), default=0)
    return max(sum(min(amount, level) for amount in asked.values()), ceil(USAGE_MARGIN * sum(used.values())), at_start)


def _measured(candidate: Candidate, used: int, is_drastic: bool, size: int) -> Change:
    """Return the change that lowers a request by *size* steps, with the measured usage *used* in its text and data.

    A large reduction normally gets a penalty that ranks it last, but it is safe if the pods are known to use less. So
    the penalty applies only with *is_drastic*, which the caller sets if a pending pod's memory limit is lowered too.
    """
    change = candidate.at(size)
    return replace(
        change,
        text=f"{change.text} (its busiest pod uses {use_text(candidate.subject, used)})",
        costs={**change.costs, "drastic": is_drastic},
        data={**change.data, "used": used},
    )


def _unmeasured(candidate: Candidate, namespace: str, size: int) -> Change:
    change = candidate.at(size)
    return replace(
        change, text=f"{change.text}, if it uses less (see kubectl top pod -n {namespace})", is_unchecked=True
    )
