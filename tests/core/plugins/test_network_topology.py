"""Gangs on racks and blocks, with the whole core."""

import math
from collections import Counter
from itertools import chain, groupby

import numpy as np
import pytest
from testkit.builders.config import decoded, with_profile
from testkit.builders.network import a_hyper_node, gpu_node, gpu_pod, network_profile, rack_of, racked, workers
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_with, a_slice
from testkit.live.manifests import a_pod
from testkit.live.pod_groups import VOLCANO_PROFILE, BuiltInGroups, CustomGroups, VolcanoGroups

from berth.api.json_objects import merge_patch
from berth.core.config.field_errors import ConfigError
from berth.core.plugins.network_topology import _places
from berth.core.search.gangs import greedy

VOLCANO = VolcanoGroups()
CUSTOM = CustomGroups()
BY_LABELS = network_profile("block", "rack")
ONE_RACK = {"mode": "hard", "highestTierAllowed": 1}
ONE_BLOCK = {"highestTierName": "block"}
IN_RACKS_OF_4 = {"berth.dev/segment-size": "4", "berth.dev/segment-topology": "rack"}


def settled(*objects, profile=BY_LABELS, gates=()):
    simulation = GroupSimulation("1.37", *gates, **profile)
    then(simulation, *objects)
    return simulation


def then(simulation, *objects, seconds=2):
    simulation.put(*objects)
    simulation.run(seconds)


def gang(count, name="g", annotations=None, minimum=0, **spec):
    """A PodGroup of Volcano. Its members come in the reverse order of their ranks."""
    return VOLCANO.group(name, minimum or count, **spec), *workers(VOLCANO, name, range(count)[::-1], annotations)


def along_ranks(simulation, name="g"):
    """The racks of the members, each with the number of consecutive ranks that it has."""
    nodes = sorted(simulation.bound(f"{name}-").items(), key=lambda pair: int(pair[0].rpartition("-")[2]))
    return [(rack, len(list(run))) for rack, run in groupby(rack_of(node) for _, node in nodes)]


def running_on(*node_names, **fields):
    return [gpu_pod(f"on-{name}", nodeName=name, **fields) for name in node_names]


@pytest.mark.parametrize(
    ("blocks", "count", "expected"),
    [
        pytest.param({"a": [8, 4, 5]}, 4, [("a-r1", 4)], id="the tightest rack"),
        pytest.param({"a": [1] * 12, "b": [8, 8, 5]}, 12, [("b-r0", 8), ("b-r2", 4)], id="not the tightest block"),
        pytest.param(
            {"a": [3, 3, 3], "b": [8], "c": [8]}, 9, [("a-r0", 3), ("a-r1", 3), ("a-r2", 3)], id="blocks first"
        ),
        pytest.param({"a": [2] * 5, "b": [8], "c": [8]}, 14, [("b-r0", 8), ("c-r0", 6)], id="not the largest block"),
    ],
)
def test_a_gang_with_devices_takes_the_fewest_racks_in_the_order_of_its_ranks(blocks, count, expected):
    assert along_ranks(settled(*racked(**blocks), *gang(count))) == expected


def by_annotation(form):
    return form.group("g", 4), *workers(form, "g", range(4), {"berth.dev/topology": "rack"})


def on_object(form):
    group = merge_patch(form.group("g", 4), {"metadata": {"annotations": {"berth.dev/topology": "rack"}}})
    return group, *workers(form, "g", range(4))


def by_key(key="rack"):
    form = BuiltInGroups("1.37")
    group = merge_patch(form.group("g", 4), {"spec": {"schedulingConstraints": {"topology": [{"key": key}]}}})
    return group, *workers(form, "g", range(4))


FOUR_IN_ONE_RACK = {
    "a tier": gang(4, networkTopology=ONE_RACK),
    "a tier's name": gang(4, networkTopology={"highestTierName": "rack"}),
    "annotated pods": by_annotation(CUSTOM),
    "an annotated object": on_object(CUSTOM),
    "annotated pods of a built-in group": by_annotation(BuiltInGroups("1.37")),
    "a built-in key": by_key(),
}


@pytest.mark.parametrize("objects", FOUR_IN_ONE_RACK.values(), ids=FOUR_IN_ONE_RACK)
def test_a_hard_limit_holds_although_the_names_of_racks_repeat(objects):
    simulation = settled(*racked(a=[3, 2], b=[2]), gpu_node("outside"), *objects)
    assert not simulation.bound()
    assert 'the best of 3 domains of rack is "a/r0", where 3 of 4 members found a node' in simulation.described("g")
    then(simulation, gpu_node("outside", block="a", rack="r0"))
    assert sorted(simulation.bound().values()) == ["a-r0-0", "a-r0-1", "a-r0-2", "outside"]


@pytest.mark.parametrize("name", [each for each in FOUR_IN_ONE_RACK if each != "a built-in key"])
def test_without_the_plugin_a_gang_with_a_hard_limit_waits_and_says_why(name):
    """A built-in key without its gate is ignored, as in kube-scheduler."""
    objects = FOUR_IN_ONE_RACK[name]
    profile = network_profile()
    profile["plugins"]["multiPoint"]["enabled"].pop()
    simulation = settled(*racked(a=[8]), *objects, profile={"plugins": profile["plugins"]})
    assert not simulation.bound()
    assert "cannot be honoured" in simulation.described("g")
    assert "the plugin NetworkTopology" in simulation.notes["g-0"]


@pytest.mark.parametrize("limit", [{"mode": "soft", "highestTierAllowed": 1}, {"mode": "hard"}])
@pytest.mark.parametrize("profile", [BY_LABELS, network_profile(), VOLCANO_PROFILE])
def test_a_soft_limit_or_one_without_a_tier_delays_no_gang(limit, profile):
    simulation = settled(*racked(a=[1], b=[1]), gpu_node("outside"), *gang(3, networkTopology=limit), profile=profile)
    assert len(simulation.bound()) == 3


def test_a_built_in_key_that_is_no_level_holds_beside_the_generator_of_the_gate():
    nodes = [merge_patch(it, {"metadata": {"labels": {"zone": f"z{n % 2}"}}}) for n, it in enumerate(racked(a=[4, 6]))]
    simulation = settled(*nodes, *by_key("zone"), gates=["TopologyAwareWorkloadScheduling"])
    zones = {simulation.listed("nodes")[name]["metadata"]["labels"]["zone"] for name in simulation.bound().values()}
    assert len(zones) == 1
    assert len(along_ranks(simulation)) == 2


@pytest.mark.parametrize(
    ("spec", "annotations", "text"),
    [
        ({"networkTopology": {"highestTierName": "row"}}, {}, "highestTierName=row names no level of the network"),
        ({"networkTopology": {"highestTierAllowed": 0}}, {}, "whose levels are block (tier 2), rack (tier 1)"),
        ({"networkTopology": {"mode": "Hard"}}, {}, 'spec.networkTopology.mode must be hard or soft, got "Hard"'),
        ({}, {"berth.dev/segment-size": "0"}, 'berth.dev/segment-size must be a number above 0, got "0"'),
        ({}, {"berth.dev/segment-topology": "rack"}, "needs the annotation berth.dev/segment-size"),
        ({}, {**IN_RACKS_OF_4, "berth.dev/segment-topology": "row"}, "segment-topology=row names no level"),
    ],
)
def test_a_faulty_limit_is_named_and_keeps_only_its_gang_waiting(spec, annotations, text):
    simulation = settled(*racked(a=[8]), *gang(4, annotations=annotations, **spec), *gang(2, "other"))
    assert sorted(simulation.bound()) == ["other-0", "other-1"]
    assert text in simulation.described("g")


def test_an_annotation_on_a_pod_without_a_group_gets_a_warning():
    pod = merge_patch(a_pod("p"), {"metadata": {"annotations": {"berth.dev/topology": "rack"}}})
    notes = [each.note for each in settled(*racked(a=[1]), pod).recorded if each.reason == "PodGroupIgnored"]
    assert notes[0].startswith("The annotation berth.dev/topology has no effect, because the pod is in no group")


def test_levels_must_be_distinct_label_keys():
    with pytest.raises(ConfigError, match=r"(?s)levels\[1\].*no key.*levels\[2\]: Duplicate value"):
        decoded(with_profile(**network_profile("rack", "no key", "rack")))


HYPER_NODES = [
    a_hyper_node("left", 1, "Node", "a-r0-0", "a-r0-1", "gone", tierName="leaf"),
    a_hyper_node("middle", 1, "Node", {"regexMatch": {"pattern": "^a-r1-"}}),
    a_hyper_node("right", 1, "Node", {"labelMatch": {"matchLabels": {"block": "b"}}}),
    a_hyper_node("spine", 3, "HyperNode", "left", {"regexMatch": {"pattern": "idd"}}),
]


@pytest.mark.parametrize(
    ("count", "limit", "expected"),
    [
        pytest.param(3, {"highestTierName": "leaf"}, [("a-r1", 3)], id="a pattern"),
        pytest.param(4, {"highestTierAllowed": 1}, [("b-r0", 4)], id="labels"),
        pytest.param(4, {"highestTierAllowed": 3}, [("b-r0", 4)], id="a leaf without a parent"),
        pytest.param(5, {"highestTierAllowed": 2}, [], id="a tier between two"),
        pytest.param(5, {"highestTierAllowed": 3}, [("a-r0", 2), ("a-r1", 3)], id="the top"),
        pytest.param(9, {"highestTierAllowed": 4}, [("b-r0", 4), ("a-r0", 2), ("a-r1", 3)], id="above the top"),
    ],
)
def test_hyper_nodes_give_the_tree_also_if_they_come_later(count, limit, expected):
    simulation = settled(*racked(a=[2, 3], b=[4]), *gang(count, networkTopology=limit), profile=network_profile())
    assert "no HyperNode exists" in simulation.described("g")
    then(simulation, *HYPER_NODES)
    assert along_ranks(simulation) == expected


@pytest.mark.parametrize(
    ("faulty", "text"),
    [
        (a_hyper_node("x", 2, "HyperNode", "x"), "a member must have a lower tier, but HyperNode x has tier 2"),
        (a_hyper_node("x", 1, "Node", {"regexMatch": {"pattern": "("}}), 'regexMatch.pattern is not valid: "("'),
        (a_hyper_node("x", 1, "Node", {}), "HyperNode x: spec.members[0].selector needs exactMatch"),
        (a_hyper_node("x", 1, "Rack", "a"), 'spec.members[0].type must be Node or HyperNode, got "Rack"'),
    ],
)
def test_a_faulty_tree_keeps_only_hard_limits_waiting(faulty, text):
    objects = *HYPER_NODES, faulty, *gang(2, networkTopology=ONE_RACK), *gang(2, "other")
    simulation = settled(*racked(a=[2, 3], b=[4]), *objects, profile=network_profile())
    assert sorted(simulation.bound()) == ["other-0", "other-1"]
    assert text in simulation.described("g")
    simulation.delete(faulty)
    then(simulation)
    assert len(along_ranks(simulation)) == 1


@pytest.mark.parametrize("annotations", [{}, IN_RACKS_OF_4], ids=["whole", "in segments"])
def test_a_gang_in_chunks_keeps_its_limits_and_the_order_of_its_ranks(monkeypatch, annotations):
    monkeypatch.setattr(greedy, "CHUNK_STEPS", 3)
    simulation = settled(*racked(a=[8, 3], b=[8, 4, 1]), *gang(12, "g", annotations, networkTopology=ONE_BLOCK))
    assert along_ranks(simulation) == [("b-r0", 8), ("b-r1", 4)]
    assert not [each for each in simulation.recorded if each.reason == "FailedScheduling"]


def test_a_late_member_waits_for_the_domain_of_the_others():
    group, first, *others = gang(3, minimum=2, networkTopology=ONE_RACK)
    simulation = settled(*racked(a=[2, 8]), group, *others)
    then(simulation, first)
    assert along_ranks(simulation) == [("a-r0", 2)]
    for name in ("g", "g-2"):
        assert "the scheduled members hold the group in rack=a/r0" in simulation.notes[name]


def test_the_first_member_takes_a_domain_that_has_the_min_resources():
    spec = {"networkTopology": ONE_RACK, "minResources": {"nvidia.com/gpu": "24"}}
    simulation = settled(*racked(a=[1, 2, 2]), *gang(1, **spec))
    assert "24 nvidia.com/gpu (" in simulation.described("g")
    then(simulation, *racked(a=[1, 3]))
    assert along_ranks(simulation) == [("a-r1", 1)]


def test_members_with_claims_take_the_fewest_racks():
    nodes = racked(a=[1, 3], b=[2, 4])
    slices = [a_slice(each["metadata"]["name"], "one", "two") for each in nodes]
    claims = [a_device_claim(f"c{rank}", count=2) for rank in range(3)]
    pods = [VOLCANO.join(a_pod_with(f"g-{rank}", f"c{rank}"), "g") for rank in range(3)]
    simulation = settled(*nodes, a_device_class(), *slices, *claims, VOLCANO.group("g", 3))
    simulation.put(*pods)
    simulation.run(2)
    assert along_ranks(simulation) == [("a-r1", 3)]


def in_segments_of_two(*labels):
    """The pods g-0, g-1 and so on, whose numbers are their true ranks."""
    meta = {"metadata": {"annotations": {**IN_RACKS_OF_4, "berth.dev/segment-size": "2"}}}
    return [VOLCANO.join(merge_patch(gpu_pod(f"g-{n}", labels=it), meta), "g") for n, it in enumerate(labels)]


@pytest.mark.parametrize(
    ("role_key", "rank_key", "members"),
    [
        (
            "training.kubeflow.org/replica-type",
            "training.kubeflow.org/replica-index",
            "master0 worker0 worker1 worker2",
        ),
        ("ray.io/worker-group-replica-name", "ray.io/replica-host-index", "x0 x1 a0 a1"),
    ],
)
def test_segments_follow_the_ranks_of_the_framework(role_key, rank_key, members):
    pods = in_segments_of_two(*({role_key: each[:-1], rank_key: each[-1]} for each in members.split()))
    simulation = settled(*racked(a=[3, 2]), VOLCANO.group("g", 4), *pods)
    assert [size for _, size in along_ranks(simulation)] == [2, 2]


@pytest.mark.parametrize("racks", [[4, 3], [3, 4], [4, 3, 2]])
def test_subgroups_of_two_sizes_fill_the_racks(racks):
    sizes = [3, *[2] * (sum(racks) // 2 - 1)]
    policies = [{"matchLabelKeys": [f"of{it}"], "subGroupSize": it, "networkTopology": ONE_RACK} for it in (2, 3)]
    parts = (workers(VOLCANO, "g", range(9 * n, 9 * n + it), labels={f"of{it}": str(n)}) for n, it in enumerate(sizes))
    group = VOLCANO.group("g", sum(racks), subGroupPolicy=policies)
    assert len(settled(*racked(a=racks), group, *chain.from_iterable(parts)).bound()) == sum(racks)


def test_a_replacement_goes_closest_to_its_segment_and_then_to_its_gang():
    objects = gang(8, annotations={"berth.dev/segment-size": "4"})
    simulation = settled(*racked(a=[4, 4]), *objects)
    then(simulation, *racked(a=[5, 5, 1], b=[1]))
    for rank, rack in ((7, "a-r1"), (6, "a-r0"), (5, "a-r2")):
        (pod,) = workers(VOLCANO, "g", [rank], {"berth.dev/segment-size": "4"})
        simulation.delete(pod, gpu_node(simulation.bound()[f"g-{rank}"]))
        then(simulation, pod)
        assert rack_of(simulation.bound()[f"g-{rank}"]) == rack


def test_a_launcher_goes_beside_its_workers_and_a_master_counts_as_one_of_them():
    launcher = VOLCANO.join(a_pod("launcher", cpu="1"), "g")
    master = VOLCANO.join(gpu_pod("master", host_port=80), "g")
    simulation = settled(*racked(a=[3, 8, 4]), launcher, master, *gang(3, minimum=5))
    assert Counter(map(rack_of, simulation.bound().values())) == {"a-r2": 5}


def test_small_members_fill_nodes_rank_by_rank_and_keep_empty_nodes_empty():
    objects = VOLCANO.group("g", 5), *workers(VOLCANO, "g", range(5), gpus=2)
    nodes = settled(*racked(a=[3]), *running_on("a-r0-1", gpus=6), *objects).bound("g-")
    assert len({nodes[f"g-{rank}"] for rank in range(4)}) == 1
    assert nodes["g-4"] == "a-r0-1"


def test_the_filters_decide_which_rack_has_resources():
    guard = gpu_pod("guard", 0, nodeName="a-r0-0", labels={"app": "guard"})
    term = {"labelSelector": {"matchLabels": {"app": "guard"}}, "topologyKey": "rack"}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    objects = VOLCANO.group("g", 2), *workers(VOLCANO, "g", range(2), affinity=affinity)
    assert along_ranks(settled(*racked(a=[2, 1, 8, 3]), guard, *objects)) == [("a-r3", 2)]


def test_a_gang_that_prefers_to_spread_is_not_packed():
    rule = {"maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "ScheduleAnyway"}
    rule["labelSelector"] = {"matchLabels": {"batch.kubernetes.io/job-name": "g"}}
    objects = VOLCANO.group("g", 3), *workers(VOLCANO, "g", range(3), topologySpreadConstraints=[rule])
    assert len(along_ranks(settled(*racked(a=[4, 4, 4]), *objects))) == 3


def test_single_pods_with_devices_fill_the_fullest_rack():
    simulation = settled(*racked(a=[4, 2, 3]), gpu_node("outside"), *(gpu_pod(f"g-{n}") for n in range(5)))
    assert along_ranks(simulation) == [("a-r1", 2), ("a-r2", 3)]


@pytest.mark.parametrize(
    ("racks", "count", "minimum", "expected"),
    [
        pytest.param([7, 5, 3], 8, 8, [("a-r0", 4), ("a-r1", 4)], id="each in one rack"),
        pytest.param([7, 5, 9], 8, 8, [("a-r2", 8)], id="both in one rack if it has room"),
        pytest.param([7, 5, 3], 12, 12, [], id="none if one lacks a rack"),
        pytest.param([7, 5, 3], 12, 6, [("a-r0", 4), ("a-r1", 4)], id="those beyond the minimum are optional"),
        pytest.param([7, 3], 8, 6, [], id="a minimum within a segment needs all of it"),
        pytest.param([4, 2], 6, 6, [("a-r0", 4), ("a-r1", 2)], id="the last one may be short"),
        pytest.param([8], 6, 4, [("a-r0", 4)], id="an optional one awaits its members"),
    ],
)
def test_segments_start_whole(racks, count, minimum, expected):
    assert along_ranks(settled(*racked(a=racks), *gang(count, "g", IN_RACKS_OF_4, minimum))) == expected


def test_the_segments_of_a_pod_group_need_ranks_of_the_workers_but_not_of_a_launcher():
    group = merge_patch(VOLCANO.group("g", 5), {"metadata": {"annotations": IN_RACKS_OF_4}})
    launcher = VOLCANO.join(a_pod("launcher-xk2"), "g")
    assert len(settled(*racked(a=[4]), group, launcher, *workers(VOLCANO, "g", range(4))).bound()) == 5
    simulation = settled(*racked(a=[4]), group, launcher, *(VOLCANO.join(gpu_pod(it), "g") for it in "wxyz"))
    assert "segments need ranks" in simulation.described("g")


def test_an_optional_segment_names_its_lack_and_starts_when_a_rack_has_resources():
    simulation = settled(*racked(a=[4, 3]), *gang(8, "g", IN_RACKS_OF_4, 4))
    assert 'segment 1 of g needs one rack, and the best is "a/r1", where 3 of 4' in simulation.described("g")
    then(simulation, *racked(a=[4, 4]))
    assert along_ranks(simulation) == [("a-r0", 4), ("a-r1", 4)]


def test_the_bounds_refuse_many_segments_until_a_pod_ends():
    (running,) = running_on("a-r6-0")
    simulation = settled(*racked(a=[7] * 6 + [4]), running, *gang(28, "g", IN_RACKS_OF_4))
    assert "at most 6 of 7 segments of 4 members fit, each in one rack" in simulation.described("g")
    simulation.delete(running)
    then(simulation)
    assert [size for _, size in along_ranks(simulation)] == [4] * 7


@pytest.mark.parametrize("part_steps", [1, 4000], ids=["in parts", "at once"])
def test_the_children_of_a_composite_group_stay_close_to_each_other(monkeypatch, part_steps):
    monkeypatch.setattr(greedy, "CHUNK_STEPS", part_steps)
    form = BuiltInGroups("1.37")
    shared = {"workloadRef": {"workloadName": "w", "templateName": "t"}}
    top = form.group("top", None, topology_key="block", **shared)
    top |= {"apiVersion": form.composite_api_version, "kind": "CompositePodGroup"}
    top["spec"]["schedulingPolicy"] = {"gang": {"minGroupCount": 2}}
    children = [form.group(it, 2, topology_key="rack", parentCompositePodGroupName="top", **shared) for it in "gh"]
    pods = [*workers(form, "g", range(2)), *workers(form, "h", range(2))]
    gates = "TopologyAwareWorkloadScheduling", "CompositePodGroup"
    simulation = settled(*racked(a=[2, 2], b=[2, 5]), top, *children, *pods, gates=gates)
    assert along_ranks(simulation) == along_ranks(simulation, "h") == [("b-r1", 2)]


def subgroups(*sizes, least, **spec):
    policy = {"name": "part", "matchLabelKeys": ["part"], "subGroupSize": 3, "networkTopology": ONE_RACK}
    yield VOLCANO.group("g", 1, subGroupPolicy=[{**policy, "minSubGroups": least}], **spec)
    for part, size in enumerate(sizes):
        yield from workers(VOLCANO, "g", range(3 * part, 3 * part + size), labels={"part": str(part)})


def test_subgroups_keep_their_own_limit_within_that_of_the_gang():
    simulation = settled(*racked(a=[5, 2], b=[3, 4], c=[5]), *subgroups(3, 3, least=2, networkTopology=ONE_BLOCK))
    assert along_ranks(simulation) == [("b-r0", 3), ("b-r1", 3)]


def test_a_gang_needs_its_minimum_of_subgroups():
    simulation = settled(*racked(a=[5, 2]), *subgroups(3, 2, least=2))
    assert "1 of 2 subgroups of part have their members" in simulation.described("g")
    then(simulation, *subgroups(3, 3, least=2))
    assert not simulation.bound()
    then(simulation, *racked(a=[6]))
    assert along_ranks(simulation) == [("a-r0", 6)]


@pytest.mark.parametrize("racks", [4, 130], ids=["few pods", "many pods"])
@pytest.mark.parametrize(
    ("limit", "annotations", "expected"), [(ONE_RACK, {}, [4]), (None, IN_RACKS_OF_4, [4, 4])], ids=["gang", "segments"]
)
def test_preemption_frees_whole_racks(racks, limit, annotations, expected):
    """Each rack has one cheap victim, so the cheapest nodes would be of no use."""
    nodes = racked(a=[4] * racks)
    names = [each["metadata"]["name"] for each in nodes]
    low = [pod for name in names for pod in running_on(name, priority=0 if name.endswith("0") else 1)]
    count = sum(expected)
    group = VOLCANO.group("g", count, **({"networkTopology": limit} if limit else {}))
    simulation = settled(*nodes, *low, group, *workers(VOLCANO, "g", range(count), annotations, priority=5))
    assert len(simulation.evicted) == count
    simulation.delete(*(gpu_pod(name) for name in simulation.evicted))
    then(simulation)
    assert [size for _, size in along_ranks(simulation)] == expected


def test_members_that_each_have_a_spec_of_their_own_take_the_fewest_racks():
    pods = [pod for rank in range(20) for pod in workers(VOLCANO, "g", [rank], host_port=1000 + rank)]
    assert along_ranks(settled(*racked(a=[16, 20, 24]), VOLCANO.group("g", 20), *pods)) == [("a-r1", 20)]


def test_resources_are_reserved_in_one_rack():
    nodes = racked(a=[2, 2])
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "j", "uid": "j", "controller": True}
    jobs = running_on("a-r0-0", "a-r1-0", "a-r1-1", restartPolicy="Never")
    jobs = [merge_patch(each, {"metadata": {"ownerReferences": [owner]}}) for each in jobs]
    simulation = settled(*nodes, *jobs, *gang(2, networkTopology=ONE_RACK))
    then(simulation, seconds=70)
    simulation.delete(jobs[1])
    then(simulation, gpu_pod("small-0"), gpu_pod("small-1"))
    assert simulation.bound("small") == {"small-0": "a-r1-0"}
    simulation.delete(jobs[0])
    then(simulation)
    assert along_ranks(simulation) == [("a-r0", 2)]


@pytest.mark.parametrize("amounts", [[3], [5, 5], [math.inf, 8, 2, 8, math.inf, 0, 3], [-1, -7, -1]])
def test_equally_full_racks_share_a_place(amounts):
    assert _places(np.array(amounts)).tolist() == np.unique(amounts, return_inverse=True)[1].tolist()
