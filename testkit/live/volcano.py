"""The objects that users give to Volcano's controllers, as JSON, with the defaults that its webhooks would add."""

from collections.abc import Mapping
from typing import Any

from testkit.live.quotas import GPU, a_team_pod

from berth.api.json_objects import JsonObject

JOB_API_VERSION = "batch.volcano.sh/v1alpha1"


def a_template(gpus: int, annotations: Mapping[str, str] | None = None, **fields: Any) -> JsonObject:
    """The template of pods for Volcano that ask for one CPU. They end at once if deleted, so they need no kubelet."""
    asked = {"cpu": 1, GPU: gpus} if gpus else {"cpu": 1}
    pod = a_team_pod("default", "", asked, schedulerName="volcano", terminationGracePeriodSeconds=0, **fields)
    return {"metadata": {"annotations": dict(annotations or {})}, "spec": pod["spec"]}


def a_task(name: str, replicas: int, gpus: int = 1, *, minimum: int | None = None, **fields: Any) -> JsonObject:
    """One task of a Job. *fields* go to `a_template`."""
    template = a_template(gpus, restartPolicy="Never", **fields)
    least = replicas if minimum is None else minimum
    return {"name": name, "replicas": replicas, "minAvailable": least, "template": template}


def a_volcano_job(name: str, queue: str, *tasks: JsonObject, **spec: Any) -> JsonObject:
    minimum = sum(each["minAvailable"] for each in tasks)
    spec = {"queue": queue, "schedulerName": "volcano", "minAvailable": minimum, "tasks": list(tasks), **spec}
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": JOB_API_VERSION, "kind": "Job", "metadata": metadata, "spec": spec}


def an_annotated_workload(kind: str, name: str, pods: int) -> JsonObject:
    """A Deployment, StatefulSet or Job of Kubernetes that asks for all of its pods as a gang. Each needs one GPU."""
    annotations = {"scheduling.volcano.sh/group-min-member": str(pods)}
    head = {"kind": kind, "metadata": {"name": name, "namespace": "default", "annotations": annotations}}
    if kind == "Job":
        spec = {"parallelism": pods, "completions": pods, "template": a_template(1, restartPolicy="Never")}
        return {"apiVersion": "batch/v1", **head, "spec": spec}
    template = a_template(1) | {"metadata": {"labels": {"app": name}}}
    spec = {"replicas": pods, "selector": {"matchLabels": {"app": name}}, "template": template}
    policy = {"podManagementPolicy": "Parallel"} if kind == "StatefulSet" else {}
    return {"apiVersion": "apps/v1", **head, "spec": {**spec, **policy}}


def a_queue_command(queue: str, action: str) -> JsonObject:
    """The Command that `vcctl queue operate` creates. *action* is OpenQueue or CloseQueue."""
    target = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "name": queue, "uid": ""}
    metadata = {"name": f"{queue}-{action.lower()}", "namespace": "default"}
    head = {"apiVersion": "bus.volcano.sh/v1alpha1", "kind": "Command", "metadata": metadata}
    return {**head, "action": action, "target": target}
