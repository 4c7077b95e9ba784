"""A reduced search for remedies that runs inside the scheduler, for users without permission to copy the cluster.

It tries only single changes of the pod: lower requests, tolerations, and removing constraints or scheduling gates. A
dry run can test these without modifying the scheduler's cache.

Example: a pod of 2 CPUs would fit with 1m. Bisection then tries one request in each step, until it knows that 1750m
fits and 1751m does not. The scheduler keeps scheduling between the steps.
"""

from collections.abc import Generator
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.api.requests import MEMORY
from berth.core.dry_runs import DryRunScheduler
from berth.tools.explain.kinds import RemedyKind
from berth.tools.explain.remedy import Remedy, SearchSummary
from berth.tools.remedies.changes import Candidate, changed_pod
from berth.tools.remedies.closest_nodes import nearest_rejections
from berth.tools.remedies.commands import commands_for
from berth.tools.remedies.disruption_prices import DEFAULT_PRICES, price_of
from berth.tools.remedies.edits import amount_in
from berth.tools.remedies.memory_margin import with_memory_margin
from berth.tools.remedies.pod_candidates import candidates_before_filters, candidates_of_pod
from berth.tools.remedies.remedy_builder import remedy_of
from berth.tools.remedies.verification import Outcome

_KINDS: Final[tuple[RemedyKind, ...]] = ("request", "drop", "gate")
_ONLY_ON_COPY: Final = SearchSummary("Remedies for this pod are searched only on a copy of the cluster.")
_ONLY_POD_CHANGES: Final = SearchSummary("Only single changes of the pod itself were tried.")
_MOST_CANDIDATES: Final = 16  # their dry runs take time from the leader's scheduling cycles


def own_remedies(
    dry_runs: DryRunScheduler, pod: Pod, *, sees_nodes: bool = True
) -> Generator[None, None, tuple[tuple[Remedy, ...], SearchSummary]]:
    """Search inside the running scheduler for single changes of a pending pod's spec that would make it fit.

    The generator returns the cheapest remedy of each kind, and a sentence on what was tried. It yields to the scheduler
    between steps, and the cluster may change then. Members of pod groups and pods with very large specs get no
    remedies, because their dry runs are too slow.

    *sees_nodes* says that the user may read Nodes. Tolerations are suggested only then, since they reveal taints.
    """
    if dry_runs.cluster.group_of(pod) or dry_runs.info(pod).is_large:
        return (), _ONLY_ON_COPY
    kinds = (*_KINDS, "toleration") if sees_nodes else _KINDS
    candidates = list(candidates_before_filters(dry_runs, pod))
    candidates += (
        each for rejection in nearest_rejections(dry_runs, [pod])[0] for each in candidates_of_pod(rejection)
    )
    distinct = {
        each.subject: each for each in candidates if each.kind in kinds and not _drops_port_of_daemon(pod, each)
    }
    obj = {"kind": "Pod", **msgspec.json.decode(msgspec.json.encode({"metadata": pod.metadata, "spec": pod.spec}))}
    best = dict[str, Remedy]()
    for candidate in list(distinct.values())[:_MOST_CANDIDATES]:
        remedy = yield from _smallest(dry_runs, obj, candidate)
        if not remedy:
            continue
        if candidate.kind not in best or remedy.price < best[candidate.kind].price:
            best[candidate.kind] = remedy if sees_nodes else replace(remedy, node="")
    return tuple(sorted(best.values(), key=lambda each: (each.price, each.text))), _ONLY_POD_CHANGES


def _drops_port_of_daemon(pod: Pod, candidate: Candidate) -> bool:
    """Return True if the candidate removes a DaemonSet's host port, through which clients reach the pod on its node."""
    return pod.metadata.is_of_daemon_set and candidate.at(1).data.get("rule") == "hostPort"


def _smallest(dry_runs: DryRunScheduler, obj: JsonObject, candidate: Candidate) -> Generator[None, None, Remedy | None]:
    """Bisect for the smallest change of the kind *candidate* with which the pod *obj* fits, and return it as a remedy.

    An example is the smallest reduction of a CPU request. The result is None if even the largest change fails. The
    generator yields between dry runs, and the cluster may change then. So the result is confirmed without yielding, and
    if that fails, the search runs once more.
    """

    def attempt(size: int) -> Outcome:
        changed = changed_pod(obj, [candidate.at(size)] if size else [])
        found = dry_runs.attempt(msgspec.convert(changed, Pod), preempt=False)
        return Outcome(found.node_name, found.fits)

    for _ in range(2):
        low = 0
        high = candidate.most
        yield
        if not attempt(high).node:
            return None
        while high - low > 1:
            yield
            middle = (low + high) // 2
            low, high = (low, middle) if attempt(middle).node else (middle, high)
        yield
        if (outcome := attempt(high)).node and not attempt(low).node:
            change = candidate.at(high)
            node = dry_runs.cluster.node(outcome.node)
            applied, commands = with_memory_margin([change], amount_in(node.status.allocatable, MEMORY) if node else 0)
            commands += commands_for([obj], applied, lambda *_: None)
            return remedy_of([candidate], applied, outcome, price_of([change.costs], DEFAULT_PRICES), commands)
    return None
