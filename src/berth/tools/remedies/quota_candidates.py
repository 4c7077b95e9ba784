"""Candidate remedies for a pod that waits for quota: raise a tenant queue's limit or guarantee, or lower a request.

All guarantees must still fit the cluster. If 12 of 16 GPUs are guaranteed, a guarantee grows by at most 4.

A Volcano Queue often has a weight but no guarantee. Volcano's `proportion` plugin lets such a queue reclaim its
weighted share, whereas Berth reclaims only for a guarantee. For example, two queues of equal weight use 16 and 0 GPUs,
so the admin probably expects the second to get 8. For such a queue below its share, the preemptions that a new
guarantee causes do not count as disruption when remedies are ranked. Otherwise they could rank the remedy behind adding
a node.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final, Literal, NamedTuple

from berth.api.json_objects import JsonObject, replaced, section
from berth.api.pod import Pod
from berth.api.quotas import plain_resource, quota_resource, written_resource
from berth.core.batch.quotas.limits import quota_rejection_of
from berth.core.batch.quotas.quotas import Quotas, TenantQueue, Unit
from berth.core.dry_runs import DryRunScheduler
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.batch.queues import object_title
from berth.tools.explain.batch.quota_facts import waiting_unit
from berth.tools.explain.formatting import resource_text
from berth.tools.remedies.changes import OPERATOR, Candidate, Change, unit_of, units_in
from berth.tools.remedies.edits import exact_text
from berth.tools.remedies.pod_candidates import request_candidate


class _Fields(NamedTuple):
    guarantee: str
    limit: str


_FIELDS: Final = {"ElasticQuota": _Fields("min", "max"), "Queue": _Fields("deserved", "capability")}
"""The fields of the spec, by the kind of a quota object."""


def quota_candidates(
    world: SimulatedCluster, dry_runs: DryRunScheduler, pod: Pod, wanted: Sequence[Pod]
) -> Iterator[Candidate]:
    """Yield candidate remedies for a pod that waits for quota: raise a limit or a guarantee, or lower the request.

    *wanted* are all pending pods that need the same quota, including *pod*. Quota is raised at most by what they need
    together.
    """
    if (first := waiting_unit(dry_runs, pod)) is None:
        return
    candidates: dict[str, Candidate] = {}
    for unit in dry_runs.quotas.units_by_model(first.pods).values():
        with dry_runs.quotas.models.trying(
            {**{other.uid: unit.models[pod.uid] for other in wanted if unit.models}, **unit.models}
        ):
            candidates |= {
                candidate.subject: candidate for candidate in _candidates_for(world, dry_runs, pod, wanted, unit)
            }
    yield from candidates.values()


def _candidates_for(
    world: SimulatedCluster, dry_runs: DryRunScheduler, pod: Pod, wanted: Sequence[Pod], unit: Unit
) -> Iterator[Candidate]:
    quotas = dry_runs.quotas
    of_all = quotas.demand_of(map(dry_runs.info, wanted))
    total = {name: max(amount, of_all.get(name, 0)) for name, amount in unit.demand.items()}
    rejection = quota_rejection_of(quotas, unit.pods)
    if excess := rejection and rejection.excess:
        resource = plain_resource(excess.resource)
        largest = max(each.asked.get(resource, 0) for each in unit.pods)
        yield from request_candidate(pod, resource, largest, len(unit.pods) > 1)
    for queue in unit.queue.path:
        for name in (each for each in total if each in queue.spec.limit):
            old = queue.spec.limit[name]
            yield from _raising(world, queue, "limit", name, old, queue.booked.amounts.get(name, 0) + total[name] - old)
    queue = unit.queue
    scarcest = max(total, key=lambda name: _share_of_cluster(quotas, name, total[name]), default="")
    for name, demand in total.items():
        may_raise_guarantee = name in quotas.root.guarantee or (name == scarcest and not queue.guarantee)
        if not may_raise_guarantee:
            continue
        old = queue.guarantee.get(name, 0)
        needed = queue.use.amounts.get(name, 0) + demand - old
        most = min(needed, _spare(quotas, queue, name))
        if (written := written_resource(name)) != name:  # a GPU guarantee includes the per-model guarantees
            old = sum(amount for other, amount in queue.guarantee.items() if plain_resource(other) == written)
        yield from _raising(
            world, queue, "guarantee", written, old, most, covers_reclaim=_is_below_weighted_share(quotas, queue, name)
        )


def _share_of_cluster(quotas: Quotas, resource: str, asked: int) -> float:
    """Return the fraction of the cluster's *resource* that the queues would use with *asked* more; 0 if it has none."""
    offered = quotas.total(resource)
    return (quotas.root.use.amounts.get(resource, 0) + asked) / offered if offered else 0


def _is_below_weighted_share(quotas: Quotas, queue: TenantQueue, resource: str) -> bool:
    """Return True if *queue* is a Volcano Queue without a guarantee that uses less *resource* than its weight implies.

    For example, if two queues of equal weight use 12 and 4 GPUs, each has a share of 8, so the second is below it.
    """
    if queue.guarantee or queue.spec.source.kind != "Queue":
        return False
    share = float(quotas.root.use.amounts.get(resource, 0))
    for each in queue.path:
        siblings = (each.parent or quotas.root).children.values()
        share *= each.spec.weight / sum(
            sibling.spec.weight for sibling in siblings if sibling is each or sibling.use.amounts.get(resource)
        )
    return queue.use.amounts.get(resource, 0) < share


def _spare(quotas: Quotas, queue: TenantQueue, resource: str) -> int:
    """Return by how much the *queue*'s guaranteed amount of *resource* can be raised.

    The bound is the unassigned part of the guarantee of the nearest ancestor queue that sets one. Without such an
    ancestor, it is the part of the cluster that no queue is guaranteed.
    """
    above = next(
        (
            each
            for each in queue.path[1:]
            if written_resource(resource) in each.spec.guarantee and resource in each.guarantee
        ),
        None,
    )
    if above is None:
        return quotas.total(resource) - quotas.root.guarantee.get(resource, 0)
    return above.guarantee[resource] - above.children_guarantee.get(resource, 0)


def _raising(
    world: SimulatedCluster,
    queue: TenantQueue,
    bound: Literal["limit", "guarantee"],
    resource: str,
    old: int,
    most: int,
    *,
    covers_reclaim: bool = False,
) -> Iterator[Candidate]:
    source = queue.spec.source
    obj = world.get(f"{source.kind}.{source.api_version.partition('/')[0]}", source.namespace, source.name)
    if obj and most > 0:
        at = partial(_raised, obj, object_title(source), bound, resource, old, most, covers_reclaim=covers_reclaim)
        yield Candidate(bound, f"{bound} {queue.name} {resource}", at, units_in(resource, most))


def _raised(
    obj: JsonObject, title: str, bound: str, resource: str, old: int, most: int, size: int, *, covers_reclaim: bool
) -> Change:
    def amount_at(steps: int) -> int:
        return old + min(most, steps * unit_of(resource))

    def edit(stored: JsonObject) -> JsonObject:
        written = (each for each in section(section(stored, "spec"), field) if quota_resource(each) == resource)
        return replaced(stored, ("spec", field, next(written, resource)), exact_text(resource, new))

    field = getattr(_FIELDS[obj["kind"]], bound)
    new = amount_at(size)
    amounts = f"{exact_text(resource, old)} to {exact_text(resource, new)}"
    return Change(
        f"raise {field} of the {title} from {amounts} {resource_text(resource)}",
        OPERATOR,
        {bound: 1 + (new - old) / max(1, new)},
        {"object": title, "field": f"spec.{field}", "quota": resource, "from": old, "to": new},
        edits=((obj, edit),),
        fails=amount_at(size - 1),
        covers_reclaim=covers_reclaim,
    )
