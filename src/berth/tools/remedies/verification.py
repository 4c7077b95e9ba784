"""Verifies candidate remedies by applying them to a simulated copy of the cluster and running the scheduler.

Verification has two steps. One scheduling cycle of the pod is cheap, and rules out most candidates. Then the pod's
whole workload is simulated until it reaches a steady state.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from math import inf

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, section
from berth.api.pod import Pod
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.pods import PodInfo
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.core.dry_runs import DryRunScheduler
from berth.simulated.controllers.disruption_budget import covers
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_api_server import key_in_store
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError
from berth.tools.explain.facts.placed_pod_summary import PlacedPodSummary
from berth.tools.remedies.changes import Change, changed_pod
from berth.tools.remedies.competing_pods import CompetingPods, Competitor, hide, placed_infos, reach_of
from berth.tools.remedies.edits import as_new, with_spec, without_taint
from berth.tools.remedies.move_candidate import MOVE
from berth.tools.remedies.moves.defragmentation_search import DefragmentationSearch
from berth.tools.remedies.moves.move_plan import Move, MovePlan
from berth.tools.remedies.moves.plan_dry_run import taint_node
from berth.tools.remedies.operator_groups import lower_min_resources, operators_group
from berth.tools.remedies.queue_position import precedes_as_interrupted_gang
from berth.tools.remedies.workload import Workload


class OutOfTimeError(Exception):
    """The search for remedies has exceeded its deadline."""


class Outcome(msgspec.Struct, frozen=True):
    """The result of simulating a pending pod's scheduling with a candidate remedy applied.

    Attributes:
        node: the pod's node; empty if the pod stays pending.
        fits: the number of nodes on which the pod fits.
        displaced: the pods that must be preempted or moved first.
        reclaimed: further victims, which run on quota that other tenant queues have borrowed. They need not find other
            nodes.
        breaks_budget: True if the preemption violates a PodDisruptionBudget.
        neighbours: the pods that are on the node already.
        plan: the verified plan that moves the displaced pods. If it is None, they are preempted.
        may_need_less: True if moving pods failed because of a preemption, which a smaller change may avoid.
        does_harm: True if the evictions were checked and are unacceptable; see `Verifier.does_no_harm`.
        placed: the number of pods that get nodes in this cycle, or by the plan.
        left: the number of the workload's pods without a node in the steady state. Only `Verifier.at_rest` sets it.
        members: the nodes of a group's members, by pod key.
    """

    node: str = ""
    fits: int = 0
    displaced: tuple[Pod, ...] = ()
    breaks_budget: bool = False
    neighbours: tuple[PodInfo, ...] = ()
    plan: MovePlan | None = None
    may_need_less: bool = False
    does_harm: bool = False
    placed: int = 1
    left: int = 0
    reclaimed: tuple[Pod, ...] = ()
    members: dict[str, str] = {}

    @property
    def ended(self) -> tuple[Pod, ...]:
        return *self.displaced, *self.reclaimed

    @property
    def moves(self) -> tuple[Move, ...]:
        return self.plan.moves if self.plan else ()

    @property
    def costs(self) -> dict[str, float]:
        """The remedy's evictions, as counts that make it rank lower: moved pods, or else preempted and reclaimed pods.

        The first moved pod is left out, because the change `MOVE` already counts it.
        """
        if self.moves:
            return {"move": len(self.moves) - 1}
        return {"victim": len(self.displaced), "reclaim": len(self.reclaimed)}

    @property
    def key(self) -> tuple[bool, bool, frozenset[str]]:
        """A key that is equal for outcomes that agree on whether the pod fits, on `does_harm`, and on the victims."""
        return bool(self.node), self.does_harm, frozenset(each.key for each in (*self.displaced, *self.reclaimed))


class Verifier:
    """Tests candidate remedies for one pending pod or group on a simulated cluster, and rolls each test back.

    Create it within `SimulatedCluster.trial`, because it hides the pending pods from the scheduler between its tests.
    If the job *is_next* in its tenant queue, pods of equal or lower priority in that queue do not compete with it.
    *hidden* has the pending pods that the caller has hidden already.

    Attributes:
        members: the pod, then the other pending members of its group.
        competing_pods: other pending pods that may be scheduled first. They get the first choice of any added
            resources.
        wanting: the unmodified pods that need the same quota: members, replicas, and competing pods in their tenant
            queue.
        workload: the pod's workload. Its other pending pods do not count as competing pods.
        was_overtaken: True if some change failed because competing pods took the added resources.
        trials: the number of simulations so far.
        left_out_moves: True if a search for moves stopped at a time or size limit.
    """

    def __init__(
        self,
        world: SimulatedCluster,
        members: Sequence[Pod],
        is_late: Callable[[], bool],
        hidden: Sequence[Competitor] = (),
        *,
        is_next: bool = False,
    ) -> None:
        self.world = world
        self._is_late = is_late
        self._keys = [each.key for each in members]
        self._scheduler = world.scheduler
        self._dry_runs = world.scheduler.dry_runs()
        self.workload = Workload(world, members)
        self._group = operators_group(world, members[0])
        self.members = list(map(self._hide, members))
        self.was_overtaken = False
        self.trials = 0
        self.left_out_moves = False
        for obj in self.workload.replicas:
            hide(world, obj)
        pod = members[0]
        self._queue_name = self._queue_of(pod)
        is_ignored = partial(self._is_ignored, pod, is_next=is_next)
        self.competing_pods = CompetingPods(world, (each for each in hidden if not is_ignored(each.info)))
        for each in self.competing_pods.visible():
            if is_ignored(self._dry_runs.info(each)):
                self._hide(each)
        self.competing_pods.hide_blocked(self._dry_runs)
        world.schedule()
        self.competing_pods.hide_rest(self._dry_runs)
        others = (each.info.pod for each in self.competing_pods.hidden.values())
        near = (each for each in others if self._queue_name and self._queue_of(each) == self._queue_name)
        self.wanting = [*members, *(decoded(each, Pod) for each in self.workload.replicas), *near]
        self._terminating = [each.uid for each in world.cluster.attached(PlacedPodSummary).terminating()]
        self._waited = {each.uid for each in world.cluster.unscheduled.values()}

    def _is_ignored(self, pod: Pod, info: PodInfo, *, is_next: bool) -> bool:
        """Return True if the pending pod *info* is a replica of *pod*, or would be scheduled after it."""
        other = info.pod
        owner = pod.metadata.controller_uid
        has_same_owner = owner and owner == other.metadata.controller_uid
        if has_same_owner and info.spec_template == self._dry_runs.info(pod).spec_template:
            return True
        if not self.world.cluster.preemptions.policy.nomination_counts(other, pod):
            return True
        is_later = is_next and other.priority <= pod.priority and self._queue_of(other) == self._queue_name
        return is_later or precedes_as_interrupted_gang(self._dry_runs, pod, other)

    def _queue_of(self, pod: Pod) -> str:
        queue = quotas_of(self.world.cluster).queue_of(pod)
        return queue.name if queue else ""

    def _divided(self, victims: Sequence[Pod]) -> tuple[tuple[Pod, ...], tuple[Pod, ...]]:
        """Split preemption *victims* into those that must find other nodes, and those that need not.

        The second tuple has the pods of other tenant queues, which are evicted to reclaim the quota that they borrowed.
        """
        reclaimed = tuple(
            victim for victim in victims if self._queue_name and self._queue_of(victim) not in ("", self._queue_name)
        )
        return tuple(each for each in victims if each not in reclaimed), reclaimed

    def _hide(self, pod: Pod) -> JsonObject:
        obj = self.world.get("Pod", pod.metadata.namespace, pod.metadata.name) or {}
        hide(self.world, obj)
        return obj

    @property
    def dry_runs(self) -> DryRunScheduler:
        if self._scheduler is not self.world.scheduler:
            self._scheduler = self.world.scheduler
            self._dry_runs = self.world.scheduler.dry_runs()
        return self._dry_runs

    @contextmanager
    def _trial(
        self, changes: Sequence[Change], *, with_competing_pods: bool, settles: Outcome | None = None
    ) -> Iterator[None]:
        """Apply the *changes* to the cluster, but not yet to the waiting pods, and undo them at the end of the block.

        With *with_competing_pods*, the pending pods of other workloads are scheduled before the block runs. If the
        block lets time pass, *settles* is the outcome of the pod's first cycle. Raises `OutOfTimeError` if the time
        is up before or after the block.
        """
        if self._is_late():
            raise OutOfTimeError
        world = self.world
        self.trials += 1
        with world.trial():
            change_cluster(world, changes)
            lower_min_resources(world, self._group, self.members, changes)
            if _changes_cluster(changes):
                world.reconcile()
                world.schedule()
            if with_competing_pods:
                for each in self._affected(changes, settles):
                    world.put(each)
                world.schedule()
            yield
        if self._is_late():
            raise OutOfTimeError

    def _affected(self, changes: Sequence[Change], settles: Outcome | None) -> list[JsonObject]:
        """Return the competing pods that the applied *changes* may let start. See `_trial` for *settles*."""
        if MOVE in changes:  # the plan is not known yet, and may free any node
            return [each.manifest for each in self.competing_pods.in_order]
        dry_runs = self.dry_runs
        departing = []
        wanted = set[str]()
        if settles:
            may_restart = self.workload.has_rollouts and not self.workload.is_too_large
            leaving = [*(pod for each in changes for pod in each.leaving), *(self.workload.running * may_restart)]
            uids = {*(each["metadata"]["uid"] for each in leaving), *(each.uid for each in settles.ended)}
            departing = placed_infos(dry_runs, sorted(uids.union(self._terminating)))
            wanted = {settles.node, *settles.members.values()}
        return self.competing_pods.affected(dry_runs, reach_of(dry_runs, changes, departing, wanted))

    @contextmanager
    def changed(
        self, changes: Sequence[Change], *, with_competing_pods: bool = False, settles: Outcome | None = None
    ) -> Iterator[list[Pod]]:
        """Apply a remedy's *changes* to the simulated cluster, and roll them back at the end of the block.

        Yields the pod and the other pending pods of its group, edited and in the scheduling queue. If
        *with_competing_pods* is set, and the changes affect the cluster or the block lets time pass (*settles*), the
        pending pods of other workloads are scheduled first.

        Raises `OutOfTimeError` after the search's deadline, and `InputError` if a changed object is invalid.
        """
        world = self.world
        may_free_resources = settles is not None or _changes_cluster(changes)
        with self._trial(changes, with_competing_pods=with_competing_pods and may_free_resources, settles=settles):
            for obj in (obj for each in changes for obj in each.leaving):
                if stored := world.get("Pod", *key_in_store(obj)):
                    world.remove(stored)
            for each in (*self.members, *_returning(changes)):
                world.put(changed_pod(each, changes))
            yield [world.cluster.unscheduled[key] for key in self._keys]

    def attempt(self, changes: Sequence[Change], most_moves: float = inf) -> Outcome:
        """Simulate one scheduling cycle of the pod or its group with a remedy's *changes* applied, and roll it back.

        If the changes include moving running pods, a move plan with at most *most_moves* moves is searched instead. The
        outcome has no node if the pod stays pending, or if the API server would reject a change.
        """
        try:
            if MOVE in changes:
                return self._attempt_with_moves(changes, most_moves)
            outcome = self._attempt(changes, with_competing_pods=False)
        except InputError:  # the API server would reject the change too, for example the name of a claim
            return Outcome()
        may_be_overtaken = outcome.node and self.competing_pods.hidden and _changes_cluster(changes)
        if may_be_overtaken:
            outcome = self._attempt(changes, with_competing_pods=True)
            self.was_overtaken |= not outcome.node
        return outcome

    def may_fit(self, changes: Sequence[Change], count: int) -> bool:
        """Guess whether *count* pods would get nodes after *changes* of their spec. Much faster than `at_rest`.

        The guess ignores rollouts, quotas, preemption and competing pods.
        """
        dry_runs = self.dry_runs
        pending = (*self.members, *self.workload.replicas)[:count]
        with ExitStack() as placed:
            for pod in (decoded(changed_pod(each, changes), Pod) for each in pending):
                if self._is_late():
                    raise OutOfTimeError
                if not (node_name := dry_runs.attempt(pod, preempt=False).node_name):
                    return False
                bound = replace(pod, spec=replace(pod.spec, node_name=node_name))
                placed.enter_context(dry_runs.suppose(added=[dry_runs.info(bound)]))
        return True

    def count_competitors(self, changes: Sequence[Change]) -> int:
        """Count the competing pods that the *changes* may let start. Return 0 if the pod fails even without them."""
        try:
            if MOVE not in changes and not self._attempt(changes, with_competing_pods=False).node:
                return 0
            with self._trial(changes, with_competing_pods=False):
                return len(self._affected([each for each in changes if each != MOVE], None))
        except InputError:  # as in `attempt`
            return 0

    def _attempt(self, changes: Sequence[Change], *, with_competing_pods: bool) -> Outcome:
        with self.changed(changes, with_competing_pods=with_competing_pods) as members:
            attempt = self.dry_runs.attempt(members[0])
            table = self.world.cluster.table
            node = attempt.node_name or attempt.nominated
            if (row := table.row_of(node)) is None or self._has_new_waiting(changes):
                return Outcome()
            victims, reclaimed = self._divided([each.pod for each in attempt.victims])
            neighbours = tuple(table.pods(row).values())
            placed = (len(attempt.assignments) or 1) - len(_returning(changes))
            if placed < 1:
                return Outcome()
            breaks_budget = attempt.violations > 0
            members_nodes = {
                member.key: attempt.assignments[member.uid] for member in members if member.uid in attempt.assignments
            }
            found = Outcome(node, attempt.fits, victims, breaks_budget, neighbours, placed=placed, reclaimed=reclaimed)
            return replace(found, members=members_nodes)

    def _attempt_with_moves(self, changes: Sequence[Change], most_moves: float) -> Outcome:
        with self.changed(changes, with_competing_pods=True) as members:
            for each in self.workload.alike:
                self.world.put(changed_pod(each, changes))
            search = DefragmentationSearch(self.world, self._is_late)
            count = 1 + len(self.workload.alike)
            has_hope = not self._has_new_waiting() and search.fits_in_sum(members[0], count)
            plan = search.plan_for(members[0], count, most_moves) if has_hope else None
            self.left_out_moves |= search.is_cut_short
            if plan is None:
                return Outcome(may_need_less=search.met_preemption)
            moved = tuple(filter(None, (self.world.pod(each.key) for each in plan.moves)))
            return Outcome(plan.pods[0].to, 1, moved, plan=plan, placed=len(plan.pods))

    def at_rest(self, changes: Sequence[Change], outcome: Outcome) -> Outcome:
        """Simulate a remedy's *changes* until the cluster settles, to see whether they help the pod's whole workload.

        *outcome* is the result of one scheduling cycle. It is returned with all victims, and with the number of pods
        that stay pending in `left`. If the changes harm other pods, all of the workload's pending pods count as left.
        The simulation is skipped if that one cycle failed, or if it placed all pods and no rollout or quota reclaim
        follows.
        """
        workload = self.workload
        failed = replace(outcome, left=workload.lacking)
        if not outcome.node:
            return failed
        has_later_effects = workload.has_rollouts or outcome.reclaimed
        if not has_later_effects and outcome.placed >= workload.lacking:
            return outcome
        world = self.world
        with self._trial(changes, with_competing_pods=True, settles=outcome):
            start = len(world.history)
            if outcome.plan:
                self._move(outcome.plan)
            workload.change(changes)
            world.run()
            preempted = [each.pod for each in world.history[start:] if each.what == "preempted"]
            allowed = self._waited | workload.waiting_uids()
            replaced = {each.pod: each.replaces for each in world.history[start:] if each.replaces}
            others = [replaced.get(each.key) for each in world.waiting() if each.uid not in allowed]
            left = min(workload.count_lacking(), workload.lacking)
        victims, reclaimed = self._divided(list(filter(None, map(world.pod, dict.fromkeys(preempted)))))
        others_wait = not {each.key for each in reclaimed}.issuperset(others)
        evicts_own = any("/".join(key_in_store(each)) in preempted for each in workload.running)
        if others_wait or evicts_own:
            return failed
        has_forbidden_preemption = victims and (outcome.plan or not may_be_evicted(world, victims))
        if has_forbidden_preemption:
            return failed
        return replace(
            outcome, left=left, displaced=outcome.displaced if outcome.plan else victims, reclaimed=reclaimed
        )

    def _move(self, plan: MovePlan) -> None:
        world = self.world
        for name in plan.nodes:
            taint_node(world, name, plan.hold)
        for move in plan.moves:
            if pod := world.get("Pod", move.namespace, move.name):
                world.delete(pod)
                world.run()
        for name in plan.nodes:
            world.put(without_taint(world.get("Node", "", name) or {}, plan.hold))

    def _has_new_waiting(self, changes: Sequence[Change] = ()) -> bool:
        returning = {each["metadata"]["uid"] for each in _returning(changes)}
        return any(
            pod.uid not in self._waited and pod.uid not in returning for pod in self.world.cluster.unscheduled.values()
        )

    def does_no_harm(self, changes: Sequence[Change], outcome: Outcome) -> bool:
        """Return True if the preemptions that a remedy's *changes* cause, as predicted in *outcome*, are acceptable.

        No PodDisruptionBudget may be violated, each victim's replacement must get a node, and no nominated pod may be
        left pending. No victim may be a pod that the remedy resizes, or a pod of kube-scheduler if Berth is a second
        scheduler.

        If the remedy reclaims quota, the replacements are checked later, by `at_rest`. A remedy that moves pods has a
        verified plan already, and is accepted if that plan has any move.
        """
        if MOVE in changes:
            return bool(outcome.moves)
        world = self.world
        nominations = self.world.cluster.nominations
        nominated = [each.key for each in nominations.pods() if nominations.node_of(each.uid) == outcome.node]
        if outcome.breaks_budget or not all(each.metadata.controller_uid for each in outcome.displaced):
            return False
        if self._is_undone(changes, outcome):
            return False
        if outcome.reclaimed:
            return True  # `at_rest` simulates a reclaim
        may_displace_pods = outcome.displaced or (nominated and any("priority" in each.costs for each in changes))
        if not may_displace_pods:
            return True
        with self.changed(changes, with_competing_pods=True, settles=outcome):
            start = len(world.history)
            world.run()
            victims = [each.pod for each in world.history[start:] if each.what == "preempted"]
            replaced = {each.replaces for each in world.history[start:]}
            waits = self._has_new_waiting() or not world.cluster.unscheduled.keys().isdisjoint(
                [self._keys[0], *nominated]
            )
            are_victims_as_expected = replaced.issuperset(victims) and len(victims) <= len(outcome.displaced)
            return are_victims_as_expected and not waits

    def _is_undone(self, changes: Sequence[Change], outcome: Outcome) -> bool:
        """Return True if the replacements of the preemption victims may undo the remedy's effect."""
        return self._victims_may_return(changes, outcome) or _evicts_resized_pod(changes, outcome)

    def _victims_may_return(self, changes: Sequence[Change], outcome: Outcome) -> bool:
        """Return True if Berth is a second scheduler, and would evict pods of kube-scheduler.

        kube-scheduler ignores Berth's nominations, so it may put their replacements into the freed resources
        repeatedly.
        """
        return (
            self.world.effective.is_second
            and any(each.spec.scheduler_name == DEFAULT_SCHEDULER_NAME for each in outcome.displaced)
            and decoded(changed_pod(self.members[0], changes), Pod).spec.scheduler_name != DEFAULT_SCHEDULER_NAME
        )


def change_cluster(world: SimulatedCluster, changes: Sequence[Change]) -> None:
    """Create and edit the objects that the *changes* name, other than the pending pods and their workload."""
    for change in changes:
        for obj in change.created:
            (world.apply if obj["kind"].startswith("PersistentVolume") else world.put)(obj)
        for obj, edit in change.edits:
            if stored := world.stored(obj):  # a smaller size may lack a new node
                _write(world, edit(stored))


def _write(world: SimulatedCluster, obj: JsonObject) -> None:
    if obj["kind"] == "PersistentVolumeClaim":  # its spec is immutable
        world.remove(obj)
        # If the snapshot came from a simulation, the same UID may be generated again. The old volume would then
        # bind to the new claim.
        if (new := world.apply(as_new(obj)))["metadata"]["uid"] == obj["metadata"].get("uid"):
            world.remove(new)
            world.apply(as_new(obj))
    else:
        world.put(obj)


def may_be_evicted(world: SimulatedCluster, victims: Sequence[Pod]) -> bool:
    """Return True if each victim has a controller, and the disruption budgets allow evicting all of them at once."""
    for budget in world.all("PodDisruptionBudget"):
        near = (each for each in victims if each.metadata.namespace == budget["metadata"]["namespace"])
        covered = sum(covers(budget)({"metadata": {"labels": each.metadata.labels}}) for each in near)
        if covered > section(budget, "status").get("disruptionsAllowed", 0):
            return False
    return all(each.metadata.controller_uid for each in victims)


def _returning(changes: Sequence[Change]) -> list[JsonObject]:
    pods = (pod for each in changes if each.returning for pod in each.leaving)
    return [with_spec({**pod, "status": {"phase": "Pending"}}, {"nodeName": None}) for pod in pods]


def _evicts_resized_pod(changes: Sequence[Change], outcome: Outcome) -> bool:
    """Return True if a pod that the changes resize is also evicted. Its replacement would have the old size."""
    resized = {key_in_store(obj) for each in changes for obj, _ in each.edits if obj["kind"] == "Pod"}
    return any((each.metadata.namespace, each.metadata.name) in resized for each in outcome.displaced)


def _changes_cluster(changes: Sequence[Change]) -> bool:
    return MOVE in changes or any((each.edits or each.created) and not each.of_pod for each in changes)
