"""`Queues`: the versioned document about the queues of teams. `berth queues` and the web page are views of it.

Amounts are milli-cores for CPU and whole units otherwise. A queue's numbers include the queues below it.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.meta import ObjectReference
from berth.api.quantity import QuantityError
from berth.api.requests import PODS
from berth.core.batch.quotas.gpu_model_warnings import model_warnings
from berth.core.batch.quotas.limits import quota_rejection_of
from berth.core.batch.quotas.quotas import Quotas, quotas_of
from berth.core.batch.quotas.summary import QueueSummary, summarize
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.jobs.group_specs import GroupKey
from berth.core.cluster.reservations.message_formatting import workload_name
from berth.core.dry_runs import DryRunScheduler, RankedQueue
from berth.tools.explain.document import Part
from berth.tools.explain.facts.job_names import JobNames
from berth.tools.explain.formatting import amount_text, counted, duration_text, listed, unit_text

QUEUES_VERSION: Final = 1

_MOST_NAMESPACES: Final = 5  # of one queue; they fit on a line
_MOST_SORTED: Final = 1000  # waiting pods; they take the leader some tens of milliseconds
_UNSORTED: Final = f"With over {_MOST_SORTED} waiting pods, only berth queues --no-leader shows who is next."


class QueueResource(Part, frozen=True):
    """A queue's usage and quota for one resource. *used* includes pods being bound, but not terminating ones."""

    resource: str
    used: int
    borrowed: int
    guaranteed: int | None = None
    limit: int | None = None


class NamespaceUse(Part, frozen=True):
    """A namespace's historical usage in a queue. *past* is its average dominant-resource share of the cluster."""

    namespace: str
    past: float


class TeamQueue(Part, frozen=True):
    """One tenant queue in the output of `berth queues`.

    Attributes:
        object: the object that defines the queue, such as ``ElasticQuota team-a/quota``.
        depth: 0 for a queue without a *parent*.
        share: the dominant-resource share of the cluster that the queue borrows, divided by its *weight*.
        past: the historical average of the share, or None if historical usage does not count.
        namespaces: the namespaces with the highest historical usage, if several have used the queue.
        turn: the rank in the fair-share order. The queue with 1 gets the next free resources. 0 if none of the
            queue's own pods can be tried, or if the order is unknown.
        next: the pod or group that the queue would start next. A group has a prefix, as in ``volcano:team/job``.
        next_job: the workload for which that group was created, if any, such as ``job/train in team``.
        blocked_by: why the queue has no turn although its own pods wait: ``limit`` if a job would exceed a quota limit,
            or else ``other``, as for a scheduling gate. Empty if the order is unknown.
        notes: other facts that affect the queue, for example that it is closed.
    """

    name: str
    object: str
    depth: int
    weight: int
    share: float
    running: int
    waiting: int
    resources: tuple[QueueResource, ...]
    parent: str = ""
    turn: int = 0
    next: str = ""
    notes: tuple[str, ...] = ()
    past: float | None = None
    namespaces: tuple[NamespaceUse, ...] = ()
    next_job: str = ""
    blocked_by: str = ""


class QuotaFault(Part, frozen=True):
    """A bad value in a quota *object*. *text* names field, value and rule, and says how the value is treated."""

    object: str
    field: str
    text: str


class Queues(Part, frozen=True):
    """The output of `berth queues`: all tenant queues, parents first, with configuration errors and general notes."""

    version: int
    queues: tuple[TeamQueue, ...]
    faults: tuple[QuotaFault, ...] = ()
    notes: tuple[str, ...] = ()
    source: str = ""


def queue_order_in_leader(dry_runs: DryRunScheduler) -> list[RankedQueue] | None:
    """Return the tenant queues in fair-share order, or None if sorting so many pending pods would delay scheduling."""
    return dry_runs.ranked_queues() if len(dry_runs.cluster.unscheduled) <= _MOST_SORTED else None


def describe_queues(
    dry_runs: DryRunScheduler, order: Sequence[RankedQueue] | None, names: JobNames | None = None
) -> Queues:
    """Build the document for `berth queues`. *order* has the queues in fair-share order, or is None if unknown.

    With *names*, the notes and `TeamQueue.next_job` name every pod group as the list of jobs does.
    """
    quotas = dry_runs.quotas
    if not quotas.is_on:
        absent = f"No {quotas.reader.kind.name} exists." if quotas.reader else "No profile enables CapacityScheduling."
        return Queues(QUEUES_VERSION, (), notes=(absent,))
    turns = {each.queue: (number, each) for number, each in enumerate(order or (), 1)}
    reserved_for = {each.tenant_queue: each.entry.key for each in dry_runs.starvation_reservations}
    reservations = {
        name: _job_name(dry_runs.cluster, key, names) or unit_text(key) for name, key in reserved_for.items()
    }
    namespaces = _namespaces(quotas)
    queues = (
        replace(_queue(quotas, each, turns, reservations), namespaces=namespaces.get(each.name, ()))
        for each in summarize(quotas)
    )
    queues = (replace(each, next_job=_job_name(dry_runs.cluster, each.next, names)) for each in queues)
    blocked = {} if order is None else _blocked_queues(dry_runs, turns)
    queues = (replace(each, blocked_by=blocked.get(each.name, "")) for each in queues)
    faults = (QuotaFault(object_title(each.source), each.field, each.message) for each in quotas.faults())
    notes = [*_oversubscription_notes(quotas), *model_warnings(dry_runs.cluster)]
    if order is None:
        notes.append(_UNSORTED)
    elif "" in turns:
        notes.append(f"The waiting pods without a queue are number {turns[''][0]} in line.")
    return Queues(QUEUES_VERSION, tuple(queues), tuple(faults), tuple(notes))


def quota_notes(cluster: ClusterView) -> list[str]:
    """Return warnings about invalid values in quota objects, and about quotas that do not match the cluster's nodes."""
    quotas = quotas_of(cluster)
    return [
        *(f"{object_title(each.source)}: {each.message}." for each in quotas.faults()),
        *_oversubscription_notes(quotas),
        *model_warnings(cluster),
    ]


def _blocked_queues(dry_runs: DryRunScheduler, in_line: Container[str]) -> dict[str, str]:
    """Return `TeamQueue.blocked_by` for each queue that has pending pods, but is not *in_line*."""
    blocked: dict[str, str] = {}
    for pod in {dry_runs.key_in_queue(each): each for each in dry_runs.waiting()}.values():
        queue = dry_runs.quotas.queue_of(pod)
        if queue is None or queue.name in in_line or blocked.get(queue.name) == "limit":
            continue
        try:
            rejection = quota_rejection_of(dry_runs.quotas, dry_runs.needed_with(pod))
        except QuantityError:  # `berth jobs` reports the invalid request
            rejection = None
        blocked[queue.name] = "limit" if rejection and rejection.excess else "other"
    return blocked


def _job_name(cluster: ClusterView, key: str, names: JobNames | None) -> str:
    group = cluster.groups.get(GroupKey(key))
    if group and names:
        return f"{names.of_group(group)} in {group.namespace}"
    return f"{workload_name(group)} in {group.namespace}" if group and workload_name(group) else ""


def object_title(source: ObjectReference) -> str:
    return f"{source.kind} {'/'.join(filter(None, (source.namespace, source.name)))}"


def _queue(
    quotas: Quotas,
    summary: QueueSummary,
    turns: Mapping[str, tuple[int, RankedQueue]],
    reservations: Mapping[str, str],
) -> TeamQueue:
    number, ranked = turns.get(summary.name, (0, None))
    resources = (
        QueueResource(
            name,
            summary.used.get(name, 0),
            summary.borrowed.get(name, 0),
            summary.guarantee.get(name),
            summary.limit.get(name),
        )
        for name in summary.resources
    )
    return TeamQueue(
        name=summary.name,
        object=object_title(summary.source),
        depth=summary.depth,
        weight=summary.weight,
        share=summary.share,
        running=summary.running_pods,
        waiting=summary.waiting_pods,
        resources=tuple(resources),
        parent=summary.parent,
        turn=number,
        next=ranked.units[0] if ranked else "",
        notes=tuple(_notes(quotas, summary, reservations)),
        past=summary.past_share,
    )


def _namespaces(quotas: Quotas) -> dict[str, tuple[NamespaceUse, ...]]:
    """Return the namespaces with the highest historical usage, for each queue that several namespaces have used."""
    found: dict[str, list[NamespaceUse]] = {}
    for team in quotas.history.teams():
        if team[1]:
            found.setdefault(team[0], []).append(NamespaceUse(team[1], quotas.fair_share.past_share(team)))
    shared = ((name, sorted(uses, key=lambda use: -use.past)) for name, uses in found.items() if len(uses) > 1)
    return {name: tuple(uses[:_MOST_NAMESPACES]) for name, uses in shared}


def _notes(quotas: Quotas, summary: QueueSummary, reservations: Mapping[str, str]) -> Iterator[str]:
    queue = quotas.get(summary.name)
    if summary.is_closed:
        yield "is closed, so no further pod starts"
    if summary.reserved:
        yield f"never lends {listed(amount_text(*each) for each in summary.reserved.items())}"
    if queue and not queue.spec.is_reclaimable:
        yield "keeps what it has borrowed"
    if queue and queue.spec.min_run_s:
        yield f"lets its pods run for {duration_text(queue.spec.min_run_s)} before they can be reclaimed"
    if terminating := summary.terminating.get(PODS):
        yield f"has {counted(terminating, 'terminating pod')}, which the limit still counts"
    if owner := reservations.get(summary.name):
        yield f"has a reservation for {owner}"


def _oversubscription_notes(quotas: Quotas) -> Iterator[str]:
    for name, guaranteed in sorted(quotas.root.guarantee.items()):
        if guaranteed > (total := quotas.total(name)):
            amounts = f"{amount_text(name, guaranteed)}, but the nodes have {amount_text(name, total)}"
            yield f"The guarantees add up to {amounts}. So a queue may wait within its guarantee."
