"""Measures how compactly gangs are placed: the racks that each gang starts on, and the fewest racks possible then.

For example, 8 members land on 3 racks, although 2 racks could fit 4 each. The optimum respects the gang's required
topology, requests, taints, node affinity and host ports. If some members have devices, only these members count.

The optimum is unknown if the members differ in their requests, use ResourceClaims, have preempted, or run on nodes
outside the topology tree. With volumes, pod affinity or spread constraints, it is only a lower bound, and is reported
only if the gang reached it.
"""

from collections.abc import Sequence

import numpy as np

from berth.core.cluster.columns import ABSENT, Amounts, Indices, distinct
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.topology.ranks import has_devices
from berth.core.cluster.topology.tree import by_domain, rows_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.batch.network_facts import hard_limits, rack_level, slots_for
from berth.tools.simulate.owners import Owners
from berth.tools.simulate.results import GangRacks


class RackMeter:
    """Records on how many racks each simulated gang starts, and the fewest racks that would have been possible.

    Call `look` after each scheduling cycle, before other pods are bound and change the free resources.
    """

    def __init__(self, world: SimulatedCluster) -> None:
        self._world = world
        self._start_s = world.now_s
        self._seen = len(world.history)
        self._preemptors: set[str] = set()
        self.gangs: list[GangRacks] = []

    def look(self) -> None:
        world = self._world
        cluster = world.cluster
        self._preemptors.update(each.uid for each in cluster.nominations.pods())
        bound = dict.fromkeys(each.pod for each in world.history[self._seen :] if each.what == "bound")
        self._seen = len(world.history)
        groups = (cluster.group_of(pod) for pod in filter(None, map(world.pod, bound)))
        for group in {each.key: each for each in groups if each}.values():
            members = list(group.scheduled_members())
            if len(members) > 1 and all(each.key in bound or cluster.is_assumed(each.uid) for each in members):
                self._measure(group, list(filter(has_devices, members)) or members)

    def _measure(self, group: Group, members: Sequence[PodInfo]) -> None:
        dry_runs = self._world.scheduler.dry_runs()
        table = dry_runs.cluster.table
        first = members[0]
        profile = dry_runs.profiles.get(first.pod.spec.scheduler_name)
        if profile is None or (level := rack_level([profile])) is None:
            return
        # A node outside the tree counts as a rack of its own.
        racks = np.where(level.codes == ABSENT, len(level.names) + np.arange(len(level.codes)), level.codes)
        rows = rows_of(table, members)
        fewest = None
        is_inside_tree = (level.codes[rows] != ABSENT).all()
        is_known = is_inside_tree and not self._preemptors.intersection(pod.uid for pod in members)
        if is_known and all(each.asked == first.asked and not each.pod.spec.resource_claims for each in members):
            slots = slots_for(dry_runs, first.pod) + np.bincount(rows, minlength=len(racks))
            limit = hard_limits(dry_runs, first.pod).of_gang
            areas = by_domain(limit.codes, table.live_rows()).values() if limit else [table.live_rows()]
            fewest = min(filter(None, (_fewest(racks[area], slots[area], len(rows)) for area in areas)), default=None)
            has_rules = first.affinity_terms.carried or first.pod.spec.topology_spread_constraints or first.volumes
            fewest = None if has_rules and fewest != len(distinct(racks[rows])) else fewest
        at_s = round(self._world.now_s - self._start_s, 3)
        name = f"{group.namespace}/{group.name}"
        workload = Owners(self._world).of_gang([member.pod for member in members], name)
        self.gangs.append(GangRacks(name, at_s, len(members), level.name, len(distinct(racks[rows])), fewest, workload))


def _fewest(racks: Indices, slots: Amounts, count: int) -> int:
    """Return the fewest racks that fit *count* pods, or 0 if all together do not.

    For each node, *racks* has its rack's number, and *slots* has the number of pods that fit.
    """
    sums = np.sort(np.bincount(racks, slots))[::-1].cumsum()
    return np.searchsorted(sums, count).item() + 1 if sums[-1] >= count else 0
