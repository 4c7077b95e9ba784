"""Describes the causes that only the running scheduler (the leader) knows, such as a reservation for another job.

A node with 8 idle GPUs may be reserved for a starving gang, although the Node object does not show that. Inside the
leader, this module reads the reservations directly. Elsewhere it parses the pods' scheduling messages, which may be
stale. `kubectl why`, `berth jobs` and the web page share this module, so that they give the same cause.
"""

import itertools
import re
from collections.abc import Iterator, Sequence
from functools import cache, cached_property
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.meta import PodKey
from berth.api.owner_groups import NAME_PREFIX
from berth.api.pod import Pod
from berth.api.requests import is_extended
from berth.api.volcano import ELSEWHERE_ANNOTATION
from berth.core.cluster.jobs.custom_group_apis import CUSTOM_FORMS
from berth.core.cluster.reservations.message_formatting import workload_name
from berth.core.cluster.reservations.wait_cause_messages import (
    NO_MATCH,
    NO_TOLERATION,
    OF_ANOTHER_NAMESPACE,
    WaitCause,
    WaitKind,
    cause_in,
)
from berth.core.dry_runs import DryRunResult, DryRunScheduler
from berth.core.scheduling.exports_for_tools import GROUP_UNSCHEDULABLE
from berth.tools.explain.batch.device_shortage import is_in_backlog
from berth.tools.explain.batch.spec_mistakes import advice_on_domain
from berth.tools.explain.diagnosis import (
    Diagnosis,
    with_evidence,
)
from berth.tools.explain.document import HELD_ROOM, TURN, Because
from berth.tools.explain.facts.job_names import JobNames
from berth.tools.explain.formatting import SEES_ALL, Viewer, domain_noun
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.messages.events import Events
from berth.tools.explain.messages.last_attempt import ON_REFUSALS, advice_on, last_message
from berth.tools.explain.nodes.filter_rejections import Obstacle
from berth.tools.explain.recommendation import recommendation

MAY_BE_OLD: Final = "the scheduler reported this at its last attempt, so it may be out of date"
CRASH_LOOP: Final = "crash-loop"

_MOST_SORTED: Final = 2000  # pending pods; the leader schedules nothing while it sorts them
_MAY_STILL_WAIT: Final = "nodes or quota are reserved for another job, so after a change it may still wait its turn"
_WAIT: Final = "wait until that job has started"
_BACKFILL: Final = "a short job may run in the meantime if its pods set activeDeadlineSeconds"
_WAIT_FOR_BLOCKING_PODS: Final = "wait until the pods on the reserved nodes finish"
_WAIT_BRIEFLY: Final = "wait, because the reservation is used or released within minutes"


class _Words(NamedTuple):
    """How one cause is presented: its `Because.kind`, a summary for lists, and advice.

    ``{}`` in *brief* stands for the name of the blocking job or node.
    """

    kind: CauseKind
    brief: str
    advice: str
    clause: str = ""  # if set, replaces the scheduler's wording


class _Chain(NamedTuple):
    """The result of following "waits behind an older job" messages from a pod to the frontmost known job.

    *behind* names that job, and *last* is why that job is pending, if known. If the pod waits behind no job, *behind*
    is None and *last* is the pod's own cause.
    """

    behind: WaitCause | None
    last: WaitCause | None


_WORDS: Final = {
    WaitKind.TOO_LARGE: _Words(
        "too-large",
        "too large for its nodes",
        "lower the request, check its node selector and tolerations, or have nodes added; waiting does not help",
    ),
    WaitKind.CRASH_LOOP: _Words(
        CRASH_LOOP,
        "crash loop",
        "read the logs of its failed pods and fix the error; then wait for free nodes, or submit the job again",
    ),
    WaitKind.BEHIND: _Words(TURN, "behind {}", _WAIT),
    WaitKind.REFUSED: _Words("refused", "{} refuses such pods", ON_REFUSALS),
    WaitKind.OWN_RESERVATION: _Words(
        HELD_ROOM,
        "nodes are reserved for it",
        _WAIT_FOR_BLOCKING_PODS,
        "nodes are reserved for it, but other pods still run on them",
    ),
    WaitKind.QUOTA_RESERVATION: _Words(HELD_ROOM, "quota is reserved for {}", f"{_WAIT}; {_BACKFILL}"),
    WaitKind.STARVATION_RESERVATION: _Words(HELD_ROOM, "resources are reserved for {}", f"{_WAIT}; {_BACKFILL}"),
    WaitKind.LATE_MEMBER_RESERVATION: _Words(HELD_ROOM, "resources are reserved for {}", _WAIT_BRIEFLY),
    WaitKind.RECOVERY_RESERVATION: _Words(HELD_ROOM, "resources are reserved for {}", _WAIT_BRIEFLY),
    WaitKind.RELOCATION: _Words(HELD_ROOM, "resources are reserved for {}", _WAIT_BRIEFLY),
    WaitKind.RESERVED_GUARANTEE: _Words(HELD_ROOM, "behind an older job", _WAIT),
    WaitKind.DRIVER_THROTTLE: _Words(
        TURN,
        "behind the started {}",
        f'wait, or annotate it with {ELSEWHERE_ANNOTATION}: "true" if its own late members use other nodes',
    ),
}
_RESERVED_FOR_PENDING_JOB: Final = (
    WaitKind.OWN_RESERVATION,
    WaitKind.STARVATION_RESERVATION,
    WaitKind.QUOTA_RESERVATION,
)
_INCOMPLETE: Final = re.compile(r"\d+ members exist|waiting for .* a PodGroup")
_DOMAINS: Final = re.compile(r"\bdomains? of ([\w./-]*\w)")
_SUBJECTS: Final = {WaitKind.RESERVED_GUARANTEE: "its queue ", WaitKind.DRIVER_THROTTLE: "it "}


class LeaderCauses:
    """Explains waits that stem from the scheduler's internal state, such as reservations and queue order.

    Lookups are cached, so an instance describes one state of the cluster. On a simulated copy, pass the real cluster's
    *events*. With *names*, the texts name pod groups as the list of jobs does.
    """

    def __init__(
        self,
        dry_runs: DryRunScheduler,
        viewer: Viewer = SEES_ALL,
        events: Events | None = None,
        names: JobNames | None = None,
    ) -> None:
        self._names = names
        self._events = events
        self._dry_runs = dry_runs
        self._cluster = dry_runs.cluster
        self._viewer = viewer
        self._chains: dict[str, _Chain] = {}  # by the key of the parked pod

    # -- messages -------------------------------------------------------------------------------------------------

    def message_of(self, pod: Pod) -> str:
        """Return the pod's last scheduling message, or a more informative one from another pending pod of its job.

        If one gang member does not fit, the others may only report why the gang failed. So a member's own rejection
        for a known reason is preferred, and then a message that names a cause such as a reservation.
        """
        own = last_message(pod)
        if not own or _is_known_rejection(own):
            return own
        messages = dict.fromkeys((own, *map(last_message, self._pending_members(pod))))
        return next(itertools.chain(filter(_is_known_rejection, messages), filter(cause_in, messages)), own)

    def reports_about(self, pod: Pod) -> Iterator[str]:
        """Yield the pod's last scheduling message, and then that of its PodGroup's FailedScheduling event, or "".

        Often only the event says why the gang could not reclaim quota from other queues.
        """
        yield last_message(pod)
        meta = pod.metadata
        group = self._cluster.group_of(pod)
        names = [group.name] if group else [form.name_in(meta) for form in CUSTOM_FORMS.values()]
        name = next(filter(None, names), f"{NAME_PREFIX}{meta.controller_uid}")
        events = self._events.about_pod_group(meta.namespace, name) if self._events else ()
        yield next((event.message for event in events if event.reason == "FailedScheduling"), "")

    def _pending_members(self, pod: Pod) -> Sequence[Pod]:
        if group := self._cluster.group_of(pod):
            return list(group.waiting())
        # Without permission to read PodGroups, the gang of an annotated Job is unknown.
        return self._waiting_by_name.get((pod.metadata.namespace, _owner_name(pod)), ()) if _owner_name(pod) else ()

    def read(self, pod: Pod) -> WaitCause | None:
        """Parse the cause that the scheduler last reported for the pod, such as a reservation, or return None."""
        if _INCOMPLETE.search(last_message(pod)):  # an incomplete gang cannot start, whatever is reserved
            return None
        return cause_in(last_message(pod)) or cause_in(self.message_of(pod))

    def is_crash_looping(self, pod: Pod) -> bool:
        return (cause := self.read(pod)) is not None and cause.kind is WaitKind.CRASH_LOOP

    def is_next(self, pod: Pod) -> bool:
        """Return True if the scheduler last reported that nodes are reserved for the pod's own job."""
        return (cause := self.read(pod)) is not None and cause.kind is WaitKind.OWN_RESERVATION

    def has_ended(self, pod: Pod) -> bool:
        """Return True if the pod's message is stale: it blames a reservation for a job that has no pending pods.

        Only jobs in the pod's namespace are checked. The result is valid only if the PodGroups could be read.
        """
        cause = self.read(pod)
        if cause is None or cause.kind not in (WaitKind.STARVATION_RESERVATION, WaitKind.QUOTA_RESERVATION):
            return False
        if OF_ANOTHER_NAMESPACE in cause.job:
            return False
        return (pod.metadata.namespace, _plain(cause.job)) not in self._waiting_by_name

    def with_reservation_warning(self, found: Diagnosis, pod: Pod) -> Diagnosis:
        """Add to the diagnosis *found* that another job's reservation may delay the pod even after the suggested fix.

        The warning is added only if the pod is waiting and such a reservation may compete with it. It is omitted if a
        simulation has verified the advice, or if the advice already expects the user to wait (`Finding.is_settled`).
        """
        finding = recommendation(found)
        has_unverified_advice = finding and found.state == "waiting" and not (finding.is_settled or finding.is_tried)
        return (
            with_evidence(found, _MAY_STILL_WAIT)
            if has_unverified_advice and self.is_blocked_by_reservation(pod)
            else found
        )

    def is_blocked_by_reservation(self, pod: Pod) -> bool:
        """Return True if nodes or quota are reserved for another job that may compete with the pod.

        A job competes if it requests one of the pod's device types, or no devices at all.
        """
        own = self._devices_of(pod)
        key = self._dry_runs.key_in_queue(pod)
        return any(devices & own or not devices for owner, devices in self._reserved_devices if owner != key)

    @cached_property
    def _reserved_devices(self) -> set[tuple[str, frozenset[str]]]:
        """The owner's key and the device types of each reservation. On a cluster copy, the key is empty."""
        if reservations := self._dry_runs.starvation_reservations:
            entries = (reservation.entry for reservation in reservations)
            return {
                (entry.key, frozenset().union(*(self._devices_of(member.pod) for member in entry.members)))
                for entry in entries
            }
        by_job: dict[str, set[str]] = {}
        read = cache(cause_in)
        for pod in self._dry_runs.waiting():
            if (cause := read(last_message(pod))) and cause.kind in _RESERVED_FOR_PENDING_JOB:
                by_job.setdefault(self._dry_runs.key_in_queue(pod), set()).update(self._devices_of(pod))
        return {("", frozenset(devices)) for devices in by_job.values()}

    def _devices_of(self, pod: Pod) -> set[str]:
        limits = (container.resources.limits or container.resources.requests for container in pod.spec.containers)
        return {name for names in limits for name in names if is_extended(name)}

    def first_in_line(self, pods: Sequence[Pod]) -> Pod:
        """Return the first of the *pods* whose message is not "waits behind an older job", or else the first pod.

        That pod's message is the most likely to name the real cause.
        """
        return next((pod for pod in pods if not self._chain(pod).behind), pods[0])

    def _chain(self, pod: Pod) -> _Chain:
        """Return the job that *pod* waits behind, and why. An older job with a later position is not reported."""
        chain = self._reported_chain(pod)
        return _Chain(None, None) if chain.behind and self._is_ahead_of(pod, chain.behind.job) else chain

    def _is_ahead_of(self, pod: Pod, job: str) -> bool:
        """Return True if the pod has an earlier position than all pending pods of a *job* in its namespace."""
        others = self._waiting_by_name.get((pod.metadata.namespace, _plain(job)), ())
        if not others:
            return False
        own, *ahead = (self._positions.get(self._dry_runs.key_in_queue(each), 0) for each in (pod, *others))
        return 0 < own < min(ahead)

    @cached_property
    def _positions(self) -> dict[PodKey, int]:
        is_copy = self._events is not None
        return self._dry_runs.positions() if is_copy or len(self._cluster.unscheduled) <= _MOST_SORTED else {}

    def _reported_chain(self, pod: Pod) -> _Chain:
        """Follow the "waits behind an older job" messages from *pod* to the frontmost job that is known."""
        path: dict[str, None] = {}
        chain = _Chain(None, self.read(pod))
        while (link := chain.last) and link.kind is WaitKind.BEHIND:
            if pod.key in path:  # stale messages can form a cycle
                break
            if known := self._chains.get(pod.key):
                chain = known
                break
            path[pod.key] = None
            older = self._waiting_by_name.get((pod.metadata.namespace, _plain(link.job)))
            chain = _Chain(link, self.read(older[0]) if older else None)
            pod = older[0] if older else pod
        last_adds_nothing = chain.last and chain.last.kind in (WaitKind.BEHIND, WaitKind.OWN_RESERVATION)
        if chain.behind and last_adds_nothing:
            chain = _Chain(chain.behind, None)
        self._chains |= dict.fromkeys(path, chain)
        return chain

    @cached_property
    def _waiting_by_name(self) -> dict[tuple[str, str], list[Pod]]:
        found: dict[tuple[str, str], list[Pod]] = {}
        for pod in self._dry_runs.waiting():
            for name in set(self._names_of(pod)):
                found.setdefault((pod.metadata.namespace, name), []).append(pod)
        return found

    def _names_of(self, pod: Pod) -> Iterator[str]:
        yield from (f"pod/{pod.metadata.name}", _owner_name(pod))
        if group := self._cluster.group_of(pod):
            root = self._cluster.groups.root(group)
            yield from (f"podgroup/{root.name}", workload_name(root))

    # -- the leader's state ---------------------------------------------------------------------------------------

    def present(self, pod: Pod, attempt: DryRunResult) -> Obstacle | None:
        """Return a cause for the pod's failed dry run *attempt* from the running scheduler's current state, or None.

        The cause is that nodes or quota are reserved for another job, or that the pod's gang is in a crash loop and so
        may not preempt. Return None if the gang only yields to a job that has started, which the caller reports.
        """
        if attempt.cause and attempt.cause.is_throttled:  # driver throttling is reported as the group's cause
            return None
        if self._cluster.groups.failures.is_crash_looping(self._cluster.group_of(pod), self._dry_runs.now_s):
            return self.worded(pod, WaitCause(WaitKind.CRASH_LOOP))
        quota_cause = self._dry_runs.quota_set_aside(pod, attempt)
        namespace = pod.metadata.namespace
        reported = self._reported_chain(pod).last
        if quota_cause is None:
            reservations = [] if attempt.victims else self._dry_runs.blocking_reservations(pod)
        elif quota_cause.kind is WaitKind.RESERVED_GUARANTEE:  # names no job, but the pod's message may
            reservations = [each for each in self._dry_runs.cluster.reservations if each.cause(namespace) == reported]
        else:
            reservations = []
        if reservations:
            reservation = next((each for each in reservations if each.cause(namespace) == reported), reservations[0])
            cause = reservation.cause(namespace)
            ending = reservation.ending().replace(
                "until that starts", f"until {self._shown_name(cause.job, pod)} starts"
            )
            return replace(self.worded(pod, cause), more=(f"the reservation lasts {ending}",))
        return self.worded(pod, quota_cause) if quota_cause else None

    # -- words ----------------------------------------------------------------------------------------------------

    def worded(self, pod: Pod, cause: WaitCause) -> Obstacle:
        """Turn the scheduler's *cause* into a description with advice for the owner of *pod*."""
        words = self._words(pod, cause)
        job = self._known_name(cause.job)
        named = cause._replace(job=self._shown_name(cause.job, pod))
        clause = words.clause or _SUBJECTS.get(cause.kind, "") + named.clause
        is_settled = words.kind in (HELD_ROOM, TURN, CRASH_LOOP)
        return Obstacle(Because(words.kind, subject=job), clause, words.advice, is_settled=is_settled)

    def _words(self, pod: Pod, cause: WaitCause) -> _Words:
        """Return the summary and advice for a cause.

        "Too large" can mean an untolerated taint, an oversized request or a required topology that no domain satisfies.
        The rest of the scheduling message tells these cases apart.
        """
        words = _WORDS[cause.kind]
        if cause.reason == NO_TOLERATION:
            advice = "tolerate the taint if these nodes are meant for the job; waiting for quota does not help"
            return words._replace(brief="lacks a toleration", advice=advice, clause=cause.reason)
        if cause.reason == NO_MATCH:
            advice = "correct its node selector or affinity; waiting for quota does not help"
            return words._replace(brief="matches no node", advice=advice, clause=cause.reason)
        if cause.reason:
            advice = "lower the request, or have a larger node added; waiting for quota does not help"
            return words._replace(advice=advice, clause=cause.reason)
        message = self.message_of(pod) if cause.kind is WaitKind.TOO_LARGE else ""
        device = min(self._devices_of(pod), default="") if "untolerated taint" in message else ""
        if device and all(each.key.startswith("node.kubernetes.io/") for each in pod.spec.tolerations):
            clause = f"it tolerates no taint, and the nodes without one have too little {device}, even when empty"
            advice = f"tolerate the taint of the nodes with {device}; if they have none, lower the request"
            return words._replace(brief="tolerates no taint", advice=advice, clause=clause)
        if limit := _DOMAINS.search(message):
            noun = domain_noun(limit[1])
            clause = f"no {noun} holds its gang, even when it is empty"
            return words._replace(brief=f"too large for a {noun}", advice=advice_on_domain(noun), clause=clause)
        return words

    def obstacle(self, pod: Pod) -> Obstacle | None:
        """Describe the cause, such as a reservation, that the pod's last scheduling message reports, or return None.

        If the pod waits behind an older job, the text also says why that job is pending, and the advice addresses that.
        """
        causes = [self.worded(pod, cause) for cause in self._chain(pod) if cause]
        return replace(causes[-1], clause="; ".join(each.clause for each in causes)) if causes else None

    def behind_older_job(self, pod: Pod) -> Obstacle | None:
        """Return the cause "waits behind an older job" if the pod's last scheduling message says so, or else None.

        The advice is to wait, unless the older job is too large or kubelets reject it. The advice then addresses that.
        In an ordinary backlog, the result is None, because the lack of devices and the pod's position say more.
        """
        behind, last = self._reported_chain(pod)
        if behind is None:
            return None
        place = self.worded(pod, behind)
        if last and last.kind in (WaitKind.TOO_LARGE, WaitKind.REFUSED):  # the older job will not start by waiting
            return replace(place, advice=self.worded(pod, last).advice, is_settled=False)
        return None if is_in_backlog(self._dry_runs, pod) or self._is_ahead_of(pod, behind.job) else place

    def brief(self, pod: Pod) -> str:
        """Summarize the cause that the scheduler reported, as in "behind job/train", or return "" if there is none."""
        parts = []
        for cause in filter(None, self._chain(pod)):
            job = self._shown_name(cause.job, pod) if self._names else self._known_name(cause.job)
            parts.append(
                self._words(pod, cause).brief.format("another job" if job.endswith(OF_ANOTHER_NAMESPACE) else job)
            )
        return "; ".join(parts)

    def _known_name(self, job: str) -> str:
        """Convert a *job* named in a scheduling message to a name that `kubectl why` accepts.

        Messages identify jobs of other namespaces by UID. The UID is resolved only if the user may see that namespace.
        """
        if not job.endswith(OF_ANOTHER_NAMESPACE):
            return _plain(job)
        namespace, name = self._by_uid.get(job.split()[1], ("", ""))
        return f"{name} in {namespace}" if name and self._viewer.sees_namespace(namespace) else job

    def _shown_name(self, job: str, reader: Pod) -> str:
        """Like `_known_name`, but name a pod group after its owner."""
        name_of = self._names.of_argument if self._names else self._name_of_owner
        if not job.endswith(OF_ANOTHER_NAMESPACE):
            return name_of(reader.metadata.namespace, self._known_name(job))
        namespace, name = self._by_uid.get(job.split()[1], ("", ""))
        return f"{name_of(namespace, name)} in {namespace}" if name and self._viewer.sees_namespace(namespace) else job

    def _name_of_owner(self, namespace: str, job: str) -> str:
        """Return ``job/train`` for ``podgroup/train`` if that Job owns the group's pods, as `berth jobs` names it."""
        members = self._waiting_by_name.get((namespace, job), ()) if job.startswith("podgroup/") else ()
        owners = set(map(_owner_name, members))
        return owners.pop() if len(owners) == 1 and min(owners).startswith("job/") else job

    @cached_property
    def _by_uid(self) -> dict[str, tuple[str, str]]:
        found: dict[str, tuple[str, str]] = {
            pod.uid: (pod.metadata.namespace, f"pod/{pod.metadata.name}") for pod in self._cluster.unscheduled.values()
        }
        for group in self._cluster.groups:
            if group.object:
                found[group.object.metadata.uid] = group.namespace, workload_name(group) or f"podgroup/{group.name}"
        return found


def _is_known_rejection(message: str) -> bool:
    """Return True if the *message* rejects its own pod for a known reason, and does not just quote its gang's cause."""
    return bool(advice_on(message)) and not message.startswith(f"{GROUP_UNSCHEDULABLE};")


def _owner_name(pod: Pod) -> str:
    return next((f"{each.kind.lower()}/{each.name}" for each in pod.metadata.owner_references if each.controller), "")


def _plain(job: str) -> str:
    """Convert a job's name in a message to a `kubectl why` argument: ``PodGroup team/a`` becomes ``podgroup/a``."""
    kind, space, name = job.partition(" ")
    return f"{kind.lower()}/{name.rpartition('/')[2]}" if space else job
