"""Renders metric registries in Prometheus' text format.

Like kube-scheduler, it returns this format even if the scraper accepts OpenMetrics. The two formats write histogram
bounds differently (``le="1"`` and ``le="1.0"``), so the series of both schedulers would not match.

Gauges are updated on the event loop's thread. The text, some hundred kilobytes, is rendered on another thread, so that
a scrape does not delay scheduling.
"""

import asyncio
import gzip
from collections.abc import Awaitable, Callable, Iterable, Iterator
from typing import Final, Protocol

from prometheus_client.exposition import generate_latest
from prometheus_client.metrics_core import Metric

from berth.process.metrics.instruments import MetricRegistry
from berth.tools.configs.plugin_metrics import PLUGIN_METRICS

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores"
_GZIP_LEVEL: Final = 5  # higher levels take longer and hardly shrink the page


class Collects(Protocol):
    """A collector in the sense of `prometheus_client`."""

    def collect(self) -> Iterable[Metric]:
        """The current metrics. It may be called on any thread."""


class Exposes(Protocol):
    """Renders a metrics page."""

    async def expose(self, *, compress: bool) -> bytes:
        """Render the current metrics as a page, with gzip if *compress*."""


class Exposer:
    """Renders a registry and other collectors as one page, and after them the metrics of users' plugins if wanted."""

    def __init__(
        self,
        registry: MetricRegistry,
        *others: Collects,
        with_plugins: bool = False,
        prepare: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self._prepare = prepare
        self._with_plugins = with_plugins
        self._registry = registry
        self._others = others

    async def expose(self, *, compress: bool) -> bytes:
        if self._prepare:
            await self._prepare()
        self._registry.refresh()
        return await asyncio.to_thread(self._page, compress=compress)

    def _page(self, *, compress: bool) -> bytes:
        # The library has no type for counters without "_total" in their name. Here only such counters lack a type.
        page = generate_latest(self).replace(b" untyped\n", b" counter\n")
        return packed(page, compress=compress)

    def reset(self) -> None:
        """Set counters and histograms back to zero."""
        self._registry.reset()

    def collect(self) -> Iterator[Metric]:
        """The current metric families. Callable from any thread."""
        own = [family for collector in (self._registry, *self._others) for family in collector.collect()]
        yield from own
        if self._with_plugins:
            yield from PLUGIN_METRICS.collect({family.name for family in own})


def packed(page: bytes, *, compress: bool) -> bytes:
    """Return *page*, with gzip if *compress*. Call this on another thread, because compression takes long."""
    return gzip.compress(page, _GZIP_LEVEL) if compress else page
