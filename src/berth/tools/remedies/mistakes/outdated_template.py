"""Detects a pending pod that was created from an outdated template. Most controllers do not replace such a pod.

Example: a user lowers a StatefulSet's memory request from 20Gi to 1Gi, but its pending pod still requests 20Gi.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Final, NamedTuple

from berth.api.json_objects import JsonObject, items, section, without
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.simulated.controllers.revisions import REVISION_HASH
from berth.simulated.controllers.state import controller_of
from berth.tools.explain.cause_sentences import NOT_STARTED
from berth.tools.explain.facts.scheduler_name_policy import is_sent
from berth.tools.explain.formatting import listed, resource_text
from berth.tools.explain.nodes.free_resources import LIMIT_RANGER
from berth.tools.remedies.changes import YOU, Candidate, Change
from berth.tools.remedies.edits import CONTAINER_LISTS, amount_in, as_written, pod_spec, with_field
from berth.tools.remedies.mistakes.check_types import Case, Mistake
from berth.tools.remedies.templates import workload_with_template

_RULES: Final = ("nodeSelector", "affinity", "topologySpreadConstraints")
_KUEUE: Final = "kueue.x-k8s.io/queue-name"
_STATUS_LISTS: Final = ("initContainerStatuses", "containerStatuses")
_DELETE: Final = "delete the pod, so that it is made from the present template"
_GENERATION: Final = "deprecated.daemonset.template.generation"


class _Newer(NamedTuple):
    """A workload (*owner*) whose pod template may have changed since the pod was created.

    Attributes:
        advice: how to get an updated pod. It is empty if deleting the pod is enough.
        made_from: the ReplicaSet or Job that still has the old template, if any.
    """

    owner: JsonObject
    advice: str = ""
    made_from: JsonObject | None = None


def _label(obj: JsonObject, key: str) -> str | None:
    return section(obj["metadata"], "labels").get(key)


def _of_stateful_set(case: Case, workload: JsonObject) -> _Newer | None:
    latest = section(workload, "status").get("updateRevision")
    if not latest or _label(case.obj, REVISION_HASH) in (None, latest):
        return None
    partition = section(section(workload["spec"], "updateStrategy"), "rollingUpdate").get("partition") or 0
    first = section(workload["spec"], "ordinals").get("start") or 0
    number = case.pod.metadata.name.rpartition("-")[2]
    if number.isdecimal() and int(number) < first + partition:
        return _Newer(workload, f"lower the partition of its rolling update to {int(number) - first}, then delete it")
    return _Newer(workload)


def _of_daemon_set(case: Case, workload: JsonObject) -> _Newer | None:
    latest = section(workload["metadata"], "annotations").get(_GENERATION)
    return _Newer(workload) if latest and _label(case.obj, "pod-template-generation") not in (None, latest) else None


def _of_replica_set(_case: Case, workload: JsonObject) -> _Newer | None:
    """Return the ReplicaSet if its spec was ever edited, so that its template may be newer than the pod.

    A ReplicaSet records no revisions, so any edit counts.
    """
    return _Newer(workload) if workload["metadata"].get("generation", 1) > 1 else None


def _of_deployment(case: Case, workload: JsonObject) -> _Newer | None:
    replica_set = _owner(case, case.obj)
    if workload["spec"].get("paused"):
        return _Newer(workload, "resume its rollout, which is paused", replica_set)
    return _Newer(workload, "let its rollout replace it; if that is stuck, ask about the newer pods", replica_set)


def _of_job(case: Case, workload: JsonObject) -> _Newer | None:
    """Return the CronJob of the Job *workload* if the CronJob was ever edited, so that its template may be newer.

    An existing Job keeps the old template, so the advice is to delete the Job. Returns None for a Job that has ready or
    succeeded pods. Also returns None for a Job that Kueue manages, because Kueue edits the Job's template.
    """
    cron_job = _owner(case, workload)
    has_begun = any(map(section(workload, "status").get, ("ready", "succeeded")))
    if not cron_job:
        return None
    was_edited = cron_job["metadata"].get("generation", 1) != 1
    should_recreate = was_edited and not has_begun and not _label(workload, _KUEUE)
    if not should_recreate:
        return None
    advice = f"delete the Job {workload['metadata']['name']}; the next one gets the present template"
    return _Newer(cron_job, advice, workload)


def _owner(case: Case, obj: JsonObject) -> JsonObject | None:
    owner = controller_of(obj)
    return owner and case.world.get(owner["kind"], obj["metadata"]["namespace"], owner["name"])


_BY_KIND: Final[Mapping[str, Callable[[Case, JsonObject], _Newer | None]]] = {
    "StatefulSet": _of_stateful_set,
    "DaemonSet": _of_daemon_set,
    "ReplicaSet": _of_replica_set,
    "Deployment": _of_deployment,
    "Job": _of_job,
}


def older_than_template(case: Case) -> Iterator[Mistake]:
    """Detect a pending pod whose workload's template has since changed in a field that affects scheduling.

    Such fields include requests, node selectors and tolerations. Most controllers do not replace a pending pod, so the
    result tells the user how to get one from the current template.
    """
    workload = workload_with_template(case.obj, case.world.get)
    newer = workload and _BY_KIND[workload["kind"]](case, workload)
    if not newer:
        return
    old = newer.made_from or case.obj
    are_specs_known = pod_spec(newer.owner).get("containers") and pod_spec(old).get("containers")
    if not are_specs_known:
        return
    was_sent = is_sent(case.world.cluster, case.pod)
    differences = list(_differences(pod_spec(old), pod_spec(_renewed(newer.owner, old, was_sent=was_sent))))
    if not differences:
        return
    title = f"{newer.owner['kind']} {newer.owner['metadata']['name']}"
    clause = f"it is older than the template of its {title}, which has {listed(dict.fromkeys(differences))}"
    if newer.advice:
        yield Mistake(clause, newer.advice, keeps_cause=True, is_prior=True)
        return
    edit = partial(_renewed_if_owned, newer.owner, was_sent=was_sent)
    change = Change(_DELETE, YOU, {"renew": 1}, {"template": title}, edit, renews=True)
    yield Mistake(clause, _DELETE, (Candidate("renew", "renew", lambda _: change),), keeps_cause=True, is_prior=True)


def older_image(case: Case) -> Iterator[Mistake]:
    """Detect a StatefulSet pod that cannot pull an image which the template has replaced. It blocks the rollout."""
    workload = workload_with_template(case.obj, case.world.get)
    newer = _of_stateful_set(case, workload) if workload and workload["kind"] == "StatefulSet" else None
    if newer is None:
        return
    images = {
        each["name"]: each.get("image") for field in CONTAINER_LISTS for each in items(pod_spec(newer.owner), field)
    }
    own = {each["name"]: each.get("image") for field in CONTAINER_LISTS for each in items(pod_spec(case.obj), field)}
    for status in (each for field in _STATUS_LISTS for each in items(section(case.obj, "status"), field)):
        name = status.get("name")
        reason = section(section(status, "state"), "waiting").get("reason", "")
        if "Image" in reason and images.get(name) not in (None, own.get(name)):
            title = f"StatefulSet {newer.owner['metadata']['name']}"
            clause = (
                f"it cannot pull its image, and is older than the template of its {title}, which has {images[name]}"
            )
            yield Mistake(clause, newer.advice or _DELETE, is_prior=True, because=NOT_STARTED)


def _renewed_if_owned(workload: JsonObject, obj: JsonObject, *, was_sent: bool) -> JsonObject:
    """Return the pod *obj* updated to the current template of *workload*, or unchanged if another workload owns it.

    The members of one pod group may come from different workloads. *was_sent* means that an admission policy set the
    pod's schedulerName, which is then not reset to the default.
    """
    is_owned = (controller_of(obj) or {}).get("uid") == workload["metadata"]["uid"]
    return _renewed(workload, obj, was_sent=was_sent) if is_owned else obj


def _renewed(workload: JsonObject, obj: JsonObject, *, was_sent: bool) -> JsonObject:
    """Return *obj* with the scheduling constraints, requests and host ports of the workload's current template.

    Values that admission may have added are preserved. *was_sent* means that an admission policy set the pod's
    schedulerName.
    """
    template = pod_spec(workload)
    if was_sent and template.get("schedulerName") == DEFAULT_SCHEDULER_NAME:
        template = without(template, "schedulerName")
    spec = pod_spec(obj)
    for name in _RULES:
        rule = template.get(name)
        if name == "affinity" and workload["kind"] == "DaemonSet":  # its node affinity pins the pod to its node
            rule = {**section(spec, name), **without(rule or {}, "nodeAffinity")}
        if name == "nodeSelector" and spec.get("runtimeClassName"):  # its RuntimeClass may have added labels
            rule = section(spec, name) | (rule or {})
        if (rule or None) != (as_written(spec.get(name)) or None):
            obj = with_field(obj, name, rule)
    own = items(spec, "tolerations")
    if added := [each for each in items(template, "tolerations") if each not in own]:
        obj = with_field(obj, "tolerations", [*own, *added])
    for name in ("schedulerName", "priorityClassName"):
        if template.get(name):
            obj = with_field(obj, name, template[name])
    for field in (each for each in CONTAINER_LISTS if spec.get(each)):
        written = {each["name"]: each for each in items(template, field)}
        obj = with_field(obj, field, [_like(written.get(each["name"]), each, obj) for each in spec[field]])
    return obj


def _like(written: JsonObject | None, container: JsonObject, pod: JsonObject) -> JsonObject:
    """Return the pod's *container* with the requests, limits and host ports of the template's container *written*."""
    if written is None:
        return container
    if _host_ports(written) != _host_ports(container) and not pod_spec(pod).get("hostNetwork"):
        container = {**container, "ports": items(written, "ports")}
    resources = {"limits": section(section(written, "resources"), "limits"), "requests": _asks(written)}
    if LIMIT_RANGER in section(pod["metadata"], "annotations"):
        resources = {name: section(section(container, "resources"), name) | own for name, own in resources.items()}
    return {**container, "resources": resources}


def _asks(container: JsonObject) -> JsonObject:
    resources = section(container, "resources")
    return section(resources, "limits") | section(resources, "requests")


def _host_ports(container: JsonObject) -> set[int]:
    return {each["hostPort"] for each in items(container, "ports") if each.get("hostPort")}


def _differences(old: JsonObject, new: JsonObject) -> Iterator[str]:
    """Yield a phrase for each scheduling difference between two pod specs, such as ``1Gi memory instead of 20Gi``."""
    for field in CONTAINER_LISTS:
        for was, now in zip(items(old, field), items(new, field), strict=True):
            before = _asks(was)
            after = _asks(now)
            for name in (
                resource for resource in before | after if amount_in(before, resource) != amount_in(after, resource)
            ):
                yield f"{after.get(name, 'no')} {resource_text(name)} instead of {before.get(name, 'none')}"
            if _host_ports(was) != _host_ports(now):
                yield "other host ports"
    for name in (*_RULES, "tolerations", "schedulerName", "priorityClassName"):
        if (old.get(name) or None) != (new.get(name) or None):
            yield f"{'other' if name.endswith('s') else 'another'} {name}"
