"""Counts the bytes and objects that a command reads from files, and refuses those beyond its `InputLimits`.

Each file of a recording has a budget of its own, and its events do not use that up.
"""

from collections import Counter

from berth.simulated.worlds.input_limits import DEFAULT_LIMITS, InputLimits, LimitName
from berth.simulated.worlds.snapshot import InputError


class InputBudget:
    """What a command has read so far. All its files share one budget. *place* is the file that an error names."""

    def __init__(self, limits: InputLimits = DEFAULT_LIMITS) -> None:
        self.limits = limits
        self._spent = Counter[LimitName]()

    def check(self, name: LimitName, amount: int, place: str) -> None:
        """Raise `InputError` if the budget has less than *amount* left."""
        if excess := self.limits.excess(name, self._spent[name] + amount):
            raise InputError(f"{place}: {excess}")

    def spend(self, name: LimitName, amount: int, place: str) -> None:
        self.check(name, amount, place)
        self._spent[name] += amount
