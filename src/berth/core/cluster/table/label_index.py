"""Indexes that find selectors by labels, and labels by selectors, without comparing all pairs.

Most selectors require a label value in one namespace. So a selector is indexed under the values of one such condition,
and a set of labels under each label. A lookup returns all matches, but also candidates that do not match.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping
from itertools import product
from typing import Final

from berth.api.selectors import IN, Selector

Pair = tuple[str, str]  # a label, key and value

_MAX_NAMESPACES: Final = 4  # a selector takes an entry per namespace and value, and users may list thousands of both
_MAX_LABELS: Final = 64  # an object with more labels is not indexed by label, because each takes an entry
_TOO_MANY_LABELS: Final = ("", "")  # the entry for all objects with more labels; no real label has an empty key


class SelectorIndex[T: Hashable]:
    """An index of items that have selectors. Given the labels of a pod, it finds the items that may select the pod."""

    def __init__(self) -> None:
        self._entries: dict[str | None, dict[Pair | None, dict[T, None]]] = {}

    def add(self, item: T, namespaces: frozenset[str] | None, selector: Selector) -> None:
        """Index *item* under its selector. If *namespaces* is None, the selector applies in all namespaces."""
        for namespace, pair in product(_keys_of_namespaces(namespaces), _keys_of_selector(selector)):
            self._entries.setdefault(namespace, {}).setdefault(pair, {})[item] = None

    def remove(self, item: T, namespaces: frozenset[str] | None, selector: Selector) -> None:
        """Remove *item* from the index. Pass the same arguments as to `add`."""
        for namespace, pair in product(_keys_of_namespaces(namespaces), _keys_of_selector(selector)):
            entries = self._entries[namespace]
            del entries[pair][item]
            if not entries[pair]:
                del entries[pair]
            if not entries:
                del self._entries[namespace]

    def candidates(self, namespace: str, labels: Mapping[str, str]) -> Iterator[T]:
        """The items that may select a pod of *namespace* with these labels, each once."""
        for where in (namespace, None):
            entries = self._entries.get(where)
            if entries is None:
                continue
            if len(entries) < len(labels):
                for pair, items in entries.items():
                    if pair is None or labels.get(pair[0]) == pair[1]:
                        yield from items
            else:
                for pair in (*labels.items(), None):
                    yield from entries.get(pair, ())


class LabelsIndex[T: Hashable]:
    """An index of items that have labels. Given a selector, it finds the items that may match."""

    def __init__(self) -> None:
        self._entries: dict[str, dict[Pair | None, dict[T, None]]] = {}

    def add(self, item: T, namespace: str, labels: Mapping[str, str]) -> None:
        entries = self._entries.setdefault(namespace, {})
        for pair in _keys_of_labels(labels):
            entries.setdefault(pair, {})[item] = None

    def remove(self, item: T, namespace: str, labels: Mapping[str, str]) -> None:
        """Remove *item* from the index. Pass the same arguments as to `add`."""
        entries = self._entries[namespace]
        for pair in _keys_of_labels(labels):
            items = entries[pair]
            del items[item]
            if not items:
                del entries[pair]
        if not entries:
            del self._entries[namespace]

    def candidates(self, namespaces: frozenset[str] | None, selector: Selector) -> Iterator[T]:
        """The items of these namespaces (of all, if None) that *selector* may match, each once."""
        pairs = _keys_of_selector(selector)
        if pairs and None not in pairs:
            pairs = (*pairs, _TOO_MANY_LABELS)
        for namespace in self._entries if namespaces is None else namespaces:
            entries = self._entries.get(namespace)
            if entries is not None:
                for pair in pairs:
                    yield from entries.get(pair, ())


def _keys_of_namespaces(namespaces: frozenset[str] | None) -> Iterable[str | None]:
    """Return the index keys for a selector's *namespaces*.

    They are the namespaces themselves, or the wildcard None if the selector applies to all or to more than four.
    """
    return (None,) if namespaces is None or len(namespaces) > _MAX_NAMESPACES else namespaces


def _keys_of_labels(labels: Mapping[str, str]) -> tuple[Pair | None, ...]:
    """Return the index keys of an object: each of its labels, and None, under which every object is listed.

    An object with more than 64 labels gets one shared overflow key in place of its labels.
    """
    return (*labels.items(), None) if len(labels) <= _MAX_LABELS else (_TOO_MANY_LABELS, None)


def _keys_of_selector(selector: Selector) -> tuple[Pair | None, ...]:
    """Return `(key, value)` labels to index a selector under, such that each matching object has exactly one of them.

    For `app in (a, b)`, these are `app=a` and `app=b`. A selector that requires no particular value gets the wildcard
    None, and one that matches nothing gets no key.
    """
    if selector.requirements is None:
        return ()
    conditions = [each for each in selector.requirements if each.operator == IN]
    if not conditions:
        return (None,)
    narrowest = min(conditions, key=lambda each: len(each.values))
    return tuple((narrowest.key, value) for value in narrowest.values)
