"""The plays in which a kind is unreadable, and in which the schedulers lag behind a watch."""

import math
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from hack.suites.chaos.isolation_trial import Probe, Trial, critical_pod, ordinary_pod, trial_on
from hack.suites.chaos.network_site import START_S, Site
from hack.suites.chaos.unreadable_kinds import UnreadableKind
from hack.suites.chaos.wait_ledger import Isolation
from testkit.drivers.scrapes import Scraped
from testkit.servers.client import ApiClient, ApiError, object_path
from testkit.servers.throttling_proxy import ThrottlingProxy

_CALM_S = 7  # the API server ends the watches of a changed definition after 5 s, and the schedulers then catch up
_PROBING_S = 5
_LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
_FILLER_BYTES = 200_000  # of each change, just below the limit of annotations
_FILLERS_PER_S = 5
_READ_BYTES_PER_S = 250_000  # a quarter of the fillers' rate
_LEAST_LAG_S = 20  # longer than a lease lasts
_STALLED = "apiserver_watch_cache_stalled_watchers"
_TERMINATED = "apiserver_terminated_watchers_total"


class Unreadable(NamedTuple):
    """The API server cannot read a kind. With *at_start*, the schedulers start only then, with free leases."""

    fault: Callable[[Trial], UnreadableKind]
    at_start: bool = False
    probes: Sequence[Probe] = (ordinary_pod, critical_pod)

    def __call__(self, site: Site) -> dict[str, Isolation]:
        with trial_on(site) as trial:
            kind = self.fault(trial)
            time.sleep(_CALM_S)
            stopped = site.schedulers if self.at_start else []
            for scheduler in stopped:
                scheduler.kill()
                site.api.delete(f"{_LEASES}/{scheduler.name}")
            _strike_until_unreadable(site, kind)
            kind.create_concerned()
            for scheduler in stopped:
                scheduler.start()
            trial.probe(trial.schedulers, self.probes, _PROBING_S)
            _check_unreadable(site, kind)
            trial.end_fault(trial.schedulers, kind.heal)
            return trial.results()


def lag_behind_pods(site: Site) -> dict[str, Isolation]:
    """A pod changes faster than the schedulers read, so they see new pods late, and their own bindings even later.

    The fault concerns all pods. It lasts until the API server reports that it cannot send to any of the schedulers.
    """
    proxies = [each for each in site.ingresses if isinstance(each, ThrottlingProxy)]

    def limit_reading(bytes_per_s: float) -> None:
        for proxy in proxies:
            proxy.bytes_per_s = bytes_per_s

    with trial_on(site) as trial:
        filler = object_path(site.api.create(trial.a_pod("nobody", "filler")))
        limit_reading(_READ_BYTES_PER_S)
        for second in site.seconds(START_S):
            for number in range(_FILLERS_PER_S):
                text = f"{second}-{number}".ljust(_FILLER_BYTES)
                site.api.patch(filler, {"metadata": {"annotations": {"filler": text}}})
            for scheduler in trial.schedulers:
                trial.create_concerned(trial.a_replica(scheduler, trial.healthy))
            if second >= _LEAST_LAG_S and second % 5 == 0 and _slow_readers(site) >= len(proxies):
                break
        else:
            raise RuntimeError("the API server found too few slow readers, so the fault did not happen")
        trial.end_fault(trial.schedulers, lambda: limit_reading(math.inf))
        return trial.results()


def count_slow_readers(metrics: str) -> float:
    """The watches of pods that have stalled and are still open. Before Kubernetes 1.38, those that the server ended."""
    name = _STALLED if _STALLED in metrics else _TERMINATED
    lines = "".join(line for line in metrics.splitlines(keepends=True) if line.startswith(name))
    return Scraped(lines).values(name, "resource").get("pods", 0)


def _slow_readers(site: Site) -> float:
    return count_slow_readers(site.api.request("GET", "/metrics"))


def _strike_until_unreadable(site: Site, kind: UnreadableKind) -> None:
    """The API server's cache hides a fault until the server ends the watches of the kind, so wait for that end."""
    patient = ApiClient(site.api.server, site.api.token, timeout_s=START_S)
    with ThreadPoolExecutor() as pool:
        watch = pool.submit(patient.request, "GET", kind.path, params={"watch": "1"})
        time.sleep(0.5)  # for the watch to open
        kind.strike()
        watch.result()
    _check_unreadable(site, kind)


def _check_unreadable(site: Site, kind: UnreadableKind) -> None:
    try:
        site.api.get(kind.path)
    except ApiError:
        return
    raise RuntimeError(f"the API server lists {kind.path}, so the fault did not happen")
