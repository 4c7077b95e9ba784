"""Simulates the kubelets: starts, finishes and removes pods on virtual timers, and logs each change of a pod.

A pod that the source shows over a minute past its grace period counts as stuck, and never terminates.
"""

import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from heapq import heapify, heappop, heappush
from typing import Final, Literal, NamedTuple

import msgspec

from berth.api.json_objects import JsonObject, items, parse_time, section, with_condition
from berth.core.messages.core_events import CoreEvent
from berth.core.messages.instructions import CallPlugin
from berth.simulated.apiserver.storage.store import Key
from berth.simulated.controllers.job import release
from berth.simulated.controllers.job_failures import awaits_termination
from berth.simulated.controllers.pods import is_active, is_terminating, phase
from berth.simulated.controllers.state import Id, controller_of
from berth.simulated.worlds.checkpoints import Checkpoints
from berth.simulated.worlds.gangs import Members, gang_of
from berth.simulated.worlds.generated_claims import create_claims, release_devices
from berth.simulated.worlds.simulated_api_server import ROLLED_OUT, SimulatedApiServer, key_in_store, naming
from berth.simulated.worlds.snapshot import InputError, title_of
from berth.simulated.worlds.time_annotations import CHECKPOINTS_EVERY, RUNS_FOR, WAITS_AT_MOST, annotated_s
from berth.simulated.worlds.workloads import SIMULATED_WORKLOADS, SimulatedControllers

PodChange = Literal[
    "created", "bound", "unschedulable", "preempted", "evicted", "finished", "dropped", "gone", "idle", "working"
]
"""A *dropped* pod was deleted for pending too long. A started gang member is *idle* until its gang has its minimum."""

_Step = Literal["Running", "done", "overdue", "dropped", "gone"]

_STUCK_S: Final = 60.0  # a loaded pod that is this far past its grace period is stuck terminating
_LAST_CHANCE_S: Final = 0.001  # lets the scheduler run at a pod's wait limit, before the pod is dropped
_COUNTED_S: Final = 0.001  # lets the Job controller count a failed pod before the pod is removed
_MAX_PREEMPTIONS: Final = 10  # preemptions of one pod and its replacements without progress; this many mean a livelock
_DISRUPTIONS: Final[dict[str, PodChange]] = {"PreemptionByScheduler": "preempted", "EvictionByEvictionAPI": "evicted"}


CallTimer = Callable[[CallPlugin], list[CoreEvent]]
"""Calls a timer of a user's plugin, and returns the events for the core."""


class Timing(msgspec.Struct, frozen=True):
    """The settings for how simulated pods behave over time.

    Attributes:
        ready_after_s: the time from a pod's binding until it is ready.
        job_takes_s: the default run time of a Job's pod. None means forever.
        is_annotated: honor `activeDeadlineSeconds` and the time annotations, which override the defaults here.
        wait_at_most_s: with *is_annotated*, the default time after which a pending pod is deleted. It does not apply to
            the pods of apps/v1 workloads.
        call_timer: runs the timers of user plugins. With None, these timers do not run.
    """

    ready_after_s: float = 0.0
    job_takes_s: float | None = None
    is_annotated: bool = False
    wait_at_most_s: float | None = None
    call_timer: CallTimer | None = None

    @property
    def pods_end(self) -> bool:
        return self.is_annotated or self.job_takes_s is not None


class PodEvent(msgspec.Struct, frozen=True):
    """A change of the pod ``namespace/name``. For a new pod, *replaces* names its deleted predecessor, if any.

    If the change interrupts the pod's work, *checkpoint_s* is the time of the last checkpoint of that work, if any.
    For a preemption or an eviction, *message* is that of the pod's condition.
    """

    at_s: float
    what: PodChange
    pod: str
    node: str = ""
    replaces: str = ""
    checkpoint_s: float | None = None
    message: str = ""


class _Timer(NamedTuple):
    at_s: float
    key: Key
    uid: str
    step: _Step


def in_phase(pod: JsonObject, new_phase: str, now: str) -> JsonObject:
    status = section(pod, "status")
    ready = {"type": "Ready", "status": str(new_phase == "Running")}
    conditions = with_condition(items(status, "conditions"), ready, now)
    return {**pod, "status": {"startTime": now, **status, "phase": new_phase, "conditions": conditions}}


class PodLifecycle:
    """The simulated kubelets. Containers never fail, and a deleted pod takes its whole grace period."""

    def __init__(self, server: SimulatedApiServer, controllers: SimulatedControllers, timing: Timing) -> None:
        self.history: list[PodEvent] = []
        self._server = server
        self._controllers = controllers
        self._timing = timing
        self._timers: list[_Timer] = []
        self._lost: dict[str, tuple[str, ...]] = {}  # pods without a replacement yet, by their controller's uid
        self._rounds: dict[str, int] = {}  # preemptions of a pod and its predecessors since the last progress
        self._returning: set[str] = set()  # the victims, and then their replacements; binding one is no progress
        self._gangs: dict[Id, Members] = {}
        self._checkpoints = Checkpoints()
        self._is_livelocked = False
        self._is_late: Callable[[], bool] = bool

    @property
    def is_endless(self) -> bool:
        """True if the simulation must stop early, because of a preemption livelock or the deadline of `stopping`."""
        return self._is_livelocked or self._is_late()

    @contextmanager
    def stopping(self, is_late: Callable[[], bool]) -> Iterator[None]:
        """Within this block, stop any simulation as soon as *is_late* returns True."""
        before = self._is_late
        self._is_late = lambda: before() or is_late()
        try:
            yield
        finally:
            self._is_late = before

    @property
    def next_timer_s(self) -> float:
        if self._timing.is_annotated:
            while self._timers and self._pod_of(self._timers[0]) is None:
                heappop(self._timers)  # a stale timer would prolong the run
        return self._timers[0].at_s if self._timers else math.inf

    def load(self, pod: JsonObject) -> None:
        """Set the timers that remove, drop or finish a pod from the snapshot. An unready pod stays unready."""
        if is_terminating(pod):
            if _deletion_s(pod) > self._server.now_s - _STUCK_S:
                self._set_timer(pod, "gone", _deletion_s(pod))
        elif not _node(pod):
            self._limit_wait(pod)
        elif self._timing.pods_end and is_active(pod):
            self._started(pod, _start_s(pod) if pod["status"].get("startTime") else self._server.now_s, has_peers=True)
        elif phase(pod) == "Succeeded":
            self._stopped(pod)

    def changed(self, old: JsonObject | None, new: JsonObject) -> None:
        if old is None:
            self._created(new)
        if not _node(new):
            became_unschedulable = old and _is_unschedulable(new) and not _is_unschedulable(old)
            if became_unschedulable:
                self._record("unschedulable", new)
            lost_nomination = old is not None and _is_nominated(old) and not _is_nominated(new)
            if old is None or lost_nomination:
                self._limit_wait(new)
        elif not (old and _node(old)):
            self._record("bound", new)
            self._set_timer(new, "Running", self._server.now_s + self._timing.ready_after_s)
        if not old:
            return
        if is_terminating(new) and not is_terminating(old):
            self._deleted(old, new)
        elif is_terminating(new) and _deletion_s(new) < _deletion_s(old):  # a second deletion has shortened the period
            self._set_timer(new, "gone", _deletion_s(new))
        elif is_active(old) and not is_active(new):
            self._record("finished", new)
            self._stopped(new)
            release_devices(self._server, new)

    def gone(self, pod: JsonObject) -> None:
        self._record("gone", pod)
        release_devices(self._server, pod)
        if is_active(pod):
            self._stopped(pod)
        if is_terminating(pod):
            self._controllers.replace_pod(pod, is_gone=True)

    def fire_timer(self) -> None:
        timer = heappop(self._timers)
        server = self._server
        pod = self._pod_of(timer)
        if pod is None:
            return
        if timer.step == "gone" and self._job_must_count_first(pod):
            server.put(in_phase(pod, "Failed", server.registry.now()))
            self._set_timer(pod, "gone", server.now_s + _COUNTED_S)
        elif timer.step == "gone":
            server.remove(pod)
        elif timer.step == "dropped":
            self._record("dropped", pod)
            for each in (*self._workloads(pod)[-1:], pod):  # a workload would only create the pod again
                server.remove(each)
        elif timer.step == "Running":
            server.put(in_phase(pod, "Running", server.registry.now()))
            self._started(pod, server.now_s)
        elif _keep_pods_running(workloads := self._workloads(pod)):
            server.remove(workloads[-1])
        else:
            server.put(in_phase(pod, "Succeeded", server.registry.now()))

    def _job_must_count_first(self, pod: JsonObject) -> bool:
        is_uncounted = release(pod) is not pod and phase(pod) not in ("Succeeded", "Failed")
        return is_uncounted and any(map(awaits_termination, self._workloads(pod)))

    def _pod_of(self, timer: _Timer) -> JsonObject | None:
        """Return the timer's pod, or None if the timer is stale because the pod was deleted or has changed state."""
        pod = self._server.get("Pod", *timer.key)
        if pod is None or pod["metadata"]["uid"] != timer.uid:
            return None
        if timer.step == "gone":
            return pod if is_terminating(pod) else None
        if timer.step == "dropped":
            is_pending = is_active(pod) and not _node(pod)
            return pod if is_pending and not _is_nominated(pod) else None
        return pod if is_active(pod) and _node(pod) else None

    def _workloads(self, pod: JsonObject) -> list[JsonObject]:
        """Return the pod's chain of simulated controllers, nearest first, such as its ReplicaSet and Deployment."""
        chain = [pod]
        while (owner := controller_of(chain[-1])) and owner["kind"] in SIMULATED_WORKLOADS:
            workload = self._server.get(owner["kind"], pod["metadata"]["namespace"], owner["name"])
            if workload is None or workload["metadata"]["uid"] != owner["uid"]:
                break
            if workload in chain:  # the owner references form a cycle
                break
            chain.append(workload)
        return chain[1:]

    @contextmanager
    def trial(self) -> Iterator[None]:
        """Restore the history and the timers at the end of the block. Each timer has as much time left as before."""
        timers = list(self._timers)
        lost = dict(self._lost)
        gangs = dict(self._gangs)
        events = len(self.history)
        start_s = self._server.now_s
        rounds = dict(self._rounds), set(self._returning), self._is_livelocked
        checkpoints = self._checkpoints.state()
        try:
            yield
        finally:
            self._checkpoints.restore(checkpoints, self._server.now_s - start_s)
            self._timers = [each._replace(at_s=each.at_s + self._server.now_s - start_s) for each in timers]
            self._lost = lost
            self._gangs = gangs
            self._rounds, self._returning, self._is_livelocked = rounds
            del self.history[events:]

    def _created(self, pod: JsonObject) -> None:
        owner = (controller_of(pod) or {}).get("uid", "")
        lost = self._lost.pop(owner, ("",))
        replaces = _name(pod) if _name(pod) in lost else lost[0]
        if len(lost) > 1:
            self._lost[owner] = tuple(each for each in lost if each != replaces) or (replaces,)
        self._checkpoints.inherit(_name(pod), replaces)
        self._record("created", pod, replaces)
        with naming(pod):
            create_claims(self._server, pod)

    def _deleted(self, old: JsonObject, pod: JsonObject) -> None:
        checkpoint_s = self._checkpoints.interrupt(_name(pod), self._server.now_s)
        condition = _condition(pod, "DisruptionTarget")
        if disruption := _DISRUPTIONS.get(condition.get("reason", "")):
            self._record(disruption, pod, checkpoint_s=checkpoint_s, message=condition.get("message", ""))
        self._set_timer(pod, "gone", _deletion_s(pod))
        if is_active(old):
            self._stopped(pod)
        if is_active(old) and (owner := controller_of(pod)):
            self._lost[owner["uid"]] = (*self._lost.get(owner["uid"], ()), _name(pod))
            self._controllers.replace_pod(pod, is_gone=False)

    def _started(self, pod: JsonObject, start_s: float, *, has_peers: bool = False) -> None:
        """Start a running pod's deadline and run time. A gang member's run time starts once the gang has its minimum.

        *has_peers* skips that wait. It is set for pods from the snapshot, whose peers may have succeeded and been
        deleted.
        """
        if not self._timing.pods_end:
            return
        deadline_s = pod["spec"].get("activeDeadlineSeconds") if self._timing.is_annotated else None
        if deadline_s is not None and not _keep_pods_running(self._workloads(pod)):
            self._set_timer(pod, "overdue", start_s + deadline_s)
        if gang := gang_of(pod, self._server.get):
            members = self._gangs.get(gang.source, Members())
            if members.number + 1 < gang.minimum and not has_peers:
                self._gangs[gang.source] = members._replace(idle=members.idle | {key_in_store(pod)})
                self._record("idle", pod)
                return
            working = members.working | members.idle | {key_in_store(pod)}
            self._gangs[gang.source] = Members(working=working, succeeded=members.succeeded)
            for peer in self._pods_at(members.idle):
                self._record("working", peer)
                self._work(peer, start_s)
        self._work(pod, start_s)

    def _work(self, pod: JsonObject, start_s: float) -> None:
        annotated = (pod, *self._workloads(pod)) if self._timing.is_annotated else ()
        interval_s = annotated_s(CHECKPOINTS_EVERY, *annotated)
        saved_s = self._checkpoints.resume(_name(pod), start_s, interval_s) if interval_s else 0.0
        takes_s = annotated_s(RUNS_FOR, *annotated)
        if takes_s is None and (controller_of(pod) or {}).get("kind") == "Job":
            takes_s = self._timing.job_takes_s
        if takes_s is not None:
            self._set_timer(pod, "done", start_s + max(takes_s - saved_s, 0.0))

    def _stopped(self, pod: JsonObject) -> None:
        """Remove a finished or deleted pod from its gang. Below the minimum, the others lose their unsaved work."""
        gang = gang_of(pod, self._server.get) if self._timing.pods_end and _node(pod) else None
        if gang is None:
            return
        idle, working, succeeded = self._gangs.get(gang.source, Members())
        own = {key_in_store(pod)}
        has_succeeded = phase(pod) == "Succeeded"
        members = Members(idle - own, working - own, succeeded + has_succeeded)
        interrupts_gang = members.working and members.number < gang.minimum and not has_succeeded
        if interrupts_gang:
            self._timers = [timer for timer in self._timers if timer.step != "done" or timer.key not in members.working]
            heapify(self._timers)
            for peer in self._pods_at(members.working):
                self._record("idle", peer, checkpoint_s=self._checkpoints.interrupt(_name(peer), self._server.now_s))
            members = Members(idle=members.idle | members.working, succeeded=succeeded)
        self._gangs[gang.source] = members

    def _pods_at(self, keys: frozenset[Key]) -> Iterator[JsonObject]:
        return filter(None, (self._server.get("Pod", *key) for key in sorted(keys)))

    def _limit_wait(self, pod: JsonObject) -> None:
        if not self._timing.is_annotated:
            return
        limit_s = annotated_s(WAITS_AT_MOST, pod, *self._workloads(pod))
        if limit_s is None and (controller_of(pod) or {}).get("kind") not in ROLLED_OUT:
            limit_s = self._timing.wait_at_most_s
        if limit_s is not None:
            self._set_timer(pod, "dropped", self._server.now_s + limit_s + _LAST_CHANCE_S)

    def _set_timer(self, pod: JsonObject, step: _Step, at_s: float) -> None:
        heappush(self._timers, _Timer(at_s, key_in_store(pod), pod["metadata"]["uid"], step))

    def _record(
        self, what: PodChange, pod: JsonObject, replaces: str = "", checkpoint_s: float | None = None, message: str = ""
    ) -> None:
        self.history.append(PodEvent(self._server.now_s, what, _name(pod), _node(pod), replaces, checkpoint_s, message))
        if self._returning or what == "preempted":
            self._detect_livelock(what, _name(pod), replaces)

    def _detect_livelock(self, what: PodChange, name: str, replaces: str) -> None:
        """Detect a livelock in which pods are preempted, replaced and preempted again while no other pod is bound.

        That can happen if a victim's replacement breaks the preemptor's spread constraint, which no nomination
        prevents.
        """
        if what == "bound" and name not in self._returning:
            self._rounds.clear()
        elif replaces in self._returning:
            self._returning.remove(replaces)
            self._returning.add(name)
            self._rounds[name] = self._rounds.pop(replaces, 0)
        elif what == "preempted":
            self._returning.add(name)
            self._rounds[name] = self._rounds.get(name, 0) + 1
            if self._rounds[name] >= _MAX_PREEMPTIONS:
                self._is_livelocked = True
                self._server.note(f"The run was stopped: pods like {name} are preempted and return without end.")


def _name(pod: JsonObject) -> str:
    return "/".join(key_in_store(pod))


def _node(pod: JsonObject) -> str:
    return section(pod, "spec").get("nodeName") or ""


def _is_nominated(pod: JsonObject) -> bool:
    return bool(section(pod, "status").get("nominatedNodeName"))


def _keep_pods_running(workloads: list[JsonObject]) -> bool:
    return any(each["kind"] in ROLLED_OUT for each in workloads)


def _start_s(pod: JsonObject) -> float:
    text = pod["status"]["startTime"]
    try:
        return parse_time(text).timestamp()
    except ValueError as error:
        raise InputError(f"{title_of(pod)}: status.startTime: want a valid time, got {text!r:.80}") from error


def _deletion_s(pod: JsonObject) -> float:
    return parse_time(pod["metadata"]["deletionTimestamp"]).timestamp()


def _is_unschedulable(pod: JsonObject) -> bool:
    return bool(_condition(pod, "PodScheduled").get("reason"))


def _condition(pod: JsonObject, kind: str) -> JsonObject:
    conditions = items(section(pod, "status"), "conditions")
    return next((each for each in conditions if each.get("type") == kind), {})
