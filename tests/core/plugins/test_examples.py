"""The worked examples of the built-in plugins, in the folder ``examples``.

A file is named after its plugin. It has manifests, and then the outcome. For filters and scores, the outcome lists each
pod with its feasible nodes, their scores, and the reasons against the other nodes.
"""

import json
from pathlib import Path
from typing import Any

import msgspec
import pytest
import yaml
from hack.suites.conformance.evaluate import evaluate
from hack.suites.conformance.records import Outcome, Scenario
from testkit.builders.objects import a_cluster, a_handle
from testkit.builders.racks import GATES
from testkit.drivers.scheduler_core import DEFAULT, DrivenCluster, parts_with
from testkit.drivers.scheduler_runtime import SchedulerInLoop
from testkit.fakes.scripted_api import ScriptedApi

from berth.api.pod import Pod
from berth.core.cluster.jobs.group_kinds import POD_GROUP
from berth.core.config.types import KIND
from berth.core.plugins.priority_sort import PrioritySort
from berth.core.plugins.scheduling_gates import SchedulingGates
from berth.testing import a_world
from berth.testing.builders import a_node

EXAMPLES = {file.stem: file for file in sorted((Path(__file__).parent / "examples").glob("*.yaml"))}
MINOR = "1.37"
OF_PLACEMENTS = ("TopologyPlacementGenerator", "PodGroupPodsCount")
JUDGES_NO_NODES = ("PrioritySort", "SchedulingGates", "DefaultBinder", "GangScheduling", *OF_PLACEMENTS)


def read(example: str) -> tuple[list[dict[str, Any]], list[str]]:
    """The manifests, and the lines of the outcome."""
    *manifests, last = yaml.safe_load_all(EXAMPLES[example].read_text("utf-8"))
    return manifests, last["outcome"].splitlines()


# -- plugins that judge nodes ------------------------------------------------------------------------------------------


def raw(manifest: dict[str, Any]) -> msgspec.Raw:
    metadata = {"uid": f"uid-of-{manifest['metadata']['name']}", "resourceVersion": "1", **manifest["metadata"]}
    return msgspec.Raw(msgspec.json.encode({**manifest, "metadata": metadata}))


def waits(manifest: dict[str, Any]) -> bool:
    is_pending = manifest.get("status", {}).get("phase") == "Pending"
    return manifest["kind"] == "Pod" and (is_pending or "nodeName" not in manifest["spec"])


def told(outcome: Outcome, plugin: str) -> list[str]:
    """An outcome, as the examples write it."""
    lines = [f"{outcome.pod.rpartition('/')[2]}: {', '.join(outcome.feasible or ()) or 'no node'}"]
    scores = {node: by_plugin[plugin] for node, by_plugin in sorted(outcome.scores.items()) if plugin in by_plugin}
    if len(scores) > 1:
        lines.append(f"- scores: {', '.join(f'{node} {score}' for node, score in scores.items())}")
    lines += [f"- {node}: {', '.join(status.reasons)}" for node, status in sorted(outcome.nodes.items())]
    if outcome.absent_nodes and len(outcome.feasible or ()) + len(outcome.nodes) < outcome.num_nodes:
        if outcome.pre_filter_message:
            lines.append(f"- all nodes: {outcome.pre_filter_message}")
        else:
            lines.append(f"- other nodes: {', '.join(outcome.absent_nodes.reasons)}")
    if outcome.nominated_node:
        victims = [victim.rpartition("/")[2] for victim in outcome.victims]
        lines.append(f"- room on {outcome.nominated_node} without {', '.join(victims)}")
    if outcome.error:
        lines.append(f"- error: {outcome.error}")
    return lines


@pytest.mark.parametrize("example", [each for each in EXAMPLES if each not in JUDGES_NO_NODES])
def test_pods_fit_where_the_example_says(example: str) -> None:
    name = example.partition("-")[0]
    documents, outcome = read(example)
    (config,) = [each for each in documents if each["kind"] == KIND] or [None]
    documents = [each for each in documents if each["kind"] != KIND]
    pods = [manifest for manifest in documents if waits(manifest)]
    scenario = Scenario(
        name="example",
        group="examples",
        version=MINOR,
        objects=tuple(raw(manifest) for manifest in documents if not waits(manifest)),
        pods=tuple(map(raw, pods)),
        expect=tuple(Outcome(pod=pod["metadata"]["name"], num_nodes=1) for pod in pods),
        config=config,
    )
    assert [line for each in evaluate(scenario) for line in told(each, name)] == outcome


# -- plugins that judge no nodes ---------------------------------------------------------------------------------------


def example_of(name: str) -> tuple[list[Pod], list[str]]:
    """The pods of an example, and the lines of the outcome."""
    manifests, outcome = read(name)
    return [msgspec.json.decode(raw(manifest), type=Pod) for manifest in manifests], outcome


def test_pods_are_tried_by_priority_and_then_by_time() -> None:
    pods, outcome = example_of("PrioritySort")
    keys = {pod.metadata.name: PrioritySort().sort_key(a_cluster().info(pod), float(i)) for i, pod in enumerate(pods)}
    assert [", ".join(sorted(keys, key=keys.__getitem__))] == outcome


def test_pods_are_let_in_only_without_gates() -> None:
    pods, outcome = example_of("SchedulingGates")
    answers = [(pod, SchedulingGates(a_handle()).pre_enqueue(a_cluster().info(pod))) for pod in pods]
    assert [f"{pod.metadata.name}: {status.message or 'enters the queue'}" for pod, status in answers] == outcome


def test_a_gang_waits_for_its_members() -> None:
    manifests, outcome = read("GangScheduling")
    group, pod = map(raw, manifests)
    world = DrivenCluster(parts_with({DEFAULT: ["GangScheduling"]}, gates={"GenericWorkload": True}))
    world.put(POD_GROUP, msgspec.json.decode(group, type=POD_GROUP.type))
    world.add(msgspec.json.decode(pod, type=Pod)).tick(1)
    assert [report.subject.message for report in world.queue.reports.unsent.values()] == outcome


@pytest.mark.parametrize("name", OF_PLACEMENTS)
def test_a_group_goes_to_the_rack_of_the_example(name: str) -> None:
    objects, outcome = read(name)
    world = a_world(*objects, gates=GATES)
    assert [f"{it['metadata']['name']}: {world.outcome(it).node}" for it in objects if waits(it)] == outcome


async def test_a_pod_is_bound_by_the_request_of_the_example() -> None:
    [pod], outcome = example_of("DefaultBinder")
    api = ScriptedApi()
    await SchedulerInLoop(cluster=a_cluster([a_node("a")]), api=api).attempt_and_finish(pod)
    [sent] = api.sent
    assert [f"{sent.method} {sent.path}", json.dumps(sent.body, separators=(",", ":"))] == outcome
