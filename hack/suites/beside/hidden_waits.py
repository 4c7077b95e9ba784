"""Finds waits that monitoring cannot see: pods that are pending in the API server, but in none of Berth's gauges."""

import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path

from prometheus_client.parser import text_string_to_metric_families
from testkit.live.background import repeated
from testkit.live.shared_nodes import OURS
from testkit.servers.client import PODS, ApiClient
from testkit.servers.controlplane import LOOPBACK

GAUGES = ("scheduler_pending_pods", "berth_pods_held_back")
_SAMPLE_S = 1.0
_MIN_AGE_S = 2.0  # a younger pod may be on its way to Berth, or in an ordinary binding
_MIN_SAMPLES = 3  # in a row, because no gauge counts a pod during one of its attempts
_PENDING = {"fieldSelector": f"spec.schedulerName={OURS},spec.nodeName=,status.phase=Pending"}


def num_counted(page: str) -> int:
    """Return the sum of all series of the `GAUGES` on a page of metrics. A missing gauge counts no pod."""
    lines = [line for line in page.splitlines() if line.startswith(GAUGES)]  # parsing all would load the machine
    families = text_string_to_metric_families("\n".join(lines))
    return int(sum(sample.value for family in families for sample in family.samples if sample.name in GAUGES))


class HiddenWaits:
    """Compares samples of the gauges with the pods that have been pending for a while.

    Attributes:
        finding: describes the lasting sample that missed the most pods. Empty if the gauges have missed none.
    """

    def __init__(self) -> None:
        self.finding = ""
        self._since_s: dict[str, float] = {}
        self._num_short_samples = 0
        self._most_missed = 0

    def note(self, now_s: float, counted: int, pending_uids: Collection[str]) -> None:
        """Take a scrape that began at *now_s*, and the pods that were still pending after it."""
        self._since_s = {uid: self._since_s.get(uid, now_s) for uid in pending_uids}
        num_waiting = sum(now_s - since_s >= _MIN_AGE_S for since_s in self._since_s.values())
        num_missed = num_waiting - counted
        self._num_short_samples = self._num_short_samples + 1 if num_missed > 0 else 0
        if self._num_short_samples >= _MIN_SAMPLES and num_missed > self._most_missed:
            self._most_missed = num_missed
            self.finding = f"the metrics counted {counted} of {num_waiting} waiting pods"


def serving_flags(port: int, kubeconfig: Path) -> list[str]:
    """Return the flags with which Berth serves its metrics on loopback, outside of a cluster."""
    return [
        f"--bind-address={LOOPBACK}",
        f"--secure-port={port}",
        f"--authentication-kubeconfig={kubeconfig}",
        f"--authorization-kubeconfig={kubeconfig}",
    ]


@contextmanager
def sampling(api: ApiClient, port: int, waits: HiddenWaits) -> Iterator[None]:
    """Give *waits* a sample each second, from the Berth that serves on *port*."""
    berth = ApiClient(f"https://{LOOPBACK}:{port}", api.token)

    def sample() -> None:
        now_s = time.monotonic()
        counted = num_counted(berth.request("GET", "/metrics"))
        waits.note(now_s, counted, [pod["metadata"]["uid"] for pod in api.items(PODS, _PENDING)])

    with repeated(sample, _SAMPLE_S):
        yield
