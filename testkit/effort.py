"""The cases that `make test` tries, and those that it leaves to CI."""

import math
import os
from typing import Final

import pytest

_PERCENT: Final = int(os.environ.get("CASES_PERCENT", "25"))  # enough to show a plain mistake


def cases(in_ci: int) -> int:
    """Return the number of seeds or examples for this run. CI sets `CASES_PERCENT=100`."""
    return math.ceil(in_ci * _PERCENT / 100)


def slow(*values: object) -> list[object]:
    """Return the values of one parameter with the mark `slow`."""
    return [pytest.param(each, marks=pytest.mark.slow) for each in values]
