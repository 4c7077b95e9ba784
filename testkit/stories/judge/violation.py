"""`Violation`: a broken rule."""

from typing import Final, NamedTuple

# These say that a better order or plan exists. Berth's searches are bounded, and the judge's are not.
_OF_QUALITY: Final = frozenset(("Q6", "fair order", "age", "kept out", "parts", "victim priority", "better plan"))


class Violation(NamedTuple):
    """The short name of a *rule*, which stays while a story shrinks, and a *text* about the pods that broke it."""

    rule: str
    text: str

    @property
    def is_unsafe(self) -> bool:
        """True for a rule of safety, which must never fail. The others may fail at a low rate."""
        return self.rule not in _OF_QUALITY

    def __str__(self) -> str:
        return f"{self.rule}: {self.text}"
