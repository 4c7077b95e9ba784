"""The rule for large gangs: a gang ends alike, whether it is placed whole or in parts.

Other pods are placed between the parts, so two plays of a story may drift apart. A gang is compared only if both plays
have begun the step with the same pods on the same nodes, and agree in all that has happened before its turn.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from testkit.stories.judge.violation import Violation


class Act(NamedTuple):
    """The binding of a *pod* to a *node*, or without a node its eviction. It is done for the *owner* of a unit."""

    owner: str
    pod: str
    node: str = ""


@dataclass
class Chapter:
    """What has happened in one step.

    Attributes:
        started: the name of each gang that has reached its minimum, by its uid.
    """

    acts: list[Act] = field(default_factory=list)
    started: dict[str, str] = field(default_factory=dict)


def judge_parts(whole: Sequence[Chapter], in_parts: Sequence[Chapter]) -> Iterator[Violation]:
    """Compare the chapters of two plays, up to the first in which they differ."""
    for number, (one, other) in enumerate(zip(whole, in_parts, strict=False), start=1):
        for uid, name in one.started.items():
            turn = next(index for index, act in enumerate(one.acts) if act.owner == uid)
            if uid not in other.started and set(one.acts[:turn]) <= set(other.acts):
                yield Violation("parts", f"{name} starts in step {number} if it is placed whole, but not in parts")
        if set(one.acts) != set(other.acts):
            return
