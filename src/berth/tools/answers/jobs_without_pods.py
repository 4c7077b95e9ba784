"""Finds the jobs in a copy of a cluster whose controllers cannot create pods, and quotes these controllers."""

from collections.abc import Iterable
from typing import Final

from berth.api.json_objects import JsonObject
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.batch.jobs import JobWithoutPods
from berth.tools.explain.messages.events import Events
from berth.tools.explain.messages.known_errors import usual_fix
from berth.tools.explain.workloads.creation_warnings import creation_warning, jobs_without_pods, warning_text
from berth.tools.explain.workloads.owner_state import WORKLOADS, wants_pods
from berth.tools.explain.workloads.owner_tree import OwnerTree
from berth.tools.sources.operator_kinds import job_reference
from berth.tools.sources.warned_jobs import EVENTS

_NO_EVENTS: Final = "Its operator may have reported the cause in an event, but you may not list events."
_FIX_THE_CAUSE: Final = "Next step: fix that error. If you cannot edit the job, delete it and submit it again."


def jobs_without_pods_in(world: SimulatedCluster, namespace: str) -> list[JobWithoutPods]:
    """List the jobs of a *namespace*, or of all, whose controllers report that they cannot create pods."""
    built_in = (each for kind in WORKLOADS if kind != "DaemonSet" for each in world.all(kind))
    custom = filter(_is_known_job, world.custom_objects())
    jobs = [each for each in (*built_in, *custom) if namespace in ("", each["metadata"]["namespace"])]
    events = Events(world.source.events)
    # Usually no job has such a warning, and then the pods' manifests need not be decoded.
    has_warning = jobs_without_pods(jobs, _owner_tree(world, WORKLOADS), events)
    return jobs_without_pods(jobs, _owner_tree(world), events) if has_warning else []


def warning_lines(world: SimulatedCluster, job: JsonObject) -> list[str]:
    """Quote the warning that says why an operator's *job* has no pods, with the usual fix if one is known."""
    warning = creation_warning(job, _owner_tree(world).below(job), Events(world.source.events))
    if warning is None:
        return [_NO_EVENTS] if EVENTS in world.source.refused and wants_pods(job) else []
    known = usual_fix([(warning.reason, warning.message)])
    advice = f"It cannot create pods: {known.clause}. Next step: {known.advice}." if known else _FIX_THE_CAUSE
    return [f"The {warning_text(warning)}.", advice]


def _is_known_job(obj: JsonObject) -> bool:
    """Return True for the kinds of the manual's recipes. Another kind may own pods through objects that are unknown."""
    meta = obj["metadata"]
    return bool(meta.get("namespace") and job_reference(obj["kind"].lower(), meta["name"]))


def _owner_tree(world: SimulatedCluster, kinds: Iterable[str] = (*WORKLOADS, "Pod")) -> OwnerTree:
    return OwnerTree((*world.custom_objects(), *(each for kind in kinds for each in world.all(kind))))
