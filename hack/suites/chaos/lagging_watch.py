"""The play in which the schedulers read a watch more slowly than its objects change."""

import math
import re
from typing import NamedTuple

from hack.suites.chaos.isolation_trial import Trial, trial_on
from hack.suites.chaos.network_site import START_S, Site
from hack.suites.chaos.oracle import GRACE_S
from hack.suites.chaos.wait_ledger import Isolation
from testkit.live.manifests import a_node, a_pod
from testkit.servers.client import NODES, object_path
from testkit.servers.throttling_proxy import ThrottlingProxy

_FILLERS = {"pods": a_pod("filler", nodeName="spare"), "nodes": a_node("filler")}
_FILLER_BYTES = 200_000  # of each change, just below the limit of annotations
_CHANGES_PER_S = 5
_READ_BYTES_PER_S = 250_000  # a quarter of the changes' rate
_LEAST_LAG_S = 15  # as long as a lease lasts
_METRICS_EVERY_S = 5  # the page is large
_CORDON_S = 8
_STALLED = "apiserver_watch_cache_watcher_stalls_total"  # the gauge omits a watch while it reads from the history
_TERMINATED = "apiserver_terminated_watchers_total"


class LaggingWatch(NamedTuple):
    """An object of *resource* changes until the API server has counted a slow reader for each scheduler.

    Then the large nodes are cordoned. A pod arrives each second, and the fault concerns all of them.
    """

    resource: str

    def __call__(self, site: Site) -> dict[str, Isolation]:
        with trial_on(site) as trial:
            site.api.create(_FILLERS[self.resource])
            _limit_reading(site, _READ_BYTES_PER_S)
            self._fall_behind(trial)
            _set_cordons(trial, cordoned=True)
            for second in site.seconds(_CORDON_S):
                self._change_filler(trial)
                if second > GRACE_S:  # before that, the oracle would excuse a binding or not, by chance
                    _create_pods(trial)

            def heal() -> None:
                _set_cordons(trial, cordoned=False)
                _limit_reading(site, math.inf)

            trial.end_fault(trial.schedulers, heal)
            return trial.results()

    def _fall_behind(self, trial: Trial) -> None:
        for second in trial.site.seconds(START_S):
            self._change_filler(trial)
            _create_pods(trial)
            if second >= _LEAST_LAG_S and second % _METRICS_EVERY_S == 0:
                metrics = trial.site.api.request("GET", "/metrics")
                if count_slow_readers(metrics, self.resource) >= len(trial.schedulers):
                    return
        raise RuntimeError("the API server found too few slow readers, so the fault did not happen")

    def _change_filler(self, trial: Trial) -> None:
        for _ in range(_CHANGES_PER_S):
            annotations = {"filler": trial.name("change").ljust(_FILLER_BYTES)}
            trial.site.api.patch(object_path(_FILLERS[self.resource]), {"metadata": {"annotations": annotations}})


def count_slow_readers(metrics: str, resource: str) -> float:
    """How often a watch has stalled and stayed open. Before Kubernetes 1.38, how often the server has ended one."""
    name = _STALLED if _STALLED in metrics else _TERMINATED
    return sum(map(float, re.findall(rf'^{name}{{.*resource="{resource}"}} (\S+)', metrics, re.MULTILINE)))


def _create_pods(trial: Trial) -> None:
    for scheduler in trial.schedulers:
        trial.create_concerned(trial.a_replica(scheduler, trial.healthy))


def _set_cordons(trial: Trial, *, cordoned: bool) -> None:
    for pool in trial.schedulers:
        trial.site.api.patch(f"{NODES}/{pool}-large", {"spec": {"unschedulable": cordoned}})


def _limit_reading(site: Site, bytes_per_s: float) -> None:
    for proxy in site.ingresses:
        assert isinstance(proxy, ThrottlingProxy)
        proxy.bytes_per_s = bytes_per_s
