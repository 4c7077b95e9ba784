"""Explains live pods. The leading scheduler reports the cause, and remedies are searched on a copy of the cluster."""

import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.api.spread_wait import RELAX_SPREAD_ANNOTATION
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.kube.errors import KubeError
from berth.simulated.controllers.pods import is_active
from berth.simulated.controllers.state import Id, id_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.answers.leader_query import LeaderReply, ask_leader
from berth.tools.answers.pod_names import Named
from berth.tools.answers.single_namespace_source import read_own_namespace
from berth.tools.copies.copy_configs import config_of_copy
from berth.tools.copies.options import CopyOptions
from berth.tools.copies.reading import read_sources
from berth.tools.explain.cause_kinds import may_pass
from berth.tools.explain.cause_sentences import explanation_of
from berth.tools.explain.diagnosis import Diagnosis, diagnosis_in, with_limits
from berth.tools.explain.document import (
    HELD_ROOM,
    KEPT_ROOM,
    TURN,
    Explanation,
    Overview,
    PodFacts,
)
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.messages.component_messages import ComponentMessages
from berth.tools.explain.messages.restart_loops import may_be_restarting
from berth.tools.explain.placement.rule_checks import INEFFECTIVE_RULE
from berth.tools.explain.placement.unsuitable_node import with_unsuitable_node
from berth.tools.explain.refusals import with_scale_up_refusal
from berth.tools.explain.workloads.restarting_jobs import RestartingJobs
from berth.tools.remedies.leader_remedies import for_own_workload
from berth.tools.sources.leader import NoLeaderError, NotInstalledError
from berth.tools.sources.live import ListsForbiddenError

_SET_ASIDE: Final[tuple[CauseKind, ...]] = (HELD_ROOM, TURN)
_NOT_JUDGED: Final[tuple[CauseKind, ...]] = (*_SET_ASIDE, "last-attempt")  # a copy has them from a message
_IN_DOUBT: Final[tuple[CauseKind, ...]] = (*_NOT_JUDGED, "fits", "preemption")
_MOST_ASKED: Final = 5  # causes in one command; each costs a connection to the leader


def explain_live(
    options: CopyOptions, named: Named, reply: LeaderReply, on_copy: Callable[[Snapshot], Diagnosis]
) -> Explanation:
    """Complete the leader's *reply*, or else use the API server's lists, with the reason in the source line.

    Raises:
        InputError: neither the leader nor the lists give an answer.
    """
    options = reply.narrowed(options)
    if isinstance(reply.explanation, NoLeaderError):
        return explanation_of(_from_lists(options, named, on_copy, reply.explanation))
    return explanation_of(_from_leader(options, named, diagnosis_in(reply.explanation), reply.pod, on_copy))


def _from_leader(
    options: CopyOptions, named: Named, reported: Diagnosis, pod: Pod | None, on_copy: Callable[[Snapshot], Diagnosis]
) -> Diagnosis:
    if reported.because.kind in _SET_ASIDE:  # a copy lacks the reservation, so its remedies would be wrong
        return _with_quotes(options, named, reported)
    if reported.state != "waiting" and not reported.is_untried:
        is_starting = reported.state == "binding" or (
            reported.state == "bound" and pod and pod.status.phase == "Pending"
        )
        needs_status = is_starting or (pod and may_be_restarting(pod, time.time()))
        may_be_relaxed = pod and RELAX_SPREAD_ANNOTATION in pod.metadata.annotations
        asked = Id(*named) if may_be_relaxed else None  # its event SpreadRelaxed needs a request of its own
        found = _with_quotes(options, named, reported, asked) if needs_status or asked else reported
        is_misplaced = found.misplacement or found.because.kind == INEFFECTIVE_RULE
        return _with_tested_edits(options, named, found, on_copy) if is_misplaced else found
    try:
        snapshot = read_sources(options, lazy_running_pods=True, asked=Id(*named), with_metrics=True)
        copied = None if snapshot.config is None else on_copy(snapshot)
    except (InputError, KubeError) as error:
        return _with_own_remedies(options, named, reported, str(error).partition(": ")[0])
    if copied is None:
        return _with_own_remedies(options, named, reported, f"a simulation would have to use {snapshot.origin}")
    return _combined(options, named, reported, copied)


def _with_tested_edits(
    options: CopyOptions, named: Named, reported: Diagnosis, on_copy: Callable[[Snapshot], Diagnosis]
) -> Diagnosis:
    """Replace the leader's answer about a misplaced pod with that of a copy, which can test edits of the workload."""
    try:
        snapshot = read_sources(options, lazy_running_pods=True, asked=Id(*named))
        copied = None if snapshot.config is None else on_copy(snapshot)
    except (InputError, KubeError) as error:
        return with_limits(reported, f"No change was tested: {str(error).partition(': ')[0]}.", are_routine=True)
    if copied is None or copied.finding is None:
        return reported
    return replace(copied, source=f"{reported.source}; remedies were tried on a copy from the API server")


def with_leaders_causes(options: CopyOptions, found: Overview, origin: str) -> Overview:
    """Correct the causes in *found* by asking the leader, because a copy from *origin* may lack its reservations."""
    causes = list(found.causes)
    doubtful = [index for index, cause in enumerate(causes) if cause.example.because.kind in _IN_DOUBT]
    for index in doubtful[:_MOST_ASKED]:
        copied = causes[index].example
        reply = ask_leader(options, Named("Pod", *copied.pod.split("/")))
        if isinstance(reported := reply.explanation, NoLeaderError):
            remark = "" if found.notable_source else reply.narrowed(options).leader.remark(reported)
            if remark:
                found = replace(found, source=found.source + remark, notable_source=origin + remark)
            break
        if reported.state in ("waiting", "fits") and not reported.is_untried and not agrees(copied, reported):
            limits = *reported.limits, f"This cause is from the leader {reply.leader_name}."
            causes[index] = replace(causes[index], example=replace(reported, quotes=copied.quotes, limits=limits))
    return replace(found, causes=tuple(causes))


def _combined(options: CopyOptions, named: Named, reported: Diagnosis, copied: Diagnosis) -> Diagnosis:
    if reported.is_untried:
        return replace(copied, queue=reported.queue)
    if not agrees(copied, reported):
        return _with_own_remedies(options, named, reported, "a simulation disagrees with the leader")
    source = f"{reported.source}; remedies were tried on a copy from the API server"
    quota = reported.quota if reported.quota and reported.quota.place else copied.quota  # a busy leader sorts no pods
    copied = replace(copied, queue=reported.queue, quota=quota, nomination=reported.nomination, group=reported.group)
    return replace(copied, message=reported.message, source=source)


def agrees[T: (Diagnosis, Explanation)](copied: T, reported: T) -> bool:
    """Return True if the explanation from the copy matches the leader's explanation, *reported*.

    For a member of a group, causes or verdicts are compared instead of messages. Its message depends on the order of
    members and nodes, which the copy does not know.
    """
    if copied.state != reported.state or copied.because.kind in _NOT_JUDGED or reported.because.kind in _SET_ASIDE:
        return False
    if not reported.group:
        return copied.message == reported.message
    is_of_group = any(each.because.kind.startswith("group-") for each in (copied, reported))
    return copied.because == reported.because or (
        not is_of_group and bool(reported.nodes) and _verdicts(copied) == _verdicts(reported)
    )


def _verdicts(found: PodFacts) -> list[tuple[int, list[tuple[str, ...]]]]:
    return sorted((kind.count, [each.reasons for each in kind.no]) for kind in found.nodes)


def _from_lists(
    options: CopyOptions, named: Named, on_copy: Callable[[Snapshot], Diagnosis], no_leader: NoLeaderError
) -> Diagnosis:
    reason = options.leader.remark(no_leader)
    try:
        snapshot = read_sources(options, lazy_running_pods=True, asked=Id(*named), with_metrics=True)
    except ListsForbiddenError:
        is_foreign = (
            isinstance(no_leader, NotInstalledError) and options.leader.scheduler_name == DEFAULT_SCHEDULER_NAME
        )
        if is_foreign and (reported := _about_placeholders(options, named)):
            return reported
        snapshot = read_own_namespace(options.connection, named.namespace, named.name, Id(*named))
        return on_copy(snapshot.without_leader(reason))
    except InputError as error:
        raise type(error)(f"{error}{reason}") from error
    return on_copy(snapshot.without_leader(reason) if snapshot.leader else snapshot)


def _about_placeholders(options: CopyOptions, named: Named) -> Diagnosis | None:
    """Ask Berth about a pod of another scheduler, and return the answer only if Berth's placeholders block the pod.

    A user who reads only one namespace cannot see the placeholders. For other causes, the pod's status says more.
    """
    reported = ask_leader(options, named, is_beside=True).explanation
    if isinstance(
        reported, NoLeaderError
    ):  # no Berth needs to run, and the answer says that only one namespace was read
        return None
    return diagnosis_in(reported) if reported.because.kind == KEPT_ROOM else None


def _with_own_remedies(options: CopyOptions, named: Named, reported: Diagnosis, no_copy: str) -> Diagnosis:
    searched = ask_leader(options, named, "?repairs").explanation
    found = reported if isinstance(searched, NoLeaderError) else diagnosis_in(searched)
    # The extent of the search is of no interest to a job that only waits for resources.
    is_queued = bool(found.quota or found.group) and may_pass(found.because)
    found = with_limits(found, f"Changes to the cluster were not tested: {no_copy}.", are_routine=is_queued)
    if isinstance(searched, NoLeaderError):
        found = with_limits(found, f"The leader searched for no remedies: {searched}.")
    return _with_quotes(options, named, found)


def _with_quotes(options: CopyOptions, named: Named, reported: Diagnosis, asked: Id | None = None) -> Diagnosis:
    """Add what the leader does not keep, from the pod's namespace: events, container statuses and pod templates."""
    try:
        snapshot = read_own_namespace(options.connection, named.namespace, named.name, asked)
    except (InputError, KubeError) as error:
        return with_limits(reported, f"Its events were not read: {error}.")
    objects = {id_of(each["kind"], each): each for each in snapshot.objects}
    if Id(*named) not in objects:
        return reported

    def get(kind: str, namespace: str, name: str) -> JsonObject | None:
        return objects.get(Id(kind, namespace, name))

    def all_of(kind: str) -> Iterator[JsonObject]:
        return (each for key, each in objects.items() if key.kind == kind)

    def bound_pods() -> Iterator[Pod]:
        return (decoded(each, Pod) for each in all_of("Pod") if each["spec"].get("nodeName") and is_active(each))

    pod = decoded(objects[Id(*named)], Pod)
    if reported.state == "waiting" and reported.nodes and reported.because.kind not in _SET_ASIDE:
        with suppress(InputError):  # the leader's answer is still right if the namespace cannot be loaded
            reported = for_own_workload(
                SimulatedCluster(snapshot, config_of_copy(options.rules, snapshot)), pod, reported
            )
    messages = ComponentMessages(snapshot, get, all_of)
    found = with_scale_up_refusal(messages.added_to(reported, pod), messages.events.autoscaler(pod))
    found = with_unsuitable_node(found, pod, get)
    return RestartingJobs(bound_pods, get, snapshot.now_s).added_to(found, pod)
