"""Estimates the node count cheaply. The estimate only saves simulations, since the search checks every count."""

import math
from collections.abc import Callable

import numpy as np

from berth.api.requests import PODS
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.simulate.owners import Owners
from berth.tools.simulate.sizing.new_cluster import NodeShape


def least(passes: Callable[[int], bool], low: int, guess: int, high: int) -> int | None:
    """Return the smallest number from *low* to *high* for which *passes* is True, or None if there is none.

    *passes* is assumed to stay True for all larger numbers. To save calls, the search starts at *guess*, moves away
    from it in doubling steps, and then bisects.
    """
    failing = low - 1
    passing = high + 1
    number = min(max(guess, low), high)
    step = 1
    while passing - failing > 1:
        if passes(number):
            passing = number
            number = max(number - step, (failing + number) // 2)
        else:
            failing = number
            number = min(number + step, (number + passing) // 2)
        step *= 2
    return passing if passing <= high else None


def first_guess(world: SimulatedCluster, shape: NodeShape, most: int) -> int:
    """Estimate the node count, up to *most*, by greedily putting each pending pod on the emptiest node.

    *world* must have one node and no bound pods, so that its DaemonSet pods show the overhead per node. Only requests
    count. Pods that are larger than a node are left out.
    """
    owners = Owners(world)
    names = list(shape.allocatable)
    free_per_node = np.array([shape.allocatable[name] for name in names], dtype=float)
    pods = []
    for pod in world.waiting():
        requests = {**world.cluster.info(pod).asked, PODS: 1}
        amounts = np.array([requests.get(name, 0) for name in names], dtype=float)
        if not owners.can_move(pod):
            free_per_node -= amounts
        elif requests.keys() <= {*names}:
            pods.append(amounts)
    shares = [each / np.maximum(free_per_node, 1) for each in pods if (each <= free_per_node).all()]

    def all_pods_fit(count: int) -> bool:
        used = np.zeros((len(names), count))
        for share in shares:
            fits = (used + share[:, None] <= 1 + 1e-9).all(axis=0)  # sums of fractions are not exact
            if not fits.any():
                return False
            used[:, np.where(fits, used.sum(axis=0), np.inf).argmin()] += share
        return True

    by_sums = math.ceil(np.sum(shares, axis=0).max()) if shares else 1
    return least(all_pods_fit, 1, by_sums, most) or most
