"""The metric and the event about a DaemonSet whose pods do not come. No other pod is pending."""

from prometheus_client import REGISTRY
from testkit.builders.daemon_sets import NAMESPACE, a_daemon_pod, a_daemon_set

from berth.contrib.daemon_set_room.plugin import DaemonSetRoom
from berth.contrib.daemon_set_room.reports import METRIC
from berth.testing import a_node, a_world
from berth.v1 import ApiError

KEEP_S = 120
NODES = [a_node(name, cpu="4") for name in ("n1", "n2", "n3")]
EVENTS = f"/apis/events.k8s.io/v1/namespaces/{NAMESPACE}/events"


def overdue_nodes(name):
    return REGISTRY.get_sample_value(METRIC, {"namespace": NAMESPACE, "daemonset": name})


def events(world):
    assert world.faults == []
    return [call.body for call in world.api.calls if call.path == EVENTS]


def test_missing_pods_are_reported_after_the_wait_and_until_they_come():
    world = a_world(*NODES, a_daemon_set("late"), a_daemon_pod("n1", "late"), plugins=[DaemonSetRoom])
    world.advance(KEEP_S - 1)
    assert (overdue_nodes("late"), events(world)) == (None, [])
    world.advance(KEEP_S)
    (event,) = events(world)
    assert (overdue_nodes("late"), event["type"], event["reason"]) == (2, "Warning", "PodsOverdue")
    assert [event["regarding"][field] for field in ("kind", "name", "uid")] == ["DaemonSet", "late", "late"]
    assert event["note"].startswith("2 nodes have had no pod of this DaemonSet for at least 120s")
    world.update(a_daemon_pod("n2", "late"), a_daemon_pod("n3", "late"))
    world.advance(KEEP_S)
    assert (overdue_nodes("late"), len(events(world))) == (None, 1)


def test_a_slow_rollout_is_not_reported():
    pods = [a_daemon_pod(node.metadata.name, "slow") for node in NODES]
    world = a_world(*NODES, a_daemon_set("slow"), *pods, plugins=[DaemonSetRoom])
    for pod in pods:
        world.delete(pod)
        world.advance(KEEP_S - 1)
        world.update(pod)
    assert events(world) == []


def test_two_profiles_leave_one_event_every_half_hour_however_often_it_is_edited():
    plugins = {"multiPoint": {"enabled": [{"name": "DaemonSetRoom"}]}}
    world = a_world(*NODES, config={"profiles": [{"schedulerName": name, "plugins": plugins} for name in "ab"]})
    for generation in range(1, 60):
        world.update(a_daemon_set("edited", generation=generation))
        world.advance(60)
    assert (len(events(world)), len({each["metadata"]["name"] for each in events(world)})) == (4, 2)
    world.delete(a_daemon_set("edited"))
    world.advance(60)
    assert overdue_nodes("edited") is None


def test_a_rejected_event_is_logged_and_posted_later(caplog):
    world = a_world(*NODES, a_daemon_set("denied"), plugins=[DaemonSetRoom])
    world.api.answer("POST", EVENTS, ApiError(403, "forbidden"))
    world.advance(KEEP_S + 1)
    assert "cannot post the event about DaemonSet logging/denied: 403 forbidden" in caplog.text
    world.api.answer("POST", EVENTS, None)
    world.advance(2 * KEEP_S)
    assert (overdue_nodes("denied"), len(events(world))) == (3, 2)
