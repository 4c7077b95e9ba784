"""Metrics of authentication and authorization at the HTTPS port.

Source: k8s apiserver pkg/endpoints/filters/metrics.go; pkg/authentication/authenticatorfactory/metrics.go and
pkg/authorization/authorizerfactory/metrics.go.
"""

from berth.process.metrics import buckets
from berth.process.metrics.instruments import MetricRegistry


class AuthMetrics:
    """The metrics of authentication and authorization, and of the reviews that they send to the API server."""

    def __init__(self, registry: MetricRegistry) -> None:
        self._authentications = registry.counter(
            "authentication_attempts", "Requests to the HTTPS port, by the result of authentication.", ("result",)
        )
        self._authentication_duration = registry.histogram(
            "authentication_duration_seconds",
            "Time in seconds to authenticate a request.",
            buckets.ATTEMPT,
            ("result",),
        )
        self._authorizations = registry.counter(
            "authorization_attempts_total", "Requests to the HTTPS port, by the result of authorization.", ("result",)
        )
        self._authorization_duration = registry.histogram(
            "authorization_duration_seconds",
            "Time in seconds to authorize a request.",
            buckets.ATTEMPT,
            ("result",),
        )
        self._reviews = {
            name: (
                registry.counter(
                    f"apiserver_delegated_{name}_request_total",
                    "Reviews by the API server, by status.",
                    ("code",),
                ),
                registry.histogram(
                    f"apiserver_delegated_{name}_request_duration_seconds",
                    "Time in seconds of a review by the API server.",
                    buckets.DELEGATED,
                    ("code",),
                ),
            )
            for name in ("authn", "authz")
        }

    def authenticated(self, result: str, seconds: float) -> None:
        """Count an authentication: ``success``, or ``error`` if the credentials were invalid."""
        self._authentications[result,].inc()
        self._authentication_duration[result,].observe(seconds)

    def authorized(self, result: str, seconds: float) -> None:
        """Count an authorization: ``allowed``, ``denied``, ``no-opinion`` or ``error``."""
        self._authorizations[result,].inc()
        self._authorization_duration[result,].observe(seconds)

    def reviewed(self, name: str, code: str, seconds: float) -> None:
        """Count a review for ``authn`` or ``authz``, and record its duration.

        *code* is the HTTP status, or ``<error>``.
        """
        total, duration = self._reviews[name]
        total[code,].inc()
        duration[code,].observe(seconds)
