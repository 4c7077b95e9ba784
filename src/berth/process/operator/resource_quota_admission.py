"""`QuotaAdmission`: periodically admits the PodGroups that fit their ResourceQuotas, and posts events for the others.

Each round first looks at the pods, and then lists the quotas. The API server charges a quota before it stores a pod, so
the list includes every pod that the round has seen. A watch could lag: the operator might see all 8 pods of a gang
while the quota still shows 0 of 8 GPUs, and admit a second gang. The quotas are listed only while a group waits.

A restarted operator recognizes admitted groups by their phase, and starts their timeouts again. It assumes that each
of them was admitted at its creation.
"""

import logging
from collections import defaultdict
from datetime import datetime
from typing import Final

import msgspec

from berth.api.meta import ObjectReference
from berth.api.owner_groups import owner_group_name
from berth.api.volcano import GROUP_VERSION
from berth.kube.clock import SYSTEM_CLOCK, Clock
from berth.kube.errors import KubeError
from berth.kube.event_recorder import EventRecorder
from berth.kube.reflector import Key
from berth.kube.session import Api
from berth.process.operator.resource_quota_fit import Demand, Limit, groups_that_must_wait
from berth.process.operator.resource_quotas import QuotaReader
from berth.process.operator.volcano import ObservedGroup, VolcanoGroupWriter, awaits_admission
from berth.process.runtime.logs import RepeatedWarnings

_LOG = logging.getLogger(__name__)

ROUND_S: Final = 2.0  # short compared with the start of a job, and one list at this rate is a small load
START_TIMEOUT_S: Final = 120.0  # enough for a controller to fail over, or to create thousands of pods
RELEASE_LAG_S: Final = 10.0  # the quota controller usually subtracts a finished pod within a second
_REPEAT_EVENT_S: Final = 30 * 60.0  # the API server deletes an event after an hour by default


class _Namespace(msgspec.Struct):
    """The PodGroups of one namespace by state. `groups_that_must_wait` describes the three states."""

    waiting: list[Demand] = []
    starting: list[Demand] = []
    jobs: list[Demand] = []


class QuotaAdmission:
    """Tells a `VolcanoGroupWriter` which groups may leave the phase Pending.

    This class handles its own `Reflector` of PodGroups. The first round must see all admitted groups, and kopf does not
    report when it has delivered its first list.
    """

    def __init__(
        self, writer: VolcanoGroupWriter, session: Api, events: EventRecorder, clock: Clock = SYSTEM_CLOCK
    ) -> None:
        self._writer = writer
        self._reader = QuotaReader(session)
        self._events = events
        self._clock = clock
        self._groups: dict[Key, tuple[ObservedGroup, Demand]] = {}
        self._admitted_s_by_uid: dict[str, float] = {}
        self._start_deadlines_s: dict[Key, float] = {}
        self._recent_jobs: dict[Key, tuple[Demand, float]] = {}  # with the time until which each job counts
        self._next_event_s: dict[Key, float] = {}

    def is_admitted(self, group: ObservedGroup) -> bool:
        return group.metadata.uid in self._admitted_s_by_uid or _never_waits(group)

    def updated(self, obj: ObservedGroup) -> None:
        meta = obj.metadata
        created_s = datetime.fromisoformat(meta.creation_timestamp).timestamp() if meta.creation_timestamp else 0.0
        self._groups[meta.namespace, meta.name] = obj, Demand(meta.name, created_s, self._reader.minimum_milli(obj))

    def deleted(self, obj: ObservedGroup) -> None:
        key = obj.metadata.namespace, obj.metadata.name
        self._groups.pop(key, None)
        self._admitted_s_by_uid.pop(obj.metadata.uid, None)
        self._start_deadlines_s.pop(key, None)
        self._next_event_s.pop(key, None)

    async def run(self) -> None:
        """Run until cancelled. The pods, Queues and PodGroups must be synced first."""
        warnings = RepeatedWarnings(_LOG)
        while True:
            try:
                await self._admit_groups()
            except KubeError as error:
                warnings.failed("list of ResourceQuotas", error)
            else:
                warnings.recovered("list of ResourceQuotas")
            await self._clock.sleep(ROUND_S)

    async def _admit_groups(self) -> None:
        namespaces = {name: groups for name, groups in self._classify_groups().items() if groups.waiting}
        if not namespaces:
            return
        limits = await self._reader.limits_by_namespace()
        wall_s = self._clock.wall_ns() / 1e9
        for namespace, groups in namespaces.items():
            must_wait = groups_that_must_wait(
                limits.get(namespace, ()),
                waiting=groups.waiting,
                starting=groups.starting,
                jobs=groups.jobs,
                now_s=wall_s,
            )
            for minimum in groups.waiting:
                key = namespace, minimum.name
                group, current_minimum = self._groups.get(key, (None, None))
                if group is None or current_minimum != minimum:
                    continue  # the group was deleted or changed during the request
                if limit := must_wait.get(minimum.name):
                    self._report_wait(key, limit)
                else:
                    self._admitted_s_by_uid[group.metadata.uid] = wall_s
                    self._writer.check(key)

    def _classify_groups(self) -> dict[str, _Namespace]:
        now_s = self._clock.monotonic()
        namespaces: dict[str, _Namespace] = defaultdict(_Namespace)
        for key, (group, minimum) in self._groups.items():
            pods = self._writer.members(key)
            member_count = sum(not pod.metadata.deletion_timestamp for pod in pods)
            if awaits_admission(group, pods) and not self.is_admitted(group):
                if not self._writer.queues.is_closed(group.queue_key):
                    namespaces[key[0]].waiting.append(minimum)
            elif member_count >= group.min_pods or group.status.phase == "Completed" or _never_waits(group):
                self._start_deadlines_s.pop(key, None)
            elif now_s < self._start_deadlines_s.setdefault(key, now_s + START_TIMEOUT_S):
                namespaces[key[0]].starting.append(minimum)
            if any(not pod.has_finished and pod.spec.restart_policy != "Always" for pod in pods):
                admitted_s = self._admitted_s_by_uid.get(group.metadata.uid, minimum.since_s)
                usage = Demand(minimum.name, admitted_s, _estimated_usage_milli(minimum, group.min_pods, len(pods)))
                self._recent_jobs[key] = usage, now_s + RELEASE_LAG_S
        # A finished job counts a little longer. Its usage would otherwise look permanent until the quota is updated.
        for key, (usage, until_s) in list(self._recent_jobs.items()):
            if now_s < until_s:
                namespaces[key[0]].jobs.append(usage)
            else:
                del self._recent_jobs[key]
        return namespaces

    def _report_wait(self, key: Key, limit: Limit) -> None:
        now_s = self._clock.monotonic()
        if now_s < self._next_event_s.get(key, now_s):
            return
        self._next_event_s[key] = now_s + _REPEAT_EVENT_S
        group, minimum = self._groups[key]
        regarding = ObjectReference(
            api_version=GROUP_VERSION, kind="PodGroup", namespace=key[0], name=key[1], uid=group.metadata.uid
        )
        note = _wait_note(minimum.amounts_milli[limit.resource], limit)
        self._events.event(
            regarding,
            "Warning",
            "WaitingForResourceQuota",
            "Admit",
            note,
            controller="berth-operator",
            may_repeat=False,
        )


def _never_waits(group: ObservedGroup) -> bool:
    """Return True for the group of a plain Job or StatefulSet, whose controller creates pods in any phase.

    Such a group lacks pods mostly because its Job is suspended, so it must not keep later groups waiting.
    """
    return group.metadata.name == owner_group_name(group.metadata)


def _estimated_usage_milli(minimum: Demand, min_pods: int, pod_count: int) -> dict[str, int]:
    """Scale the minimum of an elastic job to its pods. The operator does not keep the requests of pods in memory."""
    return {name: milli * max(pod_count, min_pods) // min_pods for name, milli in minimum.amounts_milli.items()}


def _wait_note(needed_milli: int, limit: Limit) -> str:
    needed, used, hard = (
        f"{milli}m" if milli % 1000 else str(milli // 1000)
        for milli in (needed_milli, limit.used_milli, limit.hard_milli)
    )
    note = (
        f"The PodGroup stays Pending until its minimum fits ResourceQuota {limit.quota_name}: "
        f"it needs {needed} {limit.resource}, and {used} of {hard} are in use."
    )
    if needed_milli + limit.used_milli <= limit.hard_milli:
        note += " Other PodGroups are ahead of it."
    return note
