"""Many simultaneous preemptors, and two schedulers that share nodes.

PREEMPTION_NODES in the environment sets the number of nodes.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from hack.suites.chaos.oracle import Oracle
from testkit.live.manifests import a_node
from testkit.live.priorities import Replicas, held, is_terminating, let_go, nominated, pod
from testkit.live.scene import ALONE, FAST, Scene
from testkit.servers.scheduler import COMMAND, SchedulerProcess

pytestmark = [pytest.mark.slow, pytest.mark.any_version, pytest.mark.timeout(600)]

CROWDED = int(os.environ.get("PREEMPTION_NODES", "20"))
IN_TIME_S = max(60.0, 0.5 * CROWDED)
MOST_EVICTIONS = 3
SECOND = "second-scheduler"


def test_many_preemptors_evict_no_more_than_needed_and_all_bindings_are_valid(ranked: Scene) -> None:
    nodes = [f"node-{i}" for i in range(CROWDED)]
    ranked.create(*(a_node(name, cpu="4") for name in nodes))
    ranked.create(*(pod(f"low-{i}", "low", cpu="900m", nodeName=nodes[i % CROWDED]) for i in range(4 * CROWDED)))
    names = [f"high-{i}" for i in range(CROWDED)]
    with Oracle(ranked.api) as oracle:
        ranked.create(*(pod(name, "high", cpu="3") for name in names))
        placements = ranked.bound(*names, deadline_s=IN_TIME_S)
        oracle.settle()
    assert oracle.violations == []
    assert oracle.judge.bindings == CROWDED
    assert len({placements[name] for name in names}) == CROWDED
    assert len(placements) == 2 * CROWDED, "three went from each node, and one stayed"
    assert ranked.overcommitted() == []


# -- two schedulers on the same nodes ---------------------------------------------------------------------------------


@contextmanager
def another_scheduler(scene: Scene, folder: Path, command: Path = COMMAND) -> Iterator[None]:
    """A second scheduler with a name of its own."""
    config = {
        **ALONE,
        "clientConnection": {**FAST, "kubeconfig": str(scene.cluster.kubeconfig)},
        "profiles": [{"schedulerName": SECOND}],
    }
    with SchedulerProcess(folder, "--secure-port=0", config=config, name="second", command=(str(command),)):
        yield


def fight(scene: Scene, *, delay_s: float = 0.0) -> int:
    """Let a pod preempt one of three replicas of another scheduler, each of which fills a node.

    Returns:
        The number of evictions.
    """
    scene.create(*(a_node(f"node-{i}", cpu="1") for i in range(3)))
    with Replicas(scene.api, pod("low", "low", schedulerName=SECOND), 3, delay_s=delay_s) as replicas:
        scene.until("the replicas run", lambda: len(scene.placements()) == 3)
        scene.create(pod("high", "high"))
        scene.bound("high")
        scene.until("a replica waits", lambda: len(scene.pending()) == 1)
        assert "high" in scene.placements()
        assert scene.overcommitted() == []
        return replicas.gone


def test_pods_of_another_scheduler_that_come_back_at_once_do_not_take_the_resources_again(
    ranked: Scene, tmp_path: Path
) -> None:
    with another_scheduler(ranked, tmp_path):
        assert 1 <= fight(ranked) <= MOST_EVICTIONS


@pytest.mark.parametrize("cluster", [pytest.param("real", marks=pytest.mark.real)], indirect=True, scope="session")
def test_pods_of_the_real_kube_scheduler_do_not_take_the_resources_again_either(
    ranked: Scene, envtest_assets: Path, tmp_path: Path
) -> None:
    """The replacement comes with a delay, because two schedulers cannot see each other's decisions at once."""
    with another_scheduler(ranked, tmp_path, envtest_assets / "kube-scheduler"):
        assert 1 <= fight(ranked, delay_s=0.5) <= MOST_EVICTIONS


# -- patience ---------------------------------------------------------------------------------------------------------


def test_a_pod_whose_victim_does_not_terminate_in_time_is_tried_elsewhere_with_one_event(ranked: Scene) -> None:
    profiles = [{"schedulerName": "impatient"}]
    ranked.start_scheduler("--victim-patience=1s", config={**ALONE, "profiles": profiles}).wait_synced()
    ranked.create(a_node("node-a", cpu="1"), a_node("node-b", cpu="1"))
    ranked.create(held(pod("low", "low", nodeName="node-a")), held(pod("mid", "mid", nodeName="node-b")))
    (high,) = ranked.create(pod("high", "high", schedulerName="impatient"))
    nominated(ranked, "high", "node-a")
    nominated(ranked, "high", "node-b")
    is_terminating(ranked, "mid")
    let_go(ranked, "mid")
    assert ranked.bound("high")["high"] == "node-b"
    event = ranked.event("NominationGivenUp", high)
    assert event["note"] == "Nomination for node node-a given up: pod default/low does not go"
    assert "series" not in event
    let_go(ranked, "low")
