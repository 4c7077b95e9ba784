"""The fast path for planning a starvation reservation: count resources, then verify the result with one placement.

The count chooses the pods that must finish. It considers requests, `minResources`, one required topology, and the
filters that do not depend on a node's pods. The placement runs all filters and scores with the chosen pods hidden. If
it fails, for example on an anti-affinity, the caller falls back to simulating a preemption.
"""

from collections.abc import Collection, Sequence

import numpy as np
from msgspec.structs import replace

from berth.api.meta import PodUid
from berth.api.requests import PODS
from berth.core.batch.reservations.starvation.blocking_pods import BlockingPodPicker, IdenticalMembers, Job
from berth.core.batch.reservations.starvation.lifecycle import Plan
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import ABSENT
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import VictimRanks
from berth.core.cluster.table.node_view import NodeView
from berth.core.cluster.table.slots import free_amounts
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.preemption.pods_by_priority import Ranking
from berth.core.framework.run import run_pre_filter
from berth.core.framework.traits import Checks
from berth.core.plugins.custom_gangs import CustomGangs
from berth.core.search.gangs.excluded_nodes import Closing, excluding_filters
from berth.core.search.gangs.fit_upper_bounds import MAX_SHAPES, counted_requests
from berth.core.search.gangs.post_filter import GroupWhatIf
from berth.core.search.nodes.filters import FEASIBLE, numbered_filters, run_filters
from berth.core.search.nodes.find_nodes import Found, NodeFinder
from berth.core.search.nodes.relaxed_spread import relaxed_if_due


class SlotCountPlanner:
    """Chooses the nodes to reserve for a long-waiting job, by counting how many of its pods fit on each node.

    *offers* are alternative sets of running pods that the job could wait for. The set in which the fewest must finish
    wins, and the earlier set wins a tie. The *stuck* pods are assumed never to finish.
    """

    def __init__(
        self,
        cluster: Cluster,
        finder: NodeFinder,
        ranking: Ranking,
        offers: Sequence[VictimRanks],
        stuck: Collection[PodUid],
    ) -> None:
        self._cluster = cluster
        self._finder = finder
        self._ranking = ranking
        self._offers = offers
        self._stuck = {*stuck, *cluster.preemptions.stuck}
        self._rows = cluster.table.live_rows()

    def for_pod(self, pod: PodInfo) -> Plan | None:
        pod = relaxed_if_due(self._finder.profile, pod)
        if not (blocking_pods := self._count([pod], (), Job(self._group_identical([pod])))):
            return None
        with self._cluster.suppose(without=blocking_pods):
            found = self._finder.schedule(CycleState(), pod, 0)
        return Plan((pod.on(found.node_name),), blocking_pods) if isinstance(found, Found) else None

    def for_group(self, group: GroupWhatIf) -> Plan | None:
        running = [placed.info for leaf in group.leaves for placed in leaf.placed.values()]
        domains = group.domains.codes[self._rows] if group.domains else None
        used = group.rows_with(())
        if group.domains and len(used):
            codes = group.domains.codes
            domains = np.where(np.isin(codes, codes[used]), codes, ABSENT)[self._rows]
        plugin = self._finder.profile.gang_plugins.get(group.root.form)
        lacking = plugin.lacking(group.root, group.members) if isinstance(plugin, CustomGangs) else {}
        job = Job(self._group_identical(group.members), lacking, domains, group.levels, used)
        if group.segment_domains or not (blocking_pods := self._count(group.members, running, job)):
            return None
        with self._cluster.suppose(without=blocking_pods):
            fit = group.place(self._rows)
        return Plan(fit.members, blocking_pods) if fit.status.ok and len(fit.members) == len(group.members) else None

    def _count(self, members: Sequence[PodInfo], running: Sequence[PodInfo], job: Job) -> list[PodInfo] | None:
        """Return the running pods that must finish for the pending *members* to fit, judging by resource amounts alone.

        Returns None if no such set is found, or if no pod needs to finish. *job* describes the members' requests and
        topology. The job's own *running* members are never chosen, because they cannot finish without the pending ones.
        """
        table = self._cluster.table
        rows = self._rows
        if not job.members:
            return None
        names = {name for identical in job.members for name in identical.requests}.union(job.lacking)
        with self._cluster.groups.together(members):
            nominated = self._finder.nominated.amounts_against(members[0], rows, names)
        free = {name: free_amounts(table, name, rows) - nominated.get(name, 0) for name in names}
        staying = self._stuck.union(pod.uid for pod in running)
        endings = (self._ranking.evictable(offer, rows, staying) for offer in self._offers)
        choices = (BlockingPodPicker(self._cluster, ending, free, job).choose() for ending in endings)
        return min(filter(None, choices), key=len, default=None)

    def _group_identical(self, members: Sequence[PodInfo]) -> list[IdenticalMembers]:
        """Group *members* by spec and by the nodes that their volumes allow.

        Returns an empty list if counting cannot handle the members, for example because they have ResourceClaims.
        """
        profile = self._finder.profile
        if not len(self._rows) or any(member.is_large or member.pod.spec.resource_claims for member in members):
            return []
        by_kind: dict[tuple[bytes, Closing], list[PodInfo]] = {}
        for member in members:
            closing = excluding_filters(profile, [member], profile.comparing.keys())
            by_kind.setdefault((member.spec_template, closing), []).append(member)
        if len(by_kind) > MAX_SHAPES:
            return []
        found = []
        for (_, closing), identical in by_kind.items():
            names = profile.checking(Checks.NODE, Checks.MODEL, Checks.TAINTS, Checks.REFUSALS).union(dict(closing))
            prepared = names | profile.checking(Checks.RESOURCES)
            pre_filters = tuple(each for each in profile.pre_filter if each.name in prepared)
            state = CycleState()
            if not run_pre_filter(replace(profile, pre_filter=pre_filters), state, identical[0]).status.ok:
                return []
            filters = [each for each in numbered_filters(profile) if each[1].name in names]
            matches_node_constraints = run_filters(filters, state, identical[0], NodeView(self._rows)) == FEASIBLE
            found.append(
                IdenticalMembers(
                    len(identical), {**counted_requests(profile, state), PODS: 1}, matches_node_constraints
                )
            )
        return found
