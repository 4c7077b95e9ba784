"""The nodes and pods of a scene of isolation, and their measurement.

Each scheduler has a pool of nodes to itself. A pool's pods prefer its `small` node, so a scheduler that loses track of
its bindings overcommits that node.
"""

import itertools
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from hack.suites.chaos.network_site import Site
from hack.suites.chaos.oracle import Oracle
from hack.suites.chaos.wait_ledger import CONCERNED, RECOVERY_GOAL_S, Isolation, WaitLedger
from testkit.live.manifests import IMAGE, a_node, a_pod, a_taint
from testkit.live.quotas import a_gpu_node, in_namespace

from berth.api.json_objects import JsonObject, merge_patch

PATIENCE_S = 25  # after the last probe, until the fault ends anyway; longer than any goal
HOSTNAME = "kubernetes.io/hostname"
_SMALL_NODE_PODS = 3
# The site's first pods may use any node. Berth would expect more of them, and delay a binding that fills a node.
_TAINTS = [a_taint("trial")]
_PRIORITY_CLASS = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}}

Probe = Callable[["Trial", str], None]
"""Creates a pod that the fault does not concern, for the scheduler with the given name."""


class Trial:
    """Creates pods for the schedulers of a site, while the oracle checks and times their bindings.

    Attributes:
        healthy: the ReplicaSet of the ordinary pods, which a Service selects too.
        surplus_pods: by scheduler, the number of concerned pods that exceed a limit, and so stay pending.
    """

    def __init__(self, site: Site, oracle: Oracle) -> None:
        self.site = site
        self.oracle = oracle
        self.schedulers = [each.name for each in site.schedulers]
        self.surplus_pods: dict[str, int] = {}
        self._ledger = WaitLedger()
        self._numbers = itertools.count()
        self._ended_s: dict[str, float] = {}
        oracle.judge.further_checks.append(self._ledger.take)
        site.api.create(_PRIORITY_CLASS | {"value": 1000})
        self.healthy = self.create_application("healthy")["ReplicaSet"]
        for pool in self.schedulers:
            labels = {"pool": pool}
            site.api.create(a_node(f"{pool}-small", cpu="64", pods=_SMALL_NODE_PODS, labels=labels, taints=_TAINTS))
            site.api.create(a_gpu_node(f"{pool}-large", 64, pods=500, labels=labels))

    def create_application(self, name: str) -> dict[str, JsonObject]:
        """Create a ReplicaSet and a Service, and return them by kind. No controller creates their pods."""
        labels = {"app": name}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": IMAGE}]}}
        kinds = {
            "ReplicaSet": ("apps/v1", {"selector": {"matchLabels": labels}, "template": template}),
            "Service": ("v1", {"selector": labels, "ports": [{"port": 80}]}),
        }
        return {
            kind: self.site.api.create({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec})
            for kind, (version, spec) in kinds.items()
        }

    def create_namespace(self, name: str, **labels: str) -> None:
        self.site.api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}})

    def name(self, prefix: str) -> str:
        return f"{prefix}-{next(self._numbers)}"

    def a_pod(self, scheduler: str, prefix: str, **fields: Any) -> JsonObject:
        """A pod for the scheduler's pool. *fields* go to `a_pod`."""
        small = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [f"{scheduler}-small"]}]}
        preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": small}]}
        usual = {
            "cpu": "10m",
            "nodeSelector": {"pool": scheduler},
            "affinity": {"nodeAffinity": preferred},
            "tolerations": _TAINTS,
        }
        return a_pod(self.name(prefix), schedulerName=scheduler, terminationGracePeriodSeconds=0, **usual | fields)

    def a_replica(self, scheduler: str, replica_set: JsonObject) -> JsonObject:
        name, uid = (replica_set["metadata"][key] for key in ("name", "uid"))
        owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": name, "uid": uid, "controller": True}
        pod = self.a_pod(scheduler, name, labels={"app": name})
        return merge_patch(pod, {"metadata": {"ownerReferences": [owner]}})

    def create_concerned(self, pod: JsonObject) -> None:
        self.site.api.create(merge_patch(pod, {"metadata": {"labels": {CONCERNED: "true"}}}))

    def probe(self, schedulers: Sequence[str], probes: Sequence[Probe], seconds: int) -> None:
        """Call the *probes* each second, and then wait until their pods are bound, or `PATIENCE_S` is over."""
        for _ in self.site.seconds(seconds):
            for scheduler, probe in itertools.product(schedulers, probes):
                probe(self, scheduler)
        self._wait_for_bindings(schedulers, PATIENCE_S, f"!{CONCERNED}", {})

    def end_fault(self, schedulers: Sequence[str], heal: Callable[[], None]) -> None:
        """Call *heal*, and wait until the pods of the *schedulers* are bound."""
        self.oracle.settle()  # or a binding that the oracle sees late would seem to follow the fault
        self._ended_s |= dict.fromkeys(schedulers, time.monotonic())
        heal()
        self._wait_for_bindings(schedulers, round(RECOVERY_GOAL_S), "", self.surplus_pods)

    def results(self) -> dict[str, Isolation]:
        time.sleep(1.0)  # for a binding that exceeds a limit, which would follow the last allowed one
        self.oracle.settle()
        violations = self.oracle.violations
        exits = self.site.exits
        return {
            name: self._ledger.isolation(name, ended_s, violations, exits.count(name), self.surplus_pods.get(name, 0))
            for name, ended_s in self._ended_s.items()
        }

    def _wait_for_bindings(
        self, schedulers: Sequence[str], limit_s: int, labels: str, surplus: Mapping[str, int]
    ) -> None:
        for _ in self.site.seconds(limit_s + 1):
            pods = self.site.api.items("/api/v1/pods", {"fieldSelector": "spec.nodeName=", "labelSelector": labels})
            pending = Counter(pod["spec"]["schedulerName"] for pod in pods)
            if all(pending[name] <= surplus.get(name, 0) for name in schedulers):
                return


@contextmanager
def trial_on(site: Site) -> Iterator[Trial]:
    with Oracle(site.api) as oracle:
        yield Trial(site, oracle)


def ordinary_pod(trial: Trial, scheduler: str) -> None:
    trial.site.api.create(trial.a_replica(scheduler, trial.healthy))


def critical_pod(trial: Trial, scheduler: str) -> None:
    pod = trial.a_pod(scheduler, "critical", priorityClassName="system-cluster-critical")
    trial.site.api.create(in_namespace("kube-system", pod))


def preemptor(trial: Trial, scheduler: str) -> None:
    """Create a full node, and a pod that fits only there. The node's pod ends as soon as it is evicted."""
    node = trial.name("full")
    fields = {"cpu": "1", "nodeSelector": {HOSTNAME: node}}
    trial.site.api.create(a_node(node, cpu="1", taints=_TAINTS))
    trial.create_concerned(trial.a_pod(scheduler, "victim", nodeName=node, **fields))
    trial.site.api.create(trial.a_pod(scheduler, "preemptor", priorityClassName="high", **fields))
