"""Decides which pending pods of other workloads a trial must schedule, because they may take what its change adds.

Example: 3000 pods wait, and a remedy adds one node. Most of them select other nodes, or are too large for it. Queueing
them all would take seconds in each trial. So the pending pods stay hidden from the scheduler, and a trial queues only
those that its change lets start or preempt.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property
from typing import Final, NamedTuple

import msgspec

from berth.api.json_objects import JsonObject
from berth.api.meta import PodUid
from berth.api.pod import Pod
from berth.api.requests import CPU, MEMORY
from berth.api.tolerations import DO_NOT_SCHEDULE
from berth.core.cluster.pods import PodInfo
from berth.core.dry_runs import DryRunScheduler
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.remedies.changes import Change, added_nodes
from berth.tools.remedies.edits import with_spec

HIDDEN: Final = "-"
"""The scheduler name of a hidden pod. No profile has it."""


class Competitor(NamedTuple):
    """A hidden pod as it was before. The members of a job with a group, and equal pods, have the same *unit*."""

    info: PodInfo
    manifest: JsonObject
    unit: Hashable
    is_member: bool
    has_quota: bool


class Reach(msgspec.Struct, frozen=True):
    """What a trial changes for other pending pods.

    Attributes:
        nodes: the nodes that are new, or that have more to offer.
        departing: the running pods that leave in the course of the trial.
        wanted: the nodes that the remedy's pods will take. A job that has waited long may reserve them first.
        of_storage: a volume or a claim has changed.
        of_quota: a running pod uses less quota.
        of_all: another object has changed, such as a queue.
    """

    nodes: Collection[str] = ()
    departing: Sequence[PodInfo] = ()
    wanted: Collection[str] = ()
    of_storage: bool = False
    of_quota: bool = False
    of_all: bool = False


def reach_of(
    dry_runs: DryRunScheduler, changes: Sequence[Change], departing: Sequence[PodInfo], wanted: Collection[str]
) -> Reach:
    # The other objects of a change that adds nodes describe those nodes.
    others = (each for each in changes if not added_nodes([each]))
    objects = [obj for each in others for obj in (*each.created, *(edited for edited, _ in each.edits))]
    kinds = {obj["kind"] for obj in objects}
    resized = [obj["metadata"]["uid"] for obj in objects if obj["kind"] == "Pod"]
    freeing = [*departing, *placed_infos(dry_runs, resized)]
    nodes = {*added_nodes(changes), *(each.pod.spec.node_name for each in freeing)}
    nodes.update(obj["metadata"]["name"] for obj in objects if obj["kind"] == "Node")
    storage = {"PersistentVolume", "PersistentVolumeClaim"}
    return Reach(
        nodes,
        departing,
        wanted,
        of_storage=bool(kinds & storage),
        of_quota=any(dry_runs.quotas.queue_of(each.pod) for each in freeing),
        of_all=bool(kinds - storage - {"Node", "Pod", "PriorityClass"}),
    )


def placed_infos(dry_runs: DryRunScheduler, uids: Iterable[PodUid]) -> list[PodInfo]:
    return [each.info for each in map(dry_runs.cluster.placed, uids) if each]


class CompetingPods:
    """The pending pods that are hidden from the scheduler of *world*. Create it within `SimulatedCluster.trial`.

    Attributes:
        hidden: the pods by their UID.
    """

    def __init__(self, world: SimulatedCluster, hidden: Iterable[Competitor] = ()) -> None:
        self._world = world
        self.hidden = {each.info.uid: each for each in hidden}

    def visible(self) -> list[Pod]:
        """Return the pending pods that a profile schedules, and that are not nominated to a node."""
        profiles = self._world.scheduler.profiles
        own = (each for each in self._world.waiting() if each.spec.scheduler_name in profiles)
        return [each for each in own if not each.status.nominated_node_name]

    def hide_blocked(self, dry_runs: DryRunScheduler) -> None:
        """Hide the visible pods that can neither start nor preempt. One dry run decides for a whole unit."""
        competitors = [self._competitor(dry_runs, pod) for pod in self.visible()]
        examples = {each.unit: each for each in reversed(competitors)}
        starting = {unit for unit, each in examples.items() if _starts(dry_runs, each)}
        for each in competitors:
            if each.unit not in starting and not (starting and _needs_other_pods(each)):
                self._hide(each)

    def hide_rest(self, dry_runs: DryRunScheduler) -> None:
        for each in [self._competitor(dry_runs, pod) for pod in self.visible()]:
            self._hide(each)

    def _competitor(self, dry_runs: DryRunScheduler, pod: Pod) -> Competitor:
        info = dry_runs.info(pod)
        group = dry_runs.cluster.group_of(pod)
        unit = dry_runs.cluster.groups.root(group).key if group else (info.template, info.volumes and pod.uid)
        manifest = self._world.get("Pod", pod.metadata.namespace, pod.metadata.name) or {}
        return Competitor(info, manifest, unit, group is not None, dry_runs.quotas.queue_of(pod) is not None)

    def _hide(self, competitor: Competitor) -> None:
        self.hidden[competitor.info.uid] = competitor
        hide(self._world, competitor.manifest)

    @contextmanager
    def showing(self, uids: Collection[str]) -> Iterator[list[Competitor]]:
        """Queue the pods with *uids*, and the rest of their units, in a trial. Yield the pods that stay hidden."""
        units = {each.unit for uid, each in self.hidden.items() if uid in uids}
        with self._world.trial():
            for each in self.hidden.values():
                if each.unit in units:
                    self._world.put(each.manifest)
            yield [each for each in self.hidden.values() if each.unit not in units]

    @cached_property
    def in_order(self) -> list[Competitor]:
        """The hidden pods in the order of their arrival. No pod is hidden after the first trial."""
        return [self.hidden[pod.uid] for pod in self._world.waiting() if pod.uid in self.hidden]

    @cached_property
    def _examples(self) -> list[Competitor]:
        """One pod for each unit, or for each spec in a group."""
        return list({(each.unit, each.info.spec_template): each for each in reversed(self.in_order)}.values())

    def affected(self, dry_runs: DryRunScheduler, reach: Reach) -> list[JsonObject]:
        """Return the manifests of the hidden pods that may start, preempt or reserve nodes after a trial's change."""
        near = [each for each in self._examples if _is_near(dry_runs, each, reach)]
        # A dry run needs the members of a group in the queue, and cannot suppose that quota is free.
        units = {each.unit for each in near if each.is_member or (each.has_quota and reach.of_quota)}
        with dry_runs.suppose(without=reach.departing):
            units.update([each.unit for each in near if each.unit not in units and _starts(dry_runs, each)])
        if units or reach.wanted:
            units.update(each.unit for each in self._examples if _needs_other_pods(each))
        jobs = (each for each in self._examples if each.is_member or each.has_quota)
        reserving = [each for each in jobs if _fits_if_empty(dry_runs, each.info, reach.wanted)]
        units.update(each.unit for each in reserving if each.is_member)
        uids = {each.info.uid for each in reserving}
        return [each.manifest for each in self.in_order if each.unit in units or each.info.uid in uids]


def hide(world: SimulatedCluster, manifest: JsonObject) -> None:
    world.put(with_spec(manifest, {"schedulerName": HIDDEN}))


def _starts(dry_runs: DryRunScheduler, competitor: Competitor) -> bool:
    attempt = dry_runs.attempt(competitor.info.pod)
    return bool(attempt.node_name or attempt.nominated or attempt.assignments or attempt.victims)


def _needs_other_pods(competitor: Competitor) -> bool:
    """Return True if a pod may start because another has started, which no dry run of the pod alone shows."""
    return bool(competitor.info.affinity_terms.required)


def _is_near(dry_runs: DryRunScheduler, competitor: Competitor, reach: Reach) -> bool:
    """Return False if the change concerns nothing that could keep the pod pending."""
    info = competitor.info
    if info.pod.spec.scheduling_gates:
        return False
    if reach.of_all or (reach.of_storage and info.volumes) or (reach.of_quota and competitor.has_quota):
        return True
    # Rules between pods span a domain, so a change of one node can open another.
    spans_nodes = info.pod.spec.topology_spread_constraints or info.affinity_terms.required_anti
    return bool(reach.nodes and spans_nodes) or _fits_if_empty(dry_runs, info, reach.nodes)


def _fits_if_empty(dry_runs: DryRunScheduler, pod: PodInfo, node_names: Iterable[str]) -> bool:
    """Return False if all these nodes would reject the pod for their labels, taints or size, even without pods."""
    table = dry_runs.cluster.table
    plugins = dry_runs.profiles[pod.pod.spec.scheduler_name].plugins
    for row in (each for each in map(table.row_of, node_names) if each is not None):
        node = table.node(row)
        sizes = ((table.resource_index(name), pod.asked.get(name, 0)) for name in (CPU, MEMORY))
        taints = (each for each in node.spec.taints if each.effect in DO_NOT_SCHEDULE)
        is_rejected = (
            ("NodeResourcesFit" in plugins and any(asked > table.allocatable[index, row] for index, asked in sizes))
            or ("NodeAffinity" in plugins and not pod.required_node_affinity.matches(node))
            or (
                "TaintToleration" in plugins
                and not all(pod.tolerations.cover(each, comparison_operators=True) for each in taints)
            )
        )
        if not is_rejected:
            return True
    return False
