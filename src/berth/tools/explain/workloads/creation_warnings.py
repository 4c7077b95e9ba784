"""Finds the warning that says why a job has no pods.

The controller that fails is often not the job's own. For example, Trainer creates a JobSet for a TrainJob, and if the
API server rejects the JobSet's Job, only the JobSet gets an event. So all objects below the job are searched.
"""

import re
from collections.abc import Iterable
from typing import Final

from berth.api.json_objects import JsonObject
from berth.core.cluster.pod_deadlines import seconds_of
from berth.simulated.controllers.pods import is_active
from berth.tools.explain.batch.jobs import JobWithoutPods
from berth.tools.explain.document import CreationWarning
from berth.tools.explain.formatting import quoted
from berth.tools.explain.messages.events import Event, Events
from berth.tools.explain.workloads.missing_pods import failed_creation
from berth.tools.explain.workloads.owner_state import WORKLOADS, has_failed, wants_pods
from berth.tools.explain.workloads.owner_tree import OwnerTree, key_of

# Reasons of warnings that block no pod: failed cleanups, and the training operator's remarks on a pod template.
_UNRELATED: Final = re.compile("Delet|Cleanup|^SettedPodTemplate")


def creation_warning(job: JsonObject, below: Iterable[JsonObject], events: Events) -> CreationWarning | None:
    """Return the newest warning about a *job* without pods, or about an object *below* it.

    Return None if there is none, or if the job is suspended or has succeeded, and so needs no pods.
    """
    if not wants_pods(job):
        return None
    warnings = [
        CreationWarning(obj["kind"], obj["metadata"]["name"], event.reason, event.message, event.time)
        for obj in (job, *below)
        for event in _warnings_about(obj, events)
    ]
    return max(warnings, key=lambda each: seconds_of(each.time, 0.0), default=None)


def _warnings_about(obj: JsonObject, events: Events) -> list[Event]:
    kind = key_of(obj).kind
    if kind in WORKLOADS:
        return list(filter(None, [failed_creation(obj, events)]))
    if kind == "Pod" or obj["kind"] == "PodGroup":  # their warnings are about scheduling and running
        return []
    return [each for each in events.about_this(obj) if each.is_warning and not _UNRELATED.search(each.reason)]


def jobs_without_pods(jobs: Iterable[JsonObject], tree: OwnerTree, events: Events) -> list[JobWithoutPods]:
    """Return those of the *jobs* that have not ended, have no pods, and have a warning. The oldest comes first.

    A job that is a part of another one, such as the Job of a JobSet, is not listed separately.
    """
    trees = [(job, tree.below(job)) for job in jobs]
    parts = {key_of(each) for _, below in trees for each in below}
    found = []
    for job, below in trees:
        if key_of(job) in parts or has_failed(job) or _has_pods(job, below):
            continue
        if warning := creation_warning(job, below, events):
            meta = job["metadata"]
            name = f"{job['kind'].lower()}/{meta['name']}"
            found.append(JobWithoutPods(meta["namespace"], name, meta.get("creationTimestamp") or "", warning))
    return sorted(found, key=lambda each: (each.created, each.namespace, each.name))


def _has_pods(job: JsonObject, below: Iterable[JsonObject]) -> bool:
    """Return True if the job has pods. An operator also warns of failed pods, so for its jobs these count too."""
    pods = [each for each in below if each["kind"] == "Pod"]
    return any(map(is_active, pods)) if key_of(job).kind in WORKLOADS else bool(pods)


def warning_text(warning: CreationWarning) -> str:
    text = f'{warning.kind} "{warning.name}" has the warning {warning.reason}: {quoted(warning.message)}'
    return " ".join(text.split())  # a reason may contain line breaks too
