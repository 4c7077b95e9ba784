"""Jobs: run pods until enough of them have succeeded, or too many have failed.

Each pod has a finalizer until the status counts it, so that it is counted exactly once. Failed pods are replaced
without a pause, and `successPolicy` is ignored.

Source: k8s pkg/controller/job/{job_controller,indexed_job_utils}.go.
"""

from collections.abc import Iterable
from datetime import datetime
from itertools import count, islice
from typing import Final

from berth.api.json_objects import JsonObject, items, parse_time, replaced, rfc3339, section, with_condition
from berth.simulated.controllers.job_failures import (
    INDEX_FAILURES,
    action_for,
    awaits_termination,
    earlier_failures,
    is_stopping,
)
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.pods import claimed, is_active, is_terminating, phase, ready_since
from berth.simulated.controllers.state import ControllerCache

TRACKING: Final = "batch.kubernetes.io/job-tracking"
_INDEX: Final = "batch.kubernetes.io/job-completion-index"

_Failures = list[tuple[JsonObject, str]]
"""The pods that have failed since the last count, each with the action of the Job's policy."""

_Verdict = tuple[str, str, str]
"""The type, reason and message of the condition that ends a Job."""


def reconcile(job: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Count finished pods, create or delete pods, and update the status."""
    plan = Plan("Job", job, state, now)
    pods = claimed(plan, "Pod")
    stopping = list(filter(is_stopping, pods)) if awaits_termination(job) else []
    finished = [pod for pod in pods if not (is_active(pod) or release(pod) is pod or (stopping and is_stopping(pod)))]
    failures = [(pod, action_for(job, pod)) for pod in finished if phase(pod) != "Succeeded"]
    status = _counted(plan, finished, failures)
    active = [pod for pod in pods if is_active(pod)]
    if is_terminating(job):
        return plan
    if ended := end_of(job):
        _expire(plan, ended)
    else:
        status.setdefault("startTime", rfc3339(now))
        if verdict := _failure(plan, status, failures) or _verdict(plan, status, active):
            _finish(plan, status, verdict)
        else:
            _suspend_or_resume(plan, status)
        wanted = 0 if verdict or job["spec"].get("suspend") else _wanted(plan, status, active)
        _delete(plan, active[wanted:], are_failures=verdict is not None)
        active = active[:wanted]
        _create(plan, status, wanted, [*active, *stopping], failures)
    status["active"] = len(active)
    status["ready"] = sum(ready_since(pod) is not None for pod in active)
    status["terminating"] = sum(is_terminating(pod) and phase(pod) not in ("Succeeded", "Failed") for pod in pods)
    status.setdefault("uncountedTerminatedPods", {})
    plan.set_status(status)
    return plan


def release(pod: JsonObject) -> JsonObject:
    """The pod without the finalizer for Jobs; the same object if it has none."""
    finalizers = items(pod["metadata"], "finalizers")
    if TRACKING not in finalizers:
        return pod
    return replaced(pod, ("metadata", "finalizers"), [name for name in finalizers if name != TRACKING])


def _counted(plan: Plan, finished: list[JsonObject], failures: _Failures) -> JsonObject:
    """The status including newly finished pods. The plan removes their finalizers."""
    status = dict(section(plan.obj, "status"))
    for pod in finished:
        plan.update("Pod", release(pod))
    succeeded = [pod for pod in finished if phase(pod) == "Succeeded"]
    for outcome, number in (("succeeded", len(succeeded)), ("failed", sum(it != "Ignore" for _, it in failures))):
        if number:
            status[outcome] = (status.get(outcome) or 0) + number
    if _is_indexed(plan):
        done = _indexes(status.get("completedIndexes") or "").union(map(_index_of, succeeded))
        status |= {"completedIndexes": _ranges(done), "succeeded": len(done)}
    if _counts_by_index(plan):
        lost = (_index_of(pod) for pod, action in failures if action == "FailIndex")
        status["failedIndexes"] = _ranges(_failed_indexes(status).union(lost))
    return status


def _counts_by_index(plan: Plan) -> bool:
    return _is_indexed(plan) and plan.obj["spec"].get("backoffLimitPerIndex") is not None


def _failed_indexes(status: JsonObject) -> set[int]:
    return _indexes(status.get("failedIndexes") or "")


def _is_indexed(plan: Plan) -> bool:
    return bool(plan.obj["spec"].get("completionMode") == "Indexed")


def _index_of(pod: JsonObject) -> int:
    return int(section(pod["metadata"], "annotations").get(_INDEX) or 0)


def _indexes(text: str) -> set[int]:
    """The numbers in a list of ranges such as `0-2,4`."""
    result: set[int] = set()
    for part in filter(None, text.split(",")):
        first, _, last = part.partition("-")
        result.update(range(int(first), int(last or first) + 1))
    return result


def _ranges(numbers: Iterable[int]) -> str:
    """Format numbers as a list of ranges such as `0-2,4`."""
    parts: list[list[int]] = []
    for number in sorted(numbers):
        if parts and parts[-1][-1] == number - 1:
            parts[-1][1:] = [number]
        else:
            parts.append([number])
    # A range needs at least three numbers.
    return ",".join(("-" if part[-1] - part[0] > 1 else ",").join(map(str, part)) for part in parts)


def end_of(job: JsonObject) -> JsonObject | None:
    """The condition Complete or Failed; None while the Job runs."""
    ends = [each for each in items(section(job, "status"), "conditions") if each.get("type") in ("Complete", "Failed")]
    return next((each for each in ends if each.get("status") == "True"), None)


def _expire(plan: Plan, ended: JsonObject) -> None:
    life_s = plan.obj["spec"].get("ttlSecondsAfterFinished")
    if life_s is None:
        return
    left_s = life_s - (plan.now - parse_time(ended["lastTransitionTime"])).total_seconds()
    if left_s > 0:
        plan.requeue(left_s)
    else:
        plan.delete("Job", plan.obj)


def _failure(plan: Plan, status: JsonObject, failures: _Failures) -> _Verdict | None:
    """Decide if its failed pods end the Job."""
    spec = plan.obj["spec"]
    lost = len(_failed_indexes(status))
    if fatal := next((pod for pod, action in failures if action == "FailJob"), None):
        return "Failed", "PodFailurePolicy", f"Pod {fatal['metadata']['name']} matches a FailJob rule"
    if (status.get("failed") or 0) > spec["backoffLimit"]:
        return "Failed", "BackoffLimitExceeded", "Job has reached the specified backoff limit"
    if spec.get("maxFailedIndexes") is not None and lost > spec["maxFailedIndexes"]:
        return "Failed", "MaxFailedIndexesExceeded", "Job has exceeded the specified maximal number of failed indexes"
    if lost and lost + status["succeeded"] >= spec["completions"]:
        return "Failed", "FailedIndexes", "Job has failed indexes"
    return None


def _verdict(plan: Plan, status: JsonObject, active: list[JsonObject]) -> _Verdict | None:
    """Decide if its deadline or its successes end the Job."""
    spec = plan.obj["spec"]
    succeeded = status.get("succeeded") or 0
    if (deadline_s := spec.get("activeDeadlineSeconds")) is not None and not spec.get("suspend"):
        left_s = deadline_s - (plan.now - parse_time(status["startTime"])).total_seconds()
        if left_s <= 0:
            return "Failed", "DeadlineExceeded", "Job was active longer than specified deadline"
        plan.requeue(left_s)
    wanted = spec.get("completions")
    if succeeded >= wanted if wanted is not None else succeeded and not active:
        return "Complete", "CompletionsReached", "Reached expected number of succeeded pods"
    return None


def _finish(plan: Plan, status: JsonObject, verdict: _Verdict) -> None:
    kind, reason, message = verdict
    first = "SuccessCriteriaMet" if kind == "Complete" else "FailureTarget"
    for each in (first, kind):
        _set_condition(plan, status, each, "True", reason, message)
    if kind == "Complete":
        status["completionTime"] = rfc3339(plan.now)
        plan.report("Completed", "Job completed")
    else:
        plan.report(reason, message, warning=True)


def _set_condition(plan: Plan, status: JsonObject, kind: str, value: str, reason: str, message: str) -> None:
    moment = rfc3339(plan.now)
    condition = {"type": kind, "status": value, "reason": reason, "message": message, "lastProbeTime": moment}
    status["conditions"] = with_condition(items(status, "conditions"), condition, moment)


def _suspend_or_resume(plan: Plan, status: JsonObject) -> None:
    suspended = any(each["type"] == "Suspended" and each["status"] == "True" for each in items(status, "conditions"))
    wanted = bool(plan.obj["spec"].get("suspend"))
    if wanted == suspended:
        return
    if wanted:
        _set_condition(plan, status, "Suspended", "True", "JobSuspended", "Job suspended")
        plan.report("Suspended", "Job suspended")
    else:
        _set_condition(plan, status, "Suspended", "False", "JobResumed", "Job resumed")
        status["startTime"] = rfc3339(plan.now)
        plan.report("Resumed", "Job resumed")


def _wanted(plan: Plan, status: JsonObject, active: list[JsonObject]) -> int:
    """The number of pods that should run."""
    spec = plan.obj["spec"]
    succeeded = status.get("succeeded") or 0
    if spec.get("completions") is not None:
        return int(min(spec["parallelism"], spec["completions"] - succeeded - len(_failed_indexes(status))))
    return int(min(spec["parallelism"], len(active)) if succeeded else spec["parallelism"])  # a success ends the starts


def _delete(plan: Plan, pods: list[JsonObject], *, are_failures: bool) -> None:
    for pod in pods:
        if not are_failures:
            plan.update("Pod", release(pod))
        plan.delete("Pod", pod)
        plan.report("SuccessfulDelete", f"Deleted pod: {pod['metadata']['name']}")


def _create(plan: Plan, status: JsonObject, wanted: int, present: list[JsonObject], failures: _Failures) -> None:
    counts = {_index_of(pod): earlier_failures(pod) + (action != "Ignore") for pod, action in failures}
    taken = _indexes(status.get("completedIndexes") or "").union(_failed_indexes(status), map(_index_of, present))
    free = (index for index in count() if index not in taken)
    for number, index in enumerate(islice(free, max(wanted - len(present), 0))):
        pod = _pod(plan, number, index)
        if _counts_by_index(plan):
            pod["metadata"]["annotations"][INDEX_FAILURES] = str(counts.get(index, 0))
        plan.create("Pod", pod)
        plan.report("SuccessfulCreate", f"Created pod: {pod['metadata']['name']}")


def _pod(plan: Plan, number: int, index: int) -> JsonObject:
    name = plan.obj["metadata"]["name"]
    template = plan.obj["spec"]["template"]
    if not _is_indexed(plan):
        pod = plan.new_pod(plan.unique_name(f"{name}-", number), template)
    else:
        pod = plan.new_pod(plan.unique_name(f"{name}-{index}-", number), template, labels={_INDEX: str(index)})
        pod["metadata"]["generateName"] = f"{name}-{index}-"
        pod["metadata"]["annotations"] = {**section(pod["metadata"], "annotations"), _INDEX: str(index)}
        source = {"fieldRef": {"fieldPath": f"metadata.labels['{_INDEX}']"}}
        variable = {"name": "JOB_COMPLETION_INDEX", "valueFrom": source}
        containers = [{**each, "env": [*items(each, "env"), variable]} for each in template["spec"]["containers"]]
        pod["spec"] = {**pod["spec"], "hostname": f"{name}-{index}", "containers": containers}
    pod["metadata"]["finalizers"] = [*items(pod["metadata"], "finalizers"), TRACKING]
    return pod
