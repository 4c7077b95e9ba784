"""Compares the search for remedies with brute force, on tiny random clusters. Each second cluster has random prices."""

import argparse
import sys
from collections import Counter
from collections.abc import Collection
from math import inf, isclose
from random import Random

from testkit.generators.remedy_clusters import FEATURES, random_facts, world_from
from testkit.twins.remedy_twin import cheapest

from berth.tools.remedies.disruption_prices import DEFAULT_PRICES
from berth.tools.remedies.search import SearchOptions, find_remedies


def compare(seed: int, depth: int, features: Collection[str] = ()) -> tuple[str, str]:
    """The kind of the cheapest remedy, and a text if brute force has another price. No kind if the pod fits.

    Each further remedy is compared with the cheapest of its kind. So its amounts help, and smaller ones do not.
    """
    facts = random_facts(seed, features)
    random = Random(seed)
    prices = {name: price * (random.uniform(0.3, 3) if seed % 2 else 1) for name, price in DEFAULT_PRICES.items()}
    world = world_from(facts)
    options = SearchOptions(prices=prices, depth=depth, show_all=True)  # else a long search may end at a dearer remedy
    remedies, searched = find_remedies(world, world.waiting()[0], options, lambda: 0)
    if not searched.text:
        return "", ""
    first = remedies[0].kind if remedies else "none"
    printed = [(each.kind if index else "", each.price, each.text) for index, each in enumerate(remedies)]
    for kind, found, text in printed or [("", inf, "")]:
        price, steps = cheapest(facts, prices, depth, kind)
        if not isclose(found, price, abs_tol=1e-6):
            wanted = [(each.moved, each.nodes) if each.moved else each.facts for each in steps]
            return first, f"seed {seed}, {kind or 'cheapest'}: found {found:.2f} ({text}), want {price:.2f} {wanted}"
    return first, ""


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--clusters", type=int, default=500)
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--depth", type=int, action="append", choices=(1, 2), help="default: both")
    parser.add_argument("--with", dest="features", nargs="+", default=(), choices=FEATURES)
    args = parser.parse_args()
    differences = 0
    for depth in args.depth or (1, 2):
        kinds = Counter[str]()
        equal = 0
        for number in range(1, args.clusters + 1):
            kind, fault = compare(args.first_seed + number - 1, depth, args.features)
            kinds.update([kind] if kind else [])
            equal += bool(kind and not fault)
            if fault or number % 20 == 0 or number == args.clusters:
                print(f"depth {depth}: {equal} of {kinds.total()} equal", fault or dict(kinds), flush=True)
        differences += kinds.total() - equal
    return int(differences > 0)


if __name__ == "__main__":
    sys.exit(main())
