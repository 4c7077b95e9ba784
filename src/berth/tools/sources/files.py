"""Reads files, folders, archives and the standard input into snapshots, and merges snapshots."""

import os
import re
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Final

from msgspec.structs import replace

from berth.api.documents import TextError, text_of
from berth.api.json_objects import JsonObject, parse_time
from berth.simulated.worlds.input_limits import DEFAULT_LIMITS, InputLimits
from berth.simulated.worlds.running_pods import RunningPod, split
from berth.simulated.worlds.skipped import Skipped
from berth.simulated.worlds.snapshot import (
    DEFAULT_NOW_S,
    InputError,
    PodMetrics,
    Snapshot,
    is_pod_metrics,
    title_of,
    with_all_manifests,
    with_placeholders_apart,
)
from berth.simulated.worlds.workload_sizes import check_pods
from berth.tools.explain.formatting import counted, listed
from berth.tools.records.input_budget import InputBudget
from berth.tools.records.migrations import with_current_messages
from berth.tools.records.point_in_time import Moment, moment_of, read_moment
from berth.tools.records.recording_files import FIRST_BYTES, is_recording
from berth.tools.sources.archives import files_in_archive, files_in_folder, is_archive
from berth.tools.sources.bounded_reader import buffered, content_of
from berth.tools.sources.example import EXAMPLE, EXAMPLE_FOLDER
from berth.tools.sources.folders import read_members
from berth.tools.sources.job_table import on_common_timeline, table_snapshot
from berth.tools.sources.legacy_manifests import as_new_workloads, mappings, without_stale_owners
from berth.tools.sources.manifests import ManifestReader
from berth.tools.sources.missing_uids import note_on_missing_uids
from berth.tools.sources.recorded import snapshot_of
from berth.tools.sources.skipped_note import skipped_note
from berth.tools.sources.slurm import is_sacct, read_sacct
from berth.tools.sources.slurm_json import is_sacct_json, read_sacct_json
from berth.tools.sources.table_priorities import with_user_priorities
from berth.tools.sources.table_rows import NO_TITLES, is_table, read_table

_SOME_NAMESPACES: Final = (
    "Without --all-namespaces, kubectl cluster-info dump saves only kube-system and one more namespace. "
    "So the nodes may have more pods."
)
_SPREADSHEETS: Final = (".xlsx", ".xlsm", ".xls", ".ods", ".numbers")
_PROMETHEUS: Final = re.compile(r'\s*[{\[].*?"(resultType"\s*:\s*"|metric"\s*:\s*\{)', re.DOTALL)
_PROMETHEUS_BYTES: Final = 200  # enough to recognize the response to a Prometheus query


def read_files(
    names: Sequence[str | Path], namespace: str = "default", at: str = "", budget: InputBudget | None = None
) -> Snapshot:
    """Read the paths in *names*, and merge them into one snapshot. Raises `InputError`.

    ``-`` is the standard input. *namespace* is the default for objects without one. *at* selects a time in a recording.
    """
    budget = budget or InputBudget()
    return joined([read_source(str(name), namespace, at, budget) for name in names], budget.limits)


def joined(
    sources: Sequence[Snapshot], limits: InputLimits = DEFAULT_LIMITS, *, lazy_running_pods: bool = False
) -> Snapshot:
    """Merge several snapshots into one. Raises `InputError` if their workloads want more pods than the *limits* allow.

    The Kubernetes version and the scheduler's configuration come from the first source that has a configuration, or
    else from the first that has a version.

    A workload with a UID was exported from a cluster, so the simulation normally expects its pods among the sources. If
    the sources are only files without any exported pod, such workloads are treated as new, so that the simulation
    creates their pods.

    With *lazy_running_pods*, the pods in `Snapshot.running` stay there, unless a manifest may change or replace them.
    """
    if not (lazy_running_pods and _are_distinct_exports(sources)):
        sources = list(map(with_all_manifests, sources))
    sources = list(map(with_placeholders_apart, on_common_timeline(sources)))
    objects = [with_current_messages(obj) for each in sources for obj in each.objects if obj["kind"] != "Event"]
    skipped = [part for each in sources for part in each.skipped]
    missing_uids = note_on_missing_uids(objects)
    if _are_manifests_only(sources, objects):
        objects = list(as_new_workloads(objects))
        skipped = [Skipped("workload", each.name) if each.reason == "exported" else each for each in skipped]
    on_skipped = skipped_note(skipped)
    notes = _notes_of(sources)
    notes += filter(None, (missing_uids, _note_on_pod_limits(objects), on_skipped))
    merged = replace(
        max(sources, key=lambda each: (each.config is not None, each.version is not None)),
        objects=list(without_stale_owners(objects)),
        running=[pod for each in sources for pod in each.running],
        events=list(map(with_current_messages, _events_of(sources))),
        now_s=_time_of_newest(sources),
        origin=", ".join(each.origin for each in sources),
        lacks_leader=any(each.lacks_leader for each in sources),
        notes=tuple(dict.fromkeys(notes)),
        gaps=tuple(gap for each in sources for gap in each.gaps),
        places={title: place for each in sources for title, place in each.places.items()},
        skipped=skipped,
        skipped_note=on_skipped,
        pasts=next((each.pasts for each in sources if each.pasts), None),
        placeholders=[obj for each in sources for obj in each.placeholders],
        metrics=_metrics_of(sources),
        limits=limits,
    )
    check_pods(merged)
    return with_user_priorities(merged)


def _are_distinct_exports(sources: Sequence[Snapshot]) -> bool:
    """Return True if all objects exist in a cluster, and none is given twice. Then loading them changes none."""
    objects = [obj for each in sources for obj in each.objects if not (obj["kind"] == "Event" or is_pod_metrics(obj))]
    keys = [(obj["apiVersion"], title_of(obj)) for obj in objects]
    keys += (("v1", f"Pod {running.pod.key}") for each in sources for running in each.running)
    return all(map(_exists, objects)) and len(set(keys)) == len(keys)


def _are_manifests_only(sources: Sequence[Snapshot], objects: Sequence[JsonObject]) -> bool:
    """Return True if no source has a cluster's version, and no pod among the *objects* was exported from a cluster."""
    has_cluster = any(each.version for each in sources)
    return not has_cluster and not any(_exists(obj) and obj["kind"] == "Pod" for obj in objects)


def _notes_of(sources: Sequence[Snapshot]) -> list[str]:
    """Return the notes of the sources, except those on skipped objects, which `joined` writes once for all sources."""
    return [note for each in sources for note in each.notes if note != each.skipped_note]


def _events_of(sources: Sequence[Snapshot]) -> list[JsonObject]:
    """Return the Events of all sources. A file has its Events among its objects."""
    return [obj for each in sources for obj in (*each.events, *each.objects) if obj["kind"] == "Event"]


def _time_of_newest(sources: Sequence[Snapshot]) -> float:
    """Return the Unix time of the newest source. A source without timestamps has the default time, and is ignored.

    If all are ignored, the first date of a table counts, so that a plugin's clock shows the dates of the jobs.
    """
    first_job_s = min((int(each.begins_s) for each in sources if each.begins_s is not None), default=DEFAULT_NOW_S)
    return max((each.now_s for each in sources if each.now_s != DEFAULT_NOW_S), default=first_job_s)


def _metrics_of(sources: Sequence[Snapshot]) -> PodMetrics:
    """Return each pod's metrics from the last source that has them, or an error if no source has any metrics."""
    measured = (obj for each in sources for obj in (*each.metrics.objects, *filter(is_pod_metrics, each.objects)))
    by_pod = {title_of(obj): obj for obj in measured}
    if by_pod:
        return PodMetrics(list(by_pod.values()), "")
    return PodMetrics([], max((each.metrics.error for each in sources), default=""))


def read_source(
    name: str,
    namespace: str,
    at: str,
    budget: InputBudget,
    pod: str = "",
    columns: Mapping[str, str] = NO_TITLES,
    *,
    lazy_running_pods: bool = False,
) -> Snapshot:
    """Read one manifest file, job table, folder, archive or recording. Pass the result to `joined` before using it.

    *name* is a path, or ``-`` for the standard input. *namespace* is the default for objects without one. For a
    recording at a path, *at* selects the time, and *pod* selects the moment when that pod was bound (see
    `read_moment`). For a table, *columns* has the titles that ``--column`` gives.
    """
    reader = ManifestReader(namespace, budget, lazy_running_pods=lazy_running_pods)
    origin = "standard input" if name == "-" else name
    path = Path(name)
    table = None
    try:
        if name == "-":
            piped = buffered(sys.stdin.buffer, origin, budget)
            if piped.getvalue().startswith(FIRST_BYTES):
                return _recorded(moment_of(piped.getvalue(), origin, budget.limits), origin, budget)
            table = _read_file(piped, origin, reader, budget, namespace, columns)
        elif is_recording(path):
            return _recorded(read_moment(path, at, pod, budget.limits), name, budget)
        elif path.is_dir():
            read_members(files_in_folder(path, budget), reader)
        else:
            with path.open("rb") as file:
                seekable = file if path.is_file() else buffered(file, name, budget)
                table = _read_file(seekable, name, reader, budget, namespace, columns)
    except OSError as error:
        raise InputError(f"{error.filename or origin}: {error.strerror}") from error
    if table is not None:
        return table
    notes = reader.notes()
    if not reader.objects:
        notes.append(f"There is no object in {origin}.")
    if reader.lists["NodeList"] and reader.lists["ReplicationControllerList"] in (1, 2):
        notes.append(_SOME_NAMESPACES)
    objects, running = split(reader.objects)
    snapshot = Snapshot(objects, _latest_s(objects, running), origin=origin, notes=tuple(notes), running=running)
    return replace(snapshot, places=reader.places, skipped=reader.skipped)


def _recorded(moment: Moment, place: str, budget: InputBudget) -> Snapshot:
    budget.spend("objects", len(moment.items), place)
    return snapshot_of(moment, place)


def _read_file(
    file: IO[bytes], name: str, reader: ManifestReader, budget: InputBudget, namespace: str, columns: Mapping[str, str]
) -> Snapshot | None:
    """Return a snapshot if the file is a table of jobs. Otherwise add its manifests to *reader*, and return None."""
    if name.lower().endswith(_SPREADSHEETS):
        raise InputError(f"{name}: want a table of jobs as CSV, got a workbook; save its sheet as CSV")
    if is_archive(file):
        read_members(files_in_archive(file, name, budget), reader)
        return None
    size_bytes = file.seek(0, os.SEEK_END)
    file.seek(0)
    data = content_of(file, size_bytes, name, budget)
    if is_sacct_json(data):
        return table_snapshot(read_sacct_json(data, name, columns, budget), name, namespace)
    is_csv = is_table(data, name)
    if is_csv:
        budget.spend("objects", _num_rows(data), name)
    try:
        if is_csv:
            return table_snapshot(read_table(data, name, columns), name, namespace)
        _read_manifests(data, name, reader)
    except InputError:
        # Try Slurm's format last, so that a valid CSV table or manifest is never mistaken for it.
        if not is_sacct(data):
            raise
    else:
        return None
    if not is_csv:
        budget.spend("objects", _num_rows(data), name)
    return table_snapshot(read_sacct(data, name, columns), name, namespace)


def _num_rows(table: bytes) -> int:
    """Count the rows, without the empty rows that a spreadsheet may write down to its last one."""
    return max(map(table.rstrip(b',;"\t\r\n \0').count, (b"\n", b"\r"))) + 1


def _read_manifests(data: bytes, name: str, reader: ManifestReader) -> None:
    if _PROMETHEUS.match(head := text_of(data[:_PROMETHEUS_BYTES])) and "apiVersion" not in head:
        raise InputError(
            f"{name}:1: want Kubernetes objects or a table of jobs, got series of Prometheus; write a CSV file with "
            "a row for each job, and the columns arrival, start, end, cpu and memory. The metrics kube_pod_created, "
            "kube_pod_start_time, kube_pod_completion_time and kube_pod_container_resource_requests have the values"
        )
    try:
        reader.read(data, name)
    except TextError as error:
        raise InputError(f"{name}:{error.line}: not valid YAML or JSON: {error.problem}") from error


def _note_on_pod_limits(objects: Sequence[JsonObject]) -> str:
    """Return a warning about nodes without ``allocatable.pods``, or an empty string if there are none.

    Hand-written nodes often omit the field, and then no pod fits on them. If a node has no ``allocatable`` at all,
    ``capacity.pods`` counts instead.
    """
    has_limit: dict[str, bool] = {}
    for obj in objects:
        if obj["kind"] == "Node" and obj["apiVersion"] == "v1":
            name = obj["metadata"].get("name", "")
            match obj.get("status"):
                case {"allocatable": {"pods": _}}:
                    has_limit[name] = True
                case {"capacity": {"pods": _}} if not obj["status"].get("allocatable"):
                    has_limit[name] = True
                case _:
                    has_limit.setdefault(name, False)
    names = [name for name, found in has_limit.items() if not found]
    if not names:
        return ""
    nodes = f"{counted(len(names), 'node')} ({listed(names)})"
    return f"The sources give no status.allocatable.pods for {nodes}, which means no pod at all. Kubelets report 110."


def _exists(obj: JsonObject) -> bool:
    return bool(obj["metadata"].get("uid"))


def _latest_s(objects: Sequence[JsonObject], running: Sequence[RunningPod]) -> float:
    """Return the newest timestamp in the objects, as an estimate of when their file was written."""
    times = {str(obj["metadata"].get("creationTimestamp")) for obj in objects}
    for obj in objects:
        for each in mappings(obj.get("status"), "conditions"):
            times.add(str(each.get("lastHeartbeatTime") or each.get("lastTransitionTime")))
    for pod, *_ in running:
        times.add(str(pod.metadata.creation_timestamp))
        times.update(str(each.last_transition_time) for each in pod.status.conditions)
    for text in sorted((each for each in times if each.startswith("2")), reverse=True):
        with suppress(ValueError):
            return parse_time(text).timestamp()
    return DEFAULT_NOW_S


def read_example(namespace: str = "default") -> Snapshot:
    """Read the example cluster: six nodes with their pods, and a waiting pod that is put into *namespace*."""
    snapshot = read_files([EXAMPLE_FOLDER / "now.yaml", EXAMPLE_FOLDER / "indexer.yaml"], namespace)
    return replace(snapshot, origin=EXAMPLE)
