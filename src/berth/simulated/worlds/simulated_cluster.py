"""`SimulatedCluster`: a copy of a cluster that can be changed, run in virtual time, and rolled back.

A *trial* is a block whose changes are rolled back at its end. It keeps an undo log of the changed objects, and sends
their old versions to the scheduler core as ordinary events. Copying the core instead would take seconds in a large
cluster. Neither the clock nor the attempt counts of pending pods are rolled back, so a tie between nodes may be broken
differently after a trial.
"""

import math
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, replaced, section, with_condition, without
from berth.api.pod import Pod
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.cache import Cluster
from berth.core.config.effective import EffectiveConfig
from berth.core.messages.core_events import ScheduleOne, Tick
from berth.core.messages.metrics_observer import Observer
from berth.core.scheduler import Scheduler
from berth.simulated.apiserver.kinds.errors import StatusError
from berth.simulated.apiserver.storage.object_registry import DeleteOptions
from berth.simulated.apiserver.storage.store import Change, Entry
from berth.simulated.controllers.job import end_of
from berth.simulated.controllers.state import Id, controller_of
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.generated_claims import create_claims, release_devices
from berth.simulated.worlds.lazy_pod_cache import LazyPodCache
from berth.simulated.worlds.loading import checked_placeholders, complete_budgets, load_existing, note_gaps
from berth.simulated.worlds.node_copies import node_objects_like
from berth.simulated.worlds.pod_lifecycle import PodEvent, PodLifecycle, Timing
from berth.simulated.worlds.simulated_api_server import ROLLED_OUT, SimulatedApiServer, key_in_store, kind_name, naming
from berth.simulated.worlds.simulated_scheduler import SimulatedScheduler, limits_of, notes_on_plugins, queue_order
from berth.simulated.worlds.snapshot import Snapshot, with_all_manifests, with_placeholders_apart, without_data
from berth.simulated.worlds.workload_sizes import check_daemon_pods
from berth.simulated.worlds.workloads import SIMULATED_WORKLOADS, SimulatedControllers, pending_copy

__all__ = ["PodEvent", "SimulatedCluster", "Timing"]

_IDENTITY: Final = ("uid", "creationTimestamp", "finalizers")
_SHORTEST_STEP_S: Final = 0.001  # so that time advances even if a timer is set for now again and again
_CYCLES_PER_POD: Final = 20  # bounds the cycles without progress; a queueing hint may requeue a pod after each failure
_SPARE_CYCLES: Final = 20_000  # added to that bound, because each time slice of a long search takes a cycle
_NODE_IS_GONE: Final = {"type": "DisruptionTarget", "status": "True", "reason": "DeletionByPodGC"}


class JobFailure(NamedTuple):
    """The permanent failure of the Job ``namespace/name``, with the reason of its Failed condition."""

    at_s: float
    job: str
    uid: str
    reason: str


def _new_failed_condition(old_job: JsonObject, job: JsonObject) -> JsonObject | None:
    """Return the Job's Failed condition, if the Job has failed since its version *old_job*."""
    end = end_of(job)
    has_failed = end and end["type"] == "Failed"
    return end if has_failed and not end_of(old_job) else None


def _is_edited_in_place(before: Entry | None, obj: JsonObject | None) -> bool:
    """Return True if an update can undo the change from *before* to *obj*. For a pod, that holds only for a resize."""
    if before is None or obj is None or before.obj["metadata"]["uid"] != obj["metadata"]["uid"]:
        return False
    return obj["kind"] != "Pod" or bool(obj["spec"].get("nodeName") and _without_size(before.obj) == _without_size(obj))


def _without_size(pod: JsonObject) -> tuple[object, ...]:
    status = section(pod, "status")
    metadata = without(pod["metadata"], "resourceVersion", "generation")
    return metadata, without(pod["spec"], "containers"), status.get("phase"), status.get("conditions")


class SimulatedCluster:
    """A simulated cluster with an API server, controllers, kubelets and the scheduler.

    After construction, the controllers have created their pods, and pending pods are queued but not yet attempted. The
    scheduler sees each write immediately. Returned objects are shared, and must not be mutated.

    Attributes:
        history: the events of all pods since the start.
        failures: the Jobs that have failed since the start.
        on_delivery: called whenever the scheduler has received all changes, before its next cycle.

    Raises:
        InputError: an object is invalid. The write methods may raise this too.
        ConfigError: a scheduler profile cannot be built.
    """

    def __init__(
        self,
        snapshot: Snapshot,
        effective: EffectiveConfig,
        *,
        seed: int | None = None,
        timing: Timing | None = None,
        observer: Observer | None = None,
    ) -> None:
        snapshot = with_placeholders_apart(snapshot)
        self.effective = effective
        self._timing = timing = timing or Timing()
        if timing.pods_end:  # every running pod needs its timers
            snapshot = with_all_manifests(snapshot)
        self._origin = replace(snapshot, objects=(), running=(), seed=snapshot.seed if seed is None else seed)
        # The manifests of new pods, without the defaults that the API server adds.
        self.written_pods = [obj for obj in snapshot.objects if obj["kind"] == "Pod" and not obj["metadata"].get("uid")]
        self.source_kinds = {obj["kind"] for obj in snapshot.objects}
        self.has_existing_pods = any(obj["kind"] == "Pod" and obj["metadata"].get("uid") for obj in snapshot.objects)
        self._server = server = SimulatedApiServer(effective.row.minor, snapshot.now_s)
        self._lazy_pods = LazyPodCache(server, snapshot.running)
        self._controllers = SimulatedControllers(
            server,
            self._lazy_pods,
            snapshot.limits,
            jobs_end=timing.pods_end,
            groups_for_owners=effective.config.groups_for_owners,
        )
        self._lifecycle = PodLifecycle(server, self._controllers, timing)
        self.history = self._lifecycle.history
        self.failures: tuple[JobFailure, ...] = ()
        self.on_delivery: Callable[[], None] | None = None
        self.stopping = self._lifecycle.stopping
        self._observer = observer
        self._placeholders = {pod.key: pod for pod in checked_placeholders(server, snapshot)}
        self._core = self._new_core()
        self._is_core_loaded = False
        self._journals: list[dict[Id, Entry | None]] = []  # for each open trial, the objects before their first change
        self._joining: tuple[str, ...] = ()  # new nodes, cordoned until their DaemonSets' pods were tried
        self._progress_s = server.now_s
        self._load(snapshot)

    def _new_core(self) -> SimulatedScheduler:
        core = SimulatedScheduler(
            self._server, self.effective, self._origin.seed, self._observer, self._timing.call_timer
        )
        core.cluster.placeholders.update(self._placeholders)
        return core

    def _load(self, snapshot: Snapshot) -> None:
        server = self._server
        check_daemon_pods(server, snapshot)
        manifests = load_existing(server, snapshot)
        complete_budgets(server, self._lazy_pods, snapshot)
        server.changes.clear()
        for kind in server.resources:
            for obj in server.all(kind):
                self._controllers.load(kind, obj)
                if kind == "Pod":
                    self._lifecycle.load(obj)
        for manifest in manifests:
            with naming(manifest, snapshot.places):
                server.apply(manifest)
            if manifest["kind"] in SIMULATED_WORKLOADS:
                self.reconcile()
        self.reconcile()
        while self._lifecycle.next_timer_s <= self.now_s and manifests:
            self._fire_timers()
        note_gaps(server, snapshot)
        self._core.load(snapshot.places, snapshot.pasts, self._lazy_pods.unstored.values())
        self._is_core_loaded = True
        self._deliver()

    # -- reading --------------------------------------------------------------------------------------------------

    @property
    def scheduler(self) -> Scheduler:
        """The scheduler core. `trial` may rebuild it and `cluster`, so keep no reference to either across a trial."""
        return self._core.scheduler

    @property
    def cluster(self) -> Cluster:
        return self._core.cluster

    @property
    def source(self) -> Snapshot:
        """The snapshot from which the simulation started, without its objects."""
        return self._origin

    @property
    def now_s(self) -> float:
        return self._server.now_s

    @property
    def notes(self) -> list[str]:
        """Caveats for the user: what this simulation leaves out or could not do."""
        notes = [
            *self._origin.notes,
            *limits_of(self.effective),
            *notes_on_plugins(self.scheduler, self._origin.now_s),
            *self._server.notes,
        ]
        return list(dict.fromkeys((*without_data(notes), *notes)))

    def has_timed_rejections(self) -> bool:
        return self._core.has_timed_rejections()

    @property
    def not_created(self) -> list[str]:
        """The notes about workloads that cannot create their pods."""
        return list(self.failing_workloads)

    @property
    def failing_workloads(self) -> dict[str, Id]:
        """For each note of `not_created`, the workload that the note is about."""
        state = self._controllers.state
        return {text: key for text, uid in self._server.notes.items() if uid and (key := state.find(uid))}

    def get(self, kind: str, namespace: str, name: str) -> JsonObject | None:
        """Return an object, or None. A custom *kind* includes its group, as in ``PodGroup.scheduling.x-k8s.io``."""
        return self._server.get(kind, namespace, name)

    def stored(self, obj: JsonObject) -> JsonObject | None:
        """Return the object with the kind and the name of *obj*, or None."""
        return self._server.stored(obj)

    def all(self, kind: str) -> list[JsonObject]:
        """Return all objects of a kind, in the order of their arrival."""
        if kind == "Pod":
            self._lazy_pods.store_all()
        return self._server.all(kind)

    def controlled_by(self, uids: Collection[str], kind: str) -> list[JsonObject]:
        """Return the objects of a kind whose controller has one of the *uids*, in the order of their arrival."""
        state = self._controllers.state
        owned = {key: obj for uid in sorted(uids) for key, obj in state.dependents(uid) if key.kind == kind}
        controlled = (obj for obj in owned.values() if (controller_of(obj) or {}).get("uid") in uids)
        return sorted(controlled, key=lambda obj: self._server.ranks[obj["metadata"]["uid"]])

    def all_but_pods(self) -> list[JsonObject]:
        return [obj for kind in self._server.resources if kind != "Pod" for obj in self._server.all(kind)]

    def custom_objects(self) -> list[JsonObject]:
        return [obj for kind in self._server.resources if "." in kind for obj in self._server.all(kind)]

    def pod(self, key: str) -> Pod | None:
        namespace, _, name = key.partition("/")
        obj = self.get("Pod", namespace, name)
        return None if obj is None else decoded(obj, Pod)

    def waiting(self) -> list[Pod]:
        """The pods of all schedulers that have no node, in the order of arrival."""
        pods = (each for each in self.cluster.unscheduled.values() if each.metadata.deletion_timestamp is None)
        return sorted(pods, key=lambda each: self._server.ranks[each.uid])

    def checked(self, manifest: JsonObject) -> JsonObject:
        """Return a copy of a manifest of the sources whose fields have the right types. Nothing is stored."""
        with naming(manifest, self._origin.places):
            return self._server.checked(manifest)

    def objects_like(self, node: JsonObject, name: str) -> list[JsonObject]:
        """The objects that `add_node` would add, the Node first."""
        return node_objects_like(self._server, node, name)

    def snapshot(self) -> Snapshot:
        """Return a snapshot of all objects as they are now."""
        objects = [obj for kind in self._server.resources for obj in self.all(kind)]
        notes = (*self._origin.notes, *self._server.notes)
        pasts = quotas_of(self.cluster).history.save()
        return replace(
            self._origin, objects=objects, now_s=self.now_s, notes=notes, pasts=pasts if pasts.teams else None
        )

    # -- writing --------------------------------------------------------------------------------------------------

    def apply(self, manifest: JsonObject) -> JsonObject:
        """Create or update an object, with defaults and admission. A pod of the same name is replaced."""
        if manifest["kind"] in ROLLED_OUT:  # a new workload takes its UID from the pods that name it
            self._lazy_pods.store_all()
        with self._writing(manifest):
            return self._server.apply(self._cordoned_if_joining(manifest))

    def put(self, obj: JsonObject) -> JsonObject:
        """Store an object without admission, including its status and immutable fields. A pending pod is requeued."""
        with self._writing(obj):
            pods = self._server.resources["Pod"]
            old = self._server.store.collection(pods).get(key_in_store(obj)) if obj["kind"] == "Pod" else None
            if old is not None and not old.obj["spec"].get("nodeName"):
                self._core.inform(pods, old, None)
            return self._server.put(self._cordoned_if_joining(obj))

    def patch_new_members(self, group: Id, patch: JsonObject) -> None:
        """Merge *patch* into the spec of each future pod of a built-in PodGroup, as a mutating webhook would.

        Unlike a change of a pod template, this starts no rollout. A trial does not roll it back.
        """
        self._server.member_patches[group] = patch

    def take_off(self, pod: JsonObject) -> JsonObject:
        """Remove *pod* from the cluster, and return it as a pending pod with the same UID and claims.

        `put` the result back before the controllers run, or they may create a replacement.
        """
        copy = pending_copy(self._server, pod)
        old = self._server.stored(pod)
        if old is not None:
            copy["metadata"] |= {name: old["metadata"][name] for name in _IDENTITY if name in old["metadata"]}
            if claims := section(old, "status").get("resourceClaimStatuses"):
                copy["status"]["resourceClaimStatuses"] = claims
            self.remove(old)
        return copy

    def remove(self, obj: JsonObject) -> None:
        """Remove an object immediately, without a grace period.

        Removing a running pod in this way restarts no gang, and an unchanged workload from the snapshot does not
        replace the pod.
        """
        with self.cluster.groups.failures.without_restarts(), self._writing(obj):
            self._server.remove(obj)

    def delete(self, obj: JsonObject) -> None:
        """Delete an object as kubectl does. A pod occupies its node until its grace period ends."""
        with self._writing(obj):
            options = DeleteOptions(policy="Background")
            self._server.registry.delete(self._server.resource_of(obj), key_in_store(obj), options)

    def evict(self, pod: JsonObject) -> str:
        """Evict a pod through the eviction API. Return why that was rejected, or an empty string on success."""
        self.reconcile()
        try:
            self._server.pod_writes.evict(key_in_store(pod), DeleteOptions())
        except StatusError as error:
            return next((each["message"] for each in items(error.details or {}, "causes")), error.message)
        self._deliver()
        return ""

    def add_node(self, like: JsonObject, name: str) -> JsonObject:
        """Add an empty node with the labels, resources, volume limits and devices of the node *like*."""
        node, *others = self.objects_like(like, name)
        for each in others:
            self.put(each)
        return self.put(node)

    @contextmanager
    def _writing(self, obj: JsonObject) -> Iterator[None]:
        with naming(obj):
            yield
            self._deliver()
        self._progress_s = self.now_s

    def _cordoned_if_joining(self, obj: JsonObject) -> JsonObject:
        """Cordon a new node until its DaemonSet pods were attempted, so that other pods cannot fill it first."""
        is_new_node = obj["kind"] == "Node" and self._server.stored(obj) is None
        needs_cordon = is_new_node and not section(obj, "spec").get("unschedulable") and self.all("DaemonSet")
        if not needs_cordon:
            return obj
        self._joining += (obj["metadata"]["name"],)
        return replaced(obj, ("spec", "unschedulable"), True)

    # -- running --------------------------------------------------------------------------------------------------

    def reconcile(self) -> None:
        """Run only the controllers. No time passes."""
        self._deliver()
        while self._controllers.write_next():
            self._deliver()

    def schedule(self) -> None:
        """Run only the scheduler, until it has no more work. No time passes."""
        cycles_without_progress = 0
        while self.scheduler.has_work:
            max_cycles = _SPARE_CYCLES + _CYCLES_PER_POD * len(self.cluster.unscheduled)
            if cycles_without_progress >= max_cycles or self._lifecycle.is_endless:
                break
            events = len(self.history)
            self._core.handle(ScheduleOne())
            self._deliver()
            cycles_without_progress = cycles_without_progress + 1 if events == len(self.history) else 0
        joining = self._joining
        self._joining = ()
        for name in joining:
            if node := self.get("Node", "", name):
                self.put({**node, "spec": without(node["spec"], "unschedulable")})
        if joining:
            self.schedule()

    def run(self, for_s: float | None = None) -> None:
        """Simulate until nothing happens any more, or for exactly *for_s* seconds."""
        end_s = math.inf if for_s is None else self.now_s + for_s
        while self.step(end_s):
            pass
        if self.now_s < end_s < math.inf:
            self._go_to(end_s)

    def step(self, end_s: float = math.inf) -> bool:
        """Do all current work, then advance the clock to the next timer. Return False if none fires by *end_s*."""
        self._settle()
        next_reconcile_at = self._controllers.next_at
        next_s = min(self._lifecycle.next_timer_s, next_reconcile_at.timestamp() if next_reconcile_at else math.inf)
        time_will_pass = self._timing.pods_end and min(next_s, end_s) < math.inf
        if time_will_pass and self.cluster.unscheduled:
            next_s = min(next_s, self._core.next_decision_s(self._progress_s))
        if self.now_s < (wait_until_s := self._progress_s + self._core.patience_s()):
            next_s = min(next_s, self.scheduler.wake_at_s, float(math.ceil(wait_until_s)))
        next_s = max(next_s, self.now_s + _SHORTEST_STEP_S)
        is_past_end = next_s == math.inf or next_s > end_s
        if is_past_end or self._lifecycle.is_endless:
            return False
        self._go_to(next_s)
        return True

    def _go_to(self, time_s: float) -> None:
        self._server.now_s = time_s
        self._settle()

    def _settle(self) -> None:
        """Run the kubelets, the controllers and the scheduler until no object changes. No time passes."""
        events = len(self.history)
        version = None
        while version != self._server.store.version:
            version = self._server.store.version
            self._fire_timers()
            if self.scheduler.has_timed_work(self.now_s):
                self._core.handle(Tick())
                self._deliver()
            self.schedule()
        if events != len(self.history):
            self._progress_s = self.now_s

    def _fire_timers(self) -> None:
        while self._lifecycle.next_timer_s <= self.now_s:
            self._lifecycle.fire_timer()
            self._deliver()
        self.reconcile()

    def _deliver(self) -> None:
        """Deliver all queued watch events to the scheduler, the controllers and the kubelets."""
        changes = self._server.changes
        answers = self._core.answers
        while changes or answers:
            if not changes:
                self._core.handle(answers.popleft())
                continue
            resource, change = changes.popleft()
            kind = kind_name(resource)
            is_gone = change.kind == "DELETED"
            if self._journals:  # the outer trials need not know, because the innermost restores the object
                self._journals[-1].setdefault(Id(kind, *change.key), change.previous)
            if self._is_core_loaded:
                self._core.inform(resource, change.previous, None if is_gone else change.entry)
            self._controllers.observe(kind, change.entry.obj, gone=is_gone)
            self._react(kind, change)
        if self.on_delivery:
            self.on_delivery()

    def _react(self, kind: str, change: Change) -> None:
        server = self._server
        obj = change.entry.obj
        old = change.previous.obj if change.previous else None
        match kind, change.kind:
            case "Pod", "DELETED":
                self._lifecycle.gone(obj)
            case "Pod", _:
                self._lifecycle.changed(old, obj)
            case "Node", "DELETED":
                for pod in self.all("Pod"):
                    if pod["spec"].get("nodeName") == obj["metadata"]["name"]:
                        self._lose_with_node(pod)
            case "Job", "MODIFIED" if old and (end := _new_failed_condition(old, obj)):
                name = "/".join(change.key)
                self.failures += (JobFailure(self.now_s, name, obj["metadata"]["uid"], end.get("reason", "")),)
            case "Node", _:
                self._controllers.add_daemons(old, obj)
            case "PodGroup", "ADDED":
                create_claims(server, obj)
            case "PodGroup", "DELETED":
                release_devices(server, obj)

    def _lose_with_node(self, pod: JsonObject) -> None:
        server = self._server
        conditions = with_condition(items(section(pod, "status"), "conditions"), _NODE_IS_GONE, server.registry.now())
        server.put(replaced(pod, ("status", "conditions"), conditions))
        server.registry.delete(server.resources["Pod"], key_in_store(pod), DeleteOptions(grace_s=0))

    # -- rollback -------------------------------------------------------------------------------------------------

    @contextmanager
    def trial(self) -> Iterator[None]:
        """Roll back all object changes at the end of the block. Changed pending pods are requeued.

        The clock is not rolled back. The cost usually depends only on the number of changes. But the scheduler core is
        rebuilt if a bound or nominated member of a pod group has changed in more than its size, or an attempt, a
        binding or a preemption is in flight, because the core has state about these that the objects do not show.
        """
        joining = self._joining
        failures = self.failures
        self._journals.append({})
        with self._server.trial(), self._controllers.trial(), self._lifecycle.trial():
            try:
                yield
            finally:
                self._deliver()
                self._undo(self._journals.pop())
                self._joining = joining
                self.failures = failures
                self._progress_s = self.now_s

    def _undo(self, journal: dict[Id, Entry | None]) -> None:
        server = self._server
        state = self._controllers.state
        is_busy = self._core.has_tasks or self.scheduler.has_attempts_in_flight
        replaced_keys = [key for key, entry in journal.items() if not _is_edited_in_place(entry, server.get(*key))]
        keeps_core = not is_busy and not any(self._is_placed_group_member(key, journal[key]) for key in replaced_keys)
        restored = [(key, entry) for key, entry in journal.items() if entry is not None]
        for key in reversed(replaced_keys):
            if obj := server.get(*key):
                server.remove(obj)
                state.remove(key.kind, obj)
        restored.sort(key=lambda each: (queue_order(each[1]) if each[0].kind == "Pod" else -1, server.rank_of(each[1])))
        for key, entry in restored:
            state.put(key.kind, server.store.put(server.resources[key.kind], key[1:], entry.obj).obj)
        changes = [server.changes.popleft() for _ in range(len(server.changes))]
        if keeps_core:
            for resource, change in changes:
                self._core.inform(resource, change.previous, None if change.kind == "DELETED" else change.entry)
        else:
            self._core = self._new_core()
            self._core.load({}, self._origin.pasts, self._lazy_pods.unstored.values())
        self._deliver()

    def _is_placed_group_member(self, key: Id, before: Entry | None) -> bool:
        """Return True if *key* is a pod of a pod group that is bound or nominated, now or in its version *before*."""
        if key.kind != "Pod" or not self.cluster.groups.is_on:
            return False
        pods = [decoded(each, Pod) for each in (before.obj if before else None, self.get(*key)) if each]
        return any(
            (pod.spec.node_name or pod.status.nominated_node_name) and self.cluster.group_of(pod) for pod in pods
        )
