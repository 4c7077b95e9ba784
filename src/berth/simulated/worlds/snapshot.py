"""`Snapshot`: the initial state of a simulated cluster, read from manifests, dumps, recordings or a live cluster."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject
from berth.api.placeholders import PLACEHOLDER
from berth.api.pod import Pod
from berth.api.usage_history import SavedHistory
from berth.simulated.worlds.input_limits import DEFAULT_LIMITS, InputLimits
from berth.simulated.worlds.running_pods import RunningPod, as_manifest, in_source_order
from berth.simulated.worlds.skipped import Skipped

DEFAULT_NOW_S: Final = 1_767_225_600.0  # 2026-01-01, for sources without any time
LAST_DECISIONS: Final = 100  # how many decisions the web page lists; enough to scroll through, yet little JSON
WITHOUT_DATA: Final = " had no data from"  # marks the notes about plugins that results show first
METRICS_HEAD: Final = {"apiVersion": "metrics.k8s.io/v1beta1", "kind": "PodMetrics"}

AssumedScheduler = Literal["", "Berth", "kube-scheduler"]
Decided = Literal["bound", "unschedulable", "nominated", "preempted"]


class InputError(Exception):
    """A file, an object or a flag is invalid. The message says where, what was expected, and what was found."""


class PastDecision(msgspec.Struct, frozen=True, rename="camel"):
    """A decision about the pod ``namespace/name``, as the web page lists it."""

    at_s: float
    what: Decided
    pod: str
    node: str


class KueueLists(msgspec.Struct, frozen=True):
    """Kueue's objects in a live cluster.

    *refused* maps each resource that could not be listed cluster-wide to the namespaces in which it could. *error* says
    why nothing was listed.
    """

    is_installed: bool = True
    objects: Sequence[JsonObject] = ()
    refused: Mapping[str, Sequence[str]] = {}
    error: str = ""


class PodMetrics(msgspec.Struct, frozen=True):
    """Unvalidated PodMetrics objects of metrics.k8s.io. *error* says why a live cluster returned none."""

    objects: Sequence[JsonObject] = ()
    error: str = ""


class Snapshot(msgspec.Struct, frozen=True):
    """The objects of a cluster and the settings of its scheduler, merged from all inputs (*sources*).

    Attributes:
        objects: manifests with `apiVersion` and `kind`. An object with a UID already exists, and is stored as it is.
            The others are applied, with defaults and admission. Pending pods are queued in this order.
        now_s: the Unix time of the snapshot.
        version: the Kubernetes version, such as ``1.37``.
        config: the content of the scheduler's configuration file.
        gates: the scheduler's feature gates.
        seed: the scheduler's seed for breaking ties.
        origin: a description of the sources, for messages.
        lacks_leader: *origin* ends with the reason why an expected leader was not used.
        notes: caveats about the sources, for the user.
        gaps: sentences that say which objects of a live cluster are missing. *notes* report these too.
        places: each object's file and line, keyed by `title_of`.
        decisions: the last scheduling decisions of a recording.
        events: unvalidated Events. Explanations quote them, but they are not simulated.
        refused: maps each resource (plural) that could not be listed cluster-wide to the namespaces in which it could.
        skipped: the inputs that the simulation ignores.
        skipped_note: the entry of *notes* that summarizes *skipped*, if any.
        server: the API server's version, if the scheduler of a dump or recording used the rules of *version* instead.
        kueue: Kueue's objects, which are only quoted. None unless the source is a live cluster.
        placeholders: Berth's placeholder pods. Only explanations and dumps read them.
        pasts: the historical usage of the tenant queues, if known.
        running: lazily decoded running pods, which are not in *objects*. Only a command that asks for them gets any.
        begins_s: the Unix time that arrivals are relative to, if ``--history`` or a CSV file of jobs has dates.
        metrics: the measured usage of pods. Only explanations and dumps read it.
        virtual_pods: the reservations of a dumped scheduler. Simulations ignore them, as nothing would release them.
        leader: the name of the leader that supplied *config* for a live cluster, if any.
        deployment: the name of Berth's Deployment, if *config* is from its ConfigMap.
        assumed_scheduler: if *config* is only a guess, the program that was assumed to serve ``default-scheduler``.
        limits: on the pods that the workloads may create.
    """

    objects: Sequence[JsonObject] = ()
    now_s: float = DEFAULT_NOW_S
    version: str | None = None
    config: JsonObject | None = None
    gates: Mapping[str, bool] = {}
    seed: int = 0
    origin: str = ""
    notes: tuple[str, ...] = ()
    places: Mapping[str, str] = {}
    decisions: Sequence[PastDecision] = ()
    events: Sequence[JsonObject] = ()
    refused: Mapping[str, Sequence[str]] = {}
    skipped: Sequence[Skipped] = ()
    skipped_note: str = ""
    server: str = ""
    kueue: KueueLists | None = None
    placeholders: Sequence[JsonObject] = ()
    pasts: SavedHistory | None = None
    begins_s: float | None = None
    gaps: tuple[str, ...] = ()
    running: Sequence[RunningPod] = ()
    metrics: PodMetrics = PodMetrics()
    virtual_pods: Sequence[Pod] = ()
    leader: str = ""
    deployment: str = ""
    assumed_scheduler: AssumedScheduler = ""
    lacks_leader: bool = False
    limits: InputLimits = DEFAULT_LIMITS

    def without_leader(self, remark: str) -> Snapshot:
        """Append to the origin a *remark* on why the leader was not used, unless it is empty or the origin has one."""
        if not remark or self.lacks_leader:
            return self
        return msgspec.structs.replace(self, origin=self.origin + remark, lacks_leader=True)

    @property
    def has_unread_devices(self) -> bool:
        """True if DRA objects are missing because this process or the dumped scheduler lacks their API version."""
        if any(each.reason == "early-devices" for each in self.skipped):
            return True
        return bool(self.server) and not any(obj["kind"] in ("ResourceClaim", "ResourceSlice") for obj in self.objects)


def with_all_manifests(snapshot: Snapshot) -> Snapshot:
    """Move the pods of `running` to `objects`."""
    objects = list(map(as_manifest, in_source_order(snapshot.objects, snapshot.running)))
    return replace(snapshot, objects=objects, running=())


def with_placeholders_apart(snapshot: Snapshot) -> Snapshot:
    """Move placeholder pods from `objects` to `placeholders`, so that no tool mistakes them for pending pods."""
    found = list(filter(_is_placeholder, snapshot.objects))
    if not found:
        return snapshot
    objects = [each for each in snapshot.objects if not _is_placeholder(each)]
    return replace(snapshot, objects=objects, placeholders=(*snapshot.placeholders, *found))


def _is_placeholder(obj: JsonObject) -> bool:
    """Return True if an unvalidated object is a pod with Berth's placeholder scheduling gate."""
    spec = obj.get("spec") if obj["kind"] == "Pod" else None
    gates = spec.get("schedulingGates") if isinstance(spec, dict) else None
    return isinstance(gates, list) and {"name": PLACEHOLDER} in gates


def without_data(notes: Iterable[str]) -> list[str]:
    """Return the notes that say that a user plugin ran without its data, which may make the results meaningless."""
    return [note for note in notes if note.startswith("The plugin ") and WITHOUT_DATA in note]


def is_pod_metrics(obj: JsonObject) -> bool:
    return bool(obj["kind"] == METRICS_HEAD["kind"] and obj["apiVersion"].startswith("metrics.k8s.io/"))


def title_of(obj: JsonObject) -> str:
    """Kind and name, such as ``Pod default/web-1``."""
    meta = obj["metadata"]
    return (
        f"{obj['kind']} {'/'.join(filter(None, (meta.get('namespace'), meta.get('name') or meta.get('generateName'))))}"
    )
