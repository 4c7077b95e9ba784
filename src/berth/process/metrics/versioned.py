"""Registers a metric in the form that the emulated version of Kubernetes gives it.

The code declares and writes each metric with the labels of the newest version. The tables in
`berth.core.config.version_tables` say what another version shows of it.
"""

from collections.abc import Mapping
from typing import Final

from berth.core.config.versions import MetricForms
from berth.process.metrics.instruments import (
    Counter,
    Family,
    Gauge,
    Histogram,
    Instrument,
    Labels,
    MetricRegistry,
    Stability,
)

_RENAMED_LABELS: Final = {"type": "entity"}


class _WithOlderLabels[AnInstrument: Instrument](dict[Labels, AnInstrument]):
    """The instruments of a family by the values of the *newest* labels, of which the family has only some."""

    def __init__(self, family: Family[AnInstrument], newest: Labels) -> None:
        super().__init__()
        self._family = family
        self._positions = [newest.index(_RENAMED_LABELS.get(label, label)) for label in family.about.labels]

    def __missing__(self, values: Labels) -> AnInstrument:
        instrument = self[values] = self._family[tuple(values[position] for position in self._positions)]
        return instrument


class VersionedRegistry:
    """A view of a registry that gives each metric the stage and the labels of one version.

    A metric that the version lacks can be written to, but is not shown.
    """

    def __init__(self, registry: MetricRegistry, forms: MetricForms) -> None:
        self._registry = registry
        self._forms = forms

    def counter(self, name: str, text: str, labels: Labels = ()) -> Mapping[Labels, Counter]:
        shown = self._forms.labels.get(name, labels)
        family = self._home(name).counter(name, text, shown, self._stability(name), hidden=self._is_hidden(name))
        return family if shown == labels else _WithOlderLabels(family, labels)

    def gauge(self, name: str, text: str, labels: Labels = ()) -> Mapping[Labels, Gauge]:
        shown = self._forms.labels.get(name, labels)
        family = self._home(name).gauge(name, text, shown, self._stability(name), hidden=self._is_hidden(name))
        return family if shown == labels else _WithOlderLabels(family, labels)

    def histogram(
        self, name: str, text: str, bounds: tuple[float, ...], labels: Labels = ()
    ) -> Mapping[Labels, Histogram]:
        shown = self._forms.labels.get(name, labels)
        home = self._home(name)
        family = home.histogram(name, text, bounds, shown, self._stability(name), hidden=self._is_hidden(name))
        return family if shown == labels else _WithOlderLabels(family, labels)

    def _home(self, name: str) -> MetricRegistry:
        return MetricRegistry() if self._forms.stages.get(name) == "absent" else self._registry

    def _stability(self, name: str) -> Stability:
        return Stability.BETA if self._forms.stages.get(name) == "beta" else Stability.ALPHA

    def _is_hidden(self, name: str) -> bool:
        return self._forms.stages.get(name) == "hidden"
