"""Converts what earlier releases stored in dumps, recordings and API objects into what this release reads.

A change that would keep a stored file from opening, or from giving the same decisions, gets a step here, so that no
other module needs to know about earlier releases. A field that was only added needs no step, but a default.
"""

import re
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, replaced, without
from berth.api.move_taints import MOVE_TAINT_KEY
from berth.core.batch.quotas.limits import OVER_ALL_GUARANTEES, OVER_LIMIT
from berth.core.cluster.reservations.victim_policy import RECLAIMED, RECLAIMED_UP_TO_0_10
from berth.tools.records.lines import DecisionLine, Header, Line

_REMOVED_SETTINGS: Final = ("jobRules",)

# Berth 0.1 reserved nodes with this taint. Up to 0.10, its pods tolerated the taint without saying so in their spec.
_RESERVATION_KEY: Final = "status-taint.cluster-autoscaler.kubernetes.io/berth-hold"
_FIRST_MOVE_KEY: Final = "berth/held-for"  # `berth move` of 0.1 set it, and releases up to 0.10 recognized it
_UP_TO_0_10: Final = re.compile(r"0\.(\d|10)\.")

# Pairs of a pattern in the messages of releases up to 0.10 and today's words. All are applied, in this order. A message
# can quote a user's plugin, so each pattern has enough of Berth's sentence to match nothing else.
_JOB: Final = r"(?:the )?(?:pod |PodGroup |\w+/\w)"
_OWNER: Final = rf"(?= the (?:waiting|late members of|lost members of) {_JOB}| \d+ lost member| it(?:$|[.;]| on \w))"
_OF_QUOTA: Final = (
    rf"(?:{OVER_LIMIT}|{OVER_ALL_GUARANTEES}|reserved for other queues|"
    r"(?:reserved for the waiting|left in queue) [^:]{1,999})"
)
_REWORDINGS: Final = (
    (f"room is (?:held|kept) for{_OWNER}", "resources are reserved for"),
    (f"Room is (?:held|kept) for{_OWNER}", "Resources are reserved for"),
    (f"uota is held for{_OWNER}", "uota is reserved for"),
    ("Room is held for it no more, because", "Resources are no longer reserved for it, because"),
    ("Quota is held for it no more, because", "Quota is no longer reserved for it, because"),
    (r"is held for it\. It awaits the end of", "is reserved for it. It awaits the end of"),
    ("older job, for which room is held", "older job, for which resources are reserved"),
    ("would take the room of started jobs'", "would take the resources of started jobs'"),
    (", so it cannot ask room back", ", so it cannot reclaim"),
    ("other queues do not free enough room on", "other queues do not free enough resources on"),
    (
        "taken the room of the evicted pods, which Berth could not hold;",
        "taken the resources of the evicted pods, which Berth could not reserve;",
    ),
    ("needed the room to return after a failure", "needed the resources to return after a failure"),
    (rf"{RECLAIMED_UP_TO_0_10}(?=(?:\S+ ){{2,40}}borrowed\b)", RECLAIMED),
    (r"((?:Queue|ElasticQuota) \S+) is more than Max", rf"\1 {OVER_LIMIT}"),
    ("total ElasticQuota used is more than min", OVER_ALL_GUARANTEES),
    (rf"is rejected in PreFilter because(?= [^:]{{0,999}}?{_OF_QUOTA})", "is rejected because"),
    (rf"({_OF_QUOTA}): (\S+) (\S+) of (\S+) used, (\S+) asked", r"\1: \3 of \4 \2 in use, \5 more requested"),
    (r"more requested \((\S+) of the use are only held\)", r"more requested (the usage includes \1 reserved)"),
)
_EVENT_REASONS: Final = ("FailedScheduling", "Preempted", "RoomHeld", "RoomKept", "RoomGivenUp")
_POD_CONDITIONS: Final = ("PodScheduled", "DisruptionTarget")


def migrated_config(header: Header) -> JsonObject:
    """Return the configuration in a file's or a leader's *header*, without the settings that Berth has removed."""
    return without(header.config, *_REMOVED_SETTINGS)


def migration_notes(header: Header) -> tuple[str, ...]:
    """Return a note for each setting that was in effect, and that `migrated_config` drops."""
    return tuple(
        f"Berth {header.berth} ran with the setting {name}. This release ignores it, so decisions may differ."
        for name in _REMOVED_SETTINGS
        if header.config.get(name)
    )


def migrated_line(text: bytes, header: Header) -> bytes:
    """Return the JSON of a line that follows *header*, as this release would have written it.

    In the file of a later release, the taints of 0.1 stay, because that scheduler treated them like any other taint.
    Raises `msgspec.DecodeError`.
    """
    has_old_key = _RESERVATION_KEY.encode() in text or _FIRST_MOVE_KEY.encode() in text
    if not (has_old_key and _UP_TO_0_10.match(header.berth)):
        return text
    return msgspec.json.encode(_with_current_taints(msgspec.json.decode(text)))


def with_current_decision(line: Line, header: Header | None) -> Line:
    """Return the line of a recording, with today's words in the message of a decision."""
    if type(line) is DecisionLine and line.message and header and _UP_TO_0_10.match(header.berth):
        return replace(line, message=migrated_message(line.message))
    return line


def with_current_messages(obj: JsonObject) -> JsonObject:
    """Return an object with today's words in the scheduler's messages. The object need not be valid.

    Only pending and terminating pods, pod groups and the scheduler's events have such messages. An object does not tell
    which release wrote them, so today's messages must pass unchanged.
    """
    kind = obj["kind"]
    if kind == "Event":
        return _with_current_text(obj) if obj.get("reason") in _EVENT_REASONS else obj
    match obj:
        case {"kind": "Pod", "spec": {"nodeName": node}} if node and not obj["metadata"].get("deletionTimestamp"):
            return obj
        case {"kind": "Pod" | "PodGroup" | "CompositePodGroup", "status": {"conditions": list(conditions)}}:
            current = [_with_current_text(each) if _is_of_scheduler(each, kind) else each for each in conditions]
            return obj if current == conditions else replaced(obj, ("status", "conditions"), current)
        case _:
            return obj


def _is_of_scheduler(condition: Any, kind: str) -> bool:
    return isinstance(condition, dict) and (kind != "Pod" or condition.get("type") in _POD_CONDITIONS)


def _with_current_text(report: JsonObject) -> JsonObject:
    """Migrate the text of a condition or an Event. The API `events.k8s.io` calls that text `note`."""
    texts = {name: text for name in ("message", "note") if isinstance(text := report.get(name), str)}
    return report | {name: migrated_message(text) for name, text in texts.items()}


def migrated_message(message: str) -> str:
    """Return one of the scheduler's messages in today's words."""
    for pattern, replacement in _REWORDINGS:
        message = re.sub(pattern, replacement, message)
    return message


def _with_current_taints(value: Any, field: str = "") -> Any:
    """Drop the reservation's taint, and rename the taint of moves, also in the tolerations of pods and templates."""
    if isinstance(value, list):
        kept = (each for each in value if not (field == "taints" and _has_key(each, _RESERVATION_KEY)))
        return [_with_current_taints(each, field) for each in kept]
    if field in ("taints", "tolerations") and _has_key(value, _FIRST_MOVE_KEY):
        return {**value, "key": MOVE_TAINT_KEY}
    if isinstance(value, dict):
        return {name: _with_current_taints(each, name) for name, each in value.items()}
    return value


def _has_key(taint: Any, key: str) -> bool:
    return isinstance(taint, dict) and taint.get("key") == key
