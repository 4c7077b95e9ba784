"""The annotations that tell a simulation when an object arrives, and how its pods run, write checkpoints and wait."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from berth.api.durations import DAYS_RULE, MAX_DAYS_NS, parse_with_days
from berth.api.json_objects import JsonObject

ARRIVES_AFTER: Final = "berth.dev/arrives-after"
RUNS_FOR: Final = "berth.dev/runs-for"
WAITS_AT_MOST: Final = "berth.dev/waits-at-most"
CHECKPOINTS_EVERY: Final = "berth.dev/checkpoints-every"
TIME_ANNOTATIONS: Final = (ARRIVES_AFTER, RUNS_FOR, WAITS_AT_MOST, CHECKPOINTS_EVERY)


def parse_seconds(value: object) -> float:
    """Read a duration of up to 3650 days, as `parse_with_days` does. Raises `ValueError`."""
    if not isinstance(value, str):
        raise ValueError(f"want a duration as a string, such as 90s, got {value!r:.80}")  # noqa: TRY004 - users' input
    with suppress(ValueError):
        duration = parse_with_days(value)
        if 0 <= duration.ns <= MAX_DAYS_NS:
            return duration.seconds
    raise ValueError(f"{DAYS_RULE}, got {value!r:.80}")


def annotations_of(obj: JsonObject) -> Iterator[JsonObject]:
    """Yield the annotations of an object, and then those of its pod template. Types may be unchecked yet."""
    for path in (("metadata", "annotations"), ("spec", "template", "metadata", "annotations")):
        part: object = obj
        for name in path:
            part = part.get(name) if isinstance(part, dict) else None
        if isinstance(part, dict):
            yield part


def time_annotations(obj: JsonObject) -> list[tuple[str, object]]:
    return [(key, each[key]) for each in annotations_of(obj) for key in TIME_ANNOTATIONS if key in each]


def annotated_s(key: str, *objects: JsonObject) -> float | None:
    """Return the seconds in the annotation *key* of the first object that has it. Raises `ValueError`."""
    values = (value for obj in objects for name, value in time_annotations(obj) if name == key)
    return next(map(parse_seconds, values), None)
