"""Metrics of requests to the API server and of leader election.

Source: k8s component-base metrics/prometheus/restclient/metrics.go and metrics/prometheus/clientgo/leaderelection.
"""

from collections.abc import Callable, Mapping
from typing import Final

from berth.process.metrics import buckets
from berth.process.metrics.instruments import MetricRegistry

NO_ANSWER: Final = "<error>"
"""Value of ``code`` for a request that got no answer."""

_LEASE: Final = "kube-scheduler"  # also where the lease has another name, as upstream


class ClientMetrics:
    """The metrics of requests to the API server and of leader election."""

    def __init__(self, registry: MetricRegistry) -> None:
        self._registry = registry
        self._requests = registry.counter(
            "rest_client_requests_total",
            "Requests to the API server, by the status of the response.",
            ("code", "method", "host"),
        )
        self._duration = registry.histogram(
            "rest_client_request_duration_seconds",
            "Time in seconds until the response is complete; for a watch, until it begins.",
            buckets.CLIENT,
            ("verb", "host"),
        )
        self._waits = registry.histogram(
            "rest_client_rate_limiter_duration_seconds",
            "Time in seconds that clientConnection.qps delayed a write.",
            buckets.CLIENT,
            ("verb", "host"),
        )
        self._host = ""
        self._sent = registry.histogram(
            "rest_client_request_size_bytes",
            "Size in bytes of request bodies.",
            buckets.SIZE,
            ("verb", "host"),
        )
        self._received = registry.histogram(
            "rest_client_response_size_bytes",
            "Size in bytes of response bodies, without lists and watches.",
            buckets.SIZE,
            ("verb", "host"),
        )
        self._leading = registry.gauge(
            "leader_election_master_status", "1 on the replica that leads, 0 on the others.", ("name",)
        )
        self._slow_renewals = registry.counter(
            "leader_election_slowpath_total", "Renewals that had to read the lease first.", ("name",)
        )

        self._left_out = registry.counter(
            "berth_objects_left_out_total",
            "Objects that were ignored because they are invalid or caused an error, by resource.",
            ("resource",),
        )
        self._failing = registry.gauge(
            "berth_watch_failing_seconds",
            "Time for which a watch has failed continuously; 0 while it works. Resources other than nodes and pods "
            "appear after their first failure.",
            ("resource",),
        )
        self._held = registry.gauge(
            "berth_watch_held_pods", "Pending pods that wait for the watch of this resource.", ("resource",)
        )

    def left_out(self, resource: str) -> None:
        """Count an object of *resource* (such as ``pods``) that was left out."""
        self._left_out[resource,].inc()

    def request_finished(self, method: str, host: str, code: int | None, seconds: float) -> None:
        """Count a request and record its duration.

        *host* is ``name:port``, and *code* is None if there was no response.
        """
        self._requests[NO_ANSWER if code is None else str(code), method, host].inc()
        self._duration[method, host].observe(seconds)
        self._host = host

    def request_waited(self, method: str, seconds: float) -> None:
        """Record how long the rate limit held a write back. The host label is that of the latest request."""
        self._waits[method, self._host].observe(seconds)

    def bodies_exchanged(self, method: str, host: str, sent_bytes: int, received_bytes: int) -> None:
        """Record the body sizes of a complete exchange. Streams are not counted."""
        self._sent[method, host].observe(sent_bytes)
        self._received[method, host].observe(received_bytes)

    def leading(self, yes: bool) -> None:
        self._leading[_LEASE,].set(int(yes))

    def watch_informers(
        self, failing_for_s: Callable[[], Mapping[str, float]], held_pods: Callable[[], Mapping[str, int]]
    ) -> None:
        """Start exporting the failures of watches. Both functions are read at each scrape, and answer by resource."""

        def measure() -> None:
            times_s = failing_for_s()
            held = held_pods()
            for resource in sorted({*times_s, *(labels[0] for labels in self._failing)}):
                self._failing[resource,].set(times_s.get(resource, 0))
                self._held[resource,].set(held.get(resource, 0))

        self._registry.on_scrape(measure)

    def watch_election(self, slow_renewals: Callable[[], int]) -> None:
        """Start exporting the metrics of leader election.

        This replica begins as no leader, and *slow_renewals* is read at each scrape.
        """
        self.leading(False)
        counted = 0

        def count() -> None:
            nonlocal counted
            if new := slow_renewals() - counted:
                self._slow_renewals[_LEASE,].inc(new)
                counted += new

        self._registry.on_scrape(count)
