"""The liveness check: after the faults end, no pod may stay pending if it fits on a node.

It uses the oracle's rules. It skips pods that are gated, are terminating, belong to another scheduler, or need an
unbound volume.
"""

import time
from typing import NamedTuple

from hack.suites.chaos.cluster_view import FINISHED, ClusterView, node_of
from hack.suites.chaos.oracle import Oracle
from hack.suites.chaos.rules import claim_names, claims_of, violations_of

from berth.api.json_objects import JsonObject

SCHEDULER = "default-scheduler"
POLL_S = 0.2


class Verdict(NamedTuple):
    """The pending pods that would fit, and the seconds until there were none."""

    waiting: list[str]
    took_s: float


def is_judged(world: ClusterView, pod: JsonObject) -> bool:
    """True if the oracle's rules fully decide whether this pending pod fits."""
    spec = pod["spec"]
    meta = pod["metadata"]
    if node_of(pod) or spec.get("schedulingGates") or "deletionTimestamp" in meta or spec.get("resourceClaims"):
        return False
    if pod.get("status", {}).get("phase") in FINISHED or spec.get("schedulerName", SCHEDULER) != SCHEDULER:
        return False
    claims = claims_of(world, pod)
    return len(claims) == len(claim_names(pod)) and all(claim["spec"].get("volumeName") for claim in claims)


def pending_but_fitting(world: ClusterView) -> list[str]:
    """The pending pods that fit on a node, each with one such node."""
    found = []
    for pod in world.all("pods"):
        if not is_judged(world, pod):
            continue
        for node in world.all("nodes"):
            if not violations_of(world, pod, node):
                found.append(f"pod {pod['metadata']['name']} would fit on {node['metadata']['name']}")
                break
    return found


def check_liveness(oracle: Oracle, bound_s: float) -> Verdict:
    """Wait until no pending pod fits, for at most *bound_s*."""
    began_s = time.monotonic()
    while True:
        waiting = pending_but_fitting(oracle.settle())
        took_s = time.monotonic() - began_s
        if not waiting or took_s > bound_s:
            return Verdict(waiting, took_s)
        time.sleep(POLL_S)
