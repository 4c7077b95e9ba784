"""Many pods while API servers and schedulers restart: every pod is bound exactly once."""

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_stream import Creation, misplaced, names, varied_pods, zoned_nodes
from testkit.live.scene import Scene, condition_of
from testkit.servers.client import NODES, PODS

pytestmark = [pytest.mark.any_version, pytest.mark.timeout(300)]

SLOW = {"qps": 5, "burst": 30}  # slow enough to be caught in the middle


@pytest.mark.slow
def test_many_pods_are_bound_without_overcommitting_a_node(scene: Scene) -> None:
    since = scene.cluster.revision()
    scene.create(*zoned_nodes(60))
    scene.start_scheduler().wait_synced()
    pods = scene.create(*varied_pods(400))

    scene.bound(*names(pods))
    scene.assert_bound_once(since)
    scene.assert_each_scheduled_once(pods)
    assert scene.overcommitted() == []
    assert misplaced(scene) == []


@pytest.mark.slow
def test_too_many_pods_fill_the_cluster_and_the_rest_are_unschedulable(scene: Scene) -> None:
    scene.create(*(a_node(f"node-{i}", cpu="1") for i in range(5)))
    scene.start_scheduler().wait_synced()
    scene.create(*(a_pod(f"pod-{i:02}", cpu="300m") for i in range(20)))
    full = "0/5 nodes are available: 5 Insufficient cpu."

    def all_answered() -> bool:
        found = scene.api.items(PODS)
        told = [pod for pod in found if (condition_of(pod, "PodScheduled") or {}).get("message", "").startswith(full)]
        return len(told) == 5 and len(scene.placements()) == 15

    scene.until("15 pods are bound and 5 are told why not", all_answered)
    assert scene.overcommitted() == []
    scene.create(a_node("node-5", cpu="2"))
    scene.bound(*(f"pod-{i:02}" for i in range(20)))
    assert scene.overcommitted() == []


@pytest.mark.slow
def test_a_killed_scheduler_leaves_nothing_that_the_next_one_cannot_finish(scene: Scene) -> None:
    since = scene.cluster.revision()
    scene.create(*zoned_nodes(24))
    pods = scene.create(*varied_pods(120))
    first = scene.start_scheduler(connection=SLOW)
    scene.until("some pods are bound", lambda: len(scene.placements()) >= 30)
    first.kill()
    assert len(scene.placements()) < len(pods)

    scene.start_scheduler()
    scene.bound(*names(pods))
    scene.assert_bound_once(since)
    assert scene.overcommitted() == []
    assert misplaced(scene) == []


@pytest.mark.slow
def test_a_terminating_scheduler_first_writes_its_events(scene: Scene) -> None:
    scene.create(*zoned_nodes(24))
    pods = scene.create(*varied_pods(60))
    # The bindings under way must fit into the 5 s that a terminating scheduler waits for them: 32 take 3.2 s.
    first = scene.start_scheduler(connection=SLOW | {"qps": 10})
    scene.until("some pods are bound", lambda: len(scene.placements()) >= 20)
    first.terminate()
    done = scene.placements().keys()
    told = {event["regarding"]["name"] for event in scene.events("Scheduled")}
    assert told == done

    scene.start_scheduler()
    scene.bound(*names(pods))
    scene.assert_each_scheduled_once(pods)
    assert scene.overcommitted() == []


@pytest.mark.slow
def test_no_pod_is_lost_if_the_api_server_dies_under_load(scene: Scene) -> None:
    since = scene.cluster.revision()
    scene.create(*zoned_nodes(30))
    scheduler = scene.start_scheduler().wait_synced()
    pods = varied_pods(160)
    with Creation(scene.api, pods) as creation:
        scene.until("some pods are bound", lambda: len(scene.placements()) >= 40)
        scene.cluster.restart()
    scene.bound(*names(pods), deadline_s=120)
    scheduler.check()
    assert len(creation.created) == len(pods)
    scene.assert_bound_once(since)
    assert scene.overcommitted() == []
    assert misplaced(scene) == []


@pytest.mark.slow
def test_the_scheduler_catches_up_with_changes_that_its_watch_missed(scene: Scene) -> None:
    scene.create(a_node("stays", cpu="2"), a_node("goes", cpu="2"))
    scheduler = scene.start_scheduler().wait_synced()
    scene.create(a_pod("old", cpu="1500m"), a_pod("lost", cpu="1500m"))
    scene.bound("old", "lost")
    scene.create(a_pod("waits", cpu="1500m"), a_pod("renewed", cpu="3"))
    scene.unschedulable("waits", "0/2 nodes are available: 2 Insufficient cpu.")
    scene.unschedulable("renewed", "0/2 nodes are available: 2 Insufficient cpu.")
    seen = scene.pod("renewed")["metadata"]["resourceVersion"]
    on_stays = "old" if scene.placements()["old"] == "stays" else "lost"

    scheduler.pause()
    scene.cluster.restart()
    scene.api.delete(f"{NODES}/goes")
    scene.delete_pod(on_stays)
    scene.create(a_node("comes", cpu="1200m"))
    scene.delete_pod("renewed")
    there = {"kubernetes.io/hostname": "comes"}
    (renewed, _) = scene.create(
        a_pod("renewed", cpu="600m", nodeSelector=there), a_pod("new", cpu="600m", nodeSelector=there)
    )
    scene.cluster.compact()
    assert not scene.can_resume(seen)
    scheduler.resume()

    placements = scene.bound("waits", "renewed", "new")
    assert placements["waits"] == "stays"  # fits only if the scheduler saw the deletion
    assert (placements["renewed"], placements["new"]) == ("comes", "comes")
    scene.event("Scheduled", renewed)
    scene.create(a_pod("late", nodeSelector={"kubernetes.io/hostname": "goes"}))
    scene.unschedulable("late", "0/2 nodes are available: 2 node(s) didn't match Pod's node affinity/selector.")
    assert scene.overcommitted() == [
        "goes: 1.0 of 0.0 pods",
        "goes: 1.5 of 0.0 cpu",
    ]  # no controller deletes its pod here
