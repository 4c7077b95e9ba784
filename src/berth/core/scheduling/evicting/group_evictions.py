"""Evicts the victims of a pod group's preemption, and keeps the members nominated until the victims are gone.

A group has at most one preemption in progress, called a *round*. The group is not gated during the round, because it
may fit elsewhere sooner.

The nominations expire after the victims' longest grace period plus `victim_patience_s`: with the defaults, 30 s + 60 s.
A multiple of the grace period would not work, because many batch jobs set it to 0.
"""

from collections.abc import Sequence
from typing import Final

from berth.api.pod import Pod
from berth.core.cluster.jobs.group_specs import GroupKey
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.victim_policy import Preemptor
from berth.core.framework.group_interface import GroupPostFilterResult, PreemptionRound
from berth.core.framework.interface import Eviction
from berth.core.log_lines import preemption
from berth.core.messages.instructions import PatchPodStatus
from berth.core.queueing.group_entries import GroupEntry
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.evicting.evictions import Evictions
from berth.core.scheduling.evicting.grace_cap import cap_awaited
from berth.core.scheduling.evicting.preemption_pauses import begin_round

_ALL_NODES: Final = "cluster"
_CHECK_S: Final = 1.0  # between two checks of a round; grace periods are whole seconds too
_FIRST_BACKOFF_S: Final = 0.25  # after a failed deletion; short, because most failures are transient
_LONGEST_BACKOFF_S: Final = 10.0  # short, because the nominations block resources meanwhile


class GroupEvictions:
    """Executes the preemptions of pod groups.

    Attributes:
        rounds: the preemptions in progress, by the key of the preempting root group.
    """

    def __init__(self, core: CoreState, evictions: Evictions) -> None:
        self._core = core
        self._evictions = evictions
        self._cluster = core.cluster
        self._tasks = core.tasks
        self.rounds: dict[GroupKey, PreemptionRound] = {}

    def start(self, entry: GroupEntry, result: GroupPostFilterResult) -> None:
        """Start evicting the victims that the PodGroupPostFilter plugin has chosen to make room for a pod group.

        If *result* only continues a preemption that is in progress, just update its nominated nodes. The caller must
        nominate the members in the cache before the scheduler handles the next event.
        """
        root = entry.root
        cluster = self._cluster
        nodes = {uid: node for uid, name in result.nominations.items() if (node := cluster.node(name))}
        members = tuple(member for member in entry.members if member.uid in nodes)
        if result.is_ongoing and (known := self.rounds.get(root.key)):
            known.nodes.update(nodes)
            cluster.preemptions.victims_chosen(nodes, known.victims)  # a member may have moved to another node
            return
        if result.is_ongoing and not result.victims:  # the group waits for devices, whose release requeues it
            return
        cluster.preemptions.victims_chosen(nodes, result.victims)
        own = [] if root.object is None else self._evictions.take_victims(result.victims, members)
        deadline_s = self._evictions.deadline_s(result.victims)  # `take_victims` has decided whose period is capped
        new = self.rounds[root.key] = PreemptionRound(result.victims, members, nodes, deadline_s)
        self._tasks.start(self._watch(root.key, new))
        if root.object is None or not own:
            self._tasks.start(self._ensure_placeholders(new))
            return
        eviction = Eviction(
            preemptor=members[0],
            node_name=_ALL_NODES,
            victims=result.victims,
            plugin=result.status.plugin,
            preemptor_type=root.entity,
            group_uid=root.object.metadata.uid,
        )
        observer = self._core.observer
        observer.victims_chosen(eviction.preemptor_type, len(result.victims), result.violations, result.disruptions)
        preemptor = Preemptor.of_group(members).pod
        begin_round(cluster, members, (node.metadata.name for node in nodes.values()))
        displaced = []
        for member in members:
            cluster.preemption_backoff.evicted_for(member.pod)
            displaced += self._evictions.displace(result.nominations[member.uid], preemptor.pod)
        self._tasks.start(self._preempt(root.key, new, eviction, own, displaced))

    def victim_wait(self, entry: GroupEntry) -> str:
        """Say how long the victims of a group's preemption may take to terminate, or return "" if it has none."""
        plan = self.rounds.get(entry.root.key)
        return "" if plan is None else self._evictions.victim_wait(entry.pod, plan.victims_left(self._cluster))

    async def _preempt(
        self, key: GroupKey, plan: PreemptionRound, eviction: Eviction, own: Sequence[PodInfo], displaced: Sequence[Pod]
    ) -> None:
        tasks = self._tasks
        evictions = self._evictions
        evictions.running += 1
        is_done = False
        try:
            pairs = ((member.pod, plan.nodes[member.uid].metadata.name) for member in plan.members)
            for write in [tasks.write(PatchPodStatus(pod, None, name, urgent=True)) for pod, name in pairs]:
                await write
            await self._ensure_placeholders(plan)
            await evictions.clear_nominations(displaced)
            own = [*own, *evictions.take_spared(plan.victims, plan.members)]
            backoff_s = _FIRST_BACKOFF_S
            while self._is_wanted(key, plan) and not (is_done := await self._evict(plan, eviction, own)):
                if evictions.refused.includes_any(own):
                    if self.rounds.get(key) is plan:
                        self._end(key)
                    break
                await tasks.sleep_until(tasks.now_s + backoff_s)
                backoff_s = min(2 * backoff_s, _LONGEST_BACKOFF_S)
        finally:
            evictions.running -= 1
            if not is_done:
                evictions.spare(own)

    async def _ensure_placeholders(self, plan: PreemptionRound) -> None:
        nominated = [(member, plan.nodes[member.uid].metadata.name) for member in plan.members]
        await self._evictions.others.protect_preemptors(nominated, plan.victims)

    def _is_wanted(self, key: GroupKey, plan: PreemptionRound) -> bool:
        """Return True if the group still needs the planned evictions.

        If the group has been placed or deleted, or has lost a nomination, drop the plan and requeue the pending
        members.
        """
        if self.rounds.get(key) is not plan:
            return False
        cluster = self._cluster
        waiting = [member for member in plan.members if cluster.placed(member.uid) is None]
        pods = (cluster.pending(member.pod) for member in waiting)
        are_nominated = all(pod is not None and cluster.nominations.node_of(pod.uid) for pod in pods)
        group = cluster.groups.get(key)
        if waiting and are_nominated and group and group.object:
            return True
        self._end(key)
        return False

    async def _evict(self, plan: PreemptionRound, eviction: Eviction, own: Sequence[PodInfo]) -> bool:
        """Evict those victims of a gang's preemption that are in *own* and still run. Return True if none failed.

        *own* has the victims for which this gang is responsible. Other preemptors chose the rest of the victims in
        *plan* first, and evict them.
        """
        start_s = self._tasks.now_s
        uids = {each.uid for each in own}
        left = {each.uid: each for each in plan.victims_left(self._cluster) if each.uid in uids}
        self._evictions.spare([each for each in own if each.uid not in left])
        victims = [each for each in left.values() if each.pod.metadata.deletion_timestamp is None]
        preemption.begins(eviction.preemptor, _ALL_NODES, len(plan.victims), len(victims))
        await self._evictions.mark_gangs(eviction, victims)
        ok = await self._evictions.evict_all(eviction, victims, stop_early=False) is None
        preemption.ended(eviction.preemptor, _ALL_NODES, ok=ok)
        self._core.observer.preemption_executed(ok, self._tasks.now_s - start_s, eviction.preemptor_type)
        return ok

    async def _watch(self, key: GroupKey, plan: PreemptionRound) -> None:
        """Poll a gang's preemption each second while its victims terminate, for changes that no queueing hint reports.

        A member whose nominated node has changed is requeued. If victims remain at the deadline, the members lose their
        nominations.
        """
        cluster = self._cluster
        tasks = self._tasks
        while self.rounds.get(key) is plan:
            left = plan.victims_left(cluster)
            waiting = [each for each in plan.members if cluster.pending(each.pod)]
            if not (left and waiting) or self._evictions.spared(left):
                self._end(key)
            elif tasks.now_s >= plan.deadline_s and not self._core.queue.stale.holds_all_pods:
                cluster.preemptions.mark_stuck(victim.uid for victim in left)
                for member in waiting:
                    if name := cluster.nominations.node_of(member.uid):
                        self._evictions.give_up(member, name, f"pod {left[0].key} does not go")
                self._end(key)
            else:
                cap_awaited(self._core, waiting, left)  # an owner's deletion may have preceded ours
                nominated = (
                    each for each in waiting if not cluster.placed(each.uid) and cluster.nominations.node_of(each.uid)
                )
                self._core.queue.activate([each.pod for each in nominated if plan.has_changed(cluster, each.uid)])
                await tasks.sleep_until(tasks.now_s + _CHECK_S)

    def _end(self, key: GroupKey) -> None:
        members = self.rounds.pop(key).members
        self._core.queue.activate([each.pod for each in members if self._cluster.placed(each.uid) is None])
