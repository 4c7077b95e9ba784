"""Table columns of pods."""

from datetime import UTC, datetime
from typing import Any

import pytest

from berth.simulated.sandbox.kubectl.pod_columns import POD_COLUMNS, row_conditions

NOW = datetime(2026, 1, 1, 12, 0, 0, tzinfo=UTC)


def state(**fields: Any) -> dict[str, Any]:
    return {"name": "main", "ready": False, "restartCount": 0, **fields}


RUNNING = state(ready=True, state={"running": {}})
READY = {"type": "Ready", "status": "True"}
INITIALIZED = {"type": "Initialized", "status": "True"}


def shown(status: dict[str, Any], **more: Any) -> dict[str, Any]:
    metadata = {"name": "web", "creationTimestamp": "2026-01-01T11:59:00Z", **more.pop("metadata", {})}
    return {"metadata": metadata, "spec": {"containers": [{"name": "main"}], **more}, "status": status}


POD_ROWS: dict[str, tuple[dict[str, Any], list[Any]]] = {
    "waiting for a node": (shown({"phase": "Pending"}), ["web", "0/1", "Pending", "0", "60s"]),
    "gated": (
        shown(
            {
                "phase": "Pending",
                "conditions": [{"type": "PodScheduled", "status": "False", "reason": "SchedulingGated"}],
            }
        ),
        ["web", "0/1", "SchedulingGated", "0", "60s"],
    ),
    "running": (
        shown({"phase": "Running", "conditions": [READY], "containerStatuses": [RUNNING]}),
        ["web", "1/1", "Running", "0", "60s"],
    ),
    "pulling its image": (
        shown({"phase": "Pending", "containerStatuses": [state(state={"waiting": {"reason": "ImagePullBackOff"}})]}),
        ["web", "0/1", "ImagePullBackOff", "0", "60s"],
    ),
    "crashed": (
        shown(
            {
                "phase": "Running",
                "containerStatuses": [
                    state(
                        restartCount=3,
                        state={"terminated": {"exitCode": 1}},
                        lastState={"terminated": {"finishedAt": "2026-01-01T11:58:00Z"}},
                    )
                ],
            }
        ),
        ["web", "0/1", "ExitCode:1", "3 (2m ago)", "60s"],
    ),
    "killed": (
        shown({"phase": "Failed", "containerStatuses": [state(state={"terminated": {"exitCode": 137, "signal": 9}})]}),
        ["web", "0/1", "Signal:9", "0", "60s"],
    ),
    "completed": (
        shown(
            {
                "phase": "Succeeded",
                "containerStatuses": [state(state={"terminated": {"exitCode": 0, "reason": "Completed"}})],
            }
        ),
        ["web", "0/1", "Completed", "0", "60s"],
    ),
    "evicted": (shown({"phase": "Failed", "reason": "Evicted"}), ["web", "0/1", "Evicted", "0", "60s"]),
    "being deleted": (
        shown(
            {"phase": "Running", "containerStatuses": [RUNNING]}, metadata={"deletionTimestamp": "2026-01-01T12:00:00Z"}
        ),
        ["web", "1/1", "Terminating", "0", "60s"],
    ),
    "lost with its node": (
        shown({"phase": "Running", "reason": "NodeLost"}, metadata={"deletionTimestamp": "2026-01-01T12:00:00Z"}),
        ["web", "0/1", "Unknown", "0", "60s"],
    ),
    "initializing": (
        shown(
            {"phase": "Pending", "initContainerStatuses": [state(name="init", state={"running": {}})]},
            initContainers=[{"name": "init"}, {"name": "second"}],
        ),
        ["web", "0/1", "Init:0/2", "0", "60s"],
    ),
    "failing to initialize": (
        shown(
            {
                "phase": "Pending",
                "initContainerStatuses": [
                    state(name="init", restartCount=2, state={"waiting": {"reason": "CrashLoopBackOff"}})
                ],
            },
            initContainers=[{"name": "init"}],
        ),
        ["web", "0/1", "Init:CrashLoopBackOff", "2", "60s"],
    ),
    "running beside its helper": (
        shown(
            {
                "phase": "Running",
                "conditions": [READY, INITIALIZED],
                "containerStatuses": [RUNNING],
                "initContainerStatuses": [state(name="helper", ready=True, started=True, state={"running": {}})],
            },
            initContainers=[{"name": "helper", "restartPolicy": "Always"}],
        ),
        ["web", "2/2", "Running", "0", "60s"],
    ),
}


@pytest.mark.parametrize(("obj", "cells"), POD_ROWS.values(), ids=POD_ROWS)
def test_the_status_column(obj: dict[str, Any], cells: list[Any]) -> None:
    assert [column.cell(obj, NOW) for column in POD_COLUMNS if not column.wide] == cells


def test_finished_pods_are_marked_for_kubectl() -> None:
    assert row_conditions(shown({"phase": "Running"})) == []
    (condition,) = row_conditions(shown({"phase": "Succeeded"}))
    assert (condition["type"], condition["reason"]) == ("Completed", "Succeeded")
