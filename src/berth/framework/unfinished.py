"""Long work of a plugin: the cycle ends, the work goes on between other pods, and the cycle runs again."""

from collections.abc import Container, Hashable, Iterator
from typing import Any, Final

import msgspec

CUT_SHORT: Final = "cut short"
"""A key in `Progress.kept`: a time limit may have changed the outcome, so a replay cannot repeat it."""


class Unfinished(BaseException):
    """Ends a cycle before Reserve. It is no `Exception`, because those count as failures of the plugin.

    Attributes:
        key: names the work. Attempts with equal keys wait in one line.
        steps: does the work in short steps. The cluster may change between them, but not between the last one and the
            next run of the cycle. Thousands may wait for their first step, so they must hold little memory until then.
    """

    def __init__(self, key: Hashable, steps: Iterator[None]) -> None:
        super().__init__()
        self.key, self.steps = key, steps


class Progress(msgspec.Struct, frozen=True):
    """The part of an attempt that outlives `Unfinished`.

    Attributes:
        ahead: the keys of the lines that the attempt must not overtake.
        kept: values for the next run of the cycle.
    """

    ahead: Container[Hashable]
    kept: dict[Hashable, Any]
