"""Random field values that an API server accepts, with odd lengths, depths and numbers.

An `Author` writes one object. The same seed and number give the same object, in any run. A plain author makes the same
choices with short and ordinary values, for comparison.
"""

import random
from collections.abc import Callable, Sequence
from typing import Any, Final

from testkit.builders.costly_selectors import COSTLY

from berth.api.json_objects import JsonObject

WORDS: Final = (
    "a",
    "zone",
    "Ünïcödé",
    "\N{FACE WITH TEARS OF JOY}",
    "\u202eback",
    "\u0000",
    "\ud800",
    "null",
    "NaN",
    "-0",
)
OPERATORS: Final = ("In", "NotIn", "Exists", "DoesNotExist")
ORDINARY: Final = "ordinary"
"""The label of the measured pods. No selector of an author matches it."""


class Author:
    """Draws the values of one object.

    Args:
        seed: of the run.
        number: of the object in the run.
        plain: True for short and ordinary values.
    """

    def __init__(self, seed: int, number: int, *, plain: bool = False) -> None:
        self.chance = random.Random(f"{seed}/{number}")
        self.number = number
        self.plain = plain
        self.name = f"odd-{number}"

    def one_of[T](self, *choices: T) -> T:
        return self.chance.choice(choices)

    def many(self, most: int) -> int:
        """A random count: one, some, or *most*."""
        drawn = self.chance.choice((1, 2, most // 100, most // 10, most))
        return 1 if self.plain else max(1, drawn)

    def some[T](self, most: int, make: Callable[[int], T]) -> list[T]:
        return [make(i) for i in range(self.many(most))]

    def quantity(self, plain: str = "1") -> str:
        digits = "".join(self.chance.choices("0123456789", k=9))
        drawn = self.one_of(
            "1" * self.many(5000),
            "1" * 400 + "e-390",
            "0." + "0" * self.many(3000) + "1",
            digits + "0" * self.many(1000) + "7",
            self.one_of(
                "9223372036854775807", "9223372036854775808", "16Ei", "1e30", "1e300", "1n", "0", "10E", "1e-30"
            ),
        )
        return plain if self.plain else drawn

    def small_quantity(self) -> str:
        """A quantity with many digits that fits on every node."""
        return "1" if self.plain else self.one_of("1n", "1u", "0." + "0" * 3000 + "1", "1" * 3000 + "e-3000")

    def text(self, most: int) -> str:
        return "x" if self.plain else self.one_of(*WORDS) * self.many(most)

    def key(self, i: int = 0) -> str:
        prefix = self.one_of("", "example.com/", f"{'a' * 60}.{'b' * 60}.example.com/")
        return f"{'' if self.plain else prefix}{self.name}-{i}"

    def labels(self, most: int) -> dict[str, str]:
        return dict(self.some(most, lambda i: (self.key(i), f"v{i}")))

    def requirement(self, i: int = 0, *, operators: Sequence[str] = OPERATORS) -> JsonObject:
        operator = self.one_of(*operators)
        if operator in {"Gt", "Lt"}:
            values = [self.one_of("1", "-1", "9223372036854775807", "1" * self.many(3000))]
        else:
            values = self.some(3000, str) if operator.endswith("In") else []
        return {"key": self.key(i), "operator": operator, **({"values": values} if values else {})}

    def selector(self, most: int = 300) -> JsonObject:
        """A label selector that never matches measured pods."""
        never = {"key": ORDINARY, "operator": "DoesNotExist"}
        requirements = [never, *self.some(most, self.requirement)]
        return self.one_of(
            {"matchExpressions": requirements}, {"matchExpressions": [never], "matchLabels": self.labels(most)}
        )

    def node_term(self, _: int = 0) -> JsonObject:
        operators = (*OPERATORS, "Gt", "Lt")
        return {"matchExpressions": self.some(100, lambda i: self.requirement(i, operators=operators))}

    def nested(self, levels: int) -> Any:
        """Nested lists."""
        value: Any = self.one_of(1, "\ud800", 1e300, None)
        for _ in range(self.many(levels)):
            value = [value]
        return value

    def expression(self) -> str:
        """A CEL expression for selecting devices."""
        letters = "a" * 45
        umlauts = "\u00fc" * self.many(3000)
        loops = self.many(5)
        levels = self.many(200)
        drawn = self.one_of(
            f'"{letters}".find("(a+)+b") == ""',
            f'"{letters}".findAll("(a*)*b").size() == 0',
            f'"{letters}".matches("(a|aa)+$")',
            " && ".join(["true"] * self.many(1500)),
            f"[{', '.join(['1'] * self.many(3000))}].all(x, x == 1)",
            "[1, 2, 3, 4, 5, 6, 7, 8, 9].all(a, " * loops + "true" + ")" * loops,
            COSTLY[self.one_of("growing lists", "Unicode classes", "loops with sums")](self.one_of(3, 9, 20)),
            "(" * levels + "true" + ")" * levels,
            f'quantity("{"1" * self.many(5000)}").isGreaterThan(quantity("1"))',
            f'isSemver("{"1" * self.many(5000)}.0.0")',
            'device.attributes["none.example.com"].nothing == 1',
            f"has(device{' ' * self.many(5000)}.driver)",
            f'"{umlauts}" != device.driver',
        )
        return "true" if self.plain else drawn
