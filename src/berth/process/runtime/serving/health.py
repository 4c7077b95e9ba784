"""The checks of ``/healthz``, ``/livez`` and ``/readyz``.

The pages have exactly upstream's format, because probes and operators read them.

Source: k8s apiserver pkg/server/healthz/healthz.go.
"""

import logging
from collections.abc import Callable, Mapping
from typing import Final

import msgspec

from berth.api.log_record import V2
from berth.process.metrics.health_metrics import HealthMetrics

_LOG = logging.getLogger(__name__)

type Check = Callable[[], str | None]
"""Returns the failure, or None. It runs for each probe, so it must be quick."""

HEALTHZ: Final = "healthz"
LIVEZ: Final = "livez"
READYZ: Final = "readyz"

OK: Final = 200
FAILED: Final = 500


def ping() -> None:
    """The health check that always passes, because a process that responds is alive."""


def passing(is_fine: Callable[[], bool], message: str) -> Check:
    """A check that fails with *message* unless *is_fine* returns True."""
    return lambda: None if is_fine() else message


class HealthResult(msgspec.Struct, frozen=True):
    """The status code and the text of a health page."""

    status: int
    text: str


class HealthEndpoint:
    """One endpoint, such as ``readyz``, and its checks by name, in order."""

    def __init__(self, name: str, checks: Mapping[str, Check], metrics: HealthMetrics | None = None) -> None:
        self.name = name
        self._checks = dict(checks)
        self._metrics = metrics

    @property
    def check_names(self) -> tuple[str, ...]:
        return tuple(self._checks)

    def answer(self, *, verbose: bool = False, exclude: frozenset[str] = frozenset()) -> HealthResult:
        """Run the checks. The page has a line for each if *verbose* or if one fails; else it is ``ok``."""
        lines: list[str] = []
        failed: list[str] = []
        for name in self._checks:
            if name in exclude:
                lines.append(f"[+]{name} excluded: ok")
                continue
            fault = self._run(name)
            if fault is None:
                lines.append(f"[+]{name} ok")
            else:
                lines.append(f"[-]{name} failed: reason withheld")
                failed.append(f"{name}: {fault}")
        if strays := sorted(exclude - self._checks.keys()):
            named = ", ".join(f'"{stray}"' for stray in strays)
            lines.append(f"warn: there are no checks of these names to exclude: {named}")
        if failed:
            _LOG.log(V2, "%s check failed: %s", self.name, "; ".join(failed))
            return HealthResult(FAILED, "\n".join([*lines, f"{self.name} check failed", ""]))
        return HealthResult(OK, "\n".join([*lines, f"{self.name} check passed", ""]) if verbose else "ok")

    def answer_one(self, name: str) -> HealthResult:
        """Run one check. If it fails, the page has the reason."""
        fault = self._run(name)
        return HealthResult(OK, "ok") if fault is None else HealthResult(FAILED, f"internal server error: {fault}\n")

    def _run(self, name: str) -> str | None:
        fault = self._checks[name]()
        if self._metrics is not None:
            self._metrics.checked(name, self.name, fault is None)
        return fault


def scheduler_endpoints(
    *,
    synced: Callable[[], bool],
    stopping: Callable[[], bool],
    election: Check | None,
    metrics: HealthMetrics | None = None,
) -> tuple[HealthEndpoint, ...]:
    """Build the scheduler's health endpoints, each with its checks.

    Args:
        synced: True while the informers have listed all required kinds.
        stopping: True after SIGTERM or SIGINT.
        election: the check of leader election; None if that is off.
        metrics: count each check.

    Source: k8s cmd/kube-scheduler/app/server.go, ``Run``.
    """
    led: dict[str, Check] = {} if election is None else {"leaderElection": election}
    ready: dict[str, Check] = {
        **led,
        "shutdown": passing(lambda: not stopping(), "process is shutting down"),
        "sched-handler-sync": passing(synced, "waiting for handlers to sync"),
    }
    return (
        HealthEndpoint(HEALTHZ, led or {"ping": ping}, metrics),
        HealthEndpoint(LIVEZ, {"ping": ping}, metrics),
        HealthEndpoint(READYZ, ready, metrics),
    )
