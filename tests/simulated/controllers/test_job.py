"""Jobs: the number of running pods, and completion."""

from typing import Any

import pytest
from testkit.drivers.workload_controllers import ControlledObjects, workload


def made(**spec: Any) -> ControlledObjects:
    world = ControlledObjects()
    defaults = {"completions": 1, "parallelism": 1, "backoffLimit": 6, "completionMode": "NonIndexed"}
    world.create("Job", workload("pi", **{**defaults, **spec}))
    world.settle()
    return world


def ended(world: ControlledObjects) -> tuple[str, str] | None:
    conditions = world.get("Job", "pi")["status"].get("conditions", [])
    ends = [(each["type"], each["reason"]) for each in conditions if each["type"] in ("Complete", "Failed")]
    return ends[0] if ends else None


def running(world: ControlledObjects) -> list[str]:
    return [
        pod["metadata"]["name"] for pod in world.all("Pod") if pod.get("status", {}).get("phase") in (None, "Running")
    ]


def test_it_ends_when_enough_pods_have_succeeded() -> None:
    world = made(completions=5, parallelism=2)
    seen = []
    while ended(world) is None:
        world.run()
        seen.append(len(running(world)))
        world.run(*running(world), phase="Succeeded")
    assert seen == [2, 2, 1]
    status = world.get("Job", "pi")["status"]
    assert (ended(world), status["succeeded"]) == (("Complete", "CompletionsReached"), 5)
    assert "completionTime" in status
    assert not any(pod["metadata"]["finalizers"] for pod in world.all("Pod"))


def test_a_pod_that_was_counted_may_go() -> None:
    world = made(completions=2)
    world.run(*running(world), phase="Succeeded")
    world.delete("Pod", next(name for name in world.names("Pod") if name not in running(world)))
    world.settle()
    assert world.get("Job", "pi")["status"]["succeeded"] == 1
    assert len(running(world)) == 1


def test_it_fails_after_too_many_failures() -> None:
    world = made(backoffLimit=2)
    for _ in range(3):
        assert ended(world) is None
        world.run(*running(world), phase="Failed")
    assert ended(world) == ("Failed", "BackoffLimitExceeded")
    assert running(world) == []


def test_without_completions_one_success_ends_it() -> None:
    world = made(completions=None, parallelism=3)
    first, *others = running(world)
    world.run(first, phase="Succeeded")
    assert running(world) == others
    world.run(*others, phase="Succeeded")
    assert ended(world) == ("Complete", "CompletionsReached")


def test_indexed_pods_have_their_numbers() -> None:
    world = made(completions=5, parallelism=5, completionMode="Indexed")
    index = "batch.kubernetes.io/job-completion-index"
    by_index = {pod["metadata"]["labels"][index]: pod for pod in world.all("Pod")}
    assert sorted(by_index) == ["0", "1", "2", "3", "4"]
    assert by_index["3"]["spec"]["hostname"] == "pi-3"
    world.run(*(by_index[number]["metadata"]["name"] for number in "0124"), phase="Succeeded")
    assert world.get("Job", "pi")["status"]["completedIndexes"] == "0-2,4"
    world.run(by_index["3"]["metadata"]["name"], phase="Failed")
    (again,) = running(world)
    assert world.get("Pod", again)["metadata"]["annotations"][index] == "3"
    world.run(again, phase="Succeeded")
    assert world.get("Job", "pi")["status"]["completedIndexes"] == "0-4"
    assert ended(world) == ("Complete", "CompletionsReached")


def test_a_suspended_job_has_no_pods() -> None:
    world = made(parallelism=2, completions=2)
    world.change("Job", "pi", "spec.suspend", True)
    world.settle()
    assert world.names("Pod") == []
    world.change("Job", "pi", "spec.suspend", False)
    world.settle()
    assert len(running(world)) == 2


@pytest.mark.parametrize("phase", ["Succeeded", "Running"])
def test_a_deadline_ends_a_job_and_its_ttl_deletes_it(phase: str) -> None:
    world = made(activeDeadlineSeconds=60, ttlSecondsAfterFinished=100)
    world.run(*running(world), phase=phase)
    world.pass_time(60)
    assert ended(world) == (
        ("Complete", "CompletionsReached") if phase == "Succeeded" else ("Failed", "DeadlineExceeded")
    )
    world.pass_time(100)
    assert world.objects == {}
