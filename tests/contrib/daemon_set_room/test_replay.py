"""A recording has the plugin's rejections, because it lacks the DaemonSets and the waits."""

import json
import random

import pytest
from testkit.builders.config import a_document, decoded
from testkit.builders.daemon_sets import a_daemon_pod, a_daemon_set
from testkit.drivers.recordings import Tape
from testkit.drivers.with_extenders import GPU, ClusterWithExtenders, a_gpu_pod

from berth.cli.commands.replay import replay
from berth.contrib.daemon_set_room.plugin import DaemonSetRoom
from berth.core.extending.plugin_class import describe
from berth.core.extending.watches import kind_of
from berth.core.messages.extender_calls import FilterReply
from berth.core.registry import IN_TREE
from berth.core.search.nodes.find_nodes import NodeFinder
from berth.testing import a_node, a_pod, a_pod_group, a_world
from berth.v1 import Object, Plugin, Watch

CONFIG = {"profiles": [{"plugins": {"multiPoint": {"enabled": [{"name": "DaemonSetRoom"}]}}}]}
NODES = ("n1", "n2", "n3")


def taped(*objects):
    nodes = [a_node(name, cpu="4") for name in NODES]
    world = a_world(*nodes, a_daemon_set(), *objects, config=CONFIG, gates={"GenericWorkload": True})
    world._recorder.wants_nodes = False  # or it would score a single feasible node, unlike a real scheduler
    return world, Tape(world._scheduler)


def a_gang(name, cpus):
    members = [a_pod(f"{name}-{number}", cpu=cpu, group=name) for number, cpu in enumerate(cpus)]
    return a_pod_group(name, min_count=len(cpus)), *members


@pytest.fixture
def replayed(tmp_path, capsys):
    """Returns the exit code of `berth replay`, and its differences."""

    def run(tape, *flags):
        assert any(each.rejections for each in tape.decisions())
        code = replay([str(tape.save(tmp_path)), "--output=json", *flags])
        return code, [each["text"] for each in json.loads(capsys.readouterr().out).get("differences", ())]

    return run


@pytest.mark.slow
@pytest.mark.parametrize(
    "objects",
    [
        pytest.param([a_pod(f"p{number}", cpu="1") for number in range(12)], id="equal pods"),
        pytest.param([a_pod("a", cpu="4"), a_pod("b", cpu="4"), a_pod("c", cpu="4", priority=1)], id="large pods"),
        pytest.param(a_gang("job", "1" * 10), id="a gang that fits"),
        pytest.param(a_gang("job", "44"), id="a gang that waits"),
    ],
)
def test_the_decisions_during_and_after_a_wait_are_equal(objects, replayed):
    world, tape = taped(a_daemon_pod("n1"), a_node("n1", cpu="5"))
    world.update(*objects)
    tape.cut()
    world.advance(140)
    assert replayed(tape) == (0, [])


class Maintenance(Plugin):
    skips_what_ifs = True
    windows = Watch("v1", "configmaps")

    def filter(self, _pod, _node):
        return "node(s) are in maintenance"


def test_the_rejections_of_a_users_plugin_are_not_recorded():
    """Its author may replay the recording to try an edit."""
    world = a_world(a_node("n1"), plugins=[Maintenance])
    tape = Tape(world._scheduler)
    assert "maintenance" in world.place(a_pod()).message
    assert [each.rejections for each in tape.decisions()] == [()]


def test_a_configuration_without_the_plugin_gets_no_rejections(replayed, tmp_path_factory):
    world, tape = taped()
    world.place(a_pod(cpu="4"))
    config = tmp_path_factory.mktemp("config") / "plain.json"
    config.write_text(json.dumps(a_document()))
    code, (difference,) = replayed(tape, f"--config={config}")
    assert (code, difference[:-3]) == (3, "web waited; it would go to ")


def cluster_with_an_extender():
    managed = [{"name": GPU, "ignoredByScheduler": True}]
    extender = {"urlPrefix": "http://gpu", "filterVerb": "filter", "managedResources": managed}
    config = decoded(a_document(**CONFIG, extenders=[extender]))
    world = ClusterWithExtenders(config, nodes=3, registry={**IN_TREE, "DaemonSetRoom": describe(DaemonSetRoom)})
    world.now_s = 2e9  # `not_before` wants a real date
    world.tick()
    return world


def test_a_search_resumes_after_an_extender_while_no_node_keeps_room(monkeypatch):
    world = cluster_with_an_extender()
    assert world.add(a_gpu_pod()).asked() == ["filter p n1 n2 n3"]
    monkeypatch.delattr(NodeFinder, "schedule")
    world.reply(FilterReply(["n2"]))
    assert world.scheduler.dry_runs().cluster.table.pod_count[:3].tolist() == [0, 1, 0]


def test_a_decision_with_an_extender_is_equal(replayed):
    world = cluster_with_an_extender()
    tape = Tape(world.scheduler)
    world.put(kind_of(DaemonSetRoom.daemon_sets), Object(a_daemon_set()))
    world.add(a_daemon_pod("n1", cpu="0"), a_daemon_pod("n2", cpu="0"))
    assert world.add(a_gpu_pod()).asked() == ["filter p n1 n2"]
    world.reply(FilterReply(["n1", "n2"]))
    assert replayed(tape) == (0, [])


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_a_random_history_is_equal(seed, replayed):
    draw = random.Random(seed)
    world, tape = taped(*map(a_daemon_pod, NODES))
    present = set(NODES)
    jobs = []
    for step in range(40):
        cpus = draw.choices(["500m", "1", "2"], k=draw.choice([1, 1, 2, 4]))
        single = [a_pod(f"p{step}", cpu=cpus[0], priority=draw.choice([-1, 0, 0]))]
        jobs.append(a_gang(f"g{step}", cpus) if len(cpus) > 1 else single)
        world.update(*jobs[-1])
        node = draw.choice(NODES)
        (world.delete if node in present else world.update)(a_daemon_pod(node))
        present ^= {node}
        if len(jobs) > 6:
            world.delete(*(each for each in jobs.pop(0) if name_of(each) not in world.evicted))
        world.advance(draw.choice([1, 20, 130]))
        present -= {name.removeprefix("agent-") for name in world.evicted}
    assert replayed(tape) == (0, [])


def name_of(obj):
    return obj["metadata"]["name"] if isinstance(obj, dict) else obj.metadata.name
