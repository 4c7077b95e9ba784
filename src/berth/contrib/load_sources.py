"""Reads the load of nodes from the metrics API, from Prometheus, or from a load-watcher service.

Source of names and defaults: scheduler-plugins apis/config/v1, ``TrimaranSpec``; paypal/load-watcher pkg/watcher.
"""

import asyncio
import math
from collections.abc import AsyncIterator, Iterable
from http import HTTPStatus
from typing import Annotated, Any, Final, Literal

import aiohttp
import msgspec

from berth.v1 import Args, Meta, quantity

RESOURCES: Final = ("cpu", "memory")
METRICS_PATH: Final = "/apis/metrics.k8s.io/v1beta1/nodes"
UNMEASURED: Final = (math.nan, math.nan, 0.0, 0.0)

# offsets in the values of a node
_MEAN = 0
_DEVIATION = len(RESOURCES)
_NODES_PER_BATCH: Final = 200  # converted between two pauses, so that no pod waits long for them
_DEFAULT_PROMETHEUS: Final = "http://prometheus-k8s:9090"
_WATCHER_FIELDS: Final = {
    (kind, operator): offset + index
    for index, kind in enumerate(("CPU", "Memory"))
    for operator, offset in (("AVG", _MEAN), ("Latest", _MEAN), ("", _MEAN), ("STD", _DEVIATION))
}

_Series = Annotated[tuple[str, ...], Meta(min_length=1)]


class MetricProvider(Args, frozen=True):
    """The source of the load. All fields but *type* are for Prometheus, and the last three are Berth's own."""

    type: Literal["", "KubernetesMetricsServer", "Prometheus", "SignalFx"] = "KubernetesMetricsServer"
    address: str = ""
    token: str = ""
    insecure_skip_verify: bool = True
    cpu_series: _Series = ("instance:node_cpu:ratio", "instance:node_cpu_utilisation:rate5m")
    memory_series: _Series = ("instance:node_memory_utilisation:ratio",)
    node_label: Annotated[str, Meta(pattern="^[a-zA-Z_][a-zA-Z0-9_]*$")] = "instance"


class LoadArgs(Args, frozen=True):
    """The arguments that the load plugins share. If a load-watcher is set, the provider is ignored."""

    watcher_address: str = ""
    metric_provider: MetricProvider = MetricProvider()

    def __post_init__(self) -> None:
        if self.metric_provider.type == "SignalFx" and not self.watcher_address:
            raise ValueError('metricProvider.type "SignalFx" needs a load-watcher service: set watcherAddress')

    @property
    def uses_metrics_api(self) -> bool:
        """True if the load comes from the metrics API."""
        return not self.watcher_address and self.metric_provider.type != "Prometheus"

    def origin_of(self, resource: str) -> str:
        """The place that should have the load of *resource*, for a message."""
        if self.watcher_address:
            return "the answer of the load-watcher"
        if self.uses_metrics_api:
            return "the metrics API"
        series = self.metric_provider.cpu_series if resource == "cpu" else self.metric_provider.memory_series
        return f"the series {' or '.join(series)} (metricProvider.{resource}Series)"


class LoadError(Exception):
    """The source gave no load. The text holds no credentials."""


class Measurement(msgspec.Struct, eq=False):
    """The load of all nodes.

    Attributes:
        end_s: the end of the measured time, since 1970.
        by_node: the means of CPU and memory, then their standard deviations. An unknown mean is NaN.
        is_absolute: True for thousandths of a core and bytes, False for fractions of the node's capacity.
    """

    end_s: float
    by_node: dict[str, list[float]] = msgspec.field(default_factory=dict)
    is_absolute: bool = False

    def has(self, resource: str, node_names: Iterable[str]) -> bool:
        """True if one of these nodes has a mean of *resource*."""
        field = _MEAN + RESOURCES.index(resource)
        return any(not math.isnan(self.by_node.get(name, UNMEASURED)[field]) for name in node_names)

    def add(self, node_name: str, field: int, value: float) -> None:
        if math.isfinite(value):
            self.by_node.setdefault(node_name, list(UNMEASURED))[field] = max(value, 0.0)


async def from_node_metrics(answer: Any, now_s: float) -> Measurement:
    """Convert the metrics API's NodeMetricsList into a `Measurement`."""
    measurement = Measurement(now_s, is_absolute=True)
    async for item in _with_pauses(answer["items"]):
        for index, resource in enumerate(RESOURCES):
            if resource in item["usage"]:
                measurement.add(item["metadata"]["name"], _MEAN + index, quantity(resource, item["usage"][resource]))
    return measurement


async def ask_prometheus(provider: MetricProvider, now_s: float) -> Measurement:
    measurement = Measurement(now_s)
    label = provider.node_label
    url = f"{(provider.address or _DEFAULT_PROMETHEUS).rstrip('/')}/api/v1/query"
    headers = {"Authorization": f"Bearer {provider.token.strip()}"} if provider.token else {}
    verifies = not (provider.token and provider.insecure_skip_verify)  # load-watcher's rule
    for index, series in enumerate((provider.cpu_series, provider.memory_series)):
        for offset, function in ((_MEAN, "avg_over_time"), (_DEVIATION, "stddev_over_time")):
            # A restarted exporter leaves several series for one node.
            query = " or ".join(f"avg by ({label}) ({function}({each}[15m]))" for each in series)
            answer = msgspec.json.decode(await _get(url, params={"query": query}, headers=headers, ssl=verifies))
            for sample in answer["data"]["result"]:
                if label in sample["metric"]:
                    measurement.add(sample["metric"][label], offset + index, float(sample["value"][1]))
    return measurement


async def ask_watcher(address: str, now_s: float) -> Measurement:
    answer = msgspec.json.decode(await _get(f"{address.rstrip('/')}/watcher"))
    measurement = Measurement(min(answer.get("window", {}).get("end") or now_s, now_s))
    # Depending on its encoder, a watcher sends the nodes directly in "data" or one level below.
    async for name, node in _with_pauses((answer["data"].get("NodeMetricsMap", answer["data"]) or {}).items()):
        # An average comes last, so that it replaces a single sample.
        for metric in sorted(node.get("metrics") or (), key=lambda each: each.get("operator") == "AVG"):
            field = _WATCHER_FIELDS.get((metric.get("type"), metric.get("operator", "")))
            if field is not None:
                measurement.add(name, field, metric["value"] / 100)
    return measurement


async def _with_pauses(items: Iterable[Any]) -> AsyncIterator[Any]:
    """Yield the *items* with regular pauses, so that scheduling goes on while thousands of nodes are converted."""
    for count, item in enumerate(items, 1):
        yield item
        if count % _NODES_PER_BATCH == 0:
            await asyncio.sleep(0)


async def _get(url: str, **options: Any) -> bytes:
    try:
        async with aiohttp.ClientSession(trust_env=True) as session, session.get(url, **options) as response:
            if response.status != HTTPStatus.OK:
                raise LoadError(f"{response.url.origin()} answered with status {response.status}")
            return await response.read()
    except aiohttp.ClientConnectorError as error:
        raise LoadError(str(error)) from None
    except (aiohttp.ClientError, ValueError) as error:  # their texts may repeat a password or a header
        raise LoadError(f"the request failed: {type(error).__name__}") from None
