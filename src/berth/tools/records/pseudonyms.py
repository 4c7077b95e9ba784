"""Replaces the words of a text with numbered ones, so that ``web-cache-0`` may become ``n41-n07-0``.

Words are numbered in sorted order, because names break ties. Separators stay, because some names are derived from
others, such as the name of an ephemeral volume's claim. Digits are words like any other, because they may spell an
address. Only a small number stays that is a whole value, or that follows a stem (see `hidden_ordinals`).

A *name* identifies a user's object or is a label's value. A *term* is a key, or names a resource, driver or scheduler.
Well-known terms stay, whereas a namespace called ``cpu`` is replaced, so that it keeps its place in the sorted order.
"""

import re
from typing import Final

from berth.tools.records import public_terms

_WORD: Final = re.compile(rf"{public_terms.OWNERS_GROUP}|[^\s!-/:-@\[-`{{-~]+")  # ends at ASCII punctuation or a space
_ORDINAL: Final = re.compile("0*[0-9]{1,4}")
_NUMBER: Final = re.compile("-?[0-9]{1,40}")
_PARTS: Final = re.compile("([/,])")
_FIRST_HIDDEN_NUMBER: Final = 10_000  # smaller numbers are ordinals and counts; larger ones may be serial numbers
_MODEL_INFIX: Final = ".model."  # a quota's resource, such as nvidia.com/gpu.model.A100, ends in a label's value


class Pseudonyms:
    """The replacements for the texts of one dump. A word that the `Vocabulary` has not seen stays as it is."""

    def __init__(self, vocabulary: Vocabulary | None = None) -> None:
        words = sorted(vocabulary.words) if vocabulary else []
        numbers = sorted(vocabulary.numbers) if vocabulary else []
        width = len(str(len(words)))
        self._words = {word: f"n{index:0{width}}" for index, word in enumerate(words)}
        self._numbers = {number: _FIRST_HIDDEN_NUMBER + index for index, number in enumerate(numbers)}
        self.stems: frozenset[str] = vocabulary.stems if vocabulary else frozenset()
        self._only_names = vocabulary.names - vocabulary.terms if vocabulary else set()
        self._name_cache: dict[str, str] = {}
        self._term_cache: dict[str, str] = {}

    def name(self, text: str) -> str:
        """Replace a name, a list of names, or ``namespace/name``."""
        if text not in self._name_cache:
            self._name_cache[text] = self._name(text)
        return self._name_cache[text]

    def term(self, text: str) -> str:
        """Replace a term, such as a label's key. Its domain gets the same replacement as a driver of that name."""
        if text not in self._term_cache:
            self._term_cache[text] = self._term(text)
        return self._term_cache[text]

    def argument(self, text: str) -> str:
        """Replace a plugin's argument, which may be a name or a term, as the same text is replaced in the objects."""
        return self._name(text) if text in self._only_names else self._term(text)

    def number(self, value: int) -> int:
        """Replace a large number. The order of numbers stays, because the operators Gt and Lt compare them."""
        if abs(value) < _FIRST_HIDDEN_NUMBER:
            return value
        return self._large_number(value) if value > 0 else -self._large_number(-value)

    def word(self, text: str) -> str:
        """Replace *text* as a single word, with all its separators and digits."""
        return self._words.get(text, text)

    def _large_number(self, value: int) -> int:
        return self._numbers.get(value, value)

    def _name(self, text: str) -> str:
        return text if text in public_terms.NAMES else "".join(map(self._part_of_name, _PARTS.split(text)))

    def _part_of_name(self, text: str) -> str:
        if not _NUMBER.fullmatch(text):
            return _WORD.sub(self._word_of_name, text)
        return text if abs(int(text)) < _FIRST_HIDDEN_NUMBER else str(self.number(int(text)))

    def _word_of_name(self, word: re.Match[str]) -> str:
        return word[0] if public_terms.NAME_WORD.fullmatch(word[0]) or self._is_ordinal(word) else self.word(word[0])

    def _is_ordinal(self, word: re.Match[str]) -> bool:
        if not _ORDINAL.fullmatch(word[0]):
            return False
        before = word.string[: word.start()]
        if not before.endswith("-"):
            return word[0] == word.string
        return any(before[each.start() : -1] in self.stems for each in _WORD.finditer(before))

    def _term(self, text: str) -> str:
        if text in public_terms.TERMS or public_terms.TERM_PATTERN.fullmatch(text):
            return text
        if affix := public_terms.TERM_AFFIX.search(text):
            return self._term(text[: affix.start()]) + affix[0] + self._term(text[affix.end() :])
        resource, infix, model = text.partition(_MODEL_INFIX)
        if infix and "/" not in model:
            return self._term(resource) + infix + self._name(model)
        for separator in ",/":
            if separator in text:
                return separator.join(map(self._term, text.split(separator)))
        return _WORD.sub(self._word_of_term, text)

    def _word_of_term(self, word: re.Match[str]) -> str:
        found = public_terms.GPU_MARK.search(word[0])
        mark = found[0] if found else ""
        return mark if mark == word[0] else mark + self._word_of_name(word)


class Vocabulary(Pseudonyms):
    """Replaces nothing, but collects what `Pseudonyms` will have to replace."""

    def __init__(self, stems: frozenset[str] = frozenset()) -> None:
        super().__init__()
        self.stems = stems
        self.words = set[str]()
        self.numbers = set[int]()
        self.names = set[str]()
        self.terms = set[str]()

    def name(self, text: str) -> str:
        self.names.add(text)
        return super().name(text)

    def term(self, text: str) -> str:
        self.terms.add(text)
        return super().term(text)

    def word(self, text: str) -> str:
        self.words.add(text)
        return text

    def _large_number(self, value: int) -> int:
        self.numbers.add(value)
        return value
