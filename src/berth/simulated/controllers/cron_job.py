"""CronJobs: create Jobs on schedule, and delete old ones.

Schedules are checked once a minute. Missed runs are not caught up.

Source: k8s pkg/controller/cronjob/{cronjob_controllerv2,utils}.go; github.com/robfig/cron/v3/parser.go.
"""

from datetime import datetime
from functools import lru_cache
from typing import Final
from zoneinfo import ZoneInfo

from berth.api.json_objects import JsonObject, items, parse_time, rfc3339, section
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.pods import is_terminating
from berth.simulated.controllers.state import ControllerCache

_TIMESTAMP: Final = "batch.kubernetes.io/cronjob-scheduled-timestamp"
_MONTHS: Final = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
_DAYS: Final = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]
_NAMED: Final = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}
# For each field: first value, last value, and the names of its values, starting with the first.
_FIELDS: Final[tuple[tuple[int, int, list[str]], ...]] = (
    (0, 59, []),
    (0, 23, []),
    (1, 31, []),
    (1, 12, _MONTHS),
    (0, 7, _DAYS),
)


def reconcile(cron_job: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Create the Job that is due, and delete old Jobs."""
    plan = Plan("CronJob", cron_job, state, now)
    if is_terminating(cron_job):
        return plan
    spec = cron_job["spec"]
    status = dict(section(cron_job, "status"))
    jobs = [job for key, job in state.dependents(cron_job["metadata"]["uid"]) if key.kind == "Job"]
    active = [job for job in jobs if not _end(job)]
    minute = now.replace(second=0, microsecond=0)
    plan.requeue(60 - (now - minute).total_seconds())
    last = status.get("lastScheduleTime")
    due = is_due(spec["schedule"], minute.astimezone(ZoneInfo(spec.get("timeZone") or "UTC")))
    if due and not spec.get("suspend") and (last is None or parse_time(last) < minute):
        policy = spec.get("concurrencyPolicy")
        if policy == "Replace":
            for job in active:
                plan.delete("Job", job)
            active = []
        if not active or policy != "Forbid":
            _create(plan, minute)
            status["lastScheduleTime"] = rfc3339(minute)
    status["active"] = [
        {
            "apiVersion": "batch/v1",
            "kind": "Job",
            **{name: job["metadata"][name] for name in ("namespace", "name", "uid")},
        }
        for job in active
    ]
    successes = [job["status"]["completionTime"] for job in jobs if _end(job) == "Complete"]
    if successes:
        status["lastSuccessfulTime"] = max(successes)
    plan.set_status(status)
    for end, kept in (
        ("Complete", spec.get("successfulJobsHistoryLimit", 3)),
        ("Failed", spec.get("failedJobsHistoryLimit", 1)),
    ):
        ended = sorted((job for job in jobs if _end(job) == end), key=lambda job: job["metadata"]["creationTimestamp"])
        for job in ended[: max(len(ended) - kept, 0)]:
            plan.delete("Job", job)
    return plan


def _end(job: JsonObject) -> str:
    """The type of the condition that ended the Job, Complete or Failed; empty while the Job runs."""
    conditions = items(section(job, "status"), "conditions")
    return next(
        (each["type"] for each in conditions if each["type"] in ("Complete", "Failed") and each["status"] == "True"), ""
    )


def _create(plan: Plan, minute: datetime) -> None:
    template = plan.obj["spec"]["jobTemplate"]
    metadata = plan.obj["metadata"]
    meant = section(template, "metadata")
    name = f"{metadata['name']}-{int(minute.timestamp()) // 60}"
    about = {
        "name": name,
        "namespace": metadata["namespace"],
        "labels": section(meant, "labels"),
        "annotations": {**section(meant, "annotations"), _TIMESTAMP: rfc3339(minute)},
        "ownerReferences": [plan.owner_reference()],
    }
    plan.create("Job", {"metadata": about, "spec": template["spec"]})
    plan.report("SuccessfulCreate", f"Created job {name}")


def is_due(schedule: str, moment: datetime) -> bool:
    """True if the cron schedule includes the minute of *moment*.

    Raises:
        ValueError: the schedule is invalid.
    """
    minutes, hours, days, months, weekdays = parsed(schedule)
    if moment.minute not in minutes or moment.hour not in hours or moment.month not in months:
        return False
    by_day = moment.day in days
    by_weekday = not weekdays.isdisjoint({moment.isoweekday(), moment.isoweekday() % 7})
    # If both day fields are restricted, one match is enough.
    any_day, any_weekday = (field[0] in "*?" for field in _fields(schedule)[2::2])
    return by_day and by_weekday if any_day or any_weekday else by_day or by_weekday


def _fields(schedule: str) -> list[str]:
    fields = _NAMED.get(schedule, schedule).split()
    if len(fields) != len(_FIELDS):
        raise ValueError(f"want a schedule of five fields such as '*/5 * * * *', got {schedule!r}")
    return fields


@lru_cache(maxsize=256)
def parsed(schedule: str) -> tuple[frozenset[int], ...]:
    """The values that each of the five fields allows: minute, hour, day, month, day of the week (0 and 7 are Sunday).

    Raises:
        ValueError: the schedule is invalid.
    """
    return tuple(
        frozenset(value for part in field.lower().split(",") for value in _range(part, first, last, names))
        for field, (first, last, names) in zip(_fields(schedule), _FIELDS, strict=True)
    )


def _range(text: str, first: int, last: int, names: list[str]) -> range:
    span, _, step = text.partition("/")
    if span in ("*", "?"):
        start = first
        end = last
    else:
        low, dash, high = span.partition("-")
        start, end = (names.index(each) + first if each in names else int(each) for each in (low, high or low))
        end = last if step and not dash else end
    if not first <= start <= end <= last:
        raise ValueError(f"want values between {first} and {last}, got {text!r}")
    return range(start, end + 1, int(step or 1))
