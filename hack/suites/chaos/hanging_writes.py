"""The play in which an admission webhook hangs for the pods of some namespaces."""

import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import NamedTuple

from hack.suites.chaos.isolation_trial import Trial, ordinary_pod, preemptor, trial_on
from hack.suites.chaos.network_site import Site
from hack.suites.chaos.wait_ledger import Isolation
from testkit.live.manifests import a_node
from testkit.live.quotas import in_namespace
from testkit.servers.client import object_path
from testkit.servers.webhook import HoldingWebhook

_TIMEOUT_S = 10  # the default of a webhook, after which the API server admits the request
_PROBING_S = _TIMEOUT_S + 2  # so that probes arrive in every phase of the hanging requests
_BURST_S = 3  # for a scheduler to attempt all concerned pods, so that no probe waits for the burst itself
_PODS_PER_NODE = 20  # few, because the oracle adds up a node's pods for each binding
_OPERATIONS = {"status": "UPDATE", "binding": "CREATE"}


class HangingWrites(NamedTuple):
    """Writes of a *subresource* hang for *pods* pods, which belong to *workloads* workloads in *namespaces* namespaces.

    A pod's status is written only if the pod is unschedulable, so for `status` the nodes come after the fault.
    The schedulers play in turn, because hanging requests use up the seats of the priority level that they share.
    The judged Berth is first, since the level keeps the seats that it has borrowed, which helps the later players.
    """

    subresource: str
    pods: int
    namespaces: int = 20
    workloads: int = 97

    def __call__(self, site: Site) -> dict[str, Isolation]:
        with trial_on(site) as trial:
            for number in range(self.namespaces):
                trial.create_namespace(f"tenant-{number}", webhook="hangs")
            for scheduler in reversed(trial.schedulers):
                with HoldingWebhook(_OPERATIONS[self.subresource], f"pods/{self.subresource}") as webhook:
                    self._play(trial, scheduler, webhook)
            return trial.results()

    def _play(self, trial: Trial, scheduler: str, webhook: HoldingWebhook) -> None:
        api = trial.site.api
        configuration = webhook.configuration()
        configuration["webhooks"][0] |= {
            "failurePolicy": "Ignore",
            "timeoutSeconds": _TIMEOUT_S,
            "namespaceSelector": {"matchLabels": {"webhook": "hangs"}},
        }
        api.create(configuration)
        if self.subresource == "binding":
            self._create_nodes(trial, scheduler)
        time.sleep(1.0)  # for the API server to load the configuration
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(partial(self._create_pod, trial, scheduler), range(self.pods)))
        time.sleep(_BURST_S)
        trial.probe([scheduler], [ordinary_pod, preemptor], _PROBING_S)
        if not webhook.most_held:
            raise RuntimeError(f"the webhook held no request of {scheduler}, so the fault did not happen")

        def heal() -> None:
            api.delete(object_path(configuration))
            webhook.release()
            if self.subresource == "status":
                self._create_nodes(trial, scheduler)

        trial.end_fault([scheduler], heal)

    def _create_nodes(self, trial: Trial, scheduler: str) -> None:
        for _ in range(0, self.pods, _PODS_PER_NODE):
            trial.site.api.create(a_node(trial.name("tenants"), pods=_PODS_PER_NODE, labels={"tenants": scheduler}))

    def _create_pod(self, trial: Trial, scheduler: str, number: int) -> None:
        workload = number % self.workloads
        pod = trial.a_pod(scheduler, f"slow-{workload}x", nodeSelector={"tenants": scheduler}, affinity={})
        trial.create_concerned(in_namespace(f"tenant-{workload % self.namespaces}", pod))
