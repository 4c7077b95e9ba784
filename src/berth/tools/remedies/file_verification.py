"""Verifies remedies for the pods of files that are not applied yet, and expresses the remedies as edits of the files.

Example: a new Deployment has 9 replicas of 1500m CPU, and each of 6 nodes has 1750m free. The copy that explains the 3
pending pods also has 6 placed ones, which leave 250m. But those pods do not exist. So each remedy is tested on a second
copy, by applying the edited files from the start. That finds 875m, with which two replicas share a node.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from math import inf
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.simulated.worlds.simulated_cluster import PodEvent, SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, title_of
from berth.tools.explain.formatting import workload_of
from berth.tools.explain.remedy import Remedy
from berth.tools.remedies.changes import Change, added_nodes, deleted_pods
from berth.tools.remedies.commands import commands_for
from berth.tools.remedies.competing_pods import Competitor
from berth.tools.remedies.daemon_sets import affinity_without
from berth.tools.remedies.edits import with_spec
from berth.tools.remedies.move_candidate import MOVE
from berth.tools.remedies.unapplied_files import Manifests, UnappliedFiles
from berth.tools.remedies.verification import Outcome, OutOfTimeError, Verifier, change_cluster, may_be_evicted
from berth.tools.remedies.workload import Workload

_IMMUTABLE: Final = ("Pod", "Job")


def can_edit_files(world: SimulatedCluster, files: UnappliedFiles, pod: Pod) -> bool:
    """Return True if applying an edited file would replace the pending *pod* of *world*.

    The spec of an existing pod or Job is immutable, and only a Deployment replaces a pod that is already pending.
    """
    manifest = files.manifest_of(world, pod)
    if manifest is None:
        return False
    if manifest["kind"] == "Deployment" or not files.is_update(manifest):
        return True
    existing = files.cluster.pod(pod.key)
    is_already_pending = existing is not None and not existing.spec.node_name
    return manifest["kind"] not in _IMMUTABLE and not is_already_pending


class FileVerifier(Verifier):
    """Tests remedies for pods of unapplied *files*. In *world*, the files are applied and their pods were attempted.

    If no pod was placed there and no workload is updated, *world* still shows the start, so the base class's faster
    tests apply.
    """

    def __init__(
        self,
        world: SimulatedCluster,
        members: Sequence[Pod],
        is_late: Callable[[], bool],
        files: UnappliedFiles,
        hidden: Sequence[Competitor] = (),
        *,
        is_next: bool = False,
    ) -> None:
        self._files = files
        group = world.cluster.group_of(members[0])
        placed = [each.pod for each in group.scheduled_members()] if group else []
        self._pods = [*members, *(each for each in placed if files.manifest_of(world, each))]
        own = filter(None, (files.manifest_of(world, each) for each in self._pods))
        self._own = {title_of(each): each for each in own}
        self._is_group = group is not None
        self._waited_anyway = _by_workload(world.waiting())
        self._preempted_anyway = {each.pod for each in world.history if each.what == "preempted"}
        has_placed_pods = any(each.what == "bound" for each in world.history)
        self._starts_again = has_placed_pods or any(map(files.is_update, self._own.values()))
        super().__init__(world, members, is_late, hidden, is_next=is_next)
        if self._starts_again and not self._is_group:
            self.workload.count_as_running(self._really_running())

    def _really_running(self) -> list[JsonObject]:
        before = self._files.cluster
        pods = (each.info.pod for each in before.cluster.placed_pods())
        own = (each for each in pods if not each.metadata.deletion_timestamp and self._is_own(each))
        return list(filter(None, (before.get("Pod", each.metadata.namespace, each.metadata.name) for each in own)))

    def _is_own(self, pod: Pod) -> bool:
        manifest = self._files.manifest_of(self._files.cluster, pod)
        return manifest is not None and title_of(manifest) in self._own

    @cached_property
    def _running_uids(self) -> set[str]:
        return {each.info.uid for each in self._files.cluster.cluster.placed_pods()}

    def attempt(self, changes: Sequence[Change], most_moves: float = inf) -> Outcome:
        """Apply the edited files from the start. The outcome has a node if fewer pods stay pending, without harm."""
        if not self._starts_again:
            return super().attempt(changes, most_moves)
        if MOVE in changes:
            return self._moves_of_running_pods(changes, most_moves)
        resized = (obj for each in changes for obj, _ in each.edits if obj["kind"] == "Pod")
        are_running = all(each["metadata"]["uid"] in self._running_uids for each in (*resized, *deleted_pods(changes)))
        edited = self._files.edited(self.world, self._pods, changes)
        if edited is None or not are_running:
            return Outcome()
        try:
            return self._from_start(changes, edited)
        except InputError:  # the API server would reject the edited file too
            return Outcome()

    def _moves_of_running_pods(self, changes: Sequence[Change], most_moves: float) -> Outcome:
        if any(each.of_pod for each in changes):  # the plan would rely on replicas that were placed without the edit
            return Outcome()
        outcome = super().attempt(changes, most_moves)
        return outcome if self._running_uids.issuperset(each.uid for each in outcome.displaced) else Outcome()

    def at_rest(self, changes: Sequence[Change], outcome: Outcome) -> Outcome:
        is_at_rest = self._starts_again and MOVE not in changes and outcome.node
        return outcome if is_at_rest else super().at_rest(changes, outcome)

    def does_no_harm(self, changes: Sequence[Change], outcome: Outcome) -> bool:
        is_checked = self._starts_again and MOVE not in changes
        return is_checked or super().does_no_harm(changes, outcome)

    def _from_start(self, changes: Sequence[Change], edited: Manifests) -> Outcome:
        if self._is_late():
            raise OutOfTimeError
        self.trials += 1
        fresh = self._files.cluster
        with fresh.stopping(self._is_late), fresh.trial():
            start = len(fresh.history)
            self._apply(changes, edited)
            events = fresh.history[start:]
            outcome = self._placement(events, added_nodes(changes))
            replaced = {each.pod: each.replaces for each in events if each.replaces}
            others = [each for each in fresh.waiting() if not self._is_own(each)]
        if self._is_late():
            raise OutOfTimeError
        preempted = dict.fromkeys(each.pod for each in events if each.what == "preempted")
        existing = filter(None, (fresh.pod(key) for key in preempted if key not in self._preempted_anyway))
        victims, reclaimed = self._divided(list(existing))
        may_wait = {each.key for each in reclaimed}
        newly_waiting = _by_workload(it for it in others if replaced.get(it.key) not in may_wait) - self._waited_anyway
        outcome = replace(outcome, displaced=victims, reclaimed=reclaimed)
        is_forbidden = any(map(self._is_own, victims)) or (victims and not may_be_evicted(fresh, victims))
        return Outcome() if newly_waiting or is_forbidden or self._is_undone(changes, outcome) else outcome

    def _apply(self, changes: Sequence[Change], edited: Manifests) -> None:
        """Change the cluster without the files, apply the files in their order, and simulate what follows."""
        fresh = self._files.cluster
        change_cluster(fresh, self._of_cluster(changes))
        fresh.reconcile()
        if added_nodes(changes):  # a new node is cordoned until the scheduler has attempted its DaemonSets' pods
            fresh.schedule()
        for title, manifest in self._files.manifests.items():
            if self.world.stored(manifest):  # the copy lacks the workloads that a ResourceQuota rejects
                fresh.apply(edited.get(title, manifest))
                fresh.reconcile()
        for pod in filter(None, map(fresh.stored, deleted_pods(changes))):
            fresh.delete(pod)
        fresh.run()

    def _placement(self, events: Sequence[PodEvent], new_nodes: Sequence[str]) -> Outcome:
        """Return the outcome without its victims. Its node is one of the *new_nodes*, if an own pod has got one."""
        fresh = self._files.cluster
        waiting = list(filter(self._is_own, fresh.waiting()))
        left = Workload(fresh, waiting[:1]).lacking if waiting and not self._is_group else len(waiting)
        pods = filter(None, (fresh.pod(each.pod) for each in events if each.what == "bound"))
        bound = [each for each in pods if each.spec.node_name and self._is_own(each)]
        if left >= self.workload.lacking or not bound:
            return Outcome()
        last = max(reversed(bound), key=lambda each: each.spec.node_name in new_nodes)
        table = fresh.cluster.table
        row = table.row_of(last.spec.node_name)
        neighbours = () if row is None else tuple(each for each in table.pods(row).values() if each.uid != last.uid)
        members: dict[str, str] = {each.key: each.spec.node_name for each in bound if self._is_group}
        placed = self.workload.lacking - left
        return Outcome(last.spec.node_name, 1, neighbours=neighbours, placed=placed, left=left, members=members)

    def _of_cluster(self, changes: Sequence[Change]) -> list[Change]:
        """Return the *changes* without their edits of the files, and of the objects that the files give rise to."""
        created = {title_of(obj) for each in changes for obj in each.created}

        def exists(obj: JsonObject) -> bool:
            title = title_of(obj)
            return title in created or (title not in self._files.manifests and bool(self._files.cluster.stored(obj)))

        return [
            replace(each, of_pod=None, of_workload=None, edits=tuple(it for it in each.edits if exists(it[0])))
            for each in changes
        ]

    def with_file_edits(self, remedy: Remedy, changes: Sequence[Change], moves: Sequence[str]) -> Remedy:
        """Add to a remedy its edits of the files, and the commands that remain. *moves* are those that move pods."""
        edits = self._files.edits_for(self._files.edited(self.world, self._pods, changes) or {})
        if not edits:
            return remedy
        commands = commands_for((), self._of_cluster(changes), self.world.get)
        return replace(remedy, file_edits=edits, other_commands=(*commands, *moves))

    def with_excluded_nodes(self, remedy: Remedy) -> Remedy:
        """Add the edit of the file to the remedy that keeps a DaemonSet off nodes. Other remedies stay as they are."""
        if not remedy.is_single("exclude"):
            return remedy
        nodes = remedy.changes[0]["nodes"]
        edited = {title: with_spec(it, affinity_without(self.world, it, nodes)) for title, it in self._own.items()}
        return replace(remedy, file_edits=self._files.edits_for(edited))


def _by_workload(pods: Iterable[Pod]) -> Counter[tuple[str, str]]:
    """Count pods by workload, because the generated names of pods differ between two copies."""
    return Counter((each.metadata.namespace, workload_of(each)) for each in pods)
