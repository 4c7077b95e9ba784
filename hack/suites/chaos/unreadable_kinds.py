"""The faults that make a kind unreadable. Each also creates pods that need the kind."""

import base64
from typing import Protocol

from hack.suites.chaos.isolation_trial import Trial
from hack.suites.chaos.network_site import KUBE_SCHEDULER, Site
from hack.suites.chaos.quota_ledger import Quota, QuotaLedger
from testkit.live.kueue import a_kueue_workload, admission, admitted_pod
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU, a_team_pod
from testkit.servers.client import ApiClient, collection_path, object_path
from testkit.servers.conversion_webhook import ConversionWebhook

from berth.api.json_objects import JsonObject

_DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
_STORED = "v1alpha9"  # a version that no scheduler reads
_OLD_LIMIT_GPUS = 6
_NEW_LIMIT_GPUS = 2
_ETCD_FOLDERS = {"Service": "services/specs", "ReplicaSet": "replicasets"}


class UnreadableKind(Protocol):
    """Made from a `Trial` while the kind is readable.

    Attributes:
        path: the collection that the schedulers cannot read.
    """

    path: str

    def strike(self) -> None: ...

    def create_concerned(self) -> None:
        """Create the pods that need the kind, while it is unreadable."""

    def heal(self) -> None: ...


class DamagedObject:
    """etcd holds an object of a built-in *kind* that the API server cannot decode, as after the loss of a key."""

    def __init__(self, kind: str, trial: Trial) -> None:
        self._trial = trial
        self._application = trial.create_application("damaged")
        self.path = collection_path(self._application[kind])
        self._etcd = ApiClient(trial.site.plane.etcd_url)
        self._key = base64.b64encode(f"/registry/{_ETCD_FOLDERS[kind]}/default/damaged".encode()).decode()
        self._intact = self._etcd.post("/v3/kv/range", {"key": self._key})["kvs"][0]["value"]

    def strike(self) -> None:
        self._etcd.post("/v3/kv/put", {"key": self._key, "value": base64.b64encode(b"k8s\0damaged").decode()})

    def create_concerned(self) -> None:
        for scheduler in self._trial.schedulers:
            self._trial.create_concerned(self._trial.a_replica(scheduler, self._application["ReplicaSet"]))

    def heal(self) -> None:
        self._etcd.post("/v3/kv/put", {"key": self._key, "value": self._intact})


class _Unconverted:
    """The conversion webhook of a custom resource is down, and its objects are stored in another version.

    The API server's cache would still serve them. So the fault also changes the definition, as an upgrade of its
    operator does, which empties that cache.
    """

    def __init__(self, trial: Trial, sample: JsonObject) -> None:
        self.path = collection_path(sample)
        self._trial = trial
        self._api = trial.site.api
        self._webhook = trial.site.stack.enter_context(ConversionWebhook())
        self._definition = f"{_DEFINITIONS}/{self.path.rpartition('/')[2]}.{sample['apiVersion'].partition('/')[0]}"
        (served,) = self._api.get(self._definition)["spec"]["versions"]
        versions = [served | {"storage": False}, served | {"name": _STORED}]
        self._api.patch(self._definition, {"spec": {"versions": versions, "conversion": self._webhook.conversion()}})
        self._api.wait_for(collection_path(_as_stored(sample)), bool)

    def strike(self) -> None:
        self._webhook.is_down = True
        self._api.patch(self._definition, {"spec": {"names": {"categories": ["upgraded"]}}})

    def heal(self) -> None:
        self._webhook.is_down = False


class UnconvertedWorkloads(_Unconverted):
    """Kueue has admitted a Workload of two pods for each scheduler. Needs `install_workloads`."""

    def __init__(self, trial: Trial) -> None:
        workloads = [a_kueue_workload(name, {"main": 2}, **admission({"main": 2})) for name in trial.schedulers]
        super().__init__(trial, workloads[0])
        for workload in workloads:
            self._api.create(_as_stored(workload))

    def create_concerned(self) -> None:
        for scheduler in self._trial.schedulers * 2:
            self._trial.create_concerned(admitted_pod(self._trial.a_pod(scheduler, "member"), scheduler))


class UnconvertedQueues(_Unconverted):
    """Each Berth has a team with a Queue, whose limit of GPUs is lowered unseen. Needs `install_queues`.

    The team's pods name no queue, and would fit the old limit. Only as many as the new limit allows may start.
    """

    def __init__(self, trial: Trial) -> None:
        self._teams = [name for name in trial.schedulers if name != KUBE_SCHEDULER]
        super().__init__(trial, VolcanoGroups().queue("any"))
        for team in self._teams:
            trial.create_namespace(team)
            self._api.create(_a_queue(team, _OLD_LIMIT_GPUS))
        ledger = QuotaLedger(dict.fromkeys(self._teams, Quota(0, _NEW_LIMIT_GPUS)))
        trial.oracle.judge.further_checks.append(ledger.take)
        trial.surplus_pods = dict.fromkeys(self._teams, _OLD_LIMIT_GPUS - _NEW_LIMIT_GPUS)

    def create_concerned(self) -> None:
        for team in self._teams:
            lowered = _a_queue(team, _NEW_LIMIT_GPUS)
            self._api.patch(object_path(lowered), {"spec": lowered["spec"]})
            for _ in range(_OLD_LIMIT_GPUS):
                pod = a_team_pod(team, self._trial.name("gpu"), schedulerName=team, nodeSelector={"pool": team})
                self._trial.create_concerned(pod)


def install_workloads(site: Site) -> None:
    """Define Kueue's Workloads, without their schema."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    sample = a_kueue_workload("any", {})
    group, version = sample["apiVersion"].split("/")
    spec = {
        "group": group,
        "scope": "Namespaced",
        "names": {"kind": "Workload", "plural": "workloads"},
        "versions": [{"name": version, "served": True, "storage": True, "schema": schema}],
    }
    site.api.post(_DEFINITIONS, {"metadata": {"name": f"workloads.{group}"}, "spec": spec})
    site.api.wait_for(collection_path(sample), bool)


def _a_queue(team: str, limit_gpus: int) -> JsonObject:
    return _as_stored(VolcanoGroups().queue(team, {"berth.dev/namespaces": team}, capability={GPU: limit_gpus}))


def _as_stored(obj: JsonObject) -> JsonObject:
    """The object in the stored version, in which it can be written without the webhook."""
    return obj | {"apiVersion": f"{obj['apiVersion'].partition('/')[0]}/{_STORED}"}
