"""The readers that turn ElasticQuotas and Volcano's Queues into queues.

Source: kubernetes-sigs/scheduler-plugins pkg/capacityscheduling/elasticquota.go; volcano-sh/apis
pkg/apis/scheduling/v1beta1, for the fields.
"""

import re
from collections.abc import Iterable
from typing import Any, Final

from berth.api import volcano
from berth.api.durations import Duration
from berth.api.pod import Pod
from berth.api.quotas import ElasticQuota
from berth.api.requests import CPU, EPHEMERAL_STORAGE, MEMORY, PODS
from berth.api.volcano import VolcanoPodGroup, VolcanoQueue
from berth.core.batch.quotas.queue_spec import Fields, QueueSpec, Reader
from berth.core.cluster.jobs.custom_group_apis import CUSTOM_FORMS
from berth.core.cluster.jobs.group_kinds import VOLCANO_POD_GROUP
from berth.core.cluster.jobs.group_specs import Form
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.stores.quota_kinds import ELASTIC_QUOTA, VOLCANO_QUEUE

_NAMESPACE: Final = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")


class ElasticQuotaReader:
    """Converts an ElasticQuota to a top-level queue for its namespace: ``min`` is the guarantee, ``max`` the limit."""

    kind: Kind[Any] = ELASTIC_QUOTA
    link_kind: Kind[Any] | None = None
    status_field = "used"

    def read(self, obj: ElasticQuota, *, strict: bool) -> QueueSpec:
        fields = Fields(self.kind, obj)
        limit = fields.limits("spec.max", obj.spec.max)
        guarantee = fields.capped("spec.min", fields.amounts("spec.min", obj.spec.min))
        if strict:
            guarantee = _as_upstream(guarantee)
            limit = limit if obj.spec.max is None else _as_upstream(limit)
        return QueueSpec(
            name=obj.metadata.namespace,
            source=fields.source,
            created=obj.metadata.creation_timestamp or "",
            guarantee=guarantee,
            limit=limit,
            faults=fields.faults,
        )

    def namespaces_named_by(self, spec: QueueSpec) -> Iterable[str]:
        return (spec.name,)

    def link_of(self, _pod: Pod) -> str:
        return ""

    def leaf_of(self, pod: Pod, _linked: Any) -> str:
        return pod.metadata.namespace

    def needs_queue(self, _name: str) -> bool:
        return False


def _as_upstream(amounts: dict[str, int]) -> dict[str, int]:
    """Return an ElasticQuota's `min` or `max` as scheduler-plugins interprets it, for `strict` mode.

    Omitted CPU, memory and ephemeral storage become 0. `pods` is dropped, because scheduler-plugins does not count it.
    """
    return {CPU: 0, MEMORY: 0, EPHEMERAL_STORAGE: 0} | {
        name: amount for name, amount in amounts.items() if name != PODS
    }


class VolcanoReader:
    """Converts a Volcano Queue to a `QueueSpec`.

    ``deserved`` becomes the guarantee, and ``capability`` the limit. Volcano's ``guarantee.resource`` becomes the
    reserved amount, which other queues cannot borrow even while it is idle.
    """

    kind: Kind[Any] = VOLCANO_QUEUE
    link_kind: Kind[Any] | None = VOLCANO_POD_GROUP
    status_field = "allocated"

    def read(self, obj: VolcanoQueue, *, strict: bool) -> QueueSpec | None:
        """Return the spec of a Volcano Queue, or None for the Queue ``root``, which represents the whole cluster."""
        del strict
        if obj.metadata.name == volcano.ROOT_QUEUE:
            return None
        fields = Fields(self.kind, obj)
        spec = obj.spec
        limit = fields.limits("spec.capability", spec.capability)
        deserved = fields.amounts("spec.deserved", spec.deserved)
        reserved = fields.amounts("spec.guarantee.resource", spec.guarantee.resource)
        if spec.weight < 1:
            fields.fault("spec.weight", spec.weight, "must be at least 1; it counts as 1")
        _report_unsupported_fields(fields, spec)
        return QueueSpec(
            name=obj.metadata.name,
            source=fields.source,
            created=obj.metadata.creation_timestamp or "",
            guarantee=fields.capped("spec.deserved", deserved),
            limit=limit,
            reserved=fields.capped("spec.guarantee.resource", reserved),
            weight=max(1, spec.weight),
            parent="" if spec.parent == volcano.ROOT_QUEUE else spec.parent,
            namespaces=_namespaces(fields, obj.metadata.annotations.get(volcano.NAMESPACES_ANNOTATION)),
            min_run_s=_min_run_s(fields, obj.metadata.annotations.get(volcano.MIN_RUN_TIME_ANNOTATION)),
            is_closed=obj.status.state in volcano.CLOSED_STATES,
            is_reclaimable=spec.reclaimable is not False,
            faults=fields.faults,
        )

    def namespaces_named_by(self, spec: QueueSpec) -> Iterable[str]:
        return spec.namespaces or ()

    def link_of(self, pod: Pod) -> str:
        return CUSTOM_FORMS[Form.VOLCANO].name_in(pod.metadata)

    def leaf_of(self, pod: Pod, linked: VolcanoPodGroup | None) -> str:
        """Return the queue name from a pod's PodGroup (*linked*) or else its annotation, or "" if it has no queue.

        Only pods with a Volcano PodGroup or scheduler name fall back to ``default``. Otherwise every service in the
        cluster would join that queue, count as borrowing, and could be reclaimed.
        """
        if name := (linked and linked.spec.queue) or pod.metadata.annotations.get(volcano.QUEUE_ANNOTATION):
            return name
        return volcano.DEFAULT_QUEUE if linked or pod.spec.scheduler_name == volcano.SCHEDULER_NAME else ""

    def needs_queue(self, name: str) -> bool:
        return name != volcano.DEFAULT_QUEUE  # Volcano creates it, so users expect it to exist


def _report_unsupported_fields(fields: Fields, spec: volcano.VolcanoQueueSpec) -> None:
    unsupported = {
        "spec.priority": spec.priority,
        "spec.dequeueStrategy": spec.dequeue_strategy != "traverse" and spec.dequeue_strategy,
        "spec.affinity": spec.affinity,
        "spec.extendClusters": spec.extend_clusters,
    }
    for field, value in unsupported.items():
        if value:
            fields.fault(field, value, "is not supported; it is ignored")


def _namespaces(fields: Fields, text: str | None) -> frozenset[str] | None:
    """Parse a comma-separated namespace allowlist. Invalid names are reported and dropped, so a typo grants nothing."""
    if text is None:
        return None
    names = {part.strip() for part in text.split(",")} - {""}
    bad = {name for name in names if not _NAMESPACE.fullmatch(name)}
    for name in sorted(bad):
        problem = "must be the name of a namespace; it is ignored"
        fields.fault(f"metadata.annotations[{volcano.NAMESPACES_ANNOTATION}]", name, problem)
    return frozenset(names - bad)


def _min_run_s(fields: Fields, text: str | None) -> float:
    if text is None:
        return 0.0
    try:
        seconds = Duration.parse(text).seconds
    except ValueError:
        problem = "must be a duration such as 90s or 10m"
    else:
        if seconds >= 0:
            return seconds
        problem = "must not be negative"
    fields.fault(f"metadata.annotations[{volcano.MIN_RUN_TIME_ANNOTATION}]", text, f"{problem}; it is ignored")
    return 0.0


READERS: Final[dict[str, Reader]] = {"ElasticQuota": ElasticQuotaReader(), "Volcano": VolcanoReader()}
"""The reader for each value of the plugin argument ``queuesFrom``."""
