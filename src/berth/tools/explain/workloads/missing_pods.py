"""The reasons why a workload lacks pods, from its spec, its conditions and its events."""

import re
import shlex
from collections.abc import Callable, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, section, without_nulls
from berth.api.kueue import QUEUE_LABEL, Workload
from berth.api.meta import ObjectMeta
from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.pod_templates import daemon_pod_spec
from berth.api.quantity import QuantityError, nano_value
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.snapshot import title_of
from berth.tools.explain.cause_sentences import evidence_of, headline
from berth.tools.explain.document import Because, Finding, MissingPods
from berth.tools.explain.formatting import counted, listed, quoted, sentence
from berth.tools.explain.messages.events import Event, Events
from berth.tools.explain.messages.known_errors import NO_GUESS, usual_fix
from berth.tools.explain.messages.kueue_objects import AllOf
from berth.tools.explain.messages.kueue_rejections import KueueRejection, KueueRejections
from berth.tools.explain.messages.startup_components import clause_and_advice, own_taints
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.references.known_objects import KnownObjects
from berth.tools.explain.references.missing_names import missing_class

_QUOTA: Final = re.compile(r"exceeded quota: \S+ requested: (\S+) used: \S+ limited: (\S+)")
_ENDS_OF_JOBS: Final = ("Complete", "Failed", "SuccessCriteriaMet", "FailureTarget")  # types of conditions
_JOB_CONTROLLER: Final = "kubernetes.io/job-controller"  # the value of spec.managedBy for the built-in controller
_ONE_DOWN: Final = '{"spec":{"strategy":{"rollingUpdate":{"maxUnavailable":1}}}}'


def blocked_pods(
    workload: JsonObject,
    events: Events,
    kueue: KueueRejections,
    active_pods: Callable[[str], int],
    objects: KnownObjects | None = None,
) -> MissingPods | None:
    """Explain the workload's missing pods if it is suspended or in backoff, or if the API server rejects them.

    *active_pods* counts the pending and running pods of the controller with a given UID.
    """
    if suspension := _suspension(workload, kueue):
        return _document(title_of(workload), suspension)
    if (rejection := refusal_of(workload, events, objects)) is None:
        return _document(title_of(workload), _job_backoff(workload, active_pods))
    return _worded(title_of(workload), Because("not-created"), rejection)


def no_pods(workload: JsonObject, all_of: AllOf) -> MissingPods | None:
    """Explain why a workload has no pods at all, for example because it has finished or is scaled to zero.

    Suspended workloads, Jobs in backoff and rejected pod creations are covered by `blocked_pods`.
    """
    obstacle = _reason_for_none(workload)
    if obstacle and obstacle.because.kind == "no-nodes":
        obstacle = _of_own_taints(workload, all_of) or obstacle
    return _document(title_of(workload), obstacle)


def _of_own_taints(daemon_set: JsonObject, all_of: AllOf) -> Obstacle | None:
    """Return the cause if a DaemonSet has no pods because of a start-up taint that these pods would remove."""
    owner = {"kind": "DaemonSet", "apiVersion": "apps/v1", "name": daemon_set["metadata"]["name"], "controller": True}
    spec = daemon_pod_spec(daemon_set["spec"]["template"])
    pod = decoded({"metadata": {"ownerReferences": [owner]}, "spec": spec}, Pod)
    if not (taints := own_taints(pod, (decoded(each, Node) for each in all_of("Node")))):
        return None
    clause, advice = clause_and_advice(taints)
    return Obstacle(Because("no-nodes"), f"has no pods: {clause}", advice)


def refused_workload(workload: Workload, kueue: KueueRejections) -> MissingPods | None:
    """Explain why a Kueue Workload has no running pods: Kueue has not admitted it, has evicted it, or it has finished.

    The result names the job that controls the Workload, if any. Return None if the Workload is admitted and not
    evicted.
    """
    meta = workload.metadata
    kind, name = next(
        ((each.kind, each.name) for each in meta.owner_references if each.controller), ("Workload", meta.name)
    )
    title = f"{kind} {meta.namespace}/{name}"
    if end := workload.status.condition("Finished"):
        return _document(title, Obstacle(Because("ended"), f"has ended: {quoted(end.message)}", ""))
    if workload.status.condition("Admitted") and not workload.status.condition("Evicted"):
        return None
    return _document(title, _not_admitted("waits", workload.spec.queue_name, kueue.of_workload(workload)))


def rejected_by_quota(title: str, quota: JsonObject, reason: str) -> MissingPods:
    """Explain that a ResourceQuota would reject the pods of the workload *title*, which is not created yet."""
    clause = f"the ResourceQuota {quota['metadata']['name']} would reject them, because {reason}"
    advice = "change the requests and limits to meet the ResourceQuota, or ask a cluster admin to change it"
    return _worded(title, Because("not-created"), Finding(clause, advice, "cannot create pods"))


def rejected_by_admission(title: str, finding: Finding) -> MissingPods:
    """Explain that the API server would reject the pods of the workload *title*, which is not created yet."""
    return _worded(title, Because("not-created"), replace(finding, lead="cannot create pods"))


def exceeding_quota(title: str, quota: JsonObject, reason: str, others: Sequence[str]) -> MissingPods:
    """Explain that a ResourceQuota would admit only some new pods of the workloads *title* and *others*."""
    name = quota["metadata"]["name"]
    advice = "lower the requests, the limits or the replicas, or ask a cluster admin to raise the ResourceQuota"
    if others:
        lead = f"exceeds the ResourceQuota {name} together with {listed(others)}"
        return _worded(title, Because("not-created"), Finding(reason, advice, lead))
    clause = f"the ResourceQuota {name} would reject some, because {reason}"
    return _worded(title, Because("not-created"), Finding(clause, advice, "cannot create all its pods"))


def _document(title: str, obstacle: Obstacle | None) -> MissingPods | None:
    if obstacle is None:
        return None
    return _worded(title, obstacle.because, Finding("", obstacle.advice, obstacle.clause, obstacle.more))


def _worded(title: str, because: Because, finding: Finding) -> MissingPods:
    remedy = sentence(f"next step: {finding.advice}") if finding.advice else ""
    return MissingPods(title, " ".join((headline(title, finding), *evidence_of(finding))), because, remedy, finding)


def true_condition(workload: JsonObject, *types: str) -> JsonObject | None:
    conditions = items(section(workload, "status"), "conditions")
    return next((each for each in conditions if each.get("type") in types and each.get("status") == "True"), None)


def _suspension(workload: JsonObject, kueue: KueueRejections) -> Obstacle | None:
    if not section(workload, "spec").get("suspend") or true_condition(workload, "Complete", "Failed"):
        return None
    meta = msgspec.convert(without_nulls(workload["metadata"]), ObjectMeta)
    known = kueue.objects.workload_of(meta)
    if known or meta.labels.get(QUEUE_LABEL):
        return _not_admitted(
            "is suspended", known.spec.queue_name if known else meta.labels[QUEUE_LABEL], kueue.of(meta)
        )
    return Obstacle(Because("suspended"), "is suspended, so it creates no pods", "set spec.suspend to false")


def _job_backoff(workload: JsonObject, active_pods: Callable[[str], int]) -> Obstacle | None:
    """Return the cause if a started Job has not replaced its failed pods yet.

    A failure that the Job's `podFailurePolicy` ignores is not counted in its status, so it is assumed only if the Job
    has such a rule and no active pod.
    """
    spec = section(workload, "spec")
    status = section(workload, "status")
    if workload["kind"] != "Job" or not status.get("startTime") or true_condition(workload, *_ENDS_OF_JOBS):
        return None
    if (spec.get("managedBy") or _JOB_CONTROLLER) != _JOB_CONTROLLER:  # its pods may run in another cluster
        return None
    wanted = spec.get("parallelism", 1)
    succeeded = status.get("succeeded", 0)
    if spec.get("completions") is not None:
        wanted = min(wanted, spec["completions"] - succeeded)
    elif succeeded:  # such a Job creates no pod after the first success
        return None
    ignores_failures = any(rule.get("action") == "Ignore" for rule in items(section(spec, "podFailurePolicy"), "rules"))
    if status.get("active", 0) >= wanted or not (status.get("failed") or ignores_failures):
        return None
    meta = workload["metadata"]
    active = max(status.get("active", 0), active_pods(meta["uid"]))  # the status lags behind the pods
    has_replaceable_failure = status.get("failed") and not status.get("failedIndexes")
    if active >= wanted or (active and not has_replaceable_failure):
        return None
    clause = (
        f"lacks {counted(wanted - active, 'pod')}: the Job controller waits before it replaces a failed or evicted pod"
    )
    more = ("the wait is 10 seconds after the first failure, and doubles with each further one, up to some minutes",)
    logs = f"kubectl logs -n {meta['namespace']} job/{meta['name']}"
    advice = f"wait for the new pod; if that fails too, find the error with {logs}"
    return Obstacle(Because("not-created"), clause, advice, more=more)


def _not_admitted(verb: str, queue: str, rejection: KueueRejection) -> Obstacle:
    clause = f"{verb} until Kueue admits it" + (f' from the queue "{queue}"' if queue else "")
    return Obstacle(
        Because("suspended", subject=queue), clause, rejection.advice, more=(rejection.clause, *rejection.more)
    )


def failed_creation(workload: JsonObject, events: Events) -> Event | None:
    """Return the workload's FailedCreate event, unless it has created a pod since. A condition counts as that event."""
    if lacks_pods_silently(workload):
        recorded = events.about_this(workload)
        created = max((each.time for each in recorded if each.reason == "SuccessfulCreate"), default="")
        return next((each for each in recorded if each.reason == "FailedCreate" and each.time >= created), None)
    condition = true_condition(workload, "ReplicaFailure") or {}
    if not condition.get("message") or condition.get("reason") == "FailedDelete":
        return None
    time = condition.get("lastTransitionTime") or ""
    return Event(time, reporter="", reason="FailedCreate", message=condition["message"], is_warning=True, program="")


def refusal_of(workload: JsonObject, events: Events, objects: KnownObjects | None = None) -> Finding | None:
    """Return the API server's refusal to create the workload's pods, from its conditions or its events, or None."""
    event = failed_creation(workload, events)
    if event is None or not event.message:
        return None
    message = event.message
    known = missing_class(message, objects) or usual_fix([("FailedCreate", message)])
    finding = known or Finding(quoted(message), NO_GUESS)
    if _keeps_all_old_pods(workload) and _may_fit_instead(message, workload["status"]["replicas"]):
        meta = workload["metadata"]
        command = shlex.join(("kubectl", "patch", f"deploy/{meta['name']}", "-n", meta["namespace"], "-p", _ONE_DOWN))
        advice = "let the rollout stop an old pod first, or have the quota raised"
        finding = replace(finding, clause=f"beside the old ones, {finding.clause}", advice=advice, command=command)
    return replace(finding, lead="cannot create pods")


def _may_fit_instead(message: str, replicas: int) -> bool:
    """Return True if stopping an old pod first could unblock a rollout that exceeds the ResourceQuota in *message*.

    The quota must cover all new *replicas*, and there must be at least two, so that stopping one causes no outage.
    """
    if replicas <= 1 or not (match := _QUOTA.search(message)):
        return False
    asked, limits = (re.findall(r"=([^,]+)", amounts) for amounts in match.groups())
    try:
        return all(replicas * nano_value(one) <= nano_value(limit) for one, limit in zip(asked, limits, strict=False))
    except QuantityError:  # the message is quoted, and gets the general advice
        return False


def _keeps_all_old_pods(workload: JsonObject) -> bool:
    """Return True if a Deployment is in a rollout that stops no old pod before a new one runs."""
    status = section(workload, "status")
    wanted = workload["spec"].get("replicas", 1)
    strategy = section(workload["spec"], "strategy")
    max_unavailable = str(section(strategy, "rollingUpdate").get("maxUnavailable", "25%"))
    is_percentage = max_unavailable.endswith("%") and max_unavailable[:-1].isdecimal()
    is_zero = int(max_unavailable[:-1]) * wanted // 100 == 0 if is_percentage else max_unavailable == "0"
    is_rolling = workload["kind"] == "Deployment" and strategy.get("type") != "Recreate"
    if not (is_rolling and is_zero):
        return False
    return bool(status.get("updatedReplicas", 0) < wanted <= status.get("replicas", 0))


def lacks_pods_silently(workload: JsonObject) -> bool:
    """Return True if a StatefulSet, DaemonSet or Job has too few pods, or if a DaemonSet has no status yet.

    These kinds report a failure to create pods only in events, not in conditions, so the caller should read the events.
    """
    spec = section(workload, "spec")
    status = section(workload, "status")
    match workload["kind"]:
        case "StatefulSet":
            return bool(status.get("replicas", 0) < spec.get("replicas", 1))
        case "DaemonSet":  # its controller may write no status while it cannot create pods
            wanted = status.get("desiredNumberScheduled", 0)
            return not status.get("observedGeneration") or status.get("currentNumberScheduled", 0) < wanted
        case "Job":
            has_finished = true_condition(workload, "Complete", "Failed")
            return not has_finished and status.get("active", 0) < spec.get("parallelism", 1)
    return False


def _reason_for_none(workload: JsonObject) -> Obstacle | None:
    spec = section(workload, "spec")
    if end := true_condition(workload, "Complete", "Failed"):
        return Obstacle(Because("ended"), f"has ended as {end['type']}, and its pods are gone", "")
    if field := next((name for name in ("replicas", "parallelism") if spec.get(name) == 0), ""):
        return Obstacle(Because("scaled-down"), f"wants no pods: spec.{field} is 0", "scale it up")
    if spec.get("paused"):
        return Obstacle(Because("suspended"), "is paused, so it creates no pods", "resume its rollout")
    return _reason_in_status(workload)


def _reason_in_status(workload: JsonObject) -> Obstacle | None:
    spec = section(workload, "spec")
    status = section(workload, "status")
    if workload["kind"] != "Job" and not status.get("observedGeneration"):
        clause = "has no status: its controller has not reported on it"
        return Obstacle(Because("no-controller"), clause, "read its events, and check kube-controller-manager")
    if workload["kind"] == "DaemonSet" and not status.get("desiredNumberScheduled"):
        selector = section(section(section(spec, "template"), "spec"), "nodeSelector")
        labels = listed(f"{key}={value}" for key, value in selector.items())
        clause = (
            f"has no pods: no node matches its {labels and f'node selector {labels}, its '}affinity and tolerations"
        )
        return Obstacle(Because("no-nodes"), clause, "label a node, or correct the template")
    return None
