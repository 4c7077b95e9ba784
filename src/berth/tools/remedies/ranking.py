"""Orders remedies by price (a measure of disruption), except where cluster admins usually prefer another fix.

Example: on a cluster of one node, removing the control plane taint (price 4) ranks before tolerating it (price 3),
because every further pod would need the toleration too.

With the default prices, remedies that give up data or devices rank last, because the penalty ``drastic`` adds 10000 to
their price. Without usage metrics, lowering a running pod's memory request risks an OOM kill. That remedy ranks first
only if every other remedy that places all pods has the same risk, or lowers a request drastically.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from berth.api.pod import Pod
from berth.api.requests import CPU, MEMORY
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.cause_kinds import is_too_full
from berth.tools.explain.diagnosis import Diagnosis
from berth.tools.explain.document import Explanation
from berth.tools.explain.facts.taints import CONTROL_PLANE_TAINTS
from berth.tools.explain.kinds import RemedyKind
from berth.tools.explain.recommendation import shrinks_oversized_pod
from berth.tools.explain.remedy import HARMLESS, Remedy
from berth.tools.remedies.disruption_prices import DEFAULT_PRICES, Prices
from berth.tools.remedies.edits import amount_in
from berth.tools.remedies.node_roles import ARCHITECTURE

# If nodes are full, these kinds of remedy only work around the shortage.
_WORKAROUNDS: Final[frozenset[RemedyKind]] = frozenset({"request", "priority", "selector", "drop"})
_DROP_AND_RESTART: Final[frozenset[RemedyKind]] = frozenset({"drop", "restart"})


def in_order(world: SimulatedCluster, pod: Pod, found: Iterable[Remedy], prices: Prices) -> list[Remedy]:
    """Sort the remedies for a pending pod, the least disruptive (lowest price) first, with two exceptions.

    1. With the default prices, if admins have a customary fix for such a pod, that fix moves to the front. An example
       is a higher priority for a DaemonSet. Fixes without a downside, such as correcting a typo, then move with it.
       Both must place all pods, and must not lower a request drastically.
    2. If the first remedy lowers the memory of running pods whose usage is unknown, it risks OOM kills. The best remedy
       that places all pods without that risk or a drastically lower request then goes first.
    """
    remedies = sorted(found, key=lambda each: (each.price, each.text))
    if not remedies:
        return remedies
    if prices == DEFAULT_PRICES and (usual := _usual_kind(world, pod, remedies[0])):

        def is_preferred(remedy: Remedy) -> bool:
            return remedy.is_single(usual, *HARMLESS) and not remedy.cuts_deeply and remedy.places >= remedy.of

        remedies.sort(key=lambda remedy: not is_preferred(remedy))
    if remedies[0].is_unchecked:
        whole = next((each for each in remedies if each.may_be_remedy and each.places == each.of), None)
        remedies.sort(key=lambda remedy: remedy is not whole)
    return remedies


def with_safe_fix_first(found: Diagnosis, remedies: Sequence[Remedy]) -> list[Remedy]:
    """Reorder the remedies for the cause in *found*, so that the first one is a safe fix of that cause.

    - Unsafe remedies (see `is_unsafe`) come last, after those that shrink running pods whose usage is unknown.
    - If the pod's own nodes are full, a toleration would send it to the nodes of other workloads. So it follows the
      other remedies, except those that cut a request deeply or leave pods pending.
    - If these nodes lack the resource even in total, a new node comes before workarounds, such as a higher priority or
      a lower request that no measurement supports.
    - If the pod is larger than every node, a lower request comes before a larger node.
    - If no node has the pod's architecture, nothing is short, so selecting the existing one comes before a new node.
    """
    because = found.because
    lacks_architecture = because.subject.startswith(ARCHITECTURE) and not because.resource
    is_short = is_too_full(because) and because.free is not None and because.free < (because.asked or 0)
    node_helps = any(each.kind == "node" and each.places >= each.of for each in remedies)
    needs_node = is_short and node_helps and not (found.quota or found.group)

    def rank(remedy: Remedy) -> tuple[bool, ...]:
        is_measured = any("used" in each for each in remedy.changes)
        fixes_size = shrinks_oversized_pod(because, remedy) and remedy.places >= remedy.of
        is_harmless = remedy.is_single(*HARMLESS) and (lacks_architecture or because.kind == "too-large")
        is_preferred = is_harmless or (lacks_architecture and remedy.kind == "selector")
        return (
            is_unsafe(found, remedy),
            "resize" in remedy.kinds and not is_measured,
            is_drastic(remedy) and not fixes_size,
            "toleration" in remedy.kinds and is_too_full(because),
            needs_node and bool(remedy.kinds & _WORKAROUNDS) and not is_measured,
            not is_preferred,
            not fixes_size,
        )

    return sorted(remedies, key=rank)


def is_drastic(remedy: Remedy) -> bool:
    """Return True if a remedy has a large penalty, such as for leaving pods pending, or risks too low a request."""
    return remedy.price >= DEFAULT_PRICES["partial"] or not remedy.may_be_remedy


def is_unsafe(found: Diagnosis | Explanation, remedy: Remedy) -> bool:
    """Return True if a remedy removes a taint, or sends the pod to the control plane to avoid another problem.

    Removing a taint opens a node to all pods. That is safe only in a cluster whose only node is the control plane.
    """
    is_about_control_plane = any(key in found.because.subject for key in CONTROL_PLANE_TAINTS)
    if "untaint" in remedy.kinds:
        return not (is_about_control_plane and sum(each.count for each in found.nodes) == 1)
    keys = (each.get("taint", {}).get("key") for each in remedy.changes)
    return "toleration" in remedy.kinds and not is_about_control_plane and any(map(CONTROL_PLANE_TAINTS.count, keys))


def _usual_kind(world: SimulatedCluster, pod: Pod, cheapest: Remedy) -> RemedyKind | None:
    """Return the kind of remedy that admins customarily choose for this pod, if any.

    *cheapest* is the cheapest remedy that was found.
    """
    table = world.cluster.table
    nodes = list(map(table.node, table.live_rows().tolist()))
    is_stateful = any(owner.kind == "StatefulSet" for owner in pod.metadata.owner_references)
    drops_rule_by_restart = cheapest.kinds == _DROP_AND_RESTART
    if drops_rule_by_restart and is_stateful and len(nodes) > 1:  # a cluster of one node is not highly available
        return "node"  # its members would share a node, and the restart may cost them their quorum
    workers = [node for node in nodes if all(taint.key not in CONTROL_PLANE_TAINTS for taint in node.spec.taints)]
    if pod.metadata.is_of_daemon_set:
        return "priority"  # moves would help only until the next node is full
    if not workers:
        return "untaint" if len(nodes) == 1 else None  # each further pod would need a toleration too
    asked = world.cluster.info(pod).asked
    is_too_large = (
        all(amount_in(node.status.allocatable, name) < asked.get(name, 0) for node in workers) for name in (CPU, MEMORY)
    )
    return "request" if len(workers) < len(nodes) and any(is_too_large) else None
