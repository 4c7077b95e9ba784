"""The prices of changes. They only order repairs, and have no unit."""

import re
from collections.abc import Iterable, Mapping
from typing import Final

from berth.worlds.snapshot import InputError

Prices = Mapping[str, float]

DEFAULT_PRICES: Final[Prices] = {
    "request": 1,  # for each 10 % less
    "move": 1,  # for each pod; so are the next two
    "resize": 1,
    "victim": 1,
    "priority": 2,
    "toleration": 3,
    "selector": 3,
    "spread": 3,  # for each step of maxSkew
    "port": 3,
    "claim": 3,
    "gate": 3,
    "scheduler": 3,
    "uncordon": 4,  # for each node; so are the next two
    "untaint": 4,
    "label": 4,
    "drop": 5,
    "node": 10,
}
_NUMBER: Final = re.compile(r"[0-9]{1,9}(\.[0-9]+)?")


def parse_prices(texts: Iterable[str]) -> Prices:
    """The default prices, changed by values of ``--price`` such as ``node=2,move=5``. Raises `InputError`."""
    prices = dict(DEFAULT_PRICES)
    for text in (part for each in texts for part in each.split(",")):
        name, _, number = text.partition("=")
        if name not in prices:
            raise InputError(f"--price: want NAME=NUMBER with one of the names {', '.join(prices)}, got {text!r}")
        if not _NUMBER.fullmatch(number):
            raise InputError(f"--price {name}: want a number from 0 to 999999999, got {number!r}")
        prices[name] = float(number)
    return prices


def price_of(costs: Iterable[Mapping[str, float]], prices: Prices) -> float:
    """Rounded, so that the order of the terms cannot break a tie."""
    return round(float(sum(prices[name] * count for each in costs for name, count in each.items())), 9)
