"""Whatever happened before, preemption decides as if it asked all nodes again for each pod.

The same random events go to two schedulers. One of them forgets all results before each attempt.
"""

import itertools
import os
import random
from collections.abc import Iterable
from typing import Any, Final

import pytest
from msgspec.structs import replace
from testkit.builders.objects import a_handle
from testkit.drivers.scheduler_core import DEFAULT, a_world
from testkit.fakes.probe_plugins import Busiest, Lonely, Moody
from testkit.generators.constrained_pods import NODES, TEAMS, some_node, some_pod

from berth.api.meta import ObjectMeta
from berth.api.policy import PodDisruptionBudget, PodDisruptionBudgetSpec, PodDisruptionBudgetStatus
from berth.api.selectors import LabelSelector
from berth.api.workloads import Namespace
from berth.core.cluster.cache import Cluster
from berth.core.cluster.stores import kinds
from berth.core.messages.instructions import DeletePod
from berth.core.messages.metrics_observer import Observer
from berth.core.registry import IN_TREE
from berth.core.scheduling.binding_cycle import AssumedPod
from berth.testing.builders import a_node, a_pod

STEPS: Final = 60
PRIORITIES: Final = (0, 0, 5, 10, 10, 20)
PLUGINS: Final = (
    *("SchedulingGates", "NodeUnschedulable", "NodeName", "TaintToleration", "NodeAffinity", "NodePorts"),
    *("NodeResourcesFit", "VolumeRestrictions", "NodeVolumeLimits", "VolumeBinding", "VolumeZone"),
    *("PodTopologySpread", "InterPodAffinity", "DefaultPreemption"),
)


class Meter(Observer):
    """Records all inputs of metrics, except durations."""

    def __init__(self) -> None:
        self.told: list[Any] = []

    def extension_point_ran(self, point: str, status: str, profile: str, seconds: float) -> None:
        self.told.append((point, status, profile, seconds))

    def plugins_evaluated(self, profile: str, point: str, names: Iterable[str], count: int) -> None:
        self.told.append((profile, point, tuple(names), count))

    def event_handled(self, event: str, seconds: float) -> None:
        self.told.append((event, seconds))


class Walk:
    """A scheduler under random cluster changes, drawn from a seed."""

    def __init__(self, seed: int, *, forgetful: bool) -> None:
        self.chance = random.Random(seed)
        self.forgetful = forgetful
        self.cluster = Cluster()
        self.meter = Meter()
        self.tale = list[Any]()
        handle = a_handle(self.cluster)
        plugins = [IN_TREE[name](None, handle) for name in PLUGINS]
        for extra in (Busiest, Lonely, Moody):
            if self.chance.random() < 0.2:
                plugins.insert(self.chance.randrange(len(plugins)), extra(self.cluster))
        self.world = a_world(*plugins, nodes=(), cluster=self.cluster, observer=self.meter)
        self.numbers = itertools.count(1)
        self.wishes = [some_pod(self.chance, 0) for _ in range(3)]
        for namespace, team in TEAMS.items():
            metadata = ObjectMeta(name=namespace, labels={"team": team})
            self.world.put(kinds.NAMESPACE, Namespace(metadata=metadata))
        for name in NODES:
            self.world.set_node(a_node(name, cpu="4", pods="9", labels={"host": name, "zone": "x"}))

    # -- what happens -------------------------------------------------------------------------------------------------

    def step(self) -> None:
        """Apply one random change, then try all ready pods."""
        chance = self.chance
        what = self.chance.randrange(13)
        if what < 3:
            self.create(chance.randint(1, 4))
        elif what < 5:
            self.create(1, on=chance.choice(NODES))
        elif what == 5:
            self.world.set_node(some_node(chance, chance.choice(NODES)))
        elif what == 6:
            self.put_budget()
        elif what == 7:
            self.nominate()
        elif what < 10:
            self.change_a_pod()
        elif self.world.unanswered:
            self.see_to_an_eviction()
        self.world.queue.activate(list(self.world.listed.values()))
        self.decide()

    def create(self, many: int, on: str = "") -> None:
        """Create several equal pods, either pending or bound already."""
        wish = self.chance.choice(self.wishes)
        priority = self.chance.choice(PRIORITIES)
        for _ in range(many):
            name = f"p{next(self.numbers)}"
            metadata = replace(wish.metadata, name=name, uid=f"uid-{name}", resource_version="1")
            self.world.add(replace(wish, metadata=metadata, spec=replace(wish.spec, priority=priority, node_name=on)))

    def put_budget(self) -> None:
        budget = PodDisruptionBudget(
            metadata=ObjectMeta(name="budget", namespace="default"),
            spec=PodDisruptionBudgetSpec(selector=LabelSelector(match_labels={"app": self.chance.choice("ab")})),
            status=PodDisruptionBudgetStatus(disruptions_allowed=self.chance.randrange(3)),
        )
        self.world.put(kinds.POD_DISRUPTION_BUDGET, budget)

    def nominate(self) -> None:
        """Set or clear the nomination of another scheduler's pod."""
        spec = {"scheduler_name": "other"}
        nominee = a_pod("nominee", cpu=self.chance.choice("123"), priority=self.chance.choice(PRIORITIES), spec=spec)
        if nominee.key in self.world.listed:
            self.world.delete(self.world.listed[nominee.key])
        else:
            status = replace(nominee.status, nominated_node_name=self.chance.choice(NODES))
            self.world.add(replace(nominee, status=status))

    def change_a_pod(self) -> None:
        """Delete a pod, make it terminating, or relabel it."""
        if not self.world.listed:
            return
        pod = self.world.listed[self.chance.choice(sorted(self.world.listed))]
        how = self.chance.randrange(4)
        if how < 2:
            self.world.delete(pod)
        elif how == 2:
            self.world.terminate(pod)
        else:
            labels = self.chance.choice(({"app": "a"}, {"app": "b"}, {"lonely": ""}))
            self.world.update(replace(pod, metadata=replace(pod.metadata, labels=labels)))

    def see_to_an_eviction(self) -> None:
        """Let an eviction succeed or fail."""
        writes = self.world.accept_writes()
        self.tale.append(writes)
        victims = [write.pod for write in writes if isinstance(write, DeletePod)]
        if self.chance.random() < 0.3:
            self.cluster.preemptions.mark_stuck(victim.uid for victim in victims)
        else:
            for victim in victims:
                if victim.key in self.world.listed:
                    self.world.delete(self.world.listed[victim.key])

    # -- the scheduler ------------------------------------------------------------------------------------------------

    def decide(self) -> None:
        while (outcome := self.next()) is not None:
            self.tale.append(self.world.instructions)
            if isinstance(outcome, AssumedPod):
                self.world.bind(self.world.listed[outcome.info.key], outcome.node_name)
                self.world.succeed(outcome)
                self.tale.append((outcome.evaluated_nodes, outcome.feasible_nodes))

    def next(self) -> object:
        if self.forgetful:
            self.world.parts.profiles.finders[DEFAULT].forget()
        return self.world.next()


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("seed", range(int(os.environ.get("ALIKE_SEEDS", "3"))))
def test_cached_preemption_results_of_equal_pods_match_fresh_ones(seed: int) -> None:
    walk = Walk(seed, forgetful=False)
    forgetful = Walk(seed, forgetful=True)
    for number in range(STEPS):
        walk.step()
        forgetful.step()
        assert walk.tale == forgetful.tale, f"after step {number}"
        assert walk.meter.told == forgetful.meter.told, f"after step {number}"
