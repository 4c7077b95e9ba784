"""Reports the DaemonSets whose pods do not come, in a metric and in events on the DaemonSet."""

import logging
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from functools import cache
from hashlib import blake2b
from http import HTTPStatus
from typing import Any, Final

from prometheus_client import Gauge

from berth.contrib.daemon_set_room.daemons import Daemon
from berth.v1 import Api, ApiError

_LOG = logging.getLogger(__name__)

METRIC: Final = "berth_daemon_set_overdue_nodes"
LABELS: Final = ("namespace", "daemonset")
_EVENT_PERIOD_S: Final = 1800  # the API server deletes an event after an hour
_NAME_PREFIX_LIMIT: Final = 200  # characters; with the suffix, an event's name stays within the limit of 253


@cache
def _gauge() -> Gauge:
    """Create the metric on first use, because commands import this module before Berth collects plugins' metrics."""
    return Gauge(METRIC, "Nodes that have lacked a DaemonSet's pod for at least keepFor.", LABELS)


class Reports:
    """The series of the metric, and the events that were posted."""

    def __init__(self, api: Api, keep_for_s: float) -> None:
        self._api = api
        self._keep_for_s = keep_for_s
        self._series: set[tuple[str, str]] = set()
        self._posted: set[str] = set()  # the names of this period's events

    async def update(self, daemons: Sequence[Daemon], counts: Sequence[int], now_s: float) -> None:
        """*counts* has, for each of the *daemons*, the number of nodes that have lacked its pod for too long."""
        overdue = [(daemon, count) for daemon, count in zip(daemons, counts, strict=True) if count]
        self._set_series({(daemon.namespace, daemon.name): count for daemon, count in overdue})
        by_event = {_event_name(daemon, now_s): (daemon, count) for daemon, count in overdue}
        self._posted &= by_event.keys()
        for name, (daemon, count) in by_event.items():
            if name not in self._posted:
                await self._post(daemon, name, _event(name, daemon, count, self._keep_for_s, now_s))

    def close(self) -> None:
        self._set_series({})

    def _set_series(self, counts: Mapping[tuple[str, str], int]) -> None:
        gauge = _gauge()
        for labels in self._series - counts.keys():
            gauge.remove(*labels)
        for labels, count in counts.items():
            gauge.labels(*labels).set(count)
        self._series = set(counts)

    async def _post(self, daemon: Daemon, name: str, event: Mapping[str, Any]) -> None:
        try:
            await self._api.create(f"/apis/events.k8s.io/v1/namespaces/{daemon.namespace}/events", event)
        except ApiError as error:
            if error.code != HTTPStatus.CONFLICT:  # a conflict means that the event exists
                _LOG.warning("cannot post the event about DaemonSet %s/%s: %s", daemon.namespace, daemon.name, error)
                return
        self._posted.add(name)


def _event_name(daemon: Daemon, now_s: float) -> str:
    """Return a name that is equal for all profiles and leaders within one period, so that they post only one event."""
    suffix = blake2b(f"{daemon.name}/{daemon.uid}/{now_s // _EVENT_PERIOD_S:.0f}".encode(), digest_size=8).hexdigest()
    return f"{daemon.name[:_NAME_PREFIX_LIMIT].rstrip('.-')}.{suffix}"


def _event(name: str, daemon: Daemon, count: int, keep_for_s: float, now_s: float) -> dict[str, Any]:
    """Return the manifest of an event. It names no node, because the DaemonSet's owner may not see nodes."""
    subject = "1 node has" if count == 1 else f"{count} nodes have"
    fact = f"{subject} had no pod of this DaemonSet for at least {keep_for_s:g}s, so other pods may take its room"
    regarding = {"apiVersion": "apps/v1", "kind": "DaemonSet", "namespace": daemon.namespace, "name": daemon.name}
    return {
        "apiVersion": "events.k8s.io/v1",
        "kind": "Event",
        "metadata": {"name": name, "namespace": daemon.namespace},
        "eventTime": datetime.fromtimestamp(now_s, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ"),
        "type": "Warning",
        "reason": "PodsOverdue",
        "action": "KeepRoom",
        "regarding": regarding | {"uid": daemon.uid},
        "reportingController": "berth",
        "reportingInstance": "DaemonSetRoom",
        "note": f"{fact}. Check the DaemonSet's other events, and its pending pods.",
    }
