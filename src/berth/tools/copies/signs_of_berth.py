"""Infers from what schedulers have reported which scheduler names Berth serves, if no configuration is known.

An annotation of Berth on a pod is no such sign: users keep it when they forget `schedulerName`, and after a return to
kube-scheduler.
"""

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from berth.api.json_objects import JsonObject
from berth.core.cluster.reservations.wait_cause_messages import cause_in
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.core.scheduling.exports_for_tools import OWN_CONDITION_REASONS
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.explain.messages import last_attempt
from berth.tools.explain.messages.events import Events
from berth.tools.sources.legacy_manifests import mappings

_GANG_SENTENCE: Final = re.compile(r"\d of \d+ members ")


class _Report(NamedTuple):
    scheduler_name: str
    reason: str
    message: str


def schedulers_of_berth(snapshot: Snapshot) -> set[str]:
    """Return the schedulers that have reported something that kube-scheduler never says."""
    return {each.scheduler_name for each in _reports(snapshot) if _is_berths(each)}


def schedulers_with_quotas(snapshot: Snapshot) -> set[str]:
    """Return the schedulers whose messages on waiting pods and on PodGroups show that they enforce quotas."""
    return {each.scheduler_name for each in _reports(snapshot) if last_attempt.mentions_quotas(each.message)}


def shows_disabled_preemption(snapshot: Snapshot) -> bool:
    """Return True if the message on a pending pod says that its scheduler runs with `preemption: false`."""
    return any(last_attempt.says_preemption_is_off(each.message) for each in _conditions(snapshot))


def _is_berths(report: _Report) -> bool:
    message = report.message
    return (
        report.reason in OWN_CONDITION_REASONS
        or cause_in(message) is not None
        or _GANG_SENTENCE.search(message) is not None
        or last_attempt.mentions_quotas(message)
        or last_attempt.mentions_missing_topology_plugin(message)
        or last_attempt.says_preemption_is_off(message)
    )


def _reports(snapshot: Snapshot) -> list[_Report]:
    """Return the conditions of waiting pods, and the newest warning that their schedulers gave each PodGroup.

    A gang's members may lack its cause, because Berth limits the writes for large gangs.
    """
    reports = list(_conditions(snapshot))
    schedulers = {_scheduler_of(each) for each in _waiting_pods(snapshot)}
    events = Events(filter(_is_about_group, snapshot.events))
    for group in (each["metadata"] for each in snapshot.objects if each["kind"] == "PodGroup"):
        about = events.about_pod_group(group.get("namespace", ""), group.get("name", ""))
        newest = next((each for each in about if each.reporter in schedulers), None)
        if newest and newest.is_warning:
            reports.append(_Report(newest.reporter, "", newest.message))
    return reports


def _conditions(snapshot: Snapshot) -> Iterator[_Report]:
    for pod in _waiting_pods(snapshot):
        for each in mappings(pod.get("status"), "conditions"):
            yield _Report(_scheduler_of(pod), str(each.get("reason")), str(each.get("message")))


def _waiting_pods(snapshot: Snapshot) -> Iterator[JsonObject]:
    pods = (each for each in snapshot.objects if each["kind"] == "Pod" and isinstance(each.get("spec"), dict))
    return (each for each in pods if not each["spec"].get("nodeName"))


def _scheduler_of(pod: JsonObject) -> str:
    return str(pod["spec"].get("schedulerName") or DEFAULT_SCHEDULER_NAME)


def _is_about_group(event: JsonObject) -> bool:
    match event.get("involvedObject") or event.get("regarding"):
        case {"kind": "PodGroup"}:
            return True
    return False
