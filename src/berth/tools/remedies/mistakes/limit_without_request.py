"""Detects containers that set a limit but no request, so that Kubernetes defaults the request to the limit."""

from collections.abc import Iterator
from functools import partial
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject, items, replaced, section
from berth.api.pod import Pod
from berth.api.requests import CPU, EPHEMERAL_STORAGE, MEMORY, pod_limits
from berth.tools.explain.formatting import resource_text
from berth.tools.remedies.changes import YOU, Candidate, Change, is_system_critical, lowered, units_in
from berth.tools.remedies.edits import (
    CONTAINER_LISTS,
    amount_in,
    exact_amount_text,
    exact_text_like,
    pod_spec,
    with_request_at_most,
    with_spec,
)
from berth.tools.remedies.mistakes.check_types import Case, Mistake
from berth.tools.remedies.templates import workload_with_template

_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
# The smallest plausible request, as a fraction of the limit. Too little CPU only slows a pod down, but too little
# memory or storage gets it evicted.
_MIN_FRACTION: Final = {CPU: 0.1, MEMORY: 0.25, EPHEMERAL_STORAGE: 0.25}
_MOST_COST: Final = 2  # the price of a 20 % reduction: nobody chose this request, so its size says little


def request_from_limit(case: Case) -> Iterator[Mistake]:
    """Detect a pod that does not fit because its containers set only limits, which Kubernetes copied to the requests.

    CPU, memory and ephemeral storage are checked. A resource is reported if some node lacks it, and more than half of
    the pod's request came from limits. Pods with pod-level resources are skipped.
    """
    for resource in _MIN_FRACTION:
        if (mistake := limit_as_request(case, resource)) and resource in case.short_rows:
            yield mistake


def limit_as_request(case: Case, resource: str) -> Mistake | None:
    """Return the mistake if more than half of the pod's request for *resource* came from limits. No node is read."""
    if resource not in _MIN_FRACTION or resource not in case.asked or case.pod.spec.resources:
        return None
    asked = case.asked[resource] - amount_in(case.pod.spec.overhead, resource)
    equal = {
        each["name"]: limit
        for each in _containers(case.obj)
        if (limit := _amount(each, "limits", resource)) and limit == _amount(each, "requests", resource)
    }
    if 2 * sum(equal.values()) <= asked:
        return None
    unset = {
        each["name"]: limit
        for each in _containers(_as_written(case))
        if resource not in section(section(each, "resources"), "requests")
        if (limit := _amount(each, "limits", resource)) == equal.get(each.get("name", ""))
    }
    if 2 * sum(unset.values()) <= asked:
        return None
    name = max(unset, key=unset.__getitem__)
    limit_text = exact_amount_text(resource, unset[name])
    clause = f"its container {name} sets no request, so its limit of {limit_text} became the request"
    advice = f"set the {resource_text(resource)} request that it needs"
    most = 0 if is_system_critical(case.pod) else units_in(resource, asked) - 1
    candidates = (Candidate("request", resource, partial(_request, resource, asked), most),) if most else ()
    return Mistake(clause, advice, candidates, resource, keeps_cause=True)


def _containers(obj: JsonObject) -> list[JsonObject]:
    return [each for field in CONTAINER_LISTS for each in items(pod_spec(obj), field)] if obj else []


def _amount(container: JsonObject, field: str, resource: str) -> int:
    return amount_in(section(section(container, "resources"), field), resource)


def _as_written(case: Case) -> JsonObject:
    """Return the manifest that shows what the pod's author wrote, before defaulting, or an empty object if unknown.

    That is the pod's workload, or else its `last-applied-configuration` annotation, or else the user's input file.
    """
    if workload := workload_with_template(case.obj, case.world.get):
        return workload
    if applied := case.pod.metadata.annotations.get(_APPLIED):
        try:
            written = msgspec.json.decode(applied, type=Pod)
            pod_limits(written)
        except msgspec.DecodeError, ValueError:  # anybody can write the annotation, so it may be malformed
            return {}
        return {"kind": "Pod", "spec": msgspec.json.decode(msgspec.json.encode(written.spec))}
    return case.new_manifest


def _request(resource: str, asked: int, size: int) -> Change:
    wanted = lowered(resource, asked, size)
    fails = lowered(resource, asked, size - 1)
    quantity = exact_text_like(resource, wanted, asked)
    return Change(
        f"set a request of at most {quantity} {resource_text(resource)} (the limit stays)",
        YOU,
        {
            "request": min(10 * (asked - wanted) / asked, _MOST_COST),
            "drastic": wanted < _MIN_FRACTION[resource] * asked,
        },
        {"resource": resource, "from": asked, "to": wanted},
        partial(_with_same_limits, resource, wanted),
        fails=fails,
    )


def _with_same_limits(resource: str, wanted: int, obj: JsonObject) -> JsonObject:
    new = with_request_at_most(obj, resource, wanted)
    for field in (each for each in CONTAINER_LISTS if pod_spec(obj).get(each)):
        pairs = zip(pod_spec(obj)[field], pod_spec(new)[field], strict=True)
        containers = [
            replaced(now, ("resources", "limits"), limits)
            if (limits := section(was, "resources").get("limits"))
            else now
            for was, now in pairs
        ]
        new = with_spec(new, {field: containers})
    return new
