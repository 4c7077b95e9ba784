"""The Jobs that stand for the rows of a table: fits them to the scheduler and the queues of a simulation."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, replaced, without
from berth.api.volcano import QUEUE_ANNOTATION
from berth.core.config.effective import EffectiveConfig
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.simulated.apiserver.kinds.catalogue import built_in
from berth.simulated.worlds.loading import gates_in_use
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.explain.words import listed

FROM_TABLE: Final = "berth.dev/from-table"  # a label
_ANNOTATIONS: Final = ("spec", "template", "metadata", "annotations")


def is_from_table(obj: JsonObject) -> bool:
    labels = obj["metadata"].get("labels")
    return isinstance(labels, dict) and FROM_TABLE in labels


def with_gates_for_gangs(snapshot: Snapshot) -> Snapshot:
    """Turn on the feature gates that the gangs of a table need, also if the source's scheduler has them off."""
    groups = [each for each in snapshot.objects if each["kind"] == "PodGroup" and is_from_table(each)]
    return replace(snapshot, gates={**snapshot.gates, **gates_in_use(Snapshot(groups))})


def with_fitted_jobs(snapshot: Snapshot, configs: Sequence[EffectiveConfig]) -> Snapshot:
    """Give the jobs of tables to the scheduler that is configured, and to their teams' Queues if these exist.

    A table names no scheduler, and it cannot know whether the quotas go by namespace or by Queue.
    """
    seconds = (each.config.profiles[0].scheduler_name for each in configs if each.is_second)
    scheduler = next(seconds, DEFAULT_SCHEDULER_NAME)
    if not all(any(it.scheduler_name == scheduler for it in each.config.profiles) for each in configs):
        scheduler = DEFAULT_SCHEDULER_NAME
    of_volcano = (each for each in snapshot.objects if each["apiVersion"].startswith("scheduling.volcano.sh/"))
    queues = {each["metadata"].get("name") for each in of_volcano if each["kind"] == "Queue"}
    has_groups = any(each.kind == "PodGroup" for each in built_in(configs[0].row.minor, pod_groups=True))
    unknown: dict[str, None] = {}

    def fitted(job: JsonObject) -> JsonObject:
        annotations = job["spec"]["template"]["metadata"]["annotations"]
        if (queue := annotations.get(QUEUE_ANNOTATION)) and queue not in queues:
            unknown[queue] = None
            job = replaced(job, _ANNOTATIONS, without(annotations, QUEUE_ANNOTATION))
        spec = job["spec"]["template"]["spec"]
        spec = spec if has_groups else without(spec, "schedulingGroup")
        return replaced(job, ("spec", "template", "spec"), {**spec, "schedulerName": scheduler})

    played = [each for each in snapshot.objects if has_groups or each["kind"] != "PodGroup" or not is_from_table(each)]
    objects = [fitted(each) if each["kind"] == "Job" and is_from_table(each) else each for each in played]
    notes = list(snapshot.notes)
    if len(played) < len(snapshot.objects):
        notes.append(
            "This version of Kubernetes has no PodGroups, so the members of a table's jobs are placed one by one. "
            "To play gangs, name a later one with --emulated-version."
        )
    if queues and unknown:
        names = listed(unknown, "or")
        notes.append(f"No Queue is named {names}. Those jobs join the Queue that lists their namespace, if any.")
    return replace(snapshot, objects=objects, notes=tuple(notes))
