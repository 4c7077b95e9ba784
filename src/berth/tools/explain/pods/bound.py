"""Explains why a pod got its node, by comparing the nodes as if the pod were not there."""

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.core.cluster.pods import PlacedPod
from berth.core.dry_runs import CycleError, DryRunScheduler
from berth.core.extending.plugin_warnings import adapters_of
from berth.tools.explain.diagnosis import Diagnosis, with_limits
from berth.tools.explain.document import (
    Because,
)
from berth.tools.explain.facts.node_scores import choice_text, node_scores
from berth.tools.explain.formatting import (
    Viewer,
    counted,
    listed,
    natural,
)
from berth.tools.explain.kinds import State
from berth.tools.explain.nodes.main_rejection import Survey
from berth.tools.explain.pods.before_filters import of_awaited_volume
from berth.tools.explain.pods.states import NOT_STARTED_YET, about, waits
from berth.tools.explain.pods.unchecked_rules import of_unseen_wait


def diagnose_bound(dry_runs: DryRunScheduler, placed: PlacedPod, viewer: Viewer, is_just_bound: bool) -> Diagnosis:
    pod = placed.info.pod
    node = placed.node_name
    state: State = "binding" if placed.assumed else "bound"
    if pod.spec.scheduler_name not in dry_runs.profiles or dry_runs.cluster.node(node) is None:
        why = f'the scheduler "{pod.spec.scheduler_name}"' if dry_runs.cluster.node(node) else "this node"
        return replace(about(pod, state, f"is bound to {node}, but {why} is not known here."), node=node)
    is_in_pre_bind = placed.assumed and pod.uid not in dry_runs.in_permit
    if is_in_pre_bind and (awaited := of_awaited_volume(dry_runs, pod)):
        return replace(waits(pod, awaited), state=state, node=node)
    if is_in_pre_bind and (delayed := of_unseen_wait(dry_runs, dry_runs.cluster.pending(pod) or pod)):
        return replace(delayed, state=state, node=node)
    with dry_runs.suppose(without=[placed.info]):
        found = with_scores(dry_runs, placed.info.on("").pod, node, viewer)
    is_best = bool(found.scores) and all(each.total <= found.scores[0].total for each in found.scores)
    may_match_decision = is_best and is_just_bound
    is_past = may_match_decision and not (dry_runs.cluster.group_of(pod) or dry_runs.limits(pod))
    is_past &= not any(each.has_outside_data for each in adapters_of([dry_runs.profiles[pod.spec.scheduler_name]]))
    text = choice_text(found.scores, is_past=is_past) if found.scores else ", but would not be placed there now."
    text = f"{'is being bound' if placed.assumed else 'went'} to {node}{text}"
    if waiting := dry_runs.in_permit.get(pod.uid):
        text += f" It waits in Permit for {listed(waiting.pending)}."
    elif pod.status.phase == "Pending" and not (placed.assumed or is_just_bound):
        text += f" {NOT_STARTED_YET}"
    if owned := [each.metadata.name for each in dry_runs.waiting() if each.metadata.controller_uid == pod.uid]:
        text += f" It owns {counted(len(owned), 'waiting pod')}, so ask about {min(owned, key=natural)}."
    limit = "Nodes are evaluated as they are now, without this pod. They may have changed since the decision."
    found = replace(found, state=state, because=Because(state), predicate=text)
    return found if is_past else with_limits(found, limit)


def with_scores(dry_runs: DryRunScheduler, pod: Pod, node: str, viewer: Viewer) -> Diagnosis:
    verdicts = dry_runs.verdicts(pod)
    found = replace(about(pod, "fits", ""), node=node, nodes=Survey(dry_runs, verdicts, viewer).node_kinds())
    try:
        scores = node_scores(dry_runs, verdicts.pod, node, viewer)
    except CycleError as error:
        return replace(found, limits=(f"There are no scores: {error}.",))
    weights = {plugin: verdicts.profile.weights[plugin] for each in scores[:1] for plugin in each.weighted}
    return replace(found, scores=scores, weights=weights)
