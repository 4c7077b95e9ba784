"""The play in which the API server cannot read a kind."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from hack.suites.chaos.isolation_trial import Probe, Trial, critical_pod, ordinary_pod, trial_on
from hack.suites.chaos.network_site import START_S, Site
from hack.suites.chaos.unreadable_kinds import UnreadableKind
from hack.suites.chaos.wait_ledger import Isolation
from testkit.servers.client import ApiClient, ApiError

_CALM_S = 7  # the API server ends the watches of a changed definition after 5 s, and the schedulers then catch up
_PROBING_S = 5
_LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"


class Unreadable(NamedTuple):
    """*fault* makes a kind unreadable. With *at_start*, the schedulers start only then, with free leases."""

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
