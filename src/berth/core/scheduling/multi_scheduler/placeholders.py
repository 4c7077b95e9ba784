"""Reconciles the placeholder pods that stop another scheduler from taking resources meant for Berth's pods.

A placeholder has the requests of Berth's pod, the other scheduler's name, a nominated node and a permanent scheduling
gate. For example, Berth preempts to free 4 CPUs. A placeholder of 4 CPUs keeps kube-scheduler from binding the victim's
replacement there.

Like a controller, `Placeholders.sync` compares the desired placeholders with the existing ones. So failed writes are
retried, and a new leader cleans up after a crashed one. A standby replica writes nothing: only timers and scheduling
attempts decide that a placeholder is needed or left over, and a standby runs neither.

If the API server rejects a placeholder, placeholders are suspended only for the namespace of Berth's pod. A tenant can
cause a rejection, for example with a PriorityClass that needs a quota, and must not affect other tenants.
"""

import enum
import logging
import math
from collections import Counter
from collections.abc import Callable, Coroutine, Iterable, Sequence
from typing import Any, Final

import msgspec

from berth.api.json_objects import rfc3339_at
from berth.api.meta import PodUid
from berth.api.placeholders import changes_by_admission, is_placeholder, placeholder_for, placeholder_name
from berth.api.pod import Pod
from berth.core.cluster.pods import HostPort, PodInfo
from berth.core.cluster.stores.kinds import POD
from berth.core.log_lines.few_warnings import FewWarnings
from berth.core.messages.core_events import Answered, WriteResult
from berth.core.messages.instructions import NO_ANSWER, CreateObject, DeleteObject, PatchObject, RecordEvent
from berth.core.scheduling.core_state import CoreState
from berth.core.scheduling.multi_scheduler.foreign_pods import (
    DEFAULT_SCHEDULER,
    ForeignPods,
    RaisedPod,
    has_valid_requests,
)
from berth.core.scheduling.multi_scheduler.foreign_scheduler_lag import BATCH_SCHEDULERS, ForeignSchedulerLag
from berth.core.scheduling.multi_scheduler.starved_pods import StarvedPods

_LOG = logging.getLogger(__name__)

_CHECK_S: Final = 0.25  # the sync interval; a bound pod's placeholder is deleted without this delay
_PATIENCE_S: Final = 5.0  # the longest wait for a placeholder; a slow API server must not stop evictions or bindings
_MOST_FOR_BINDINGS: Final = 128  # for each namespace; the members of a large gang may all wait for volumes
_POLL_S: Final = 0.02  # adds little to the time of the two writes
_RETRY_S: Final = 1.0  # after a failed write
_REJECTED_S: Final = 60.0  # the permission may be granted later, and one rejected request a minute is cheap
_REFRESH_S: Final = 10.0  # kube-scheduler 1.34 forgets the nomination of a gated pod at a restart, until it is updated
_REFRESHES_PER_S: Final = 10  # for all placeholders together; a fifth of the default rate of requests


class PlaceholderReason(enum.Enum):
    """Why Berth has created a placeholder: a gated pod that makes another scheduler leave resources free on a node.

    The lowercased name is a metric label, and the value ends the message of the PlaceholderCreated event.
    """

    PREEMPTING = "it waits for evicted pods to end"
    CONTESTED = "a pod of that scheduler could take the same resources"
    PASSED_OVER = "that scheduler would take the resources that it waits for"
    BINDING = "its binding has to wait"


class _Target(msgspec.Struct, eq=False):
    """A placeholder that should exist, to protect the resources of *pod* on a node.

    Attributes:
        name: the name of the placeholder pod.
        wanted_s: when the placeholder became necessary.
        nominated_s: when the watch showed the placeholder as nominated. Infinity until then.
        written_s: when the placeholder's status was last written.
    """

    name: str
    pod: PodInfo
    node_name: str
    reason: PlaceholderReason
    scheduler_name: str
    wanted_s: float
    nominated_s: float = math.inf
    written_s: float = -math.inf


class Placeholders:
    """Creates, nominates and deletes the gated pods that make another scheduler leave resources free for Berth."""

    def __init__(self, core: CoreState, foreign: ForeignPods, starved: StarvedPods, lag: ForeignSchedulerLag) -> None:
        self._lag = lag
        self._core = core
        self._cluster = core.cluster
        self._tasks = core.tasks
        self._namespace = core.settings.placeholder_namespace
        self._foreign = foreign
        self._starved = starved
        self._targets: dict[str, _Target] = {}  # by name
        self._existing: dict[str, Pod] = {}  # by name
        self._busy_until_s: dict[str, float] = {}  # by name; infinite while a write is under way
        # By the namespace of our pod. A tenant can cause a rejection, which must not harm other tenants.
        self._suspended_until_s: dict[str, float] = {}
        self._is_proven = False  # until a creation has succeeded, only one is sent at a time
        self._num_creating = 0
        self._warnings = FewWarnings(_LOG, monotonic=core.tasks.clock)
        self._is_checking = False
        self._has_led = False
        self._lasting_reasons = set(PlaceholderReason)  # fewer while the process stops

    # -- queries ----------------------------------------------------------------------------------------------------

    @property
    def must_be_removed(self) -> bool:
        """True if shutdown must still delete placeholder pods, which would block resources for other schedulers.

        The placeholders that the next leader needs do not count.
        """
        unwanted = self._existing.keys() - self._inherited()
        return self._has_led and bool(unwanted or self._num_creating)

    def _inherited(self) -> set[str]:
        if self._lasting_reasons != {PlaceholderReason.PREEMPTING}:
            return set()
        node_of = self._cluster.nominations.node_of
        return {name for name, target in self._targets.items() if node_of(target.pod.uid) == target.node_name}

    def counts(self) -> dict[str, int]:
        counts = Counter(each.reason for each in self._targets.values() if each.nominated_s < math.inf)
        return {reason.name.lower(): counts[reason] for reason in PlaceholderReason}

    def nodes(self) -> set[str]:
        return {each.node_name for each in self._targets.values() if each.nominated_s < math.inf}

    def protected_from(self, scheduler_name: str, priority: int, node_name: str) -> dict[PodUid, float]:
        """Return Berth's pods whose resources on a node are safe from pods of the given scheduler and priority.

        A pod is protected by its placeholder, a gated pod with the same requests. The result maps each pod's UID to the
        time at which its placeholder was nominated to the node.
        """
        since_s: dict[PodUid, float] = {}
        for target in self._targets.values():
            is_there = target.node_name == node_name and target.scheduler_name == scheduler_name
            protects = is_there and target.pod.priority >= priority
            if protects and target.nominated_s < since_s.get(target.pod.uid, math.inf):
                since_s[target.pod.uid] = target.nominated_s
        return since_s

    def settled_s(self, pod: PodInfo, node_name: str) -> float:
        """Return since when other schedulers can see the placeholder pod that reserves resources for *pod* on a node.

        That is the time at which the watch showed the placeholder's nomination. Return infinity if the caller must
        still wait for that. Return 0 if there is nothing to wait for: no placeholder is planned, the API server has
        rejected placeholders for the pod's namespace, or 5 s have passed.
        """
        target = self._targets.get(_name_for(pod, node_name))
        if target is None:
            return 0.0
        is_given_up = self._is_suspended(pod) or self._tasks.now_s >= target.wanted_s + _PATIENCE_S
        return 0.0 if target.nominated_s == math.inf and is_given_up else target.nominated_s

    # -- changes ----------------------------------------------------------------------------------------------------

    def updated(self, placeholder: Pod) -> None:
        if placeholder.metadata.namespace == self._namespace:
            self._existing[placeholder.metadata.name] = placeholder
            self.check_soon()

    def deleted(self, pod: Pod) -> None:
        known = self._existing.get(pod.metadata.name)
        if known is not None and known.uid == pod.uid:
            del self._existing[pod.metadata.name]

    def keep(self, pod: PodInfo, node_name: str, reason: PlaceholderReason) -> None:
        """Make another scheduler leave resources free for *pod* on a node, by nominating a gated placeholder pod there.

        The placeholder stays while *pod* is assumed, or is nominated to that node. None is created if placeholders are
        disabled, or if no other scheduler that respects them seems to run.
        """
        if target := self._target_for(pod, node_name, reason, self._other_scheduler()):
            self._targets[target.name] = target
            self._write_for(target)
            self.check_soon()

    def keep_for_binding(self, pods: Iterable[PodInfo]) -> None:
        """Create gated placeholder pods that make another scheduler leave the resources of the assumed *pods* free.

        The *pods* must share a namespace, which gets at most `_MOST_FOR_BINDINGS` such placeholders. A pod's new
        placeholder replaces its earlier ones, such as those on other nodes.
        """
        counts = Counter(
            each.pod.pod.metadata.namespace
            for each in self._targets.values()
            if each.reason is PlaceholderReason.BINDING
        )
        names = {}
        for number, pod in enumerate(pods):
            names[pod.uid] = _name_for(pod, pod.pod.spec.node_name)
            if number + counts[pod.pod.metadata.namespace] >= _MOST_FOR_BINDINGS:
                break
            self.keep(pod, pod.pod.spec.node_name, PlaceholderReason.BINDING)
        self._targets = {
            name: target for name, target in self._targets.items() if names.get(target.pod.uid, name) == name
        }

    async def keep_before_evicting(self, nominated: Sequence[tuple[PodInfo, str]]) -> None:
        """Keep another scheduler from taking the resources that a preemption is about to free.

        Create a gated placeholder pod for each preemptor, and wait until it is nominated to the preemptor's node, is
        rejected, or times out. The other scheduler sees a nominated placeholder before it sees the victims' deletion.
        """
        for pod, node_name in nominated:
            self.keep(pod, node_name, PlaceholderReason.PREEMPTING)
        for pod, node_name in nominated:
            while self.settled_s(pod, node_name) == math.inf:
                await self._tasks.sleep_until(self._tasks.now_s + _POLL_S)
        wanted = filter(None, (self._targets.get(_name_for(pod, node_name)) for pod, node_name in nominated))
        timed_out = (each for each in wanted if each.nominated_s == math.inf and not self._is_suspended(each.pod))
        if late := next(timed_out, None):
            note = f"Evicts without a placeholder, which the API server has not taken within {_PATIENCE_S:g} s"
            self._core.observer.placeholder_refused()
            self._record_event(late, "Warning", "PlaceholderRefused", f"{note}; see berth doctor")

    def pod_bound(self, uid: PodUid) -> None:
        """Delete the placeholder pods that reserved resources for a pod of Berth, because that pod is bound.

        This does not wait for the next `sync`, because other schedulers count the pod's requests twice meanwhile.
        """
        for name in [name for name, target in self._targets.items() if target.pod.uid == uid]:
            del self._targets[name]
            if name in self._existing:
                self._start(name, self._remove, self._existing[name])

    def stop(self, *, has_successor: bool) -> None:
        """Prepare for shutdown: make the next `sync` delete the placeholder pods that reserve resources for Berth.

        Those of assumed pods stay, because their bindings may still finish. If another replica will become the leader
        (*has_successor*), those of nominated preemptors stay too.
        """
        self._lasting_reasons = {PlaceholderReason.PREEMPTING} if has_successor else set()

    def check_soon(self) -> None:
        if self._namespace and not self._is_checking:
            self._is_checking = True
            self._tasks.start(self._check())

    async def _check(self) -> None:
        try:
            while True:
                await self._tasks.sleep_until(self._tasks.now_s + _CHECK_S)
                self.sync()
                if not (self._targets or self._existing or self._busy_until_s or self._starved.has_work):
                    return
        finally:
            self._is_checking = False

    def sync(self) -> None:
        """Compute the desired placeholders, and create, refresh or delete pods to match."""
        nominations = self._cluster.nominations
        profiles = self._core.profiles.by_name
        other = self._other_scheduler()
        wanted = [(pod, node_name, PlaceholderReason.PASSED_OVER) for pod, node_name in self._starved.wanted()]
        for node_name in nominations.nodes():
            ours = (pod for pod in nominations.pods_on(node_name) if pod.pod.spec.scheduler_name in profiles)
            wanted += [(pod, node_name, PlaceholderReason.PREEMPTING) for pod in ours]
        wanted += [(pod, pod.pod.spec.node_name, PlaceholderReason.BINDING) for pod in self._assumed_with_inherited()]
        targets = filter(None, (self._target_for(*each, other) for each in wanted))
        assumed = {name: target for name, target in self._targets.items() if self._cluster.is_assumed(target.pod.uid)}
        self._targets = {each.name: each for each in targets} | assumed
        self._has_led = True
        self._busy_until_s = {name: end_s for name, end_s in self._busy_until_s.items() if end_s > self._tasks.now_s}
        for name, pod in list(self._existing.items()):
            if name not in self._targets or pod.metadata.deletion_timestamp or not is_placeholder(pod):
                self._start(name, self._remove, pod)
        for target in self._targets.values():
            self._write_for(target)
        if self._targets:
            self.check_soon()

    def _assumed_with_inherited(self) -> list[PodInfo]:
        """Return the assumed pods with a placeholder from the previous leader that this leader has not adopted yet."""
        if not (unknown := self._existing.keys() - self._targets.keys()):
            return []
        assumed = filter(None, map(self._cluster.placed, self._cluster.assumed_uids))
        return [placed.info for placed in assumed if _name_for(placed.info, placed.node_name) in unknown]

    def _other_scheduler(self) -> str:
        """Return the scheduler name for new placeholders, or an empty string if no suitable scheduler runs.

        Only one name is used, because two names may be profiles of one process, which would count the requests twice.
        """
        waiting = {each.scheduler_name for each in self._foreign.waiting()}
        active = self._foreign.active_schedulers()
        seen = self._foreign.recently_active()
        names = sorted((waiting | active) - BATCH_SCHEDULERS)
        # A removed scheduler leaves waiting pods behind, so signs of life count first.
        return max(
            names,
            key=lambda each: (each in active, each in waiting, each in seen, each == DEFAULT_SCHEDULER),
            default="",
        )

    def _target_for(
        self, pod: PodInfo, node_name: str, reason: PlaceholderReason, scheduler_name: str
    ) -> _Target | None:
        if reason not in self._lasting_reasons or not self._namespace or not (scheduler_name or self._existing):
            return None
        name = _name_for(pod, node_name)
        if target := self._targets.get(name):
            return target
        if inherited := self._existing.get(name):
            scheduler_name = inherited.spec.scheduler_name
        if not (scheduler_name and has_valid_requests(pod)):
            return None
        return _Target(name, pod, node_name, reason, scheduler_name, self._tasks.now_s)

    def _is_suspended(self, pod: PodInfo) -> bool:
        return self._tasks.now_s < self._suspended_until_s.get(pod.pod.metadata.namespace, 0.0)

    # -- writes -----------------------------------------------------------------------------------------------------

    def _write_for(self, target: _Target) -> None:
        existing = self._existing.get(target.name)
        if existing is None:
            target.nominated_s = math.inf
            may_create = not self._is_suspended(target.pod) and (self._is_proven or not self._num_creating)
            if may_create and self._start(target.name, self._create, target):
                self._num_creating += 1
            return
        period_s = max(_REFRESH_S, len(self._targets) / _REFRESHES_PER_S)
        if existing.status.nominated_node_name != target.node_name:  # a higher-priority preemptor clears it
            period_s = _RETRY_S
        if self._tasks.now_s >= target.written_s + period_s:
            self._start(target.name, self._nominate, target)

    def _start(self, name: str, write: Callable[[Any], Coroutine[Any, Any, float]], subject: _Target | Pod) -> bool:
        """Start ``write(subject)`` for the placeholder *name*. Return False if a write is in flight or backing off.

        *write* returns the seconds to wait before the next write to this placeholder.
        """

        async def run() -> None:
            pause_s = _RETRY_S
            try:
                pause_s = await write(subject)
            finally:
                self._busy_until_s[name] = self._tasks.now_s + pause_s

        if self._tasks.now_s < self._busy_until_s.get(name, 0.0):
            return False
        self._has_led = True
        self._busy_until_s[name] = math.inf
        self._tasks.start(run())
        return True

    async def _create(self, target: _Target) -> float:
        try:
            answer = await self._post(target, target.pod.host_ports)
            if answer.result is WriteResult.REFUSED and target.pod.host_ports:  # only privileged namespaces allow them
                answer = await self._post(target, ())
        finally:
            self._num_creating -= 1
        if answer.result is not WriteResult.OK:
            return self._failed(target, answer)
        created = self._existing.setdefault(target.name, answer.object)
        renamed = created.spec.scheduler_name  # some clusters send all pods to another profile of kube-scheduler
        if self._foreign.is_foreign(created) and renamed not in BATCH_SCHEDULERS:
            target.scheduler_name = renamed
        if changes := changes_by_admission(created, target.pod.pod, target.pod.asked, target.scheduler_name):
            self._on_rejected(target, f"admission has changed its {changes}")
            return await self._remove(created)
        if not self._is_proven:
            self._is_proven = True
            self.sync()
        return await self._nominate(target)

    async def _post(self, target: _Target, ports: Sequence[HostPort]) -> Answered:
        pod = target.pod
        body = placeholder_for(
            pod.pod,
            target.node_name,
            pod.asked,
            ports,
            namespace=self._namespace,
            scheduler_name=target.scheduler_name,
            variant=_variant(pod),
        )
        return await self._tasks.write(CreateObject(POD, body))

    async def _nominate(self, target: _Target) -> float:
        placeholder = self._existing.get(target.name)
        if placeholder is None or self._targets.get(target.name) is not target:
            return 0.0
        target.written_s = self._tasks.now_s
        # The timestamp makes each patch a real change, so the other scheduler gets an update event.
        message = f"Reserves resources for the pod {target.pod.key}, as of {rfc3339_at(target.written_s)}"
        is_new = target.nominated_s == math.inf
        patch = {"status": {"nominatedNodeName": target.node_name, "message": message}}
        answer = await self._tasks.write(
            PatchObject(POD, placeholder.metadata, patch, "status", only_informs=not is_new)
        )
        if answer.result is WriteResult.GONE:
            self.deleted(placeholder)
        elif answer.result is not WriteResult.OK:
            target.written_s = -math.inf
            pause_s = self._failed(target, answer)
            return await self._remove(placeholder) if answer.result is WriteResult.REFUSED else pause_s
        elif is_new:
            await self._await_watch(target)
            self._suspended_until_s.pop(target.pod.pod.metadata.namespace, None)
            place = f"on {target.node_name} against {target.scheduler_name}"
            note = f"The placeholder {placeholder.key} reserves resources {place}, because {target.reason.value}"
            self._record_event(target, "Normal", "PlaceholderCreated", note)
        return 0.0

    async def _await_watch(self, target: _Target) -> None:
        """Wait up to 5 s until the pod watch shows that a placeholder pod is nominated, and record the time.

        The watch delivers changes in order, so Berth has then also seen all bindings that other schedulers wrote before
        the nomination.
        """
        tasks = self._tasks
        while (seen := self._existing.get(target.name)) and seen.status.nominated_node_name != target.node_name:
            if tasks.now_s >= target.written_s + _PATIENCE_S or self._targets.get(target.name) is not target:
                break
            await tasks.sleep_until(tasks.now_s + _POLL_S)
        self._lag.own_write_took(tasks.now_s - target.written_s)
        target.nominated_s = tasks.now_s

    async def _remove(self, placeholder: Pod) -> float:
        """Delete a placeholder, and return the retry delay. If the pod cannot be deleted, clear its nomination."""
        meta = placeholder.metadata
        answer = Answered(NO_ANSWER) if meta.deletion_timestamp else await self._tasks.write(DeleteObject(POD, meta))
        is_rejected = answer.result is WriteResult.REFUSED
        if (is_rejected or meta.deletion_timestamp) and placeholder.status.nominated_node_name:
            cleared = await self._tasks.write(PatchObject(POD, meta, {"status": {"nominatedNodeName": ""}}, "status"))
            answer = answer if is_rejected else cleared
        if answer.result in (WriteResult.REFUSED, WriteResult.FAILED):
            self._warnings.warn("removing placeholder %s: %s", placeholder.key, answer.error)
            return _REJECTED_S if is_rejected else _RETRY_S
        if meta.deletion_timestamp or self._existing.get(meta.name, placeholder).metadata.deletion_timestamp is None:
            self.deleted(placeholder)
        return 0.0

    def _failed(self, target: _Target, answer: Answered) -> float:
        if answer.result in (WriteResult.REFUSED, WriteResult.GONE):  # GONE refers to the namespace
            self._on_rejected(target, answer.message)
        elif answer.result is WriteResult.FAILED:
            self._warnings.warn("placeholder for pod %s: %s", target.pod.key, answer.error)
        return _RETRY_S

    def _on_rejected(self, target: _Target, cause: str) -> None:
        if isinstance(target.pod, RaisedPod):  # the PriorityClass copied from a foreign pod may be the cause
            self._foreign.forget_class(target.pod.pod.spec.priority_class_name)
            if self._targets.pop(target.name, None) and (placed := self._cluster.placed(target.pod.uid)):
                self.keep(placed.info, target.node_name, target.reason)
            return
        now_s = self._tasks.now_s
        namespace = target.pod.pod.metadata.namespace
        self._core.observer.placeholder_refused()
        if namespace not in self._suspended_until_s:
            self._warnings.warn("a placeholder for pod %s was refused; see berth doctor: %s", target.pod.key, cause)
            other = target.scheduler_name
            note = f"Nothing is reserved against {other} for pods of this namespace; see berth doctor: {cause}"
            self._record_event(target, "Warning", "PlaceholderRefused", note)
        recent = {name: end_s for name, end_s in self._suspended_until_s.items() if now_s < end_s + 10 * _REJECTED_S}
        self._suspended_until_s = recent | {namespace: now_s + _REJECTED_S}
        self._is_proven = False

    def _record_event(self, target: _Target, event_type: str, reason: str, note: str) -> None:
        pod = target.pod.pod
        self._tasks.emit(RecordEvent(pod, event_type, reason, "Scheduling", note, pod.spec.scheduler_name))


def _variant(pod: PodInfo) -> str:
    """Return a suffix that gives a placeholder with a raised priority its own name, since pod priority is immutable."""
    return f"/{pod.priority}" if isinstance(pod, RaisedPod) else ""


def _name_for(pod: PodInfo, node_name: str) -> str:
    return placeholder_name(pod.pod, node_name, _variant(pod))
