"""Detects containers that their kubelet keeps restarting in the same pod, as in CrashLoopBackOff.

Such a pod stays bound, so to the scheduler it is an ordinary running pod. The scheduler decodes no container states,
and this module reads them from the manifests that a command has listed.

A failing container is not always in CrashLoopBackOff. One that fails after 4 minutes, and then waits 5 minutes for its
restart, is running in almost half of all snapshots. So the lengths of its last two runs count too.
"""

from typing import Final

import msgspec

from berth.api.json_objects import JsonObject, section, without_nulls
from berth.api.meta import ApiStruct
from berth.api.pod import Pod
from berth.core.cluster.pod_deadlines import seconds_of
from berth.tools.explain.document import RestartingContainer

_STABLE_S: Final = 600.0  # after a run of this length, the kubelet too resets the container's backoff
_RESTARTS_IN_BACKOFF: Final = 2  # the kubelet can report CrashLoopBackOff after a single failure
_RESTARTS_BETWEEN_BACKOFFS: Final = 5  # healthy workers may restart a few times until all their peers are up
_BACKOFF_REASONS: Final = ("CrashLoopBackOff", "RunContainerError")


class ContainerState(ApiStruct, frozen=True):
    """The fields of a waiting, a running and a terminated container."""

    reason: str = ""
    message: str = ""
    exit_code: int | None = None
    started_at: str = ""
    finished_at: str = ""


class _States(ApiStruct, frozen=True):
    waiting: ContainerState | None = None
    running: ContainerState | None = None
    terminated: ContainerState | None = None


class _ContainerStatus(ApiStruct, frozen=True):
    name: str = ""
    restart_count: int = 0
    state: _States = _States()
    last_state: _States = _States()


class _PodStatus(ApiStruct, frozen=True):
    init_container_statuses: tuple[_ContainerStatus, ...] = ()
    container_statuses: tuple[_ContainerStatus, ...] = ()


def may_be_restarting(pod: Pod, now_s: float) -> bool:
    """Return False if the fields that the scheduler decodes rule out a restart loop, so that no manifest is needed."""
    if not pod.spec.node_name or pod.metadata.deletion_timestamp or pod.status.phase in ("Succeeded", "Failed"):
        return False
    ready = (each for each in pod.status.conditions if (each.type, each.status) == ("Ready", "True"))
    return all(now_s - seconds_of(each.last_transition_time, now_s) < _STABLE_S for each in ready)


def restarting_container(pod: Pod, manifest: JsonObject, now_s: float) -> RestartingContainer | None:
    """Return the pod's first container that keeps restarting, or None. Init containers come first."""
    if not may_be_restarting(pod, now_s):
        return None
    status = _status_in(manifest)
    always_restarted = {each.name for each in pod.spec.init_containers if each.is_sidecar}
    if (section(manifest, "spec").get("restartPolicy") or "Always") == "Always":
        always_restarted.update(each.name for each in pod.spec.containers)
    for each in (*status.init_container_statuses, *status.container_statuses):
        end = each.state.terminated
        has_completed = end and not end.exit_code and each.name not in always_restarted
        if not has_completed and _keeps_restarting(each, now_s):
            last_end = end or each.last_state.terminated or ContainerState()
            return RestartingContainer(
                pod=pod.metadata.name,
                container=each.name,
                restarts=each.restart_count,
                is_init=each in status.init_container_statuses,
                exit_code=last_end.exit_code,
                reason=last_end.reason,
            )
    return None


def stopped_states(manifest: JsonObject) -> list[ContainerState]:
    """Return the present and the last state of each of a pod's containers, if it is waiting or terminated."""
    status = _status_in(manifest)
    containers = (*status.init_container_statuses, *status.container_statuses)
    states = (states for each in containers for states in (each.state, each.last_state))
    return [state for each in states for state in (each.waiting, each.terminated) if state]


def _status_in(manifest: JsonObject) -> _PodStatus:
    try:
        return msgspec.convert(without_nulls(section(manifest, "status")), _PodStatus)
    except msgspec.ValidationError:  # a file may have any value in the fields that scheduling does not read
        return _PodStatus()


def _keeps_restarting(status: _ContainerStatus, now_s: float) -> bool:
    state = status.state
    if state.waiting:
        return state.waiting.reason in _BACKOFF_REASONS and status.restart_count >= _RESTARTS_IN_BACKOFF
    current_run = state.running or state.terminated
    previous_run = status.last_state.terminated
    if not (current_run and previous_run) or status.restart_count < _RESTARTS_BETWEEN_BACKOFFS:
        return False
    # The time of a file is an estimate. If it is long before the run's start, the length of the run is unknown.
    return all(abs(_length_s(each, now_s)) < _STABLE_S for each in (current_run, previous_run))


def _length_s(run: ContainerState, now_s: float) -> float:
    started_s = seconds_of(run.started_at, 0.0)  # a container that could not start has the start time 1970
    return seconds_of(run.finished_at, now_s) - started_s if started_s else 0.0
