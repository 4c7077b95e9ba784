"""Log lines about pods have kube-scheduler's messages, levels and keys, because log searches rely on them."""

import json
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path

import pytest
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.live.priorities import create_priority_classes, delete_priority_classes, pod
from testkit.live.scene import ALONE, Scene
from testkit.servers.scheduler import SchedulerProcess

pytestmark = pytest.mark.timeout(300)

Lines = dict[str, set[tuple[int, tuple[str, ...]]]]  # message -> verbosity and keys in their order

FLAGS = ("-v=10", "--logging-format=json")
HEADER = ("ts", "caller", "msg", "v", "logger")

PROTOCOL: Mapping[str, tuple[int, str]] = {
    "Successfully bound pod to node": (2, "pod, node, evaluatedNodes, feasibleNodes"),
    "Unable to schedule pod; no fit; waiting": (2, "pod, err"),
    "Unable to schedule pod; no nodes are registered to the cluster; waiting": (2, "pod"),
    "Added node to NodeTree": (2, "node, zone"),
    "Removed node from NodeTree": (2, "node, zone"),
    "No preemption candidate is found; preemption is not helpful for scheduling": (2, "pod"),
    "the target node for the preemption is determined": (2, "pod, node"),
    "Start the preemption asynchronously": (2, "preemptor, node, numVictims, numVictimsToDelete"),
    "Preemptor Pod preempted victim Pod": (2, "preemptor, victim, node"),
    "Async Preemption finished completely": (2, "preemptor, node, result"),
    "Attempting to schedule pod": (3, "pod"),
    "Attempting to bind pod to node": (3, "pod, node"),
    "Pod moved to an internal scheduling queue": (3, "pod, event, queue, schedulingCycle, hint, unschedulable plugins"),
    "Updating pod condition and nominated node name": (
        3,
        "pod, conditionType, conditionStatus, conditionReason, nominatedNodeName, nominatingMode",
    ),
    "Add event for unscheduled pod": (3, "pod"),
    "Add event for scheduled pod": (3, "pod"),
    "Delete event for scheduled pod": (3, "pod"),
    "Delete event for unscheduled pod": (3, "pod"),
    "Add event for node": (3, "node"),
    "Delete event for node": (3, "node"),
    "Status after running PreEnqueue plugin": (4, "pod, plugin, status"),
    "Status after running PostFilter plugins for pod": (5, "pod, status"),
    "Entity moved to an internal scheduling queue": (5, "type, entity, event, queue"),
    "Entity moved to an internal scheduling queue, because it is gated": (5, "type, entity, event, queue"),
    "Event is not making entity schedulable": (5, "type, entity, event"),
    "Plugin scored node for pod": (10, "pod, plugin, node, score"),
    "Calculated node's final score for pod": (10, "pod, node, score"),
}
NEW_IN_1_37 = {message for message in PROTOCOL if message.startswith(("Entity moved", "Event is not"))}
NEW_IN_1_35 = {"Start the preemption asynchronously"}
UNLIKE = {"1.34": NEW_IN_1_35 | NEW_IN_1_37, "1.35": NEW_IN_1_37, "1.36": NEW_IN_1_37}
"""Messages that an older kube-scheduler words in another way. Berth writes the same for all versions."""


@pytest.fixture
def ranked_scene(scene: Scene) -> Iterator[Scene]:
    create_priority_classes(scene)
    yield scene
    delete_priority_classes(scene)


def play(scene: Scene) -> None:
    """Cause all events in the life of pods: binding, preemption, waiting and deletion."""
    tainted = [a_taint("dedicated")]
    scene.create(a_pod("early", cpu="600m", terminationGracePeriodSeconds=0))
    scene.unschedulable("early", "no nodes available")
    scene.create(a_node("a", cpu="2"), a_node("b", cpu="2"), a_node("c", cpu="2", taints=tainted))
    scene.create(a_pod("web", cpu="600m", terminationGracePeriodSeconds=0))
    scene.create(a_pod("gated", schedulingGates=[{"name": "example.com/wait"}]))
    scene.bound("early", "web")
    scene.create(a_pod("big", cpu="100"))
    scene.unschedulable("big", "0/3 nodes are available")
    scene.create(a_node("d", cpu="1", taints=tainted))
    scene.create(pod("low-0", "low"), pod("low-1", "low"))
    scene.bound("low-0", "low-1")
    scene.create(pod("high", "high"))
    scene.bound("high")
    for name in ("low-0", "big", "gated"):
        scene.delete_pod(name)
    scene.api.delete("/api/v1/nodes/c")


def lines_of(log: str) -> Lines:
    lines: Lines = {}
    for text in log.splitlines():
        line = json.loads(text)
        keys = tuple(key for key in line if key not in HEADER)
        lines.setdefault(line["msg"], set()).add((line.get("v", 0), keys))
    return lines


def assert_protocol(scheduler: SchedulerProcess, *, unlike: Collection[str] = ()) -> None:
    """Compare the log with the table, but for the messages in *unlike*."""
    scheduler.wait_log("Removed node from NodeTree")
    lines = lines_of(scheduler.log_text())
    wrong = {
        message: lines.get(message)
        for message, (verbosity, keys) in PROTOCOL.items()
        if message not in unlike and (verbosity, tuple(keys.split(", "))) not in lines.get(message, ())
    }
    assert wrong == {}


def test_the_log_tells_what_happens_to_pods(ranked_scene: Scene) -> None:
    scheduler = ranked_scene.start_scheduler(*FLAGS, config=ALONE).wait_synced()
    play(ranked_scene)
    assert_protocol(scheduler)


@pytest.mark.real
def test_kube_scheduler_writes_the_same_lines(
    real_scene: Scene, envtest_assets: Path, real_minor: str, request: pytest.FixtureRequest
) -> None:
    """Checks this module's table against the real kube-scheduler."""
    create_priority_classes(real_scene)
    request.addfinalizer(lambda: delete_priority_classes(real_scene))
    config = {**ALONE, "clientConnection": {"kubeconfig": str(real_scene.cluster.kubeconfig)}}
    command = [str(envtest_assets / "kube-scheduler"), "--secure-port=0"]
    with SchedulerProcess(real_scene.folder, *FLAGS, config=config, command=command) as scheduler:
        real_scene.watch_over(scheduler)
        play(real_scene)
        assert_protocol(scheduler, unlike=UNLIKE.get(real_minor, ()))
