"""Says why a job may not reclaim, in words that need no knowledge of quotas.

The scheduler's sentence must stay stable, so it omits the queue's usage: "Queue a would exceed its guarantee of 8
nvidia.com/gpu". That confuses the owner of a job of 16 GPUs whose queue uses none, so the text here shows the sum.
"""

import re
from collections import Counter
from typing import Final

from berth.api.pod import Pod
from berth.api.requests import quantity_text
from berth.core.batch.quotas.quotas import Unit, is_device
from berth.core.batch.reclaim.reclaim_messages import NO_BORROWERS, NOT_RECLAIMABLE, WITHOUT_QUEUE
from berth.core.dry_runs import DryRunScheduler
from berth.tools.explain.document import Because
from berth.tools.explain.formatting import listed, resource_text, short_amount_text

CANNOT_EVICT: Final = "it cannot evict other queues' pods"
PROTECTED_BORROWER: Final = "a queue that uses more than its guarantee is protected by reclaimable: false"

_OVER_GUARANTEE: Final = re.compile(r"Queue \S+ would exceed its guarantee of [^,]+?(, so it cannot reclaim|(?=\. ))")
# Pairs of a pattern in the scheduler's sentence and its replacement. All are applied, in this order.
_REWORDINGS: Final = (
    (
        r"Queue (\S+) has no guarantee of ([^,]+?)(, so only its own borrowed pods can be evicted|(?=\. ))",
        rf"{CANNOT_EVICT}, because its queue \1 has no guarantee of \2",
    ),
    (r"Queue (\S+) is within its guarantee", r"its queue \1 is within its guarantee"),
    (r"Its parent (\S+) is within", r"Its parent queue \1 is within"),
    (
        "no queue outside that parent runs borrowed pods that hold what is lacking",
        "no queue outside that parent has pods that it could evict",
    ),
    (
        "the borrowed pods of other queues do not free enough resources on a suitable node",
        "evicting the pods that other queues run beyond their guarantees would not free enough on a suitable node",
    ),
    ("borrowed pods are within", "the pods that other queues run beyond their guarantees are within"),
    (NOT_RECLAIMABLE, PROTECTED_BORROWER),
    (WITHOUT_QUEUE, "it cannot evict the pods of a queue, because it is in no queue itself"),
)


def reclaim_cause(dry_runs: DryRunScheduler, pod: Pod, message: str, because: Because) -> str:
    """Reword *message*, the scheduler's sentence on why the pending pod or its gang may not reclaim.

    *because* is the reason why no node fits.
    """
    if NO_BORROWERS in message:
        message = message.replace(NO_BORROWERS, f"it has nothing to evict: {_why_no_victims(dry_runs, pod, because)}")
    if _OVER_GUARANTEE.search(message):
        units = dry_runs.quotas.units_by_model(dry_runs.needed_with(pod)).values()
        if excess := next(filter(None, map(_excess_text, units)), ""):
            message = _OVER_GUARANTEE.sub(lambda _: f"{CANNOT_EVICT}, because {excess}", message)
    for pattern, replacement in _REWORDINGS:
        message = re.sub(pattern, replacement, message)
    return message


def _why_no_victims(dry_runs: DryRunScheduler, pod: Pod, because: Because) -> str:
    """Say why a job within its guarantee finds no borrowing pod to evict.

    The scheduler has one sentence for all cases, which suggests that the guaranteed resources are in use. They may be
    idle, for example if a pod of 1 GPU requests all CPUs of a node with 8 GPUs.
    """
    if because.kind == "anti-affinity":
        return "a guarantee does not override anti-affinity"
    queue = dry_runs.quotas.queue_of(pod)
    resource = because.resource
    # A guarantee can cover a device under another name, that of its model or its DeviceClass.
    if queue and resource and not is_device(resource) and resource not in queue.guarantee:
        return f"the guarantee does not cover {resource_text(resource)}, which other pods can use up without borrowing"
    return "no other queue exceeds its guarantee of the missing resources"


def _excess_text(unit: Unit) -> str:
    """Compare the queue's guarantee with its usage after the pending *unit* starts. Return "" if it is not exceeded."""
    queue = unit.queue
    requested = Counter(unit.demand) + Counter(unit.unrequested_min_resources)
    totals = {name: queue.use.amounts.get(name, 0) + amount for name, amount in requested.items()}
    exceeded = sorted(name for name, total in totals.items() if total > queue.guarantee.get(name, total))
    if not exceeded:
        return ""
    guaranteed = listed(short_amount_text(name, queue.guarantee[name]) for name in exceeded)
    usage = listed(quantity_text(name, totals[name]) for name in exceeded)
    return f"its queue {queue.name} is guaranteed only {guaranteed}, and would use {usage} with this job"
