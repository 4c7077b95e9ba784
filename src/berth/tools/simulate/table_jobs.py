"""The Jobs that stand for the rows of a table: fits them to the scheduler and the queues of a simulation."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, replaced, without
from berth.api.volcano import QUEUE_ANNOTATION
from berth.core.config.effective import EffectiveConfig
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.explain.words import listed

FROM_TABLE: Final = "berth.dev/from-table"  # a label
_ANNOTATIONS: Final = ("spec", "template", "metadata", "annotations")


def is_table_job(obj: JsonObject) -> bool:
    labels = obj["metadata"].get("labels")
    return obj["kind"] == "Job" and isinstance(labels, dict) and FROM_TABLE in labels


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
    unknown: dict[str, None] = {}

    def fitted(job: JsonObject) -> JsonObject:
        annotations = job["spec"]["template"]["metadata"]["annotations"]
        if (queue := annotations.get(QUEUE_ANNOTATION)) and queue not in queues:
            unknown[queue] = None
            job = replaced(job, _ANNOTATIONS, without(annotations, QUEUE_ANNOTATION))
        return replaced(job, ("spec", "template", "spec", "schedulerName"), scheduler)

    objects = [fitted(each) if is_table_job(each) else each for each in snapshot.objects]
    note = f"No Queue is named {listed(unknown, 'or')}. Those jobs join the Queue that lists their namespace, if any."
    return replace(snapshot, objects=objects, notes=(*snapshot.notes, *([note] if queues and unknown else [])))
