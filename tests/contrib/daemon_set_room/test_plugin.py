"""DaemonSetRoom on nodes of 4 CPUs, with a DaemonSet of 1 CPU. The tests play the DaemonSet controller."""

import pytest
from testkit.builders.daemon_sets import a_daemon_pod, a_daemon_set, scheduled_at

from berth.api.json_objects import merge_patch, rfc3339_at
from berth.contrib.daemon_set_room.plugin import REASON, DaemonSetRoom
from berth.core.config.field_errors import ConfigError
from berth.simulated.worlds.simulated_scheduler import notes_on_plugins
from berth.simulated.worlds.snapshot import DEFAULT_NOW_S
from berth.testing import Taint, a_node, a_pod, a_pod_group, a_world, an_object, check_plugin
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import Viewer
from berth.tools.simulate.sizing.spare_resources import _has_only_fixed_rules

KEEP_S = 120
DAY_S = 86400
HIGH = an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=1000)
WHOLE = a_pod("whole", cpu="4")
NOT_READY = Taint(key="node.kubernetes.io/not-ready", effect="NoSchedule")


def node(name="n1", **fields):
    return a_node(name, **{"cpu": "4", **fields})


def world_of(*objects, **args):
    return a_world(*objects, plugins=[DaemonSetRoom], args={"DaemonSetRoom": args}, gates={"GenericWorkload": True})


def keeps_room(world):
    """Try a pod that needs the whole node, and delete it again."""
    outcome = world.place(WHOLE)
    world.delete(WHOLE)
    assert world.faults == []
    assert outcome.node or REASON in outcome.message
    return not outcome.node


def nodes_of(world, pods):
    assert world.faults == []
    return [world.outcome(pod).node for pod in pods]


def dry_runs_of(world):
    return world._scheduler.dry_runs()


def test_pending_pods_leave_room_on_a_node_that_joins_late():
    pods = [a_pod(f"p{number}", cpu="1") for number in range(4)]
    world = world_of(a_daemon_set(), node(taints=[NOT_READY]), *pods)
    world.advance(10 * KEEP_S)
    world.update(node())
    world.advance(20)
    assert nodes_of(world, pods).count("n1") == 3
    assert world.place(a_daemon_pod("n1", is_bound=False)).node == "n1"


def test_the_message_has_the_time_and_no_name_and_the_pod_starts_then():
    world = world_of(a_daemon_set(), node(), keepFor="30s")
    message = world.place(WHOLE).message
    assert f"1 {REASON} (not before 2030-01-07T12:00:30Z)" in message
    assert "agent" not in message
    world.advance(29)
    assert nodes_of(world, [WHOLE]) == [None]
    world.advance(2)
    assert nodes_of(world, [WHOLE]) == ["n1"]


@pytest.mark.parametrize(
    ("daemon_set", "the_node", "is_kept"),
    [
        pytest.param(a_daemon_set(cpu="5"), node(), False, id="its pod does not fit"),
        pytest.param(a_daemon_set(nodeSelector={"a": "b"}), node(), False, id="it selects other nodes"),
        pytest.param(a_daemon_set(nodeSelector={"a": "b"}), node(labels={"a": "b"}), True, id="it selects the node"),
        pytest.param(a_daemon_set(cpu="0"), node(pods="1"), True, id="it needs the last pod slot"),
        pytest.param(a_daemon_set(cpu="0"), node(), False, id="it requests nothing"),
        pytest.param(a_daemon_set(cpu="much"), node(), False, id="a quantity is invalid"),
        pytest.param(a_daemon_set(containers="none"), node(), False, id="a field has the wrong type"),
        pytest.param(a_daemon_set() | {"spec": {}}, node(), False, id="it has no template"),
        pytest.param(
            a_daemon_set(metadata={"deletionTimestamp": "2030-01-07T11:00:00Z"}), node(), False, id="it is in deletion"
        ),
    ],
)
def test_which_daemon_sets_get_room(daemon_set, the_node, is_kept):
    assert keeps_room(world_of(daemon_set, the_node)) == is_kept


def test_an_invalid_daemon_set_does_not_cost_a_valid_one_its_room():
    assert keeps_room(world_of(a_daemon_set("bad", cpu="much"), a_daemon_set(), node()))


def test_a_pod_counts_from_when_the_daemon_set_adopts_it():
    owned = a_daemon_pod("n1", cpu="0")
    orphan = a_pod(owned.metadata.name, namespace=owned.metadata.namespace, labels={"app": "agent"}, cpu="0", on="n1")
    world = world_of(a_daemon_set(), node(), orphan)
    assert keeps_room(world)
    world.update(owned)
    assert not keeps_room(world)


def test_the_room_of_a_deleted_daemon_set_is_free_at_once():
    world = world_of(a_daemon_set(), node(), WHOLE)
    world.delete(a_daemon_set())
    world.advance(5)
    assert nodes_of(world, [WHOLE]) == ["n1"]


@pytest.mark.slow
@pytest.mark.usefixtures("without_reports")
def test_a_broken_daemon_set_delays_only_the_first_of_four_jobs():
    world = world_of(a_daemon_set(), node(), WHOLE)
    world.advance(KEEP_S + 1)
    for _ in range(3):
        assert world.place(a_pod("next", cpu="4")).node is None
        world.delete(a_pod("next"))
        world.advance(DAY_S)
        assert world.place(WHOLE).node == "n1"


def test_a_node_that_was_not_ready_does_not_wait_again():
    world = world_of(a_daemon_set(), node(), WHOLE)
    world.advance(KEEP_S + 1)
    world.update(node(taints=[NOT_READY]))
    world.place(WHOLE)
    world.update(node())
    assert not keeps_room(world)


def test_a_daemon_pod_that_fails_again_and_again_gets_room_once():
    world = world_of(a_daemon_set(), node())
    kept = []
    for _ in range(6):
        kept.append(keeps_room(world))
        world.update(a_daemon_pod("n1"))
        world.place(WHOLE)
        world.advance(2)
        world.delete(a_daemon_pod("n1"))
        kept[-1] |= keeps_room(world)
        world.advance(KEEP_S)
    assert kept == [True, *[False] * 5]


@pytest.mark.parametrize("how", ["edited", "recreated", "renamed"])
def test_a_broken_daemon_set_that_changes_every_minute_blocks_no_running_node(how):
    world = world_of(node())
    for number in range(1, 5):
        name = f"agent{number}" if how == "renamed" else "agent"
        daemon_set = a_daemon_set(name, generation=number, metadata={} if how == "edited" else {"uid": f"u{number}"})
        world.update(daemon_set)
        assert not keeps_room(world)
        world.advance(60)
        if how != "edited":
            world.delete(daemon_set)


def test_a_healthy_daemon_set_gets_room_for_each_of_its_quick_rollouts():
    world = world_of(a_daemon_set(), node())
    for generation in range(1, 8):
        world.update(a_daemon_set(generation=generation))
        assert keeps_room(world)
        world.update(a_daemon_pod("n1"))
        world.place(WHOLE)
        world.advance(50)
        world.delete(WHOLE, a_daemon_pod("n1"))


@pytest.mark.usefixtures("without_reports")
@pytest.mark.parametrize("before", [node(taints=[NOT_READY], labels={"a": "b"}), node()], ids=["a taint", "a label"])
def test_a_starting_node_keeps_room_for_a_daemon_set_that_is_younger_than_itself(before):
    world = world_of(before)
    world.place(a_pod("attempt", cpu="0"))
    world.update(a_daemon_set(nodeSelector={"a": "b"}), node(labels={"a": "b"}))
    assert keeps_room(world)


@pytest.mark.parametrize(("created", "is_kept"), [("11:50:00", True), ("11:40:00", False)], ids=["young", "old"])
def test_a_new_leader_waits_only_on_young_nodes(created, is_kept):
    world = world_of(a_daemon_set(), node(metadata={"creation_timestamp": f"2030-01-07T{created}Z"}))
    assert keeps_room(world) == is_kept


def new_node_keeps_room(world, name):
    world.update(node(name, labels={"name": name}))
    pod = a_pod(f"for-{name}", cpu="4", node_selector={"name": name})
    outcome = world.place(pod)
    assert outcome.node or REASON in outcome.message
    assert world.faults == []
    return not outcome.node


def test_an_overdue_daemon_set_gets_no_room_on_new_nodes_until_one_of_its_pods_arrives():
    world = world_of(a_daemon_set())
    assert new_node_keeps_room(world, "n1")
    world.advance(KEEP_S + 1)
    assert not new_node_keeps_room(world, "n2")
    world.delete(node("n1"), node("n2"))
    world.update(a_daemon_set(generation=2))
    world.advance(5 * KEEP_S)
    assert not new_node_keeps_room(world, "n3")
    world.update(a_daemon_pod("n3", cpu="0"))
    assert new_node_keeps_room(world, "n4")


def test_the_wait_of_a_later_node_ends_when_the_daemon_set_becomes_overdue():
    world = world_of(a_daemon_set(), node())
    world.advance(KEEP_S - 10)
    assert new_node_keeps_room(world, "n2")
    world.advance(20)
    assert nodes_of(world, [a_pod("for-n2")]) == ["n2"]


def test_an_overdue_daemon_set_does_not_cost_a_healthy_one_its_room():
    world = world_of(a_daemon_set(), a_daemon_set("broken", cpu="2"), node(), a_daemon_pod("n1"))
    world.advance(2 * KEEP_S)
    assert new_node_keeps_room(world, "n2")
    assert world.place(a_pod(cpu="3", node_selector={"name": "n2"})).node == "n2"


@pytest.mark.parametrize(
    ("others", "is_kept"),
    [
        pytest.param([a_daemon_pod("n0"), a_pod("full", cpu="4", on="n1")], True, id="the node is full"),
        pytest.param([a_daemon_pod("n0")], False, id="the pod would fit"),
        pytest.param([a_pod(name, cpu="4", on=name) for name in ("n0", "n1")], False, id="no node has its pod"),
    ],
)
def test_a_node_that_lacks_the_pod_makes_its_daemon_set_overdue_without_any_attempt(others, is_kept):
    world = world_of(a_daemon_set(), node("n0"), node(), *others)
    world.advance(2 * KEEP_S)
    assert new_node_keeps_room(world, "n2") == is_kept


def test_an_old_node_that_lacks_the_pod_does_not_make_a_healthy_daemon_set_overdue():
    old = node(metadata={"creation_timestamp": rfc3339_at(DEFAULT_NOW_S - DAY_S)})
    world = world_of(a_daemon_set(), node("n0"), a_daemon_pod("n0"), old)
    world.advance(2 * KEEP_S)
    assert new_node_keeps_room(world, "n2")


@pytest.mark.parametrize("is_broken", [False, True], ids=["no pod is missing", "a DaemonSet is overdue"])
def test_the_plugin_is_not_called_for_pods_while_no_node_keeps_room(is_broken, monkeypatch):
    world = world_of(a_daemon_set(), node(), *([] if is_broken else [a_daemon_pod("n1")]))
    world.advance(2 * KEEP_S)
    world.place(a_pod("first", cpu="100m"))
    monkeypatch.setattr(DaemonSetRoom, "pre_filter", lambda *_: "the plugin was called")
    pods = [a_pod(f"p{number}", cpu="100m") for number in range(3)]
    world.update(*pods)
    world.delete(a_pod("first"))
    assert (nodes_of(world, pods), world.place(a_pod(cpu="100m")).node) == (["n1"] * 3, "n1")


@pytest.mark.slow
@pytest.mark.usefixtures("without_reports")
@pytest.mark.parametrize("is_idle", [False, True], ids=["in a busy cluster", "after days without an attempt"])
def test_a_pod_that_is_deleted_days_later_gets_room_each_time(is_idle):
    world = world_of(a_daemon_set(), node())
    for _ in range(3):
        assert keeps_room(world)
        arrived = a_daemon_pod("n1", status=scheduled_at(rfc3339_at(world._scheduler.now_s)))
        world.update(arrived, *([] if is_idle else [WHOLE]))
        world.advance(KEEP_S * 5 if not is_idle else 3 * DAY_S)
        world.place(WHOLE)
        world.delete(a_daemon_pod("n1"))


def test_deleted_nodes_and_daemon_sets_are_forgotten():
    world = world_of(a_daemon_set(), a_daemon_set("other"), node("n0"), node(), WHOLE)
    world.update(a_daemon_pod("n1", cpu="0"))
    world.delete(node("n0"), a_daemon_set("other"))
    assert not keeps_room(world)
    world.delete(a_daemon_pod("n1"))
    world.advance(KEEP_S - 1)
    assert world.plugin(DaemonSetRoom).waits.ends_s.shape == (1, 1)
    world.update(merge_patch(world.get(node()), {"metadata": {"uid": "replacement"}}))
    assert "(not before 2030-01-07T12:03:59Z)" in world.place(WHOLE).message


@pytest.mark.usefixtures("without_reports")
def test_a_dry_run_starts_no_wait():
    world = world_of(a_daemon_set(), node())
    assert REASON in dry_runs_of(world).attempt(WHOLE).status.message
    world.advance(100)
    assert "(not before 2030-01-07T12:03:40Z)" in world.place(WHOLE).message


@pytest.mark.parametrize("may_read", [True, False])
def test_an_explanation_names_the_daemon_set_to_those_who_may_read_it(may_read):
    world = world_of(a_daemon_set(), a_daemon_set("present"), node(), a_daemon_pod("n1", "present", cpu="0"), WHOLE)
    dry_runs = dry_runs_of(world)
    found = explain(dry_runs, dry_runs.find("default/whole"), viewer=Viewer(sees_daemon_sets=lambda _: may_read))
    assert ("room for the pod of the DaemonSet logging/agent" in found.cause) == may_read
    assert ("agent" in repr(found)) == may_read
    assert "2030-01-07T12:02:00Z" in found.remedy


@pytest.mark.parametrize(
    ("class_name", "priority", "is_kept"), [("", 0, True), ("", 1, False), ("high", 1000, True), ("high", 1001, False)]
)
def test_a_pod_of_higher_priority_takes_the_room(class_name, priority, is_kept):
    world = world_of(a_daemon_set(priorityClassName=class_name), HIGH, node())
    assert (world.place(a_pod(cpu="4", priority=priority)).node is None) == is_kept


def test_the_default_class_gives_the_priority():
    world = world_of(a_daemon_set(), HIGH | {"globalDefault": True}, node())
    assert world.place(a_pod(cpu="4", priority=1000)).node is None


def test_a_preemptor_of_higher_priority_evicts_no_extra_victim():
    world = world_of(a_daemon_set(), node(), *(a_pod(f"p{number}", cpu="1", on="n1") for number in range(3)))
    world.place(a_pod(cpu="2", priority=5))
    world.advance(15)
    assert (nodes_of(world, [a_pod()]), len(world.evicted)) == (["n1"], 1)


@pytest.mark.parametrize("cpu", [1, 2, 4])
def test_a_preemptor_evicts_nobody_for_a_daemon_set_of_higher_priority(cpu):
    victims = [a_pod(f"p{number}", cpu="1", on="n1") for number in range(4)]
    world = world_of(a_daemon_set(priorityClassName="high"), HIGH, node(), *victims)
    world.place(a_pod(cpu=str(cpu), priority=5))
    world.advance(15)
    assert (nodes_of(world, [a_pod()]), len(world.evicted)) == (["n1"], cpu)


@pytest.mark.slow
def test_a_gang_that_could_preempt_neither_evicts_for_the_room_nor_takes_it():
    members = [a_pod(f"m{number}", cpu="1", group="job") for number in range(3)]
    low = a_pod("low", cpu="1", on="n1", priority=-1)
    world = world_of(a_daemon_set(), node(), low, a_pod_group(min_count=3), *members)
    world.advance(KEEP_S - 5)
    assert nodes_of(world, members) == [None] * 3
    world.advance(20)
    assert (nodes_of(world, members), world.evicted) == (["n1"] * 3, [])


def test_kept_room_is_no_reason_to_preempt():
    world = world_of(a_daemon_set(), node(), a_pod("low", cpu="3", on="n1", priority=-1))
    assert REASON in world.place(a_pod(cpu="1")).message
    assert world.evicted == []


def test_a_nominated_pod_keeps_its_node():
    world = world_of(a_daemon_set(), node())
    assert world.place(a_pod(cpu="4", nominated="n1")).node == "n1"


@pytest.mark.parametrize(("nominee", "is_placed"), [("agent", True), ("other", False)])
def test_a_nominated_pod_counts_once(nominee, is_placed):
    nominated = a_daemon_pod("n1", nominee, is_bound=False, nominated="n1", spec={"scheduler_name": "elsewhere"})
    world = world_of(a_daemon_set(), node(), nominated)
    assert (world.place(a_pod(cpu="3")).node == "n1") == is_placed


@pytest.mark.slow
@pytest.mark.parametrize("size", [6, 8], ids=["it fits beside the room", "it needs the room"])
def test_a_gang_leaves_the_room_and_starts_as_a_whole(size):
    members = [a_pod(f"m{number}", cpu="1", group="job") for number in range(size)]
    world = world_of(a_daemon_set(), node(), node("n2"), a_pod_group(min_count=size), *members)
    assert sorted(filter(None, nodes_of(world, members))) == (["n1"] * 3 + ["n2"] * 3 if size == 6 else [])
    world.advance(KEEP_S + 15)
    assert all(nodes_of(world, members))


@pytest.mark.parametrize("keep_for", ["0s", "-1m", "2h"])
def test_an_unreasonable_time_is_rejected(keep_for):
    with pytest.raises(ConfigError, match="between 1s and 1h"):
        world_of(keepFor=keep_for)


@pytest.mark.slow
def test_the_rules_for_plugins_hold():
    check_plugin(DaemonSetRoom, a_daemon_set(), a_daemon_set(cpu="2", generation=2), HIGH, node(), WHOLE)


def test_the_plugin_costs_a_simulation_no_note_and_no_shortcut():
    world = world_of(a_daemon_set(), node(), a_daemon_pod("n1"), a_pod(cpu="1"))
    assert list(notes_on_plugins(world._scheduler, DEFAULT_NOW_S)) == []
    assert all(map(_has_only_fixed_rules, world._scheduler.profiles.values()))
