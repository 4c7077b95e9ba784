"""`Attempt`: simulates the workloads on a given number of nodes, also after the failure of a node or a zone.

A volume stays in the zone where it was created.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, section
from berth.api.pod import Pod
from berth.api.requests import CPU, MEMORY, PODS
from berth.api.storage import OLD_ZONE, ZONE
from berth.core.cluster.pods import PodInfo
from berth.core.config.effective import EffectiveConfig
from berth.simulated.controllers.pods import belongs_to_node
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.simulated_api_server import key_in_store
from berth.tools.explain.cause_sentences import cause_text
from berth.tools.explain.diagnosis import Diagnosis, with_finding
from berth.tools.explain.document import Because
from berth.tools.explain.explanation import diagnose
from berth.tools.explain.formatting import Viewer, amount_text, quantity_like
from berth.tools.explain.nodes.free_resources import FIT
from berth.tools.simulate.owners import Owners
from berth.tools.simulate.scenario import Scenario
from berth.tools.simulate.scenario_run import Progress, ScenarioRun
from berth.tools.simulate.sizing.enforced_resources import enforced_resources
from berth.tools.simulate.sizing.new_cluster import NodeShape
from berth.tools.simulate.sizing.node_failures import UNREACHABLE, Failure, honoring_taints, lose
from berth.tools.simulate.sizing.precreated_pods import Prepared
from berth.tools.simulate.sizing.results import Demand, Unplaced
from berth.tools.simulate.sizing.spare_resources import SpareResources

_GENERATED_VOLUME: Final = re.compile(r"pvc-[0-9a-f-]{36}")
# The names of provisioned volumes and the taint of failed nodes exist only in the simulation.
_VIEWER: Final = Viewer(sees_volume=lambda name: not _GENERATED_VOLUME.fullmatch(name), outage_taint=UNREACHABLE)
_STAYS: Final = f"It tolerates the taint {UNREACHABLE}, so it remains on a lost node."
_VOLUME_STAYS: Final = "Its volume cannot leave the failed zone."
_LIMIT_TOLERATION: Final = "let it tolerate only the taints that it needs"
_HONOR: Final = "nodeTaintsPolicy: Honor in each spread constraint, so that it does not count the lost nodes"


class Outcome(msgspec.Struct, frozen=True):
    """The result of simulating the workloads on a given number of nodes for `berth size`.

    *is_short* is True if there are too few nodes: more would help a pending pod, or a bare pod or daemon pod was
    preempted. *waiting* lists the workloads with pending pods. If more nodes would help some of them, it lists only
    those.
    """

    is_short: bool
    waiting: list[Unplaced]

    @property
    def is_whole(self) -> bool:
        return not (self.is_short or self.waiting)


class Attempt:
    """A simulation of the workloads on *count* new nodes, on which the pods of DaemonSets are placed first.

    Raises `InputError` and `ConfigError`.
    """

    def __init__(
        self,
        prepared: Prepared,
        effective: EffectiveConfig,
        scenario: Scenario,
        shape: NodeShape,
        count: int,
        seed: int,
        progress: Progress,
    ) -> None:
        self._shape = shape
        snapshot = prepared.snapshot
        with_nodes = replace(snapshot, objects=[*shape.nodes(count), *snapshot.objects])
        scenario_run = ScenarioRun(with_nodes, effective, scenario, seed, progress)
        pods = scenario_run.world.all("Pod")
        self.ownerless = {"/".join(key_in_store(each)) for each in pods if controller_of(each) is None}
        self._bound_to_nodes = {"/".join(key_in_store(each)) for each in pods if belongs_to_node(each)}
        self.world = scenario_run.to_end(prepared.pod_order)
        self.notes = list(dict.fromkeys((*self.world.notes, *scenario_run.notes)))
        self.owners = Owners(scenario_run.world)
        self._outcome_without_failure: Outcome | None = None
        self.placed, self.waiting = self._placed(), self._waiting()
        self.daemons = [each.info for each in self.world.cluster.placed_pods() if each.info.key in self._bound_to_nodes]
        self.spare_resources = SpareResources(self.world, shape, self.placed, self.daemons)

    def demands(self) -> list[Demand]:
        """Return for each resource what the placed pods request, and how many nodes that sum would fill."""
        requests = _sum(self.placed)
        daemons = _sum(min(self._daemons_by_node().values(), key=len, default=[]))
        demands = []
        for name, allocatable in self._shape.allocatable.items():
            nodes = -(-requests[name] // max(allocatable - daemons[name], 1))
            demands.append(Demand(name, requests[name], daemons[name], allocatable, nodes))
        return demands

    def fewest_by_requests(self, failure: Failure | None, most: int) -> int:
        """Return the fewest nodes whose free resources add up to the placed pods' requests, also after the *failure*.

        Only the requests that a pod's profile enforces count, so no placement can run all these pods on fewer nodes.
        The result is at most *most*. Nodes beyond the simulated ones count with the daemon pods of the first node.
        """
        requests = self._enforced_requests()
        daemons = self._daemons_by_node()
        simulated = [daemons.get(each["metadata"]["name"], []) for each in self.world.all("Node")]
        total = Counter[str]()
        by_domain = defaultdict[str, Counter[str]](Counter)  # the free resources that one failure removes
        for count, node in enumerate(self._shape.nodes(most), 1):
            free = Counter(self._shape.allocatable) - _sum(simulated[count - 1 if count <= len(simulated) else 0])
            total += free
            if failure == "zone":
                by_domain[_zone(node)] += free
            elif failure == "node":
                by_domain["the largest node"] |= free
            if all(requests <= total - lost for lost in by_domain.values() or [Counter[str]()]):
                return count
        return most

    def without_requests(self, pods: Sequence[PodInfo]) -> dict[str, int]:
        """Count for each workload those of the *pods* that request neither CPU nor memory."""
        found = (each.pod for each in pods if not (each.asked.get(CPU) or each.asked.get(MEMORY)))
        return dict(Counter(map(self.owners.workload, found)))

    def has_zonal_volumes(self) -> bool:
        """Return True if a volume that outlives its pod is tied to a zone."""
        claims = (each for each in self.world.all("PersistentVolumeClaim") if not _ends_with_its_pod(each))
        volumes = (self.world.get("PersistentVolume", "", each["spec"].get("volumeName", "")) for each in claims)
        return any("nodeAffinity" in each["spec"] for each in volumes if each)

    def has_stateful_pods(self) -> bool:
        return any((controller_of(each) or {}).get("kind") == "StatefulSet" for each in self.world.all("Pod"))

    def outcome(self) -> Outcome:
        self._outcome_without_failure = self._outcome_without_failure or self._outcome(self._shape.zones, 0)
        return self._outcome_without_failure

    def after(self, failure: Failure, on_progress: Callable[[float], None]) -> Outcome:
        """Simulate the loss of each node or each zone in turn, as *failure* says, to see if the node count is enough.

        Returns the outcome of the first loss after which more nodes are needed. If there is none, the outcome lists the
        workloads that some loss leaves with unplaced pods, which more nodes would not help. Pods that were pending
        before the loss are ignored. A loss that spare resources provably cover is not simulated. *on_progress* gets the
        share of the losses that are done.
        """
        before = {each.key for each in self.world.waiting()}
        stranded = []
        failures = list(self._failures(failure))
        for done, (nodes, zones) in enumerate(failures):
            on_progress(done / len(failures))
            names = {each["metadata"]["name"] for each in nodes}
            pods = [each for each in self.placed if each.pod.spec.node_name in names]
            if self.spare_resources.cover(names, pods):
                continue
            with self.world.trial():
                found = self._after_loss(nodes, pods, zones, before)
            if found.is_short:
                return found
            stranded += found.waiting
        return Outcome(False, worst_of_each(stranded))

    def by_workload(self, pods: Sequence[Pod]) -> dict[str, list[Pod]]:
        found: dict[str, list[Pod]] = {}
        for pod in pods:
            found.setdefault(self.owners.workload(pod), []).append(pod)
        return found

    def _enforced_requests(self) -> Counter[str]:
        dry_runs = self.world.scheduler.dry_runs()
        total = Counter[str]()
        for profile in {each.pod.spec.scheduler_name for each in self.placed}:
            requests = _sum([each for each in self.placed if each.pod.spec.scheduler_name == profile])
            enforced = enforced_resources(dry_runs, self._shape.allocatable, profile)
            total.update({name: requests[name] for name in enforced})
        return total

    def _daemons_by_node(self) -> dict[str, list[PodInfo]]:
        by_node: dict[str, list[PodInfo]] = {}
        for pod in self.daemons:
            by_node.setdefault(pod.pod.spec.node_name, []).append(pod)
        return by_node

    def _after_loss(
        self, nodes: Sequence[JsonObject], pods: Sequence[PodInfo], zones: Sequence[str], left_out: Container[str]
    ) -> Outcome:
        world = self.world
        events = len(world.history)
        names = {each["metadata"]["name"] for each in nodes}
        # The worst order for replacements: small pods take the large gaps first.
        lose(world, nodes, [each.pod for each in sorted(pods, key=self._size)])
        if any(each.key not in left_out for each in world.waiting()):
            world.run()
        found = self._outcome(zones, events, left_out)
        if found.waiting:
            helped = self._helped_by_honoring_taints(() if found.is_short else zones)
            waiting = [replace(each, advice=_HONOR) if each.workload in helped else each for each in found.waiting]
            found = replace(found, waiting=waiting)
        if found.is_short:
            return found
        there = (each.info.pod for each in world.cluster.placed_pods() if each.info.pod.spec.node_name in names)
        staying = self.by_workload(list(filter(self.owners.can_move, there)))
        lost = (Unplaced(name, len(pods), "taint", _STAYS, advice=_LIMIT_TOLERATION) for name, pods in staying.items())
        return Outcome(False, [*found.waiting, *lost])

    def _size(self, pod: PodInfo) -> float:
        return max(pod.asked.get(name, 0) / allocatable for name, allocatable in self._shape.allocatable.items())

    def _failures(self, failure: Failure) -> Iterator[tuple[list[JsonObject], Sequence[str]]]:
        """Yield the failing nodes and the surviving zones for each failure to simulate.

        Of the nodes that have the same zone and the same number of pods of each workload, only one is tried.
        """
        zones = self._shape.zones
        nodes = self.world.all("Node")
        if failure == "zone":
            for zone in zones:
                yield [each for each in nodes if _zone(each) == zone], [each for each in zones if each != zone]
            return
        workloads: dict[str, list[str]] = {}
        for pod in self.placed:
            workloads.setdefault(pod.pod.spec.node_name, []).append(self.owners.workload(pod.pod))
        distinct_nodes = {(_zone(node), *sorted(workloads.get(node["metadata"]["name"], ()))): node for node in nodes}
        for key in sorted(distinct_nodes, key=len, reverse=True):
            yield [distinct_nodes[key]], zones

    def _outcome(self, zones: Sequence[str], first_event: int, left_out: Container[str] = ()) -> Outcome:
        """Return the pending pods, and whether more nodes are needed.

        More nodes are needed if adding them to the *zones* would help a pending pod, or if a bare pod or daemon pod was
        preempted. Only preemptions from the index *first_event* of the simulation's history count. The pods in
        *left_out* are not counted as pending.
        """
        victims = {each.pod for each in self.world.history[first_event:] if each.what == "preempted"}
        has_lost_pods = bool(victims & (self.ownerless | self._bound_to_nodes))
        waiting = self._unplaced([each for each in self.world.waiting() if each.key not in left_out], zones)
        helped = self._helped_by_more_nodes(zones) if waiting else set()
        return Outcome(has_lost_pods or bool(helped), [each for each in waiting if each.workload in helped] or waiting)

    def _helped_by_more_nodes(self, zones: Sequence[str]) -> set[str]:
        """Return the workloads of the pending pods that get bound if each zone gains enough empty nodes for a gang."""
        world = self.world
        waiting = self._waiting()
        gangs = Counter(group.key for pod in waiting if (group := world.cluster.group_of(pod)))
        with world.trial():
            for number in range(max(gangs.values(), default=1)):
                for index, zone in enumerate(zones):
                    world.apply(self._shape.node(f"spare-{number}-{index}", zone))
            world.run()
            return {self.owners.workload(pod) for pod in waiting if world.cluster.placed(pod.uid)}

    def _helped_by_honoring_taints(self, zones: Sequence[str]) -> set[str]:
        """Return the workloads whose pending pods would be bound if their spread constraints ignored the failed nodes.

        The test sets `nodeTaintsPolicy: Honor`, and adds empty nodes to the *zones*, so that resources are no obstacle.
        """
        world = self.world
        pods = [each for each in self._waiting() if each.spec.topology_spread_constraints]
        if not pods:
            return set()
        with world.trial():
            for pod in filter(None, (world.get("Pod", each.metadata.namespace, each.metadata.name) for each in pods)):
                world.put(honoring_taints(pod))
            helped = {self.owners.workload(pod) for pod in pods}
            return helped & self._helped_by_more_nodes(zones)

    def _has_volume_in(self, pod: Pod, zones: set[str]) -> bool:
        """Return True if one of the pod's volumes is available only in the *zones*."""
        namespace = pod.metadata.namespace
        manifest = self.world.get("Pod", namespace, pod.metadata.name) or {}
        for each in items(section(manifest, "spec"), "volumes"):
            name = section(each, "persistentVolumeClaim").get("claimName", "")
            claim = self.world.get("PersistentVolumeClaim", namespace, name) or {}
            volume = self.world.get("PersistentVolume", "", section(claim, "spec").get("volumeName", ""))
            if volume and (allowed := _zones_of_volume(volume)) and allowed <= zones:
                return True
        return False

    def _unplaced(self, pods: Sequence[Pod], zones: Sequence[str]) -> list[Unplaced]:
        """Return the pending *pods* by workload, with their causes. *zones* are those that have not failed."""
        failed_zones = set(self._shape.zones) - set(zones)
        dry_runs = self.world.scheduler.dry_runs()
        unplaced = []
        for workload, alike in self.by_workload(pods).items():
            found = diagnose(dry_runs, alike[0], viewer=_VIEWER, with_queue=False)
            cause = _VOLUME_STAYS if self._has_volume_in(alike[0], failed_zones) else _cause_of(found)
            unplaced.append(Unplaced(workload, len(alike), found.because.kind, cause))
        return unplaced

    def _placed(self) -> list[PodInfo]:
        pods = (each.info for each in self.world.cluster.placed_pods())
        return [each for each in pods if self.owners.can_move(each.pod)]

    def _waiting(self) -> list[Pod]:
        return list(filter(self.owners.can_move, self.world.waiting()))


def worst_of_each(unplaced: Iterable[Unplaced]) -> list[Unplaced]:
    """Merge the unplaced pods of several simulations: return for each workload the entry with the most pods."""
    worst: dict[str, Unplaced] = {}
    for each in unplaced:
        worst[each.workload] = max(worst.get(each.workload, each), each, key=lambda entry: entry.pods)
    return list(worst.values())


def _cause_of(found: Diagnosis) -> str:
    """Return a pending pod's cause. That of an oversized pod omits what the other pods happen to leave free."""
    lack = found.because
    if lack.kind == "too-large" and lack.asked and lack.largest:
        largest = quantity_like(lack.resource, lack.largest, lack.asked)
        return f"It requests {amount_text(lack.resource, lack.asked)}, but a node has only {largest} available."
    if found.finding and _fits_only_lost_nodes(found):  # that the failed nodes would fit the pod goes without saying
        found = with_finding(found, replace(found.finding, clause="it fits on none of the remaining nodes"))
    return cause_text(found)


def _fits_only_lost_nodes(found: Diagnosis) -> bool:
    """Return True if some nodes remain, but those that come closest to fitting the pod have failed, and have room."""
    if found.because != Because("taint", subject=UNREACHABLE) or len(found.nodes) <= 1:
        return False
    return all(each.plugin != FIT for each in found.nodes[0].no)


def _ends_with_its_pod(claim: JsonObject) -> bool:
    return (controller_of(claim) or {}).get("kind") == "Pod"


def _zones_of_volume(volume: JsonObject) -> set[str]:
    """Return the zones that a PersistentVolume's node affinity names."""
    terms = items(section(section(volume["spec"], "nodeAffinity"), "required"), "nodeSelectorTerms")
    rules = (rule for term in terms for rule in items(term, "matchExpressions") if rule.get("operator") == "In")
    return {zone for rule in rules if rule.get("key") in (ZONE, OLD_ZONE) for zone in rule.get("values", ())}


def _zone(node: JsonObject) -> str:
    return str(node["metadata"]["labels"][ZONE])


def _sum(pods: Sequence[PodInfo]) -> Counter[str]:
    total = Counter({PODS: len(pods)})
    for pod in pods:
        total.update(pod.taken)
    return total
