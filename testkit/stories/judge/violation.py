"""`Violation`: a broken rule."""

from typing import NamedTuple


class Violation(NamedTuple):
    """The short name of a *rule*, which stays while a story shrinks, and a *text* about the pods that broke it."""

    rule: str
    text: str

    def __str__(self) -> str:
        return f"{self.rule}: {self.text}"
