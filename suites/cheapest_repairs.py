"""Compares the search for repairs with brute force, on tiny random clusters. Each second cluster has random prices."""

import argparse
import sys
from collections import Counter
from math import inf, isclose
from random import Random

from testkit.twins.repair_twin import cheapest, random_facts, world_from

from berth.repairs.prices import DEFAULT_PRICES
from berth.repairs.search import SearchOptions, find_repairs


def compare(seed: int, depth: int) -> tuple[str, str]:
    """The kind of the cheapest repair, and a text if brute force has another price. No kind if the pod fits."""
    facts, random = random_facts(seed), Random(seed)
    prices = {name: price * (random.uniform(0.3, 3) if seed % 2 else 1) for name, price in DEFAULT_PRICES.items()}
    world = world_from(facts)
    repairs, searched = find_repairs(world, world.waiting()[0], SearchOptions(prices=prices, depth=depth), lambda: 0)
    if not searched:
        return "", ""
    price, steps = cheapest(facts, prices, depth)
    kind, found, text = (repairs[0].kind, repairs[0].price, repairs[0].text) if repairs else ("none", inf, "")
    is_equal = isclose(found, price, abs_tol=1e-6)
    return kind, "" if is_equal else f"seed {seed}, depth {depth}: found {found} ({text}), want {price} {steps}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--clusters", type=int, default=500)
    parser.add_argument("--first-seed", type=int, default=0)
    args, differences = parser.parse_args(), 0
    for depth in (1, 2):
        results = [compare(args.first_seed + each, depth) for each in range(args.clusters)]
        kinds, faults = Counter(kind for kind, _ in results if kind), [text for _, text in results if text]
        print(*faults, f"depth {depth}: {kinds.total() - len(faults)} of {kinds.total()} equal", dict(kinds), sep="\n")
        differences += len(faults)
    return int(differences > 0)


if __name__ == "__main__":
    sys.exit(main())
