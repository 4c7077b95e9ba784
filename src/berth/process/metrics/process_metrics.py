"""Metrics of the process: versions, feature gates, CPU, memory and tasks.

Source: k8s component-base version/, featuregate and metrics; the names under ``process_`` are Prometheus' own.
"""

import asyncio
import os
import platform
import resource
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.process_collector import ProcessCollector

from berth.core.config.features import FeatureGates
from berth.core.config.versions import VersionRow
from berth.process.metrics.instruments import MetricRegistry, Stability
from berth.process.metrics.versioned import VersionedRegistry

_MACHINES: Final = {"x86_64": "amd64", "aarch64": "arm64"}
_NO_LIMIT: Final = 2.0**64  # Go's value for unlimited memory


class ProcessUsage:
    """The ``process_*`` metrics, read from /proc at each scrape; a collector in the sense of `prometheus_client`."""

    def __init__(self, proc: Path = Path("/proc")) -> None:
        self._proc = proc

    def collect(self) -> Iterator[Metric]:
        """Read the current CPU time, memory, open files and network traffic of the process.

        Without /proc, most metrics are absent.
        """
        yield from ProcessCollector(proc=str(self._proc), registry=None).collect()
        limit, _ = resource.getrlimit(resource.RLIMIT_AS)
        yield GaugeMetricFamily(
            "process_virtual_memory_max_bytes",
            "Maximum amount of virtual memory available in bytes.",
            value=_NO_LIMIT if limit == resource.RLIM_INFINITY else limit,
        )
        traffic = self._traffic()
        for key, way in (("InOctets", "receive"), ("OutOctets", "transmit")):
            if key in traffic:
                text = f"Bytes that the network namespace of the process did {way}."
                yield CounterMetricFamily(f"process_network_{way}_bytes_total", text, value=traffic[key])

    def start_time_s(self) -> float | None:
        """The start of the process, in seconds since 1970; None without /proc."""
        try:
            ticks = int((self._proc / "self" / "stat").read_text().rpartition(")")[2].split()[19])
            facts = dict(line.split()[:2] for line in (self._proc / "stat").read_text().splitlines())
        except OSError:
            return None
        return int(facts["btime"]) + ticks / os.sysconf("SC_CLK_TCK")

    def _traffic(self) -> dict[str, int]:
        try:
            lines = (self._proc / "self" / "net" / "netstat").read_text().splitlines()
        except OSError:
            return {}
        rows = [line.split()[1:] for line in lines if line.startswith("IpExt:")]  # names, then values
        return {name: int(value) for name, value in zip(*rows, strict=True)} if rows else {}


def register_build(registry: MetricRegistry, row: VersionRow, gates: FeatureGates) -> None:
    """Export the emulated version and the feature gates."""
    major, minor = row.minor.split(".")
    build = {
        "major": major,
        "minor": minor,
        "git_version": row.reference,
        "git_commit": "",
        "git_tree_state": "",
        "build_date": "",
        "go_version": "",
        "compiler": platform.python_implementation(),
        "platform": f"{platform.system().lower()}/{_MACHINES.get(platform.machine(), platform.machine())}",
    }
    family = VersionedRegistry(registry, row.metrics).gauge(
        "kubernetes_build_info",
        "Always 1. The labels have the version of Kubernetes whose rules apply.",
        tuple(build),
    )
    family[tuple(build.values())].set(1)
    versions = registry.gauge(
        "version_info",
        "Always 1. The labels have the newest, the emulated and the oldest compatible version.",
        ("component", "binary", "emulation", "min_compat"),
    )
    versions["kube", row.binary_minor, row.minor, row.previous_minor].set(1)
    enabled = registry.gauge(
        "kubernetes_feature_enabled",
        "1 for a feature gate that is on, 0 for one that is off.",
        ("name", "stage"),
        Stability.BETA,
    )
    for name, spec in gates.specs.items():
        enabled[name, spec.stage.value].set(int(gates.enabled(name)))


def register_start(registry: MetricRegistry, started_s: float) -> None:
    """Export the start time of the process, so that a restart can be told from a counter reset."""
    started = registry.gauge("process_start_time_seconds", "Start of the process, in seconds since 1970.")
    started[()].set(started_s)


def register_tasks(registry: MetricRegistry) -> None:
    """Export the number of asyncio tasks as ``go_goroutines``, which dashboards read."""
    tasks = registry.gauge("go_goroutines", "Tasks of the process.", stability=Stability.STABLE)
    registry.on_scrape(lambda: tasks[()].set(len(asyncio.all_tasks())))


def register_registrations(registry: MetricRegistry) -> None:
    """Export the number of families in *registry*, including later ones."""
    registered = registry.counter(
        "registered_metrics_total",
        "Number of metrics shown, by stability.",
        ("stability_level", "deprecated_version"),
        Stability.BETA,
    )
    hidden = registry.counter(
        "hidden_metrics_total", "Number of deprecated metrics that are not shown.", stability=Stability.BETA
    )
    disabled = registry.counter(
        "disabled_metrics_total", "Number of metrics turned off by a flag.", stability=Stability.BETA
    )

    def refresh() -> None:
        for stability, count in registry.registered.items():
            registered[stability.value, ""].value = count
        hidden[()].value = registry.hidden_count
        disabled[()].value = registry.disabled_count

    registry.on_scrape(refresh)
