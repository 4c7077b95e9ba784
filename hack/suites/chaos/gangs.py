"""Chaos suites for pod groups. Jobs of both forms and single pods compete for a small cluster.

They need an API server with the built-in group API and the CRD.
"""

import time
from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any, Final

from hack.suites.chaos.faults import ROUGH, Rates
from hack.suites.chaos.gang_ledger import GangLedger, gang_of
from hack.suites.chaos.stage import Stage
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import COSCHEDULING_PROFILE, BuiltInGroups, CustomGroups, GroupForm, members
from testkit.live.scene import ALONE, path_of
from testkit.servers.scheduler import SHORT_LEASE, SchedulerProcess

NODES: Final = 4
SLOTS: Final = 16
ALL_DONE_WITHIN_S: Final = 150.0
SLOW_BINDINGS: Final = {("create", "pods/binding"): Rates(delay=0.5, longest_delay_s=1.0, cut=0.3)}


class Jobs:
    """Creates *count* jobs, and two older gangs that can never start. A job ends when all its pods are bound."""

    def __init__(self, stage: Stage, count: int) -> None:
        self._stage = stage
        self._built_in = BuiltInGroups.of(stage.api)
        self._forms: tuple[GroupForm, ...] = (self._built_in, CustomGroups())
        self._sizes = {f"job{i}": stage.chance.choice((1, 3, 4, 5, 7, 8)) for i in range(count)}
        min_counts = {"too-large": SLOTS + 1, "incomplete": 4, **self._sizes}
        self._ledger = GangLedger(SLOTS, min_counts)
        stage.oracle.judge.further_checks.append(self._ledger.take)
        stage.api.wipe([form.path for form in self._forms])
        stage.create_with_retry(a_node(f"node-{i}", cpu=str(SLOTS // NODES)) for i in range(NODES))
        pods = []
        for name, size in min_counts.items():
            form = stage.chance.choice(self._forms)
            if size == 1:
                pods.append(a_pod(f"{name}-0", cpu="1"))
                continue
            stage.create_with_retry([form.group(name, size)])
            if name in self._sizes:
                pods += members(form, name, size, cpu="1")
            else:
                stage.create_with_retry(members(form, name, size - (name == "incomplete"), cpu="1"))
        stage.create_with_retry(stage.chance.sample(pods, len(pods)))

    def start_scheduler(self, config: Mapping[str, Any]) -> SchedulerProcess:
        flags = ("--secure-port=0", self._built_in.gates_flag())
        return self._stage.start(config={**config, "profiles": [COSCHEDULING_PROFILE]}, flags=flags)

    def partly_bound(self) -> int:
        """The number of such jobs now."""
        return sum(count < self._sizes.get(job, 0) for job, count in self._bound().items())

    def end_complete_jobs(self) -> bool:
        """Returns True if no job is left."""
        for job, count in self._bound().items():
            if count == self._sizes.get(job):
                for number in range(self._sizes.pop(job)):
                    self._stage.delete(path_of(f"{job}-{number}"))
        return not self._sizes

    def finish(self) -> None:
        """Run the remaining jobs. Then single pods must get every slot, or a waiting gang holds one."""
        stage = self._stage
        stage.scene.until("all jobs have run", self.end_complete_jobs, ALL_DONE_WITHIN_S)
        stage.plan.heal()
        fillers = [f"filler-{i}" for i in range(SLOTS)]
        stage.create_with_retry(a_pod(name, cpu="1") for name in fillers)
        stage.scene.bound(*fillers)
        stage.oracle.settle()
        stage.broken += [f"gang {gang} lacks {count} bindings" for gang, count in self._ledger.missing().items()]

    def _bound(self) -> Counter[str]:
        return Counter(map(gang_of, self._stage.scene.placements()))


def gangs_lose_their_leader(stage: Stage) -> None:
    """The leader is killed between the bindings of a gang. The standby must complete that gang first."""
    jobs = Jobs(stage, 14)
    config = {"leaderElection": {"leaderElect": True, "resourceName": f"gangs-{time.time_ns()}", **SHORT_LEASE}}
    stage.plan.special = SLOW_BINDINGS
    replicas = [jobs.start_scheduler(config) for _ in range(2)]
    for replica in replicas:
        replica.wait_synced()
    stage.scene.until("a gang is partly bound", lambda: jobs.partly_bound() or jobs.end_complete_jobs())
    stage.kill_leader()
    stage.plan.heal()
    stage.scene.until("the next leader completes the gangs", lambda: not jobs.partly_bound())
    jobs.finish()


def gangs_on_a_rough_network(stage: Stage) -> None:
    """Bindings of members are refused, cut and answered wrongly. Watches of pods and groups lose events."""
    jobs = Jobs(stage, 30)
    stage.plan.special = {("create", "pods/binding"): ROUGH}
    jobs.start_scheduler(ALONE).wait_synced()
    stage.plan.rates = ROUGH
    jobs.finish()


GANG_SUITES: Final[Mapping[str, Callable[[Stage], None]]] = {
    suite.__name__: suite for suite in (gangs_lose_their_leader, gangs_on_a_rough_network)
}
