"""`PLUGIN_METRICS`: the metrics that users' plugins make with `prometheus_client`.

They register with that library's default registry, which rejects duplicates. But a reload runs a plugin's file again,
and each profile runs `__init__`. So the registry's `register` is replaced: an equal metric shares the values of the one
before, and any other replaces it.
"""

import logging
from collections.abc import Container, Iterator
from typing import Any, Final

from prometheus_client import REGISTRY
from prometheus_client.metrics import MetricWrapperBase
from prometheus_client.metrics_core import Metric

_LOG = logging.getLogger(__name__)


class _PluginMetrics:
    def __init__(self) -> None:
        self._register = REGISTRY.register
        self._collectors: dict[frozenset[str], Any] = {}  # by the names of their families
        self._warned: set[str] = set()

    def take_over(self) -> None:
        """Note all further metrics of the default registry. Call it before a plugin is imported."""
        REGISTRY.register = self._add  # type: ignore[method-assign]  # the library has no hook

    def _add(self, collector: Any) -> None:
        names = frozenset(family.name for family in getattr(collector, "describe", collector.collect)())
        names = names or frozenset([repr(collector)])  # one that describes nothing replaces no other
        old = self._collectors.get(names)
        if old is not None and _form(old) == _form(collector) != ():
            collector.__dict__ = old.__dict__
        for others in [others for others in self._collectors if others == names or not names.isdisjoint(others)]:
            try:
                REGISTRY.unregister(self._collectors.pop(others))
            except KeyError:
                _LOG.debug("a plugin has removed its metrics %s itself", sorted(others))
        self._register(collector)
        self._collectors[names] = collector

    def collect(self, taken: Container[str]) -> Iterator[Metric]:
        """Yield the families. An error, or a name that is *taken* by Berth, costs only that metric."""
        seen = set[str]()
        for names, collector in reversed(list(self._collectors.items())):  # of equal names, the newest counts
            try:
                families = list(collector.collect())
            except Exception as fault:  # noqa: BLE001 - the scheduler's own metrics must not fail with it
                self._warn(min(names, default=""), repr(fault))
                continue
            for family in families:
                if family.name in taken:
                    self._warn(family.name, "Berth has one of that name")
                elif family.name not in seen:
                    yield family
            seen.update(family.name for family in families)

    def _warn(self, name: str, reason: str) -> None:
        if name not in self._warned:
            self._warned.add(name)
            _LOG.warning("a plugin's metric %s is left out: %s", name, reason)


def _form(collector: object) -> tuple[object, ...]:
    """Return what two of the library's own metrics must have in common to share values. Empty for other collectors."""
    if not isinstance(collector, MetricWrapperBase):
        return ()
    fields = vars(collector)
    return type(collector), fields.get("_labelnames"), fields.get("_upper_bounds")


PLUGIN_METRICS: Final = _PluginMetrics()
