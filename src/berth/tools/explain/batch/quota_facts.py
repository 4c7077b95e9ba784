"""Explains how a pod's tenant queue affects it: the queue's limit and guarantee, and the pod's position in it."""

import re
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.quantity import QuantityError
from berth.api.requests import is_extended, quantity_text
from berth.core.batch.plugins.gpu_models import NO_LABEL
from berth.core.batch.quotas.limits import QuotaRejection, quota_rejection_of
from berth.core.batch.quotas.quotas import Excess, Quotas, Rule, TenantQueue, Unit
from berth.core.batch.quotas.usage_history import Team
from berth.core.batch.reclaim.reclaim_messages import NOT_RECLAIMABLE
from berth.core.batch.reclaim.unreclaimable import unreclaimable_borrowers
from berth.core.cluster.reservations.victim_policy import PROTECTED_CLASS, Preemptor
from berth.core.cluster.reservations.wait_cause_messages import WaitKind
from berth.core.config.plugin_args import MODEL_FILTER
from berth.core.dry_runs import DryRunResult, DryRunScheduler, QueuePosition, RankedQueue
from berth.tools.explain.batch.device_shortage import with_shortage
from berth.tools.explain.batch.reclaim_causes import CANNOT_EVICT, PROTECTED_BORROWER
from berth.tools.explain.document import Because, QuotaPlace
from berth.tools.explain.formatting import Viewer, amount_text, counted, its_group, listed
from berth.tools.explain.messages.last_attempt import ON_QUEUE_ACCESS
from berth.tools.explain.nodes.filter_rejections import Obstacle

_BOUNDS: Final = {
    Rule.LIMIT: "its limit of {}",
    Rule.RESERVED: "the {} that other queues do not reserve",
    Rule.TOTAL: "the sum of their guarantees, {}",
}
_LEAST_SHOWN: Final = 0.0005  # a lower historical usage would print as 0.0%
_MOST_NAMED: Final = 3  # queues that go first


def waiting_unit(dry_runs: DryRunScheduler, pod: Pod) -> Unit | None:
    """Return the joint quota request of a pending pod and the gang members that must start with it.

    Return None if the pod has no tenant queue, or if a request is invalid.
    """
    quotas = dry_runs.quotas
    try:
        return quotas.unit_of(dry_runs.needed_with(pod)) if quotas.is_on else None
    except QuantityError:  # the dry run reports the invalid request
        return None


def rejection_in(dry_runs: DryRunScheduler, pod: Pod, attempt: DryRunResult) -> QuotaRejection | None:
    """Return the quota rejection that made the dry run *attempt* fail, or None if quotas were not the cause."""
    quotas = dry_runs.quotas
    if quotas.reader is None:
        return None
    rejection = quota_rejection_of(quotas, dry_runs.needed_with(pod))
    message = f"{attempt.status.message} {attempt.cause.sentence if attempt.cause else ''}"
    stated = dry_runs.quota_set_aside(pod, attempt) if rejection else None
    # A quota reservation is checked before the limit, so the attempt's message would not mention the limit.
    is_reserved = stated is not None and stated.kind is WaitKind.QUOTA_RESERVATION
    return rejection if rejection and (is_reserved or rejection.reason in message) else None


def of_rejection(dry_runs: DryRunScheduler, pod: Pod, rejection: QuotaRejection) -> Obstacle:
    if (excess := rejection.excess) is None:
        return Obstacle(Because("quota-access"), f"it may not start, because {rejection.reason}", ON_QUEUE_ACCESS)
    group = dry_runs.cluster.group_of(pod)
    asker = its_group(group) if group and len(rejection.pods) > 1 else "it"
    resource = excess.resource
    used, asked = (quantity_text(resource, each) for each in (excess.used, excess.asked))
    bound = _BOUNDS[excess.rule].format(amount_text(resource, excess.limit))
    queue_text = _exceeded_queue_text(dry_runs.quotas, pod, excess)
    need = f"{used} in use, and {asker} needs {asked} more" if excess.used else f"{asker} alone needs {asked}"
    clause = f"{queue_text} would exceed {bound}: {need}"
    of_queue = f" in queue {excess.queue.name}" if excess.rule is Rule.LIMIT and excess.queue.path else ""
    waiting = f"wait for running jobs{of_queue} to finish, " if excess.asked <= excess.limit else ""
    raised = "the limit" if excess.rule is Rule.LIMIT else "its queue's guarantee"
    adding = "add a node, " if excess.is_for_lack_of_nodes else ""
    free = max(0, excess.limit - excess.used)
    because = Because("quota-limit", resource, excess.asked, excess.limit, free, excess.queue.name)
    # If waiting helps, do not suggest fewer devices: the job needs them, and would lose its queue position.
    lowering = "" if waiting and is_extended(resource) else "lower the request, "
    return Obstacle(because, clause, f"{waiting}{adding}{lowering}or ask a cluster admin to raise {raised}")


def with_gpu_supply(dry_runs: DryRunScheduler, pod: Pod, obstacle: Obstacle, viewer: Viewer) -> Obstacle:
    """Extend *obstacle* with the supply of GPUs: too few are free, or per-model quotas keep the pod off the free ones.

    The nodes may lack the model label, the queue may be at a model's limit, or the gang may need a single model.
    """
    obstacle = with_shortage(dry_runs, pod, obstacle, viewer)
    quotas = dry_runs.quotas
    units = quotas.units_by_model(dry_runs.needed_with(pod)) if quotas.models else {}
    limits = []
    for unit in units.values():
        with quotas.models.trying(unit.models):
            if rejection := quota_rejection_of(quotas, unit.pods):
                limits.append(of_rejection(dry_runs, pod, rejection))
    if obstacle.because.subject == MODEL_FILTER and NO_LABEL in obstacle.quote:
        clause = (
            f"its queue has a limit per GPU model, and the nodes that could fit it lack the label {quotas.models.label}"
        )
        obstacle = replace(obstacle, clause=clause, advice="give each GPU node that label, with its true model")
    elif obstacle.because.subject == MODEL_FILTER and limits:
        obstacle = replace(limits.pop(0), more=("no node of another GPU model can fit it",))
    more = [limit.clause for limit in limits]
    if len(units) > 1 and obstacle.because.kind.startswith("group-"):
        more.append("all members that select no GPU model must get the same one")
    return replace(obstacle, more=(*obstacle.more, *more))


def _exceeded_queue_text(quotas: Quotas, pod: Pod, excess: Excess) -> str:
    if not excess.queue.path:
        return "all queues together"
    is_own = quotas.queue_of(pod) is excess.queue
    return f"its queue {excess.queue.name}" if is_own else f"the queue {excess.queue.name}, above its own,"


def reclaim_failure(dry_runs: DryRunScheduler, pod: Pod, attempt: DryRunResult) -> str:
    """Return the sentence of the dry run's PostFilter message that says why the pod cannot preempt in other queues.

    Such a preemption, a reclaim, takes back quota that another queue has borrowed. Return "" if the message has no such
    sentence, if the *attempt* found victims, or if quotas are off.
    """
    if not dry_runs.quotas.is_on or attempt.victims or not attempt.post_filter:
        return ""
    preemptor = Preemptor.of_group(dry_runs.needed_with(pod), now_s=dry_runs.now_s)
    for models in [unit.models for unit in dry_runs.quotas.units_by_model(preemptor.members).values()] or [{}]:
        with dry_runs.quotas.models.trying(models):
            text = dry_runs.cluster.preemptions.policy.explain_failure(preemptor).text
        if found := re.search(rf"{re.escape(text)}({PROTECTED_CLASS}[\w.-]*\w)?", attempt.post_filter):
            return found[0]
    return ""


def with_unreclaimable(dry_runs: DryRunScheduler, pod: Pod, obstacle: Obstacle, viewer: Viewer) -> Obstacle:
    """Extend *obstacle* to say that a borrowing queue has `reclaimable: false`, so its pods cannot be preempted.

    The queue is named only if the user may list pods in all namespaces.
    """
    quotas = dry_runs.quotas
    names: set[str] = set()
    if quotas.is_on and viewer.sees_namespace(""):
        for unit in quotas.units_by_model(dry_runs.needed_with(pod)).values():
            borrowers = unreclaimable_borrowers(dry_runs.cluster, unit, quotas.victims.reclaim_levels(unit))
            names.update(queue.name for queue, _ in borrowers)
    clause = obstacle.clause
    if NOT_RECLAIMABLE not in obstacle.quote:
        clause += f"; {CANNOT_EVICT}, because {PROTECTED_BORROWER}"
    if names:
        clause += f" ({listed(f'Queue {name}' for name in sorted(names))})"
    advice = "wait for that queue's jobs to finish, or ask a cluster admin to set reclaimable: true on it"
    return replace(obstacle, clause=clause, advice=advice)


def reclaim_success(dry_runs: DryRunScheduler, pod: Pod, attempt: DryRunResult) -> str:
    """Return a clause saying that the pod's queue reclaims borrowed quota, if the dry run preempts another queue's pod.

    Return "" if all victims of the *attempt* are in the pod's own tenant queue, or if the pod has no queue.
    """
    quotas = dry_runs.quotas
    own = quotas.queue_of(pod)
    if own is None or all(quotas.queue_of(victim.pod) is own for victim in attempt.victims):
        return ""
    levels = quotas.victims.reclaim_levels(waiting_unit(dry_runs, pod))
    if levels and own not in levels:
        return f"its queue {own.name} reclaims borrowed quota through the guarantee of its parent {levels[0].name}"
    return f"its queue {own.name} is within its guarantee, and reclaims borrowed quota"


def quota_place(dry_runs: DryRunScheduler, pod: Pod, viewer: Viewer, turns: Sequence[RankedQueue]) -> QuotaPlace | None:
    """Describe the quota usage of a pending pod's tenant queue, and the pod's position in that queue.

    *turns* are the queues in fair-share order. If the pod's job is not among them, the position is omitted. Return None
    if the pod has no tenant queue, or if a request is invalid.
    """
    unit = waiting_unit(dry_runs, pod)
    if unit is None:
        return None
    quotas = dry_runs.quotas
    path = unit.queue.path
    asked = [name for own in quotas.units_by_model(unit.pods).values() for name in own.demand]
    uses = tuple(filter(None, (_use_text(level, unit, dict.fromkeys(asked)) for level in path)))
    errors = tuple(f"{each.name} has a bad value, {error.message}" for each in path for error in quotas.faults_of(each))
    found = QuotaPlace(unit.queue.name, bool(quotas.guarantees.guaranteed_levels(unit)), uses, errors)
    if (position := QueuePosition.among(turns, dry_runs.key_in_queue(pod))) is None:
        return found
    own = f"position {position.number} of {len(position.turn.waiting)} in queue {position.turn.queue}"
    others = _queues_text(quotas, unit.queue, position, viewer), _namespace_text(quotas, unit, position, viewer)
    served_first = "; ".join(filter(None, others))
    order = f"{own}; {served_first}" if served_first else own
    return replace(found, place=position.number, turn=len(position.ahead) + 1, order=order, served_first=served_first)


def _use_text(queue: TenantQueue, unit: Unit, asked: Iterable[str]) -> str:
    """Describe a tenant queue's usage, as in "team-a uses 6 CPU (guaranteed 4, limit 8)".

    *queue* is the queue of the pending pod or gang *unit*, or an ancestor. The text covers the resources in *asked* for
    which the queue has a guarantee or limit. If there are none, the text says so, or is empty for an ancestor.
    """
    parts = []
    for name in (each for each in asked if each in queue.guarantee or each in queue.spec.limit):
        bounds = (("guaranteed", queue.guarantee.get(name)), ("limit", queue.spec.limit.get(name)))
        numbers = ", ".join(f"{noun} {quantity_text(name, amount)}" for noun, amount in bounds if amount is not None)
        parts.append(f"{amount_text(name, queue.use.amounts.get(name, 0))} ({numbers})")
    if parts:
        return f"{queue.name} uses {listed(parts)}"
    return f"{queue.name} has no guarantee and no limit for what it asks" if queue is unit.queue else ""


def _queues_text(quotas: Quotas, queue: TenantQueue, position: QueuePosition, viewer: Viewer) -> str:
    if not position.ahead:
        return ""
    names = list(_visible(quotas, queue, position.ahead[:_MOST_NAMED], viewer))
    if others := len(position.ahead) - len(names):
        names.append(counted(others, "other queue"))
    return f"free resources go first to {listed(names)}"


def _namespace_text(quotas: Quotas, unit: Unit, position: QueuePosition, viewer: Viewer) -> str:
    """Return a clause that names the namespace whose jobs are scheduled next in a tenant queue shared by namespaces.

    *unit* is the pending pod or gang being explained. The clause compares the historical usage of both namespaces, but
    hides name and usage if the user may not see the other one. Return "" if the job's own namespace is first, or if the
    queue has no fair sharing between namespaces.
    """
    own = unit.pods[0].pod.metadata.namespace
    first = position.turn.units[0].partition("/")[0].rpartition(":")[2]  # a group's key begins with its kind
    if first == own or not quotas.history.splits(unit.queue):
        return ""
    if not viewer.sees_namespace(first):
        return f"in {unit.queue.name}, another namespace goes first"
    history = _history_text(quotas, (unit.queue.name, first), (unit.queue.name, own))
    return f"in {unit.queue.name}, the namespace {first} goes first{f' ({history})' if history else ''}"


def _history_text(quotas: Quotas, *teams: Team) -> str:
    history = {namespace or queue: quotas.fair_share.past_share((queue, namespace)) for queue, namespace in teams}
    if max(history.values()) < _LEAST_SHOWN:
        return ""
    return f"historical usage: {', '.join(f'{name} {past:.1%}' for name, past in history.items())}"


def _visible(quotas: Quotas, own: TenantQueue, turns: Iterable[RankedQueue], viewer: Viewer) -> Iterable[str]:
    for ranked in turns:
        if (queue := quotas.get(ranked.queue)) is None:
            yield "pods without a queue"
        elif viewer.sees_namespace(queue.spec.source.namespace):
            reason = (
                "within its guarantee" if ranked.is_within_guarantee else f"would borrow a share of {ranked.share:.1%}"
            )
            teams = ((each.name, "") for each in quotas.branches(queue, own))
            history = "" if ranked.is_within_guarantee else _history_text(quotas, *teams)
            yield f"{queue.name} ({'; '.join(filter(None, (reason, history)))})"
