"""`RoomSearch`: drafts plans, the shortest first, until one passes its rehearsal."""

from collections.abc import Callable, Hashable, Iterator
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.groups import GROUP_LABEL
from berth.api.json_objects import JsonObject, section
from berth.api.pod import Pod
from berth.cluster.groups import Form
from berth.repairs.edits import with_label, with_spec, with_toleration
from berth.repairs.moves.clearings import Clearing, Clearings, kind_of, node_of
from berth.repairs.moves.move_plan import Move, MovePlan, PlannedPod
from berth.repairs.moves.rehearsal import PlanError, copies_of, hold_node, rehearse, stored
from berth.repairs.moves.staying import manifest_in
from berth.worlds.core_link import decoded
from berth.worlds.world import ClusterWorld

_MOST_REHEARSALS: Final = 64


class _Draft(NamedTuple):
    nodes: tuple[str, ...]
    clearings: tuple[Clearing, ...]


class RoomSearch:
    """All objects of the world stay as they are. The attributes describe the last search.

    Attributes:
        is_cut_short: True if it ended at a limit, with candidates left.
        staying: by pod, the reason why it could not be moved.
        failure: the reason why the last rehearsal failed.
    """

    def __init__(self, world: ClusterWorld, is_late: Callable[[], bool]) -> None:
        self._world, self._is_late = world, is_late
        self.is_cut_short, self.staying, self.failure = False, dict[str, str](), ""

    def plan_for(self, pod: Pod, count: int = 1) -> MovePlan | None:
        """A proven plan for the pod's gang, or for *count* pods like it. If they fit anyway, it has no moves."""
        world, self.is_cut_short, self.failure = self._world, False, ""
        if pod.spec.scheduler_name not in world.scheduler.profiles or pod.spec.scheduling_gates:
            return None
        pods = [PlannedPod(it.metadata.namespace, it.metadata.name, it.uid) for it in self._with_others(pod, count)]
        goal = MovePlan(pods=tuple(pods), copies=max(count - len(pods), 0))
        clearings, failed = Clearings(world, goal, self._is_late), set[Hashable]()
        self.staying = clearings.staying
        for tried, draft in enumerate(self._drafts(pod, goal, clearings, failed)):
            if tried == _MOST_REHEARSALS or self._is_late():
                self.is_cut_short = True
                return None
            moved = sorted((it for each in draft.clearings for it in each), key=clearings.size, reverse=True)
            moves = tuple(_move_of(each.pod) for each in moved)
            try:
                return rehearse(
                    world, replace(goal, nodes=draft.nodes if moves else (), moves=moves), with_budgets=True
                )
            except PlanError as error:
                self.failure = str(error)
                blamed = [each for each in draft.clearings if node_of(each) == error.node] or draft.clearings
                failed.update(map(kind_of, blamed[-1:]))
        self.is_cut_short = self._is_late()
        return None

    def _with_others(self, pod: Pod, count: int) -> list[Pod]:
        """The pod, then the members that its gang lacks, or else other waiting pods of its controller."""
        groups, group, owner = (
            self._world.cluster.groups,
            self._world.cluster.group_of(pod),
            pod.metadata.controller_uid,
        )
        others = [each for each in self._world.waiting() if each.uid != pod.uid]
        if groups is None or group is None:
            return [pod, *(each for each in others if owner and each.metadata.controller_uid == owner)][:count]
        top = next((each for each in reversed(groups.ancestry(group)) if each.spec.is_gang), group)
        members = [pod]
        for leaf in groups.leaves(top):
            members += [each for each in others if each.uid in leaf.pending][: max(leaf.missing - (leaf is group), 0)]
        return members

    def _drafts(self, pod: Pod, goal: MovePlan, clearings: Clearings, failed: set[Hashable]) -> Iterator[_Draft]:
        """The caller adds a clearing of each failed draft to *failed*."""
        if goal.size == 1 and self._world.cluster.group_of(pod) is None:
            attempt = None if pod.spec.node_name else self._world.scheduler.questions().attempt(pod)
            if attempt is None or attempt.node_name or attempt.nominated:
                yield _Draft((), ())
            else:
                yield from (_Draft((node_of(each),), (each,)) for each in clearings.of(pod))
            return
        selectors = self._domains(pod)
        while selectors:
            drafts = [(draft, it) for it in selectors if (draft := self._one_by_one(goal, it, clearings, failed))]
            yield from sorted((draft for draft, _ in drafts), key=lambda each: sum(map(len, each.clearings)))
            selectors = [selector for draft, selector in drafts if draft.clearings]

    def _domains(self, pod: Pod) -> list[dict[str, str]]:
        """A node selector for each topology domain that may take the pod's group."""
        groups, group = self._world.cluster.groups, self._world.cluster.group_of(pod)
        keys = (
            [it.spec.topology_key for it in groups.ancestry(group) if it.spec.topology_key] if groups and group else []
        )
        if not keys:
            return [{}]
        values = {section(each["metadata"], "labels").get(keys[-1], "") for each in self._world.all("Node")}
        return [{keys[-1]: each} for each in sorted(values) if each]

    def _one_by_one(
        self, goal: MovePlan, selector: dict[str, str], clearings: Clearings, failed: set[Hashable]
    ) -> _Draft | None:
        """Place the pods without their group. If one finds no node, remove the first clearing for it."""
        world, nodes, chosen = self._world, dict[str, None](), list[Clearing]()
        waiting = [obj for each in goal.pods if not (obj := stored(world, each))["spec"].get("nodeName")]
        with world.trial():
            for obj in (*waiting, *copies_of(world, goal)):
                if self._is_late():
                    return None
                pod, node = self._schedule(with_toleration(self._alone(obj, selector), goal.hold))
                if not node and (clearing := next((it for it in clearings.of(pod) if kind_of(it) not in failed), None)):
                    chosen.append(clearing)
                    hold_node(world, node_of(clearing), goal.hold)
                    for each in clearing:
                        world.remove(manifest_in(world, each.pod))
                    node = self._schedule(manifest_in(world, pod))[1] and node_of(clearing)
                if not node:
                    return None
                hold_node(world, node, goal.hold)
                nodes[node] = None
        return _Draft(tuple(nodes), tuple(chosen))

    def _alone(self, obj: JsonObject, selector: dict[str, str]) -> JsonObject:
        group = self._world.cluster.group_of(decoded(obj, Pod))
        if group and group.form is Form.CUSTOM:
            obj = with_label(obj, GROUP_LABEL, None)
        return with_spec(obj, {"schedulingGroup": None, "preemptionPolicy": "Never", "nodeSelector": selector})

    def _schedule(self, obj: JsonObject) -> tuple[Pod, str]:
        """Returns the pod with the claims that it got, and its node."""
        pod = decoded(self._world.put(obj), Pod)
        self._world.schedule()
        placed = self._world.cluster.placed(pod.uid)
        return self._world.pod(pod.key) or pod, placed.node_name if placed else ""


def _move_of(pod: Pod) -> Move:
    return Move(pod.metadata.namespace, pod.metadata.name, pod.uid, source=pod.spec.node_name)
