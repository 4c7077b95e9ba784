"""Groups pending pods by cause for the web page, with a limit on the dry runs per refresh."""

from collections.abc import Generator, Hashable, Iterable, Sequence
from itertools import islice
from typing import Final, Literal, NamedTuple

from berth.api.pod import Pod
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.must_wait import Progress, Unfinished
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.batch.brief_causes import BriefCauses
from berth.tools.explain.batch.jobs import Jobs
from berth.tools.explain.cause_sentences import first_sentence
from berth.tools.explain.document import Because, Explanation, Overview
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import its_group, natural, resource_text, sentence
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.messages.last_attempt import gist, last_message
from berth.tools.explain.overview import explanation_inputs
from berth.tools.ui.documents import WaitingCause, WaitingWorkload, workload_key
from berth.tools.ui.leader_jobs import names_in_leader

_MAX_NAMES: Final = 1000  # of pods or workloads for one cause, to keep the page's JSON small
_MAX_WATCHED: Final = 500  # waiting pods that an update looks at, on the scheduler's own loop
_NEW_PER_UPDATE: Final = 5  # explanations; each costs the scheduler a whole cycle
_FRESH_S: Final = 10.0  # the age at which an explanation is renewed, one in each update


class _Reason(NamedTuple):
    kind: CauseKind | Literal["queued", "not asked", "group", "unschedulable"]  # the last four without a dry run
    text: str
    claim: str = ""  # the claim that *text* names


FITS: Final = "fits"  # the kind of cause of a pod that only awaits its scheduling
_FITS: Final = _Reason(FITS, "It is not scheduled yet. Tried alone, it fits.")
_QUEUED: Final = _Reason("queued", "It waits for its first attempt, or is being bound.")
_NOT_EXPLAINED: Final = _Reason("not asked", "Open the pod to see why it waits.")


def causes_in_copy(world: SimulatedCluster, found: Overview, jobs: Jobs) -> list[WaitingCause]:
    """Group the pending pods by the causes in *found*. The list of *jobs* knows which of them fit only alone."""
    contested = {f"{job.namespace}/{name}": job.competes_for for job in jobs.jobs for name in job.waiting}
    pods = ((each.example, world.pod(key)) for each in found.causes for key in each.pods)
    return _grouped((_reason_in(example, contested.get(pod.key, "")), pod) for example, pod in pods if pod)


class WaitingList:
    """Remembers why the first 500 unscheduled pods in the running scheduler's cache are pending, for the web page.

    Dry runs pause scheduling, so each update computes at most five new explanations and refreshes one. Pod groups, pods
    with very large specs and pods with a slow device allocation show the cause of their last real attempt instead.
    """

    def __init__(self) -> None:
        self._known: dict[Hashable, tuple[float, _Reason]] = {}  # with the time of the explanation

    def update(self, dry_runs: DryRunScheduler, now_s: float) -> Generator[None, None, list[WaitingCause]]:
        """Explain a few more pending pods with scheduling dry runs, and return the pending pods grouped by cause.

        At most 500 pods are covered. The generator yields between steps so that scheduling can continue, and the
        cluster may change at each yield.
        """
        dry_runs.progress = Progress((), {})
        found = list[tuple[_Reason, Pod]]()
        equal = dict[Hashable, list[Pod]]()
        causes = BriefCauses(dry_runs, may_try=False, names=names_in_leader(dry_runs))
        for pod in list(islice(dry_runs.cluster.unscheduled.values(), _MAX_WATCHED)):
            if reason := _without_dry_run(dry_runs, pod, causes):
                found.append((reason, pod))
            else:
                equal.setdefault((explanation_inputs(dry_runs, pod), gist(last_message(pod))), []).append(pod)
            yield
        known = self._known = {key: each for key, each in self._known.items() if key in equal}
        stale = sorted((key for key in known if known[key][0] + _FRESH_S <= now_s), key=lambda key: known[key][0])
        for key in (*islice((key for key in equal if key not in known), _NEW_PER_UPDATE), *stale[:1]):
            pending = dry_runs.cluster.pending(equal[key][0])
            if pending and not _without_dry_run(dry_runs, pending, causes):
                known[key] = now_s, _reason(dry_runs, pending)
                yield
        for key, pods in equal.items():
            reason = known[key][1] if key in known else _reported_reason(pods[0], causes) or _NOT_EXPLAINED
            found += ((reason, pod) for pod in pods)
        return _grouped(found)


def _without_dry_run(dry_runs: DryRunScheduler, pod: Pod, causes: BriefCauses) -> _Reason | None:
    """Return why a pod is pending if that can be said without a scheduling dry run, and otherwise None.

    A pod that is being bound, or awaits its first attempt, needs no dry run. For a group member or a pod with a very
    large spec, a dry run would be too slow, so the cause comes from what the scheduler already knows.
    """
    if dry_runs.cluster.placed(pod.uid):
        return _QUEUED
    if group := dry_runs.cluster.group_of(pod):
        return _reported_reason(pod, causes) or _Reason(
            "group", sentence(f"{its_group(group)} waits: {causes.of(pod)}")
        )
    entry = dry_runs.queue.get(pod)
    awaits_first_attempt = entry and not (entry.attempts or entry.gating_plugin)
    if awaits_first_attempt:
        return _QUEUED
    return _last_attempt(pod) if dry_runs.info(pod).is_large else None


def _reported_reason(pod: Pod, causes: BriefCauses) -> _Reason | None:
    obstacle = causes.stated.obstacle(pod)
    return _reason_of(obstacle.because, sentence(obstacle.clause)) if obstacle else None


def _reason_of(because: Because, text: str) -> _Reason:
    return _Reason(because.kind, text, because.subject if because.kind == "claim" else "")


def _last_attempt(pod: Pod) -> _Reason:
    return _Reason("unschedulable", f"Last attempt: {message}") if (message := last_message(pod)) else _NOT_EXPLAINED


def _reason(dry_runs: DryRunScheduler, pod: Pod) -> _Reason:
    try:
        return _reason_in(explain(dry_runs, pod, with_queue=False))
    except Unfinished:
        return _last_attempt(pod)


def _reason_in(found: Explanation, contested: str = "") -> _Reason:
    if found.state == "fits" and contested:
        resource = resource_text(contested)
        return _Reason(FITS, f"It is not scheduled yet, and competes for {resource}: not all jobs fit together.")
    return _FITS if found.state == "fits" else _reason_of(found.because, first_sentence(found))


def _workloads(pods: Iterable[Pod]) -> list[WaitingWorkload]:
    """Group pending pods by workload, and return up to 1000 workloads, the one with the most pods first."""
    keys: dict[str, list[str]] = {}
    for pod in pods:
        keys.setdefault(workload_key(pod), []).append(pod.key)
    found = (WaitingWorkload(name, len(each), min(each, key=natural)) for name, each in keys.items())
    return sorted(found, key=lambda each: (-each.count, natural(each.name)))[:_MAX_NAMES]


def _grouped(found: Iterable[tuple[_Reason, Pod]]) -> list[WaitingCause]:
    """Group the pods by their reasons. Reasons that differ only in the name of a claim make one cause."""
    groups: dict[tuple[str, str], list[tuple[_Reason, Pod]]] = {}
    for reason, pod in found:
        groups.setdefault((reason.kind, reason.text.replace(f'"{reason.claim}"', "")), []).append((reason, pod))
    return sorted(map(_cause, groups.values()), key=lambda each: (-each.count, each.kind, each.text))


def _cause(group: Sequence[tuple[_Reason, Pod]]) -> WaitingCause:
    pods = [pod for _, pod in group]
    kind, text, claim = min((reason for reason, _ in group), key=lambda each: natural(each.claim))
    if any(reason.claim != claim for reason, _ in group):
        text = text.replace(f' "{claim}"', f', such as "{claim}",', 1)
    return WaitingCause(
        kind,
        text,
        len(pods),
        sorted((each.key for each in pods), key=natural)[:_MAX_NAMES],
        min(each.metadata.creation_timestamp or "" for each in pods),
        _workloads(pods),
    )
