"""Cheap counters, gauges and histograms, and their registry.

An observation costs one dictionary look-up and one addition. Labels and cumulative buckets are computed at a scrape.
Only the event loop's thread writes. A scrape reads from another thread, so it may see a histogram whose sum is one
observation behind its buckets.
"""

from abc import ABC, abstractmethod
from bisect import bisect_left
from collections.abc import Callable, Iterator, Mapping
from enum import Enum
from functools import lru_cache
from typing import Any, ClassVar

import msgspec
from prometheus_client.metrics_core import Metric

UNEXPECTED = "unexpected"
"""Takes the place of a label value that an allow-list does not name."""


class Stability(Enum):
    """The stability level, with which the HELP text starts."""

    STABLE = "STABLE"
    BETA = "BETA"
    ALPHA = "ALPHA"


class Instrument(ABC):
    """One time series of a metric: a counter, a gauge or a histogram."""

    __slots__ = ()
    kind: ClassVar[str]
    """The metric type in Prometheus."""

    @abstractmethod
    def reset(self) -> None: ...

    @abstractmethod
    def add_to(self, metric: Metric, name: str, labels: dict[str, str]) -> None:
        """Add the samples to *metric*, whose full name is *name*."""


class Counter(Instrument):
    """A number that only grows."""

    __slots__ = ("value",)
    kind = "counter"

    def __init__(self) -> None:
        self.value: float = 0

    def inc(self, by: float = 1) -> None:
        self.value += by

    def reset(self) -> None:
        self.value = 0

    def add_to(self, metric: Metric, name: str, labels: dict[str, str]) -> None:
        metric.add_sample(name, labels, self.value)


class Gauge(Instrument):
    """A number that goes up and down."""

    __slots__ = ("value",)
    kind = "gauge"

    def __init__(self) -> None:
        self.value: float = 0

    def set(self, value: float) -> None:
        self.value = value

    def reset(self) -> None:
        """Do nothing. A gauge keeps its value, because after a reset all later increments would give wrong results."""

    def add_to(self, metric: Metric, name: str, labels: dict[str, str]) -> None:
        metric.add_sample(name, labels, self.value)


class Histogram(Instrument):
    """Counts observed values in buckets. `counts` has an entry for each bound, and a last one for larger values."""

    __slots__ = ("bounds", "counts", "sum")
    kind = "histogram"

    def __init__(self, bounds: tuple[float, ...]) -> None:
        self.bounds = bounds
        self.counts = [0] * (len(bounds) + 1)
        self.sum = 0.0

    def observe(self, value: float) -> None:
        """Count *value* in its bucket. A value that equals a bound counts in that bound's bucket."""
        self.counts[bisect_left(self.bounds, value)] += 1
        self.sum += value

    def reset(self) -> None:
        self.counts[:] = [0] * len(self.counts)
        self.sum = 0.0

    def add_to(self, metric: Metric, name: str, labels: dict[str, str]) -> None:
        """Add the samples to *metric*: a cumulative count for each bound, and the sum and number of all values."""
        counts = self.counts[:]
        total = self.sum
        seen = 0
        for text, count in zip(_bound_texts(self.bounds), counts, strict=True):
            seen += count
            metric.add_sample(f"{name}_bucket", {**labels, "le": text}, seen)
        metric.add_sample(f"{name}_sum", labels, total)
        metric.add_sample(f"{name}_count", labels, seen)


@lru_cache(maxsize=64)
def _bound_texts(bounds: tuple[float, ...]) -> tuple[str, ...]:
    """Format bucket bounds for the label ``le``, each as the shortest text that reads back as the same number."""
    return (*(repr(float(bound)).removesuffix(".0") for bound in bounds), "+Inf")


type Labels = tuple[str, ...]


class Description(msgspec.Struct, frozen=True):
    """The full name, the help text and the label names of a family."""

    name: str
    help: str
    labels: Labels = ()


class Family[AnInstrument: Instrument](dict[Labels, AnInstrument]):
    """The instruments of one metric, by label values. An instrument is made on first use.

    With an allow-list, several keys may share an instrument.
    """

    def __init__(
        self, about: Description, make: Callable[[], AnInstrument], allowed: tuple[frozenset[str] | None, ...]
    ) -> None:
        super().__init__()
        self.about = about
        self.shown: dict[Labels, AnInstrument] = {}
        """The instruments by their exposed label values."""
        self._make = make
        self._allowed = allowed if any(values is not None for values in allowed) else None
        if not about.labels:
            _ = self[()]  # a family without labels shows itself from the start

    def __missing__(self, values: Labels) -> AnInstrument:
        if len(values) != len(self.about.labels):
            raise KeyError(f"{self.about.name} has labels {self.about.labels}, not values {values}")
        shown = values
        if self._allowed is not None:
            pairs = zip(values, self._allowed, strict=True)
            shown = tuple(value if some is None or value in some else UNEXPECTED for value, some in pairs)
        instrument = self.shown.get(shown)
        if instrument is None:
            instrument = self.shown[shown] = self._make()
        self[values] = instrument
        return instrument

    def retain(self, is_kept: Callable[[Labels], bool]) -> None:
        """Remove the instruments whose label values are not kept."""
        if gone := [values for values in self if not is_kept(values)]:
            for values in gone:
                del self[values]
            in_use = set(self.values())
            self.shown = {values: each for values, each in self.shown.items() if each in in_use}

    def metric(self) -> Metric | None:
        """Convert the family to a metric of `prometheus_client`. None if the family has no instrument yet."""
        about = self.about
        children = list(self.shown.items())  # in one step, since the loop's thread may change it meanwhile
        if not children:
            return None
        metric = _empty_metric(about, children[0][1].kind)
        for values, child in children:
            labels = dict(zip(about.labels, values, strict=True))
            child.add_to(metric, about.name, labels)
        return metric


def _empty_metric(about: Description, kind: str) -> Metric:
    """Create a metric without samples.

    A counter whose name lacks ``_total`` is left untyped, because the library would add that suffix.
    """
    if kind == "counter" and not about.name.endswith("_total"):
        return Metric(about.name, about.help, "unknown")
    return Metric(about.name.removesuffix("_total"), about.help, kind)


class MetricRegistry:
    """The metric families that one endpoint shows. It is a collector in the sense of `prometheus_client`."""

    def __init__(
        self,
        *,
        disabled: frozenset[str] = frozenset(),
        allowed_labels: Mapping[tuple[str, str], frozenset[str]] | None = None,
        show_hidden: bool = False,
    ) -> None:
        """Make an empty registry.

        Args:
            disabled: names of families that are written to but not shown.
            allowed_labels: (family, label) -> the values to keep; others show as `UNEXPECTED`.
            show_hidden: whether families that are registered as hidden are shown.
        """
        self._disabled = disabled
        self._allowed_labels = allowed_labels or {}
        self._show_hidden = show_hidden
        self.families: dict[str, Family[Any]] = {}
        self._refreshers: list[Callable[[], None]] = []
        self.registered = dict.fromkeys(Stability, 0)
        """The number of families by stability, without hidden and disabled ones."""
        self.hidden_count = 0
        self.disabled_count = 0

    def counter(
        self, name: str, text: str, labels: Labels = (), stability: Stability = Stability.ALPHA, *, hidden: bool = False
    ) -> Family[Counter]:
        about = Description(name, f"[{stability.value}] {text}", labels)
        return self._add(Family(about, Counter, self._allowed(about)), stability, hidden=hidden)

    def gauge(
        self, name: str, text: str, labels: Labels = (), stability: Stability = Stability.ALPHA, *, hidden: bool = False
    ) -> Family[Gauge]:
        about = Description(name, f"[{stability.value}] {text}", labels)
        return self._add(Family(about, Gauge, self._allowed(about)), stability, hidden=hidden)

    def histogram(
        self,
        name: str,
        text: str,
        bounds: tuple[float, ...],
        labels: Labels = (),
        stability: Stability = Stability.ALPHA,
        *,
        hidden: bool = False,
    ) -> Family[Histogram]:
        """A new family of histograms; *bounds* are the upper bounds in rising order, infinity left out."""
        about = Description(name, f"[{stability.value}] {text}", labels)
        return self._add(Family(about, lambda: Histogram(bounds), self._allowed(about)), stability, hidden=hidden)

    def on_scrape(self, refresh: Callable[[], None]) -> None:
        """Call *refresh* on the loop's thread before each scrape, to set gauges."""
        self._refreshers.append(refresh)

    def refresh(self) -> None:
        """Bring all gauges up to date; called on the loop's thread, before `collect`."""
        for refresh in self._refreshers:
            refresh()

    def reset(self) -> None:
        """Set counters and histograms back to zero."""
        for family in self.families.values():
            for instrument in list(family.shown.values()):
                instrument.reset()

    def collect(self) -> Iterator[Metric]:
        """The families that have samples, sorted by name."""
        for _, family in sorted(self.families.items()):
            if (metric := family.metric()) is not None:
                yield metric

    def _allowed(self, about: Description) -> tuple[frozenset[str] | None, ...]:
        return tuple(self._allowed_labels.get((about.name, label)) for label in about.labels)

    def _add[AnInstrument: Instrument](
        self, family: Family[AnInstrument], stability: Stability, *, hidden: bool
    ) -> Family[AnInstrument]:
        name = family.about.name
        if name in self.families:
            raise ValueError(f"metric {name} is registered already")
        if hidden and not self._show_hidden:
            self.hidden_count += 1
        elif name in self._disabled:
            self.disabled_count += 1
        else:
            self.registered[stability] += 1
            self.families[name] = family
        return family
