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
    parser.add_argument("--depth", type=int, action="append", choices=(1, 2), help="default: both")
    args, differences = parser.parse_args(), 0
    for depth in args.depth or (1, 2):
        kinds, equal = Counter[str](), 0
        for number in range(1, args.clusters + 1):
            kind, fault = compare(args.first_seed + number - 1, depth)
            kinds.update([kind] if kind else [])
            equal += bool(kind and not fault)
            if fault or number % 20 == 0 or number == args.clusters:
                print(f"depth {depth}: {equal} of {kinds.total()} equal", fault or dict(kinds), flush=True)
        differences += kinds.total() - equal
    return int(differences > 0)


if __name__ == "__main__":
    sys.exit(main())
