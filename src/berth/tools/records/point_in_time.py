"""Reconstructs a cluster's manifests at a given time of a recording or dump, so that commands can use them as input."""

import math
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime, time, timedelta
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from berth.api.json_objects import JsonObject, rfc3339_at, section
from berth.api.meta import Condition
from berth.api.placeholders import is_placeholder
from berth.api.pod import Pod
from berth.api.usage_history import SavedHistory
from berth.core.cluster.jobs.group_kinds import POD_GROUP, SUCCEEDED_POD
from berth.core.cluster.reservations.virtual_pods import VirtualPod, from_recorded
from berth.core.config.versions import DEFAULT, ROWS
from berth.core.scheduling.exports_for_tools import AUDIT_NOMINATION, AUDIT_OUTDATED
from berth.simulated.worlds.input_limits import NO_LIMITS, InputLimits
from berth.simulated.worlds.running_pods import RunningPod, SourceItem, as_manifest, can_load_lazily
from berth.simulated.worlds.snapshot import LAST_DECISIONS
from berth.tools.records import lines
from berth.tools.records.lines import DecisionLine, Header, Line
from berth.tools.records.recording_files import IncompleteStateError, RecordingError, RecordingFile, segments_of

_Key = tuple[str, str, str]  # kind, namespace, name


class Moment(msgspec.Struct, frozen=True):
    """The state of a cluster at the time *now_s* of a recording or dump. Assumed pods appear as bound.

    Attributes:
        items: the cluster's objects. The scheduler's nominations are written into the pods' status.
        decisions: the last scheduling decisions before that time.
        pasts: the historical usage of the tenant queues, for fair sharing.
        virtual_pods: pods that existed only in the scheduler's cache, to reserve resources on nodes for a job.
    """

    header: Header
    now_s: float
    items: list[SourceItem]
    decisions: Sequence[DecisionLine]
    pasts: SavedHistory | None = None
    virtual_pods: Sequence[Pod] = ()

    @property
    def manifests(self) -> list[JsonObject]:
        return list(map(as_manifest, self.items))


def read_moment(path: Path, at: str = "", pod: str = "", limits: InputLimits = NO_LIMITS) -> Moment:
    """Return the cluster's state in the recording *path* at the time *at* (from ``--at``), by default at its end.

    If *pod* (``namespace/name``) is given, and the scheduler's last decision about it up to that time was a binding,
    return the state just after that binding instead. That state shows why the pod got its node.

    Raises:
        RecordingError: a file is invalid, or the recording does not cover the time.
    """
    segments = segments_of(path, limits)
    until_s = _parse_at(at, segments) if at else math.inf
    moment = _moment_at(segments, until_s)
    has_decisions = moment.decisions or len(segments) > 1  # a dump has none, and is read only once
    placed_s = _placed_at_s(segments, pod, until_s) if pod and has_decisions else until_s
    return moment if placed_s == until_s else _moment_at(segments, placed_s)


def moment_of(data: bytes, place: str, limits: InputLimits = NO_LIMITS) -> Moment:
    """Return the final cluster state in *data*, the content of a dump or recording file.

    *place* names the file in the message of a `RecordingError`.
    """
    return _moment_at([RecordingFile(place, data, limits)], math.inf)


def time_text(time_s: float, form: str = "%H:%M:%S") -> str:
    """Format a time in the local time zone, as ``--at`` takes it."""
    return datetime.fromtimestamp(time_s, UTC).astimezone().strftime(form)


def _moment_at(segments: Sequence[RecordingFile], until_s: float) -> Moment:
    last_error = RecordingError(f"{segments[0].place}: the recording begins after the time of --at")
    for segment in reversed(segments):
        try:
            if (header := segment.header()).t <= until_s:
                return moment_after(header, _lines_until(segment, until_s))
        except IncompleteStateError as error:
            last_error = error
    raise last_error


def _lines_until(segment: RecordingFile, until_s: float) -> Iterator[Line]:
    return takewhile(lambda line: lines.time_of(line) <= until_s, (line for _, line in segment.lines()))


def _placed_at_s(segments: Sequence[RecordingFile], pod: str, until_s: float) -> float:
    for segment in reversed(segments):
        decisions = (line for line in _lines_until(segment, until_s) if isinstance(line, DecisionLine))
        try:
            latest = deque(
                (line for line in decisions if pod in (line.group.members if line.group else (line.pod,))), maxlen=1
            )
        except IncompleteStateError:  # a file that ends within the state has no decisions
            continue
        if latest:
            return latest[0].t if latest[0].out == "bind" else until_s
    return until_s


def _parse_at(text: str, segments: Sequence[RecordingFile]) -> float:
    """Parse the value of ``--at`` into a Unix time. Raises `RecordingError` if the recording files do not cover it.

    A time without a date, such as ``10:31:07``, means its last occurrence before the recording ends. A whole second
    means the end of that second, so that all its events are included.
    """
    first_s = segments[0].header().t
    last_s = _moment_at(segments, math.inf).now_s
    try:
        if ":" in text[:3]:
            clock = time.fromisoformat(text)
            wanted = datetime.combine(datetime.fromtimestamp(last_s, clock.tzinfo), clock)
            wanted -= timedelta(days=wanted.timestamp() > last_s)
        else:
            wanted = datetime.fromisoformat(text)
        start_s = wanted.timestamp()
    except ValueError, OverflowError:
        raise RecordingError(f"--at: want a time such as 10:31:07 or 2030-01-07T10:31:07Z, got {text!r}") from None
    end_s = start_s if wanted.microsecond else math.nextafter(start_s + 1, 0)
    if end_s < first_s or start_s > last_s:
        first, last = (time_text(each, "%Y-%m-%dT%H:%M:%S") for each in (first_s, last_s))
        raise RecordingError(f"--at: the recording covers {first} to {last}, got {text!r}")
    return end_s


def moment_after(header: Header, recorded: Iterable[Line]) -> Moment:
    state = _State()
    now_s = header.t
    pasts = None
    decisions = deque[DecisionLine](maxlen=LAST_DECISIONS)
    for line in recorded:
        now_s = max(now_s, lines.time_of(line))
        if isinstance(line, DecisionLine):
            decisions.append(line)
        elif isinstance(line, lines.UsageLine):
            pasts = line.pasts
        else:
            state.apply(line)
    return Moment(header, now_s, state.items(header.minor), list(decisions), pasts, state.virtual_pods())


def manifest_of(kind_name: str, obj: Any, minor: str) -> JsonObject:
    """Turn a recorded object into a manifest.

    *kind_name* is a key of `KINDS`. A PodGroup gets the form that the Kubernetes version *minor* serves.
    """
    kind = lines.KINDS[kind_name]
    fields = msgspec.json.decode(msgspec.json.encode(obj))
    if kind is SUCCEEDED_POD:
        return {"apiVersion": "v1", "kind": "Pod", "spec": {}, **fields, "status": {"phase": "Succeeded"}}
    version = kind.group_version
    if kind.name == POD_GROUP.name:
        version = next((row for row in ROWS if row.minor == minor), DEFAULT).behaviours.pod_group_version
        if section(fields, "spec").pop("disruptionMode", None) in ("PodGroup", {"all": {}}):
            fields["spec"]["disruptionMode"] = {"all": {}} if version == POD_GROUP.group_version else "PodGroup"
    return {"apiVersion": version, "kind": kind.name.partition(".")[0], **fields}


class _State:
    """The cluster's objects, accumulated from the lines of a recording."""

    def __init__(self) -> None:
        self._objects: dict[_Key, Any] = {}
        self._assumed: dict[_Key, Any] = {}
        self._rows: dict[_Key, int] = {}
        self._placed: dict[str, lines.PlacedLine] = {}  # by uid
        self._nominated: dict[str, tuple[Pod, ...]] = {}
        self._manifests: list[JsonObject] = []

    def apply(self, line: Line) -> None:
        match line:
            case lines.ObjectLine():
                self._change(line)
            case lines.NodeLine():
                self._objects[_key("node", line.node)] = line.node
                self._rows[_key("node", line.node)] = line.row
            case lines.QueuedLine():
                self._objects[_key("pod", line.queued)] = line.queued
            case lines.AssumedLine():
                self._assumed[_key(line.assumed, line.object)] = None if line.ended else line.object
            case lines.PlacedLine():
                self._placed[line.uid] = line
            case lines.NominatedLine():
                self._nominated[line.nominated] = line.pods
            case lines.ManifestLine():
                self._manifests.append(line.manifest)

    def _change(self, line: lines.ObjectLine[Any]) -> None:
        obj: Any = line.now or line.gone
        key = _key(line.kind, obj)
        if line.now is not None and line.audit in ("", *AUDIT_OUTDATED):
            self._objects[key] = obj
            return
        is_removed = line.gone is not None or (line.audit != AUDIT_NOMINATION and self._objects.get(key) == obj)
        if is_removed:
            self._objects.pop(key, None)
            self._placed.pop(obj.metadata.uid, None)

    def virtual_pods(self) -> list[Pod]:
        return [
            pod for pods in self._nominated.values() for pod in map(from_recorded, pods) if isinstance(pod, VirtualPod)
        ]

    def items(self, minor: str) -> list[SourceItem]:
        nominated = {pod.uid: name for name, pods in self._nominated.items() for pod in pods}
        replaced = {section(each, "metadata").get("uid") for each in self._manifests}
        found: list[SourceItem] = []
        for key in sorted(self._objects, key=lambda key: self._rows.get(key, math.inf)):
            allocated = self._assumed.get((lines.ALLOCATION, *key[1:])) if key[0] == "resourceclaim" else None
            obj = allocated or self._assumed.get(key) or self._objects[key]
            is_unbound_pod = isinstance(obj, Pod) and not (obj.spec.node_name or is_placeholder(obj))
            if is_unbound_pod:
                obj = self._as_seen_by_scheduler(obj, nominated.get(obj.uid, ""))
            if obj.metadata.uid not in replaced:
                manifest = partial(manifest_of, key[0], obj, minor)
                is_lazy = key[0] == "pod" and can_load_lazily(obj)
                found.append(RunningPod(obj, manifest) if is_lazy else manifest())
        return [*found, *self._manifests]

    def _as_seen_by_scheduler(self, pod: Pod, nominated: str) -> Pod:
        """Return an unbound pod as the scheduler saw it: with its *nominated* node, and bound if it was assumed."""
        placed = self._placed.get(pod.uid)
        status = replace(pod.status, nominated_node_name=nominated)
        if placed is None or not placed.node:
            return replace(pod, status=status)
        since = rfc3339_at(placed.t) if placed.t else None
        status = replace(
            status, conditions=(Condition(type="PodScheduled", status="True", last_transition_time=since),)
        )
        return replace(pod, spec=replace(pod.spec, node_name=placed.node), status=status)


def _key(kind: str, obj: Any) -> _Key:
    return kind, obj.metadata.namespace, obj.metadata.name
