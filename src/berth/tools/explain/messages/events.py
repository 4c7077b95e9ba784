"""Indexes the Kubernetes Events of a cluster snapshot, and interprets those of node autoscalers."""

import re
from collections.abc import Iterable
from contextlib import suppress
from typing import Final, NamedTuple

import msgspec

from berth.api.json_objects import JsonObject, items, section, without_nulls
from berth.api.meta import ApiStruct, ObjectMeta, ObjectReference
from berth.api.pod import Pod
from berth.core.cluster.pod_deadlines import seconds_of

OWN_PROGRAM: Final = "berth"  # the field manager of Berth's events; the API server takes it from the user agent

_ANNOUNCEMENTS: Final = ("TriggeredScaleUp", "Nominated")
_NO_SCALE_UP_REASONS: Final = ("NotTriggerScaleUp", "FailedScaleUp")
_LIKE_KARPENTER: Final = ("karpenter", "eks-auto-mode")  # these also use the event reason FailedScheduling
_NAMED_NODE: Final = re.compile(r"\bnode/([\w.-]+)")  # in Karpenter's announcement
_NAMED_CLAIM: Final = re.compile(r"\bnodeclaim/([\w.-]+)")  # a NodeClaim is the owner of its Node
_GROWTH: Final = re.compile(r"(\d{1,9})->(\d{1,9})")  # a node group's old and new size, from Cluster Autoscaler


class Event(NamedTuple):
    """A Kubernetes Event. *time* is its last repetition, in RFC 3339, and *reporter* may be empty.

    *program* is the field manager that created the event, such as ``kube-scheduler``. Many sources leave it out.
    """

    time: str
    reporter: str
    reason: str
    message: str
    is_warning: bool
    program: str


class AutoscalerAnswer(NamedTuple):
    """An autoscaler's latest event about a pod, which either announces a new node or declines to add one.

    *is_coming* is true until the announced node is Ready, and *has_come* afterwards. If it declined, both are false.
    """

    is_coming: bool
    reporter: str
    message: str
    has_come: bool = False

    @property
    def is_karpenter(self) -> bool:
        return self.reporter.startswith(_LIKE_KARPENTER)


class _Source(ApiStruct, frozen=True):
    component: str = ""


class _Series(ApiStruct, frozen=True):
    last_observed_time: str = ""


class _ManagedFields(ApiStruct, frozen=True):
    manager: str = ""


class _Metadata(ObjectMeta, frozen=True):
    managed_fields: tuple[_ManagedFields, ...] = ()


class _Stored(ApiStruct, frozen=True):
    """An Event as the API stores it, with the fields of both ``v1`` and ``events.k8s.io/v1``."""

    metadata: _Metadata = msgspec.field(default_factory=_Metadata)
    involved_object: ObjectReference | None = None
    regarding: ObjectReference = ObjectReference()
    source: _Source = _Source()
    deprecated_source: _Source = _Source()
    reporting_component: str = ""
    reporting_controller: str = ""
    series: _Series = _Series()
    last_timestamp: str = ""
    deprecated_last_timestamp: str = ""
    event_time: str = ""
    reason: str = ""
    message: str = ""
    note: str = ""
    type: str = ""


class Events:
    """An index of Kubernetes Events by involved object. Malformed Events are skipped.

    *nodes* are used to check whether a scale-up that an autoscaler announced has finished. *written_pods* are the
    user's pod manifests without a UID. A copy of the cluster invents one, so their events are matched by time.
    """

    def __init__(
        self, objects: Iterable[JsonObject], nodes: Iterable[JsonObject] = (), written_pods: Iterable[JsonObject] = ()
    ) -> None:
        written = (each["metadata"] for each in written_pods)
        self._written = {(each.get("namespace"), each.get("name")) for each in written}
        ready = [each["metadata"] for each in nodes if _is_ready(each)]
        self._ready_claims = {owner.get("name") for each in ready for owner in items(each, "ownerReferences")}
        self._ready_since = {each["name"]: each.get("creationTimestamp") or "" for each in ready}
        self._by_object: dict[tuple[str, str, str], list[tuple[str, Event]]] = {}
        for each in objects:
            with suppress(msgspec.ValidationError):
                self._add(msgspec.convert(without_nulls(each), _Stored))

    def _add(self, stored: _Stored) -> None:
        about = stored.involved_object or stored.regarding
        times = stored.series.last_observed_time, stored.last_timestamp, stored.deprecated_last_timestamp
        reporters = stored.source.component, stored.deprecated_source.component, stored.reporting_component
        event = Event(
            time=max(*times, stored.event_time) or stored.metadata.creation_timestamp or "",
            reporter=next(filter(None, reporters), stored.reporting_controller),
            reason=stored.reason,
            message=stored.message or stored.note,
            is_warning=stored.type == "Warning",
            program=next((each.manager for each in stored.metadata.managed_fields), ""),
        )
        key = about.kind, about.namespace or stored.metadata.namespace, about.name
        self._by_object.setdefault(key, []).append((about.uid, event))

    def about(self, obj: JsonObject) -> list[Event]:
        """Return the events about an object, the newest first."""
        return self._about(obj["kind"], msgspec.convert(without_nulls(obj["metadata"]), ObjectMeta))

    def about_this(self, obj: JsonObject) -> list[Event]:
        """Like `about`, but an event with another UID never counts, however recent it is.

        A job that is deleted and applied again often gets its predecessor's last warning in the second of its creation.
        """
        meta = msgspec.convert(without_nulls(obj["metadata"]), ObjectMeta)
        created_s = seconds_of(meta.creation_timestamp, 0.0)
        own = (
            event
            for uid, event in self._by_object.get((obj["kind"], meta.namespace, meta.name), ())
            if (uid == meta.uid if uid and meta.uid else seconds_of(event.time, created_s) >= created_s)
        )
        return sorted(own, reverse=True)

    def about_pod(self, pod: Pod) -> list[Event]:
        """Return the events about a pod, the newest first."""
        return self._about("Pod", pod.metadata)

    def about_pod_group(self, namespace: str, name: str) -> list[Event]:
        """Return the events about a PodGroup, the newest first. A tenant may be unable to read the object itself."""
        return self._about("PodGroup", ObjectMeta(namespace=namespace, name=name))

    def _about(self, kind: str, meta: ObjectMeta) -> list[Event]:
        """Return the events about an object, newest first, without those about an earlier one of the same name."""
        found = self._by_object.get((kind, meta.namespace, meta.name), ())
        created = meta.creation_timestamp or ""
        # A kubelet may report on a deleted pod after its successor was created, so for pods only the UID counts. The
        # events of nodes and of mirror pods have another UID than the object, which leaves only the time.
        is_mirror = any(owner.kind == "Node" for owner in meta.owner_references)
        goes_by_time = kind != "Pod" or is_mirror or not meta.uid or (meta.namespace, meta.name) in self._written
        own = (
            event
            for uid, event in found
            if uid in ("", meta.uid) or (goes_by_time and (event.time or created) >= created)
        )
        return sorted(own, reverse=True)

    def autoscaler(self, pod: Pod) -> AutoscalerAnswer | None:
        """Return the latest event in which cluster-autoscaler or Karpenter announces or refuses a new node for the pod.

        Return None if there is no such event, or if the pod's `PodScheduled=False` condition has another reason than
        Unschedulable. Autoscalers ignore such a pod, so their events are obsolete.
        """
        reasons = {
            each.reason for each in pod.status.conditions if (each.type, each.status) == ("PodScheduled", "False")
        }
        if reasons - {"Unschedulable"}:  # other reasons request no scale-up, so earlier events are obsolete
            return None
        for event in self.about_pod(pod):
            is_karpenter = event.reporter.startswith(_LIKE_KARPENTER) and event.reason == "FailedScheduling"
            if is_karpenter or event.reason in (*_ANNOUNCEMENTS, *_NO_SCALE_UP_REASONS):
                is_announced = event.reason in _ANNOUNCEMENTS
                has_come = is_announced and self._has_come(event)
                reporter = event.reporter or "the autoscaler"
                return AutoscalerAnswer(is_announced and not has_come, reporter, event.message, has_come)
        return None

    def _has_come(self, announcement: Event) -> bool:
        """Return True if an announced scale-up has finished: the named node is Ready, or enough new nodes are."""
        if named := _NAMED_NODE.search(announcement.message):
            return named[1] in self._ready_since
        if (named := _NAMED_CLAIM.search(announcement.message)) and named[1] in self._ready_claims:
            return True
        count = sum(int(new) - int(old) for old, new in _GROWTH.findall(announcement.message))
        since = announcement.time[: len("2000-01-01T00:00:00")]  # a node's time has whole seconds
        return bool(since) and sum(each >= since for each in self._ready_since.values()) >= max(1, count)


def _is_ready(node: JsonObject) -> bool:
    conditions = items(section(node, "status"), "conditions")
    return any((each.get("type"), each.get("status")) == ("Ready", "True") for each in conditions)
