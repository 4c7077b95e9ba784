"""Chaos suites for quotas. One team borrows most of a small cluster, and two others ask their guarantees back."""

import time
from collections import Counter
from collections.abc import Callable, Mapping
from itertools import count
from typing import Any, Final

from hack.suites.chaos.faults import ROUGH, Rates
from hack.suites.chaos.quota_ledger import Quota, QuotaLedger
from hack.suites.chaos.stage import Stage
from testkit.live.quotas import (
    GPU,
    QUOTA_API_VERSION,
    a_gpu_node,
    a_quota,
    a_team_pod,
    install_quota_crd,
    quota_profile,
)
from testkit.live.scene import ALONE
from testkit.servers.client import object_path
from testkit.servers.scheduler import SHORT_LEASE, SchedulerProcess

from berth.api.json_objects import JsonObject

NODES: Final = 4
GPUS: Final = 4  # per node
QUOTAS: Final = {"early": Quota(6, 12), "later": Quota(6, 7), "last": Quota(4, 16)}
PODS: Final = 14  # per team; more than any of them gets
GRACE_S: Final = 1
DIVIDED_WITHIN_S: Final = 90.0
SLOW_WRITES: Final = {
    ("create", "pods/binding"): Rates(delay=0.5, longest_delay_s=0.5, cut=0.2),
    ("delete", "pods"): Rates(delay=0.7, longest_delay_s=1.0, cut_after=0.2),
}


class ChaosTeams:
    """Creates the nodes and the quotas. While it waits, it ends victims as a kubelet does, and replaces them."""

    def __init__(self, stage: Stage) -> None:
        self._stage = stage
        self._numbers = count()
        self._ledger = QuotaLedger(QUOTAS)
        self._ends_s: dict[str, float] = {}  # of the victims, by path
        stage.oracle.judge.further_checks.append(self._ledger.take)
        install_quota_crd(stage.api)
        stage.create_with_retry(a_gpu_node(f"node-{i}", GPUS) for i in range(NODES))
        for team, quota in QUOTAS.items():
            namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": team}}
            stage.create_with_retry([namespace, a_quota(team, *quota)])

    def start_scheduler(self, config: Mapping[str, Any]) -> SchedulerProcess:
        return self._stage.start(config={**config, "profiles": [quota_profile()]})

    def arrive(self, team: str, pods: int = PODS) -> None:
        names = [f"{team}-{next(self._numbers)}" for _ in range(pods)]
        self._stage.create_with_retry(a_team_pod(team, each, terminationGracePeriodSeconds=GRACE_S) for each in names)

    def has_victim(self) -> bool:
        return any(map(_is_terminating, self._pods()))

    def wait_for(self, **running: int) -> None:
        """Wait until the teams run exactly so many pods, and no pod is terminating."""
        self._stage.scene.until(f"the teams run {running}", lambda: self._tend() == running, DIVIDED_WITHIN_S)

    def finish(self) -> None:
        """Let the last team arrive and leave. The others then borrow its room, and their quotas must show their use."""
        stage = self._stage
        self.arrive("last")
        self.wait_for(early=6, later=6, last=4)
        stage.oracle.settle()
        self._ledger.ended.add("last")
        for pod in sorted(self._pods(), key=lambda pod: "nodeName" in pod["spec"]):  # the waiting ones first
            if pod["metadata"]["namespace"] == "last":
                stage.delete(object_path(pod))
        self.wait_for(early=9, later=7)
        stage.plan.heal()
        shown = {"early": "9", "later": "7", "last": "0"}
        stage.scene.until(f"the quotas show the use {shown}", lambda: self._shown() == shown)

    def _tend(self) -> dict[str, int] | None:
        """Returns the number of bound pods of each team, or None while there are victims."""
        pods = self._pods()
        victims = list(filter(_is_terminating, pods))
        for pod in victims:
            if time.monotonic() >= self._ends_s.setdefault(object_path(pod), time.monotonic() + GRACE_S):
                self._stage.delete(object_path(pod))
                self.arrive(pod["metadata"]["namespace"], 1)
        return None if victims else Counter(pod["metadata"]["namespace"] for pod in pods if "nodeName" in pod["spec"])

    def _pods(self) -> list[JsonObject]:
        listed = self._stage.api.items("/api/v1/pods")
        return [{**pod, "apiVersion": "v1", "kind": "Pod"} for pod in listed if pod["metadata"]["namespace"] in QUOTAS]

    def _shown(self) -> dict[str, str]:
        quotas = self._stage.api.items(f"/apis/{QUOTA_API_VERSION}/elasticquotas")
        return {it["metadata"]["namespace"]: it.get("status", {}).get("used", {}).get(GPU, "0") for it in quotas}


def quotas_lose_their_leader(stage: Stage) -> None:
    """The leader is killed between the evictions of a reclaim. The standby must finish it, and evict no more."""
    teams = ChaosTeams(stage)
    config = {"leaderElection": {"leaderElect": True, "resourceName": f"quotas-{time.time_ns()}", **SHORT_LEASE}}
    stage.plan.special = SLOW_WRITES
    replicas = [teams.start_scheduler(config) for _ in range(2)]
    for replica in replicas:
        replica.wait_synced()
    teams.arrive("early")
    teams.wait_for(early=12)
    teams.arrive("later")
    stage.scene.until("a pod is evicted", teams.has_victim, DIVIDED_WITHIN_S)
    stage.kill_leader()
    teams.wait_for(early=10, later=6)
    teams.finish()


def quotas_on_a_rough_network(stage: Stage) -> None:
    """Bindings, evictions and writes of the use are refused, cut and answered wrongly. Watches lose events."""
    teams = ChaosTeams(stage)
    teams.start_scheduler(ALONE).wait_synced()
    stage.plan.rates = ROUGH
    teams.arrive("early")
    teams.wait_for(early=12)
    teams.arrive("later")
    teams.wait_for(early=10, later=6)
    teams.finish()


QUOTA_SUITES: Final[Mapping[str, Callable[[Stage], None]]] = {
    suite.__name__: suite for suite in (quotas_lose_their_leader, quotas_on_a_rough_network)
}


def _is_terminating(pod: JsonObject) -> bool:
    return "deletionTimestamp" in pod["metadata"]
