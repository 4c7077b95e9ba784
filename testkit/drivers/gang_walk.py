"""Random gangs on a few small nodes, and an exhaustive search that tells if a gang fits."""

import itertools
import random
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Any, Final

from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.scheduler_core import GONE
from testkit.live.manifests import REQUIRED, a_node, a_pod, a_taint, affinity_term, keep_apart_from
from testkit.live.pod_groups import CustomGroups, GroupForm
from testkit.live.pod_stream import names

from berth.api.json_objects import JsonObject, merge_patch
from berth.core.messages.core_events import WriteResult

RACKS: Final = "abc"


@dataclass
class Gang:
    name: str
    form: GroupForm
    min_count: int
    in_one_rack: bool
    group: JsonObject
    pods: list[JsonObject]


class GangWalk:
    """A scheduler under random changes of gangs and nodes.

    The seed also chooses the version, and whether topology is on.
    """

    def __init__(self, seed: int, priorities: Sequence[int] = (0,)) -> None:
        self.chance = random.Random(seed)
        self._priorities = priorities
        self._numbers = itertools.count()
        self._topology = self.chance.choice(((), ("TopologyAwareWorkloadScheduling",)))
        self.sim = GroupSimulation(self.chance.choice(("1.36", "1.37", "1.37")), *self._topology)
        self.gangs: list[Gang] = []
        self.to_create: list[JsonObject] = []
        for _ in range(self.chance.randint(2, 4)):
            self.add_node()

    def add_node(self, cpu: int = 0, rack: str = "") -> None:
        labels = {"rack": rack or self.chance.choice(RACKS)}
        self.sim.put(a_node(f"n{next(self._numbers)}", cpu=str(cpu or self.chance.randint(2, 5)), labels=labels))

    def new_pod(self, prefix: str, priority: int, cpu: int = 0) -> JsonObject:
        return a_pod(f"{prefix}-{next(self._numbers)}", cpu=str(cpu or self.chance.randint(1, 3)), priority=priority)

    def new_gang(self, priority: int) -> Gang:
        """Draw a random gang, without creating its objects yet."""
        chance = self.chance
        name = f"g{next(self._numbers)}"
        min_count = chance.randint(2, 4)
        cpu = chance.choice((0, 0, 1, 2))
        form: GroupForm = CustomGroups()
        spec: dict[str, Any] = {}
        if chance.random() < 0.6:
            key = chance.choice(("", "rack")) if self._topology else ""
            form = self.sim.built_in
            spec = {"priority": priority, "topology_key": key}
            spec["disrupt_all"] = chance.random() < 0.3
        pods = [form.join(self.new_pod(name, priority, cpu), name) for _ in range(min_count + chance.randrange(2))]
        gang = Gang(name, form, min_count, bool(spec.get("topology_key")), form.group(name, min_count, **spec), pods)
        self.gangs.append(gang)
        return gang

    def step(self) -> None:
        """Apply one ordinary change. The objects of gangs arrive in any order, and a gang ends as a whole."""
        chance = self.chance
        what = self.chance.randrange(12)
        if what < 7:
            if len(self.to_create) < 3:
                gang = self.new_gang(chance.choice(self._priorities))
                self.to_create += [gang.group, *gang.pods]
                chance.shuffle(self.to_create)
            self.sim.put(*(self.to_create.pop() for _ in range(chance.randint(1, 3))))
        elif what == 7:
            self.sim.put(self.new_pod("single", chance.choice(self._priorities)))
        elif what == 8:
            self.sim.delete(*[pod for name, pod in self.sim.listed("pods").items() if name.startswith("single")][:1])
        elif what == 9 and len(self.sim.listed("nodes")) < 5:
            self.add_node()
        elif self.gangs:
            gang = self.gangs.pop(chance.randrange(len(self.gangs)))
            self.to_create = [each for each in self.to_create if each not in (gang.group, *gang.pods)]
            self.sim.delete(gang.group, *gang.pods)

    def disturb(self) -> None:
        """Cause a failure or a rare change. Lost objects are replaced later."""
        chance = self.chance
        sim = self.sim
        what = self.chance.randrange(8)
        if what == 0:
            sim.restart()
        elif what == 1:
            name, node = chance.choice(list(sim.listed("nodes").items()))
            sim.delete(node)
            self.add_node()
            self.lose([pod for pod, on in sim.bound().items() if on == name])
        elif what == 2:
            self.end_terminating_pods()
        elif present := [(gang, pod) for gang in self.gangs for pod in self.existing(gang)]:
            gang, pod = chance.choice(present)
            if what == 3:
                self.lose(names([pod]))
            elif what == 4:
                sim.put(merge_patch(pod, {"metadata": {"deletionTimestamp": GONE}}))
            elif what == 5:
                sim.failing[pod["metadata"]["name"]] = chance.choice((WriteResult.REFUSED, WriteResult.FAILED))
            elif gang.group not in self.to_create:
                if what == 6:
                    sim.delete(gang.group)
                gang.min_count = chance.randint(1, len(gang.pods))
                gang.group = merge_patch(gang.group, gang.form.group(gang.name, gang.min_count))
                self.to_create.append(gang.group)

    def lose(self, pod_names: Collection[str]) -> None:
        self.sim.delete(*map(a_pod, pod_names))
        for gang in self.gangs:
            for i, pod in enumerate(gang.pods):
                if pod["metadata"]["name"] in pod_names:
                    gang.pods[i] = merge_patch(pod, {"metadata": {"name": f"{gang.name}-{next(self._numbers)}"}})
                    self.to_create.append(gang.pods[i])

    def end_terminating_pods(self) -> None:
        self.lose([name for name, pod in self.sim.listed("pods").items() if "deletionTimestamp" in pod["metadata"]])

    def lag(self) -> None:
        """Let a few watch events, cycles and writes happen, in any order. Now and then, all catch up."""
        chance = self.chance
        sim = self.sim
        for _ in range(chance.randrange(16)):
            chance.choice((sim.deliver, sim.deliver, sim.schedule_one, lambda: sim.perform(chance.randrange(8))))()
        if chance.random() < 0.25:
            sim.run(chance.choice((0.1, 0.3, 2.0)))

    def existing(self, gang: Gang) -> list[JsonObject]:
        pods = self.sim.listed("pods")
        return [pods[name] for name in names(gang.pods) if name in pods]

    def free_cpus(self, racks: str = RACKS, without: Collection[str] = ()) -> list[int]:
        """Return the free CPUs of each node in these racks, as if the pods *without* were gone."""
        pods = [pod for name, pod in self.sim.listed("pods").items() if name not in without]
        return [
            int(node["status"]["allocatable"]["cpu"])
            - sum(cpus_of(pod) for pod in pods if pod["spec"].get("nodeName") == name)
            for name, node in self.sim.listed("nodes").items()
            if node["metadata"]["labels"]["rack"] in racks
        ]

    def fits(self, gang: Gang, without: Collection[str] = ()) -> bool:
        """True if a gang that has no bound member could start."""
        smallest = sorted(map(cpus_of, self.existing(gang)))[: gang.min_count]
        if len(smallest) < gang.min_count or gang.name not in self.sim.listed("podgroups"):
            return False
        domains = list(RACKS) if gang.in_one_rack else [RACKS]
        return any(_packs(smallest, self.free_cpus(racks, without)) for racks in domains)


class ConstrainedGangWalk(GangWalk):
    """A walk whose pods have ports, selectors and rules between pods, and whose nodes get taints.

    `fits` ignores all these constraints.
    """

    def new_pod(self, prefix: str, priority: int, cpu: int = 0) -> JsonObject:
        chance = self.chance
        app = chance.choice("xy")
        key = chance.choice(("rack", "kubernetes.io/hostname"))
        term = affinity_term(app, key)
        rules: list[dict[str, Any]] = [
            {},
            {},
            {"host_port": 80},
            {"nodeSelector": {"rack": chance.choice(RACKS)}},
            {"affinity": keep_apart_from(app, key)},
            {"affinity": {"podAffinity": {REQUIRED: [term]}}},
            {"topologySpreadConstraints": [{**term, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]},
        ]
        name = f"{prefix}-{next(self._numbers)}"
        labels = {"app": chance.choice("xyz")}
        return a_pod(name, cpu=str(cpu or 1), priority=priority, labels=labels, **chance.choice(rules))

    def step(self) -> None:
        if self.chance.random() < 0.8:
            super().step()
            return
        node = self.chance.choice(list(self.sim.listed("nodes").values()))
        self.sim.put({**node, "spec": {"taints": [] if node["spec"].get("taints") else [a_taint("closed")]}})


def cpus_of(pod: JsonObject) -> int:
    return int(pod["spec"]["containers"][0]["resources"]["requests"]["cpu"])


def _packs(sizes: list[int], free: list[int]) -> bool:
    return not sizes or any(
        _packs(sizes[:-1], [*free[:i], room - sizes[-1], *free[i + 1 :]])
        for i, room in enumerate(free)
        if room >= sizes[-1]
    )


def disturbed_walk(seed: int) -> GangWalk:
    """A walk with preemption, failures and lagging watches."""
    walk = GangWalk(seed, priorities=(0, 0, 10, 100))
    for _ in range(50):
        walk.chance.choice((walk.step, walk.step, walk.disturb))()
        walk.lag()
    return walk
