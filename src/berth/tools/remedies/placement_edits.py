"""Tests the edits that should move a bound pod to a better node, by simulating the rollout that each starts.

An edit is verified if all replicas get nodes, none shows the symptom any more, and no other pod is evicted or waits.
"""

from collections.abc import Callable, Sequence
from functools import partial, reduce
from typing import Any, Final, NamedTuple

from berth.api.json_objects import JsonObject, replaced, section
from berth.api.pod import Pod
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.simulated_api_server import key_in_store
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError
from berth.tools.explain.diagnosis import Diagnosis, with_advice, with_remedies
from berth.tools.explain.misplacement import RESTART, FieldPath, Misplacement, SpecEdit
from berth.tools.explain.placement.bound_pod import BoundPod
from berth.tools.explain.placement.rule_checks import misplacements
from berth.tools.explain.remedy import Remedy, SearchSummary
from berth.tools.remedies.changes import YOU, Change
from berth.tools.remedies.commands import commands_for, deletion_command, patch_command, restart_command
from berth.tools.remedies.disruption_prices import Prices, price_of
from berth.tools.remedies.edits import as_new, as_written, pod_spec, with_field, with_spec
from berth.tools.remedies.remedy_builder import with_side_effects
from berth.tools.remedies.rollout_candidate import rollout_candidates
from berth.tools.remedies.templates import with_injected_containers, workload_with_template
from berth.tools.remedies.verification import may_be_evicted
from berth.tools.remedies.workload import Workload


class _Plan(NamedTuple):
    """The steps that apply an edit: *written* objects replace the stored ones, and *deleted* pods get replacements."""

    commands: Sequence[str]
    written: Sequence[JsonObject] = ()
    deleted: Sequence[JsonObject] = ()
    restarted: Sequence[JsonObject] = ()


class _Failure(NamedTuple):
    """Why an edit does not work. *reason* completes the sentence "In a simulation, that change alone ..."."""

    reason: str


_WAITS: Final = _Failure("left a pod pending")
_EVICTS: Final = _Failure("evicted another pod")
_REMAINS: Final = _Failure("did not reliably remove the problem")
_INVALID: Final = _Failure("was rejected as invalid")
_NO_TIME: Final = _Failure("did not finish in time")
_MARK: Final = ("spec", "template", "metadata", "annotations", "trial")
_REPETITIONS: Final = 3  # of a successful trial, because a lucky tie between nodes can remove a symptom too


def workload_of_bound_pod(world: SimulatedCluster, pod: Pod) -> JsonObject | None:
    stored = world.get("Pod", pod.metadata.namespace, pod.metadata.name)
    return workload_with_template(stored, world.get) if stored else None


def with_tested_edits(
    world: SimulatedCluster, pod: Pod, found: Diagnosis, prices: Prices, is_late: Callable[[], bool]
) -> Diagnosis:
    """Add those edits of the diagnosis' misplacement that work in a simulation, or else say why the first fails."""
    misplacement = found.misplacement
    if misplacement is None or not misplacement.edits or world.cluster.group_of(pod):
        return found
    workload = Workload(world, [pod])
    if workload.is_too_large:
        return found
    with world.trial(), world.stopping(is_late):
        world.run()  # pods that can start or preempt anyway are no effect of an edit
        trials = _Trials(world, workload, misplacement, prices, is_late)
        results = [trials.result_of(each) for each in misplacement.edits]
    remedies = tuple(each for each in results if isinstance(each, Remedy))
    failure = results[0]
    text = misplacement.edits[0].text
    is_advised = found.finding and found.finding.advice == text
    if remedies or not (is_advised and isinstance(failure, _Failure)):
        return with_remedies(found, remedies, SearchSummary())
    if failure in (_WAITS, _EVICTS):
        found = with_advice(found, f"first make room on a suitable node, and then {text}")
    return with_remedies(found, (), SearchSummary(caveats=f"In a simulation, that change alone {failure.reason}."))


class _Trials:
    """Tests edits for one misplaced pod, and rolls each test back."""

    def __init__(
        self,
        world: SimulatedCluster,
        workload: Workload,
        misplacement: Misplacement,
        prices: Prices,
        is_late: Callable[[], bool],
    ) -> None:
        self._world = world
        self._workload = workload
        self._misplacement = misplacement
        self._prices = prices
        self._is_late = is_late
        self._waited = {each.uid for each in world.waiting()} - workload.waiting_uids()

    def result_of(self, edit: SpecEdit) -> Remedy | _Failure | None:
        """Test the edit, and then its larger variants. Return None if the edit cannot be simulated."""
        first = self._tested(edit)
        result = first
        if result == _WAITS and edit.writes:  # the old pods may keep the new ones out
            unblocking = rollout_candidates(self._workload, [Change(edit.text, YOU, {}, {}, partial(_edited, edit))])
            result = next((self._tested(edit, each.at(1)) for each in unblocking), result)
        if isinstance(result, _Failure) and edit.fallback:
            result = self.result_of(edit.fallback)
        return result if isinstance(result, Remedy) else first

    def _tested(self, edit: SpecEdit, rollout: Change | None = None) -> Remedy | _Failure | None:
        plan = _plan(self._world, self._workload, self._misplacement, edit, rollout)
        if plan is None:
            return None
        node = ""
        for repetition in range(_REPETITIONS):
            with self._world.trial():
                outcome = self._simulated(plan, repetition)
            if isinstance(outcome, _Failure):
                return outcome
            node = outcome
        kinds = [edit.kind, *(["rollout"] if rollout else [])]
        fields = [".".join(map(str, path)) for path in edit.writes]
        changes = [{"kind": edit.kind, "rule": self._misplacement.subject, "fields": fields}]
        remedy = Remedy(
            kind="+".join(sorted(kinds)),
            price=price_of([dict.fromkeys(kinds, 1)], self._prices),
            text=f"{edit.text}, and {rollout.text}" if rollout else edit.text,
            who=YOU,
            changes=(*changes, *([{"kind": "rollout", **rollout.data}] if rollout else [])),
            node=node,
            commands=tuple(plan.commands),
        )
        return with_side_effects(remedy, plan.restarted, plan.deleted)

    def _simulated(self, plan: _Plan, repetition: int) -> str | _Failure:
        """Apply the *plan*, let the cluster settle, and return the node of one of the workload's pods."""
        world = self._world
        start = len(world.history)
        try:
            for each in plan.written:
                if each["kind"] == "Pod":
                    world.apply(each)
                else:  # another template hash gives the pods other names, which break ties differently
                    world.put(replaced(each, _MARK, str(repetition)))
            for each in filter(None, map(world.stored, plan.deleted)):
                world.delete(each)
        except InputError:
            return _INVALID
        world.run()
        if self._is_late():
            return _NO_TIME
        if any(each.what == "preempted" for each in world.history[start:]):
            return _EVICTS
        bare_pods = (world.pod("/".join(key_in_store(each))) for each in plan.written if each["kind"] == "Pod")
        pods = [*self._workload.running_now(), *filter(None, bare_pods)]
        if not pods or any(each.uid not in self._waited for each in world.waiting()):
            return _WAITS
        return _REMAINS if any(map(self._has_symptom, pods)) else pods[-1].spec.node_name

    def _has_symptom(self, pod: Pod) -> bool:
        if unsuitable := self._misplacement.unsuitable_nodes:
            return pod.spec.node_name in unsuitable
        results = misplacements(BoundPod(self._world.scheduler.dry_runs(), pod))
        return any(each.symptom and each.goal == self._misplacement.goal for each in results)


def _plan(
    world: SimulatedCluster, workload: Workload, misplacement: Misplacement, edit: SpecEdit, rollout: Change | None
) -> _Plan | None:
    """Return the steps that apply the *edit* to the pod's workload, or None if they cannot be simulated."""
    (pod,) = workload.members
    if controller_of(pod) is None:
        return _of_bare_pod(world, pod, edit)
    old = workload.manifest
    if old is None or not workload.has_rollouts:
        return None
    is_on_delete = section(old["spec"], "updateStrategy").get("type") == "OnDelete" or old["kind"] == "ReplicaSet"
    if edit == RESTART:
        plan = _Plan([restart_command(old)], [with_injected_containers(old, pod)], restarted=workload.running)
        return None if is_on_delete else plan
    if not edit.writes:
        stored = world.pod("/".join(key_in_store(pod)))
        return _Plan([deletion_command([pod])], deleted=[pod]) if stored and may_be_evicted(world, [stored]) else None
    new = _edited(edit, old)
    if new == old:  # a webhook has added the rule, or the template is newer than the pod
        return None
    if rollout and rollout.of_workload:
        new = rollout.of_workload(new)
    stuck = [each for each in workload.running if each["spec"]["nodeName"] in misplacement.unsuitable_nodes]
    # A StatefulSet does not roll out past a pod that is not ready.
    deleted = stuck if is_on_delete or old["kind"] == "StatefulSet" else []
    if is_on_delete and not deleted:
        deleted = [pod]
    restarted = [] if is_on_delete else [each for each in workload.running if each not in stuck]
    commands = [patch_command(old, new), *([deletion_command(deleted)] if deleted else [])]
    return _Plan(commands, [with_injected_containers(new, pod)], deleted, restarted)


def _of_bare_pod(world: SimulatedCluster, pod: JsonObject, edit: SpecEdit) -> _Plan:
    def unbound(obj: JsonObject) -> JsonObject:
        return with_spec(_edited(edit, obj), {"nodeName": None})

    commands = commands_for([pod], [Change(edit.text, YOU, {}, {}, unbound)], world.get)
    return _Plan(commands, [as_new(as_written(unbound(pod)))])


def _edited(edit: SpecEdit, obj: JsonObject) -> JsonObject:
    """Apply an edit to a pod or a template. A field below a list item that the object lacks is not written."""
    spec = reduce(lambda part, write: _written(part, *write), edit.writes.items(), pod_spec(obj))
    fields = dict.fromkeys(str(path[0]) for path in edit.writes)
    return reduce(lambda done, field: with_field(done, field, spec.get(field) or None), fields, obj)


def _written(part: Any, path: FieldPath, value: Any) -> Any:
    if not path:
        return value
    step, *rest = path
    if isinstance(step, str):
        changed = {**(part or {}), step: _written((part or {}).get(step), tuple(rest), value)}
        return {key: each for key, each in changed.items() if key != step or each not in (None, [])}
    part = list(part or ())
    if step < 0:
        return [*part, value]
    if step < len(part):
        part[step] = _written(part[step], tuple(rest), value)
    return [each for each in part if each is not None]
