"""Detects a deadlocked gang: its minimum counts pods that its JobSet creates only after other members have started."""

from collections.abc import Iterator
from typing import Final

from berth.api.job_operators import JOB_SET
from berth.api.json_objects import items, section
from berth.simulated.controllers.state import full_kind
from berth.tools.remedies.mistakes.check_types import Case, Mistake
from berth.tools.remedies.templates import controllers_above

_JOB_SET: Final = f"JobSet.{JOB_SET.group}"


def jobs_in_order(case: Case) -> Iterator[Mistake]:
    group = case.world.cluster.group_of(case.pod)
    if group is None or group.bound:
        return
    for owner in controllers_above(case.obj, case.world.get):
        job_set = case.world.get(_JOB_SET, group.namespace, owner["name"]) if full_kind(owner) == _JOB_SET else None
        spec = section(job_set or {}, "spec")
        field = "dependsOn" if any(job.get("dependsOn") for job in items(spec, "replicatedJobs")) else ""
        if section(spec, "startupPolicy").get("startupPolicyOrder") == "InOrder":
            field = "startupPolicyOrder: InOrder"
        if field:
            clause = f"its JobSet has {field}, so it creates the other members only after these have started"
            advice = "give each step of the JobSet a PodGroup of its own, whose minimum counts only that step"
            yield Mistake(clause, advice, keeps_cause=True)
