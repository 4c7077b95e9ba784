"""Racks and hard limits in the commands that read files."""

import json
import logging

import pytest
import yaml
from testkit.builders.config import with_profile
from testkit.builders.network import GPU, a_hyper_node, gpu_node, gpu_pod, network_profile, rack_of, racked, workers
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.recordings import Tape
from testkit.live.pod_groups import VOLCANO_PROFILE, BuiltInGroups, CustomGroups, VolcanoGroups

from berth.api.json_objects import merge_patch
from berth.cli.main import main
from berth.tools.records.recording_files import RecordingFile

VOLCANO = VolcanoGroups()
BY_LABELS = network_profile("block", "rack")
BY_OBJECTS = network_profile()
NODES = racked(east=[2, 3], west=[1])
TREE = [
    a_hyper_node("east-r0", 1, "Node", {"labelMatch": {"matchLabels": {"block": "east", "rack": "r0"}}}),
    a_hyper_node("east-r1", 1, "Node", {"regexMatch": {"pattern": "^east-r1-"}}, tierName="rack"),
    a_hyper_node("west-r0", 1, "Node", "west-r0-0"),
    a_hyper_node("east", 2, "HyperNode", {"regexMatch": {"pattern": "^east-"}}, tierName="block"),
    a_hyper_node("west", 2, "HyperNode", "west-r0"),
]
NETWORKS = pytest.mark.parametrize(
    ("profile", "tree"), [(BY_LABELS, []), (BY_OBJECTS, TREE)], ids=["labels", "objects"]
)


@pytest.fixture
def berth(capsys, tmp_path):
    """Runs a command on words and objects, and returns its output."""

    def run(command, *words, profile=None):
        objects = [each for each in words if isinstance(each, dict)]
        arguments = [str(each) for each in words if not isinstance(each, dict)]
        (tmp_path / "objects.json").write_text(json.dumps(objects))
        (tmp_path / "config.json").write_text(json.dumps(with_profile(**profile or {})))
        arguments += [f"{tmp_path}/objects.json"] * bool(objects) + [f"--config={tmp_path}/config.json"] * bool(profile)
        code = main([command, *arguments, "--namespace=default"])
        output, errors = capsys.readouterr()
        assert code != 1, errors
        return output

    return run


@pytest.fixture
def why(berth):
    return lambda *words, profile=None: json.loads(
        berth("explain", "g-0", "-ojson", "--time=5m", *words, profile=profile)
    )


def gang(count, level="rack", name="g", annotations=None, minimum=0):
    limit = {"networkTopology": {"highestTierName": level}} if level else {}
    return VOLCANO.group(name, minimum or count, **limit), *workers(VOLCANO, name, range(count), annotations)


def running(pod, node):
    """A ready pod of a ReplicaSet, which may be moved."""
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "web", "controller": True}
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    meta = {"uid": pod["metadata"]["name"], "ownerReferences": [owner]}
    return merge_patch(pod, {"metadata": meta, "spec": {"nodeName": node}, "status": status})


def by_kind(found):
    return {each["kind"]: each for each in found["repairs"]}


@pytest.mark.slow
@NETWORKS
def test_why_names_the_best_rack_and_new_nodes_join_it(why, profile, tree):
    found = why(*NODES, *tree, *gang(4), profile=profile)
    best = "east-r1" if tree else "east/r1"
    assert f'the best of 3 domains of rack is "{best}"' in found["cause"]
    node, widen = by_kind(found)["node"], by_kind(found)["widen"]
    assert node["text"] == f'add one more node like east-r1-0, in the rack "{best}"'
    assert any("kubectl patch hypernode/east-r1" in each for each in node["commands"]) == bool(tree)
    assert widen["text"] == "widen the gang's topology from one rack to one block"
    patch = '[{"op":"replace","path":"/spec/networkTopology/highestTierName","value":"block"}]'
    assert widen["commands"] == [f"kubectl patch podgroup.scheduling.volcano.sh/g -n default --type json -p '{patch}'"]


@pytest.mark.slow
def test_the_best_of_many_racks_gets_the_new_node(why):
    found = why(*racked(a=[1] * 9 + [2]), *gang(3), profile=BY_LABELS)
    assert by_kind(found)["node"]["text"] == 'add one more node like a-r9-0, in the rack "a/r9"'


@pytest.mark.slow
def test_why_names_the_segment_that_lacks_a_rack(why):
    annotations = {"berth.dev/segment-size": "3", "berth.dev/segment-topology": "rack"}
    found = why(*NODES, *gang(6, "", annotations=annotations), profile=BY_LABELS)
    assert 'segment 1 of g needs one rack, and the best is "east/r0"' in found["cause"]
    assert by_kind(found)["node"]["text"] == 'add one more node like east-r0-0, in the rack "east/r0"'
    widen = by_kind(found)["widen"]
    assert widen["text"] == "let each segment span more than one rack"
    assert '{"op":"remove","path":"/metadata/annotations/berth.dev~1segment-topology"}' in widen["commands"][0]


FAULTY = a_hyper_node("other", 1, "Rack", "west-r0-0")
REFUSALS = {
    "an unknown level": (BY_LABELS, gang(2, "row"), "names no level", "name one of these levels"),
    "a faulty tree": (
        BY_OBJECTS,
        (*TREE, FAULTY, *gang(2)),
        "type must be Node or HyperNode",
        "have the HyperNodes corrected",
    ),
    "no tree": (BY_OBJECTS, gang(2), "no HyperNode exists", "have the levels set"),
    "the plugin is off": (VOLCANO_PROFILE, gang(2), "lacks the plugin", "have the plugin NetworkTopology enabled"),
    "a bad size": (BY_LABELS, gang(2, annotations={"berth.dev/segment-size": "x"}), 'got "x"', "correct that field"),
}


@pytest.mark.slow
@pytest.mark.parametrize(("profile", "objects", "cause", "remedy"), REFUSALS.values(), ids=REFUSALS)
def test_a_limit_that_cannot_be_honoured_has_its_own_remedy(why, profile, objects, cause, remedy):
    found = why(NODES[0], NODES[-1], *objects, profile=profile)
    assert cause in found["cause"]
    assert found["remedy"].startswith(f"Next step: {remedy}")


@pytest.mark.slow
@NETWORKS
def test_moves_clear_one_rack(why, profile, tree):
    small = [running(gpu_pod(f"web-{number}", 1), f"east-r{number}-0") for number in (0, 1)]
    move = by_kind(why(*NODES, *tree, *small, *gang(3), profile=profile))["move"]
    (only,) = move["changes"][0]["moves"]
    assert (only["from"], rack_of(move["node"])) == ("east-r1-0", "east-r1")


@pytest.mark.slow
def test_packing_moves_a_member_only_within_its_rack(berth, tmp_path):
    members = workers(VOLCANO, "g", range(3), gpus=2)
    placed = map(running, members, ("a-r0-0", "a-r0-0", "a-r0-1"), strict=False)
    fixed = [gpu_pod("full", 4, nodeName="a-r0-0"), gpu_pod("roomy", 1, nodeName="a-r1-0")]
    objects = *racked(a=[2, 1]), *placed, *fixed

    def targets(level):
        berth("simulate", "--empty-nodes", f"-o{tmp_path}/plan.yaml", *objects, gang(2, level)[0], profile=BY_LABELS)
        return [each["to"] for each in yaml.safe_load((tmp_path / "plan.yaml").read_text()).get("moves", ())]

    assert targets("block") == ["a-r1-0"]
    assert targets("rack") == []


def annotated(form):
    return form.group("g", 3), *workers(form, "g", range(3), {"berth.dev/topology": "block"})


GUESSES = {
    "HyperNodes": ((*TREE, *gang(3)), "HyperNodes give the levels"),
    "a label in Volcano's field": (gang(3, "block"), "that gangs name are known: block"),
    "a built-in gang": (annotated(BuiltInGroups()), "that gangs name are known: block"),
    "a gang of Coscheduling": (annotated(CustomGroups()), "that gangs name are known: block"),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("objects", "note"), GUESSES.values(), ids=GUESSES)
def test_without_a_configuration_the_objects_turn_the_plugin_on(berth, why, objects, note):
    found = json.loads(berth("simulate", "-ojson", *NODES, *objects))
    assert [(each["members"], each["racks"]) for each in found["runs"][0]["gangs"]] == [(3, 1)]
    assert note in " ".join(found["notes"])
    assert why(*NODES, *objects)["state"] == "fits"


@pytest.mark.slow
def test_a_message_of_the_real_scheduler_keeps_the_plugin_off(why):
    group, first, *others = annotated(BuiltInGroups())
    message = why(*NODES, group, first, *others, "--config=default")["message"]
    status = {"conditions": [{"type": "PodScheduled", "status": "False", "message": message}]}
    first = merge_patch(first, {"metadata": {"uid": "first"}, "status": status})
    assert "lacks the plugin NetworkTopology" in why(*NODES, group, first, *others)["cause"]


def test_the_fewest_racks_are_those_at_the_start_of_each_gang(berth):
    nodes = racked(a=[2, 2, 2], b=[3], c=[3])
    found = json.loads(berth("simulate", "-ojson", *nodes, *gang(6, ""), *gang(5, "", "h"), profile=BY_LABELS))
    gangs = [(it["gang"], it["members"], it["racks"], it["fewest"]) for it in found["runs"][0]["gangs"]]
    assert gangs == [("default/g", 6, 3, 2), ("default/h", 5, 2, 2)]  # one block goes before fewer racks


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize(("profile", "tree"), [(BY_LABELS, []), (BY_OBJECTS, TREE), (None, [])])
def test_size_takes_all_nodes_for_one_rack(berth, profile, tree):
    flags = "-ojson", "--zones=1", f"--node=cpu=8,memory=8Gi,{GPU}=8"
    found = json.loads(berth("size", *flags, *tree, *gang(2), profile=profile))
    assert (found["nodes"], found["unplaceable"]) == (2, [])
    assert "All nodes count as one rack" in " ".join(found["notes"])


@pytest.mark.slow
@NETWORKS
def test_a_dump_keeps_the_racks_when_names_are_hidden(berth, tmp_path, profile, tree):
    dump = tmp_path / "dump"
    berth("dump", "--hide-names", f"-o{dump}", *NODES, *tree, *gang(3), *gang(3, name="h"), profile=profile)
    (run,) = json.loads(berth("simulate", "-ojson", dump))["runs"]
    assert [(each["members"], each["racks"]) for each in run["gangs"]] == [(3, 1)]
    assert "the best of 3 domains of " in run["waiting"][0]["sentence"]
    assert "east" not in str(list(RecordingFile("dump", dump.read_bytes()).lines()))


@pytest.mark.slow
@NETWORKS
def test_a_recording_with_racks_replays_exactly(profile, tree):
    simulation = GroupSimulation("1.37", **profile)
    tape = Tape(simulation.scheduler)
    moved = a_hyper_node("west-r0", 1, "Node", "west-r0-0", "late")
    late = merge_patch(NODES[-1], {"metadata": {"name": "late"}})
    for objects in ((*NODES, *tree, *gang(3)), (*gang(2, name="h"), *gang(2, name="i")), (late, moved)):
        simulation.put(*objects)
        simulation.run(20)
        tape.cut()
    assert len(simulation.bound("")) == 7
    tape.check()


@pytest.mark.slow
def test_after_a_node_has_failed_why_offers_to_start_the_job_in_a_rack_that_has_room(why):
    group, waiting, *others = gang(3)
    objects = group, waiting, *(running(pod, f"east-r0-{number}") for number, pod in enumerate(others))
    restart = by_kind(why(*NODES, *objects, profile=BY_LABELS))["restart"]
    assert restart["text"].startswith("start the job again in a rack where it fits: end its 2 running pods")
    assert [("delete" in each, "g-1" in each, "g-2" in each) for each in restart["commands"]] == [(True,) * 3]
    assert "restart" not in by_kind(why(*NODES[:-2], *objects, profile=BY_LABELS))


@pytest.mark.slow
def test_a_job_is_suspended_for_that_because_deleted_pods_would_count_as_failures(why):
    group, waiting, *others = gang(3)
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "train", "uid": "train", "controller": True}
    pods = (running(pod, f"east-r0-{number}") for number, pod in enumerate(others))
    pods = [merge_patch(each, {"metadata": {"ownerReferences": [owner]}}) for each in pods]
    first, _, last = by_kind(why(*NODES, group, waiting, *pods, profile=BY_LABELS))["restart"]["commands"]
    assert first == """kubectl patch job/train -n default -p '{"spec":{"suspend":true}}'"""
    assert last == first.replace("true", "false")


@pytest.mark.slow
def test_notes_name_a_limit_without_effect_and_a_level_without_nodes(berth):
    objects = gang(4, None, annotations={"kueue.x-k8s.io/podset-required-topology": "rack"})
    for command in (("simulate",), ("explain", "g-0")):
        for nodes in (NODES[:2], *[NODES] * (command == ("simulate",))):
            text = " ".join(berth(*command, *nodes, *objects, profile=network_profile("blok", "rack")).split())
            assert "No node has the label blok" in text
            assert "The annotation kueue.x-k8s.io/podset-required-topology of the pod has no effect" in text


@pytest.mark.slow
def test_a_level_without_nodes_is_not_also_logged_for_each_tried_remedy(why, caplog, monkeypatch):
    monkeypatch.setattr(logging.getLogger("berth"), "propagate", False)  # as in a command, whose root has no handler
    monkeypatch.setattr(logging, "lastResort", caplog.handler)
    assert "No node has the label blok" in str(why(*NODES[:2], *gang(4), profile=network_profile("blok", "rack")))
    assert not caplog.text


def test_the_fewest_racks_are_not_claimed_for_a_gang_that_has_preempted(berth):
    low = [running(gpu_pod(f"low-{n}"), each["metadata"]["name"]) for n, each in enumerate(NODES)]
    urgent = VOLCANO.group("g", 2), *workers(VOLCANO, "g", range(2), priority=5)
    (run,) = json.loads(berth("simulate", "-ojson", *NODES, *low, *urgent, profile=BY_LABELS))["runs"]
    assert [(each["racks"], each.get("fewest")) for each in run["gangs"]] == [(1, None)]


@pytest.mark.slow
def test_nodes_whose_place_is_unknown_are_no_rack(why):
    unknown = [gpu_node(name, block="no-imds-data", rack="no-imds-data") for name in "abc"]
    assert why(*unknown, *racked(east=[2]), *gang(3), profile=BY_LABELS)["state"] == "waiting"
    assert why(*unknown, *racked(east=[4]), *gang(3), profile=BY_LABELS)["node"].startswith("east")


@pytest.mark.slow
@pytest.mark.parametrize("levels", [("host", "rack"), ("rack", "host")])
def test_a_level_below_single_machines_gets_a_note(why, levels):
    nodes = [gpu_node(name, host=name, rack="r") for name in "abc"]
    found = why(*nodes, *gang(3), profile=network_profile(*levels))
    assert any("has single machines" in note for note in found["limits"]) == (levels[0] == "host")
