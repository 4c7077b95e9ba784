"""The metrics of users' plugins stand beside Berth's, and outlast a reload."""

from prometheus_client import REGISTRY, Counter, Gauge, Histogram
from prometheus_client.core import GaugeMetricFamily

from berth.process.metrics.exposition import Exposer
from berth.process.metrics.instruments import MetricRegistry
from berth.tools.configs.plugin_metrics import PLUGIN_METRICS


async def page(registry=None):
    return (await Exposer(registry or MetricRegistry(), with_plugins=True).expose(compress=False)).decode()


async def test_an_equal_metric_shares_the_values_of_the_one_before():
    PLUGIN_METRICS.take_over()
    counters = [Counter("reloaded", "Text.", ["team"]) for _ in range(2)]
    histograms = [Histogram("reloaded_seconds", "Text.") for _ in range(2)]
    for counter, histogram in zip(counters, histograms, strict=True):
        counter.labels("a").inc()
        histogram.observe(1)
    assert 'reloaded_total{team="a"} 2.0' in await page()
    assert "reloaded_seconds_count 2.0" in await page()


async def test_a_changed_metric_replaces_the_one_before():
    PLUGIN_METRICS.take_over()
    Gauge("changed", "Text.").set(1)
    Gauge("changed", "Text.", ["node"]).labels("n").set(2)
    assert [line for line in (await page()).splitlines() if line.startswith("changed")] == ['changed{node="n"} 2.0']


async def test_a_fault_or_a_taken_name_costs_only_that_metric(caplog):
    PLUGIN_METRICS.take_over()
    registry = MetricRegistry()
    registry.gauge("taken", "Berth's.")[()].set(1)
    Gauge("taken", "A plugin's.").set(2)
    Gauge("broken", "Text.").set_function(lambda: 1 / 0)
    assert [line for line in (await page(registry)).splitlines() if line.startswith(("taken", "broken"))] == [
        "taken 1.0"
    ]
    assert caplog.text.count("is left out") == 2


async def test_collectors_that_describe_nothing_stand_side_by_side_and_the_newest_counts():
    class Undescribed:
        def __init__(self, name, value):
            self.collect = lambda: [GaugeMetricFamily(name, "Text.", value)]
            self.describe = list

    PLUGIN_METRICS.take_over()
    for name, value in (("own_a", 1), ("own_b", 2), ("own_a", 3)):
        REGISTRY.register(Undescribed(name, value))
    assert sorted(line for line in (await page()).splitlines() if line.startswith("own_")) == ["own_a 3.0", "own_b 2.0"]
