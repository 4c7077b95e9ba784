"""Berth and kube-scheduler get the same groups on one real API server, and must leave the same conditions.

Berth's message on a PodGroup goes on after kube-scheduler's. Each scheduler has its own name and its own pods.
"""

import re
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from testkit.live.manifests import a_node
from testkit.live.pod_groups import BuiltInGroups, members
from testkit.live.priorities import create_priority_classes, delete_priority_classes
from testkit.live.scene import ALONE, FAST, Scene, condition_of
from testkit.servers.client import object_path
from testkit.servers.scheduler import COMMAND, SchedulerProcess

from berth.api.json_objects import JsonObject


class Case(NamedTuple):
    min_count: int | None
    size: int
    pod: dict[str, Any]
    group: dict[str, Any]


# There are two nodes with two CPUs each, in two racks. No case takes any CPU for good.
PATIENT = {"priorityClassName": "test-patient", "preemptionPolicy": "Never"}
CASES = {
    "fits": Case(2, 2, {}, {}),
    "two-of-three-fit": Case(3, 4, {"cpu": "2"}, {}),
    "two-of-five-fit": Case(5, 5, {"cpu": "2"}, {}),
    "none-fits": Case(2, 2, {"cpu": "3"}, {}),
    "no-node-matches": Case(2, 2, {"nodeSelector": {"no": "such"}}, {}),
    "basic": Case(None, 2, {"cpu": "3"}, {}),
    "other-priority": Case(2, 2, {"priorityClassName": "test-high"}, {}),
    "never-preempts": Case(3, 3, {"cpu": "2", **PATIENT}, PATIENT),
    "no-rack-is-enough": Case(3, 3, {"cpu": "1500m"}, {"topology_key": "rack"}),
    "unknown-topology": Case(2, 2, {}, {"topology_key": "row"}),
}
OWN_NAME = re.compile(r'-(berth|kube-scheduler)(-\d+)?(?=")')  # kube-scheduler names any one of equal members


def conditions(scene: Scene, objects: list[JsonObject], group_condition: str) -> list[str]:
    """The condition of the group, then the sorted conditions of its members. Empty while one is missing."""
    texts = []
    for each in objects:
        kind = "PodScheduled" if each["kind"] == "Pod" else group_condition
        found = condition_of(scene.api.get(object_path(each)), kind)
        if found is None:
            return []
        message = OWN_NAME.sub("", found.get("message", ""))
        texts.append(f"{found['status']} {found.get('reason', '')}: {message}")
    return [texts[0], *sorted(texts[1:])]


def outcomes(scene: Scene, built_in: BuiltInGroups, program: Path, gates: tuple[str, ...]) -> dict[str, list[str]]:
    created = {}
    for title, case in CASES.items():
        name = f"{title}-{program.name}"
        pods = members(built_in, name, case.size, schedulerName=program.name, **case.pod)
        created[title] = scene.create(built_in.group(name, case.min_count, **case.group), *pods)
    connection = {**FAST, "kubeconfig": str(scene.cluster.kubeconfig)}
    config = {**ALONE, "clientConnection": connection, "profiles": [{"schedulerName": program.name}]}
    flags = ("--secure-port=0", built_in.gates_flag(*gates))

    def all_reported() -> dict[str, list[str]] | None:
        found = {title: conditions(scene, objects, built_in.condition_type) for title, objects in created.items()}
        return found if all(found.values()) else None

    with SchedulerProcess(scene.folder, *flags, config=config, name=program.name, command=[str(program)]) as process:
        scene.watch_over(process)
        return scene.until("all groups and members have a condition", all_reported)


@pytest.mark.parametrize("gates", [(), ("TopologyAwareWorkloadScheduling",)], ids=["plain", "with topology"])
def test_the_conditions_are_those_of_kube_scheduler(
    built_in: BuiltInGroups, envtest_assets: Path, gates: tuple[str, ...], request: pytest.FixtureRequest
) -> None:
    if built_in.minor == "1.36":
        pytest.skip("Berth uses the algorithm and the texts of 1.37 on both versions")
    scene: Scene = request.getfixturevalue("group_scene")
    scene.create(*(a_node(name, cpu="2", labels={"rack": name}) for name in "ab"))
    create_priority_classes(scene)
    try:
        theirs, ours = (outcomes(scene, built_in, each, gates) for each in (envtest_assets / "kube-scheduler", COMMAND))
    finally:
        delete_priority_classes(scene)
    assert {title: [group.partition("; ")[0], *pods] for title, (group, *pods) in ours.items()} == theirs
