"""Racks as real clusters have them: full, with uneven labels, and with jobs whose pods come one after the other."""

import random

import pytest
from testkit.builders.network import GPU, a_hyper_node, gpu_node, gpu_pod, network_profile, rack_of, racked, workers
from testkit.drivers.core_driver import parts_of
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.manifests import a_pod
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import a_quota, in_namespace
from testkit.stories.manifests import timestamp

from berth.api.json_objects import merge_patch
from berth.contrib.device_packing import DevicePacking
from berth.core.extending.plugin_class import describe
from berth.core.registry import IN_TREE

VOLCANO = VolcanoGroups()
BY_LABELS = network_profile("block", "rack")
ONE_RACK = {"berth.dev/topology": "rack"}
PACKING = {"name": "DevicePacking", "weight": 100}


class Simulation(GroupSimulation):
    def _new_parts(self):
        registry = {**IN_TREE, "DevicePacking": describe(DevicePacking)}
        return parts_of(self._config(), gates=self._gates, registry=registry)


def settled(*objects, profile=BY_LABELS):
    return then(Simulation("1.37", **profile), *objects)


def then(simulation, *objects):
    simulation.put(*objects)
    simulation.run(2)
    return simulation


def racks(simulation, prefix="g-"):
    return sorted(set(map(rack_of, simulation.bound(prefix).values())))


def with_meta(obj, **metadata):
    return merge_patch(obj, {"metadata": metadata})


def gang(count, annotations=None, minimum=0, **fields):
    return VOLCANO.group("g", minimum or count), *workers(VOLCANO, "g", range(count), annotations, **fields)


def profile_with(*plugins, has_racks=True):
    enabled = [{"name": "VolcanoGangs"}, *plugins, *[{"name": "NetworkTopology"}] * has_racks]
    return {"plugins": {"multiPoint": {"enabled": enabled}}, "pluginConfig": BY_LABELS["pluginConfig"] * has_racks}


# -- more pods will follow --------------------------------------------------------------------------------------------


def with_affinity(count, gpus=8):
    term = {"labelSelector": {"matchLabels": {"job": "g"}}, "topologyKey": "rack"}
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    return [gpu_pod(f"g-{n}", gpus, labels={"job": "g"}, affinity=affinity) for n in range(count)]


@pytest.mark.parametrize("plugins", [(), (PACKING,)], ids=["alone", "with packing"])
def test_the_first_pod_with_an_affinity_to_its_kind_takes_the_resourcesiest_rack(plugins):
    busy = [gpu_pod(f"busy-{n}", 4, nodeName=f"a-r0-{n}") for n in range(3)]
    cordoned = [
        merge_patch(it, {"spec": {"taints": [{"key": "k", "effect": "NoSchedule"}]}}) for it in racked(a=[0, 6])
    ]
    simulation = settled(*racked(a=[3, 7, 4]), *cordoned, *busy, *with_affinity(8, 4), profile=profile_with(*plugins))
    assert (len(simulation.bound("g-")), racks(simulation)) == (8, ["a-r2"])


def of_job(parallelism, ranks, of_pods, **metadata):
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "g", "namespace": "default", **metadata}}
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "g", "uid": "g", "controller": True}
    pods = [with_meta(each, ownerReferences=[owner]) for each in workers(VOLCANO, "g", ranks, of_pods)]
    return job | {"spec": {"parallelism": parallelism}}, *pods


@pytest.mark.parametrize("annotations", [ONE_RACK, {}], ids=["with a limit", "without one"])
@pytest.mark.parametrize(
    ("parallelism", "first", "expected"), [(8, 2, "a-r1"), (8, 3, "a-r1"), (2, 2, "a-r0"), (3, 3, "a-r0")]
)
def test_the_first_pods_of_a_job_leave_resources_for_its_others(annotations, parallelism, first, expected):
    job, *pods = of_job(parallelism, range(parallelism), annotations)
    simulation = then(settled(*racked(a=[3, 8]), job, *pods[:first], VOLCANO.group("g", 2)), *pods[first:])
    assert (len(simulation.bound()), racks(simulation)) == (parallelism, [expected])


@pytest.mark.parametrize("kind", ["ReplicaSet", "StatefulSet"])
def test_so_do_the_first_replicas(kind):
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": "g", "uid": "g", "controller": True}
    group, *pods = gang(3, ONE_RACK)
    workload = {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "g", "namespace": "default"}}
    pods = [with_meta(each, ownerReferences=[owner]) for each in pods]
    assert racks(settled(*racked(a=[3, 8]), workload | {"spec": {"replicas": 8}}, *pods, group)) == ["a-r1"]


def test_an_elastic_gang_of_another_controller_takes_the_resourcesiest_rack():
    assert racks(settled(*racked(a=[3, 8, 5]), *gang(3, ONE_RACK, minimum=2))) == ["a-r1"]


@pytest.mark.parametrize("gpus", [8, 0], ids=["with GPUs", "without GPUs"])
def test_a_leader_takes_the_rack_whose_whole_nodes_are_free(gpus):
    halves = [gpu_pod(f"half-{n}", 4, nodeName=f"a-r0-{n}") for n in range(1, 8)]
    group = VOLCANO.group("g", 1, minResources={GPU: "32"})
    leader = workers(VOLCANO, "g", [0], ONE_RACK, gpus=gpus)
    assert racks(settled(*racked(a=[8, 4]), *halves, group, *leader)) == ["a-r1"]


def test_a_leader_takes_a_rack_that_has_resources_for_its_segment():
    segments = {"berth.dev/segment-size": "3", "berth.dev/segment-topology": "rack"}
    leader, *others = workers(VOLCANO, "g", range(6), segments)
    simulation = settled(*racked(a=[1, 2], b=[3, 3]), VOLCANO.group("g", 1, minResources={GPU: "48"}), leader)
    assert len(then(simulation, *others).bound()) == 6


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["affinity", "gang", "elastic"])
def test_a_job_without_a_limit_starts_whole_at_least_as_often_with_the_plugin(kind):
    for seed in range(25):
        dice = random.Random(seed)
        nodes = racked(a=[dice.randint(1, 6) for _ in range(4)])
        names = [each["metadata"]["name"] for each in nodes]
        busy = [gpu_pod(f"on-{it}", dice.choice([2, 4, 8]), nodeName=it) for it in names if dice.random() < 0.5]
        count = dice.randint(2, 8)
        gpus = dice.choice([4, 8])
        job = with_affinity(count, gpus) if kind == "affinity" else gang(count, None, int(kind == "elastic"), gpus=gpus)
        plugins = [PACKING] * (seed % 2)
        on, off = (settled(*nodes, *busy, *job, profile=profile_with(*plugins, has_racks=it)) for it in (True, False))
        assert len(on.bound("g-")) == count or len(off.bound("g-")) < count, seed


@pytest.mark.parametrize(("count", "expected"), [(16, ["b-r0", "b-r1"]), (4, ["c-r0"])])
def test_a_large_gang_prefers_a_block_with_a_spare_node(count, expected):
    assert racks(settled(*racked(a=[8, 8], b=[8, 9], c=[4]), *gang(count, {"berth.dev/topology": "block"}))) == expected


def test_members_that_prefer_different_nodes_get_them_in_one_rack():
    term = {"labelSelector": {"matchLabels": {"job": "g"}}, "topologyKey": "kubernetes.io/hostname"}
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "podAffinityTerm": term}]}
    objects = gang(4, gpus=1, labels={"job": "g"}, affinity={"podAntiAffinity": preferred})
    simulation = settled(*racked(a=[2, 4], b=[3, 3]), *objects)
    assert (racks(simulation), len(set(simulation.bound().values()))) == (["a-r1"], 4)


def test_a_gang_with_minimums_for_its_tasks_takes_one_rack():
    group = VOLCANO.group("g", 2, minTaskMember={"worker": 2})
    pods = workers(VOLCANO, "g", range(5), {"volcano.sh/task-spec": "worker"})
    assert racks(settled(*racked(a=[2, 3, 5]), *pods, group)) == ["a-r2"]


# -- every limit holds, or is named -----------------------------------------------------------------------------------


def in_segments(size, level=None):
    return {"berth.dev/segment-size": str(size)} | ({"berth.dev/segment-topology": level} if level else {})


@pytest.mark.parametrize(
    ("of_group", "of_pods"),
    [
        (in_segments(4, "rack"), in_segments(4)),
        (in_segments(4, "rack"), in_segments(4, "block")),
        (in_segments(4, "block"), in_segments(4, "rack")),
        (in_segments(4, "rack"), in_segments(2, "block")),
    ],
)
def test_the_rules_for_segments_of_the_group_and_of_its_pods_all_hold(of_group, of_pods):
    group, *pods = gang(4, of_pods)
    simulation = settled(*racked(a=[3, 3]), with_meta(group, annotations=of_group), *pods)
    assert not simulation.bound()
    assert racks(then(simulation, *racked(a=[3, 4]))) == ["a-r1"]


def test_a_gang_waits_if_one_rule_divides_the_segments_of_another():
    group, *pods = gang(6, in_segments(2, "rack"))
    simulation = settled(*racked(a=[8]), with_meta(group, annotations=in_segments(3, "rack")), *pods)
    assert "segment-topology=rack cannot be honoured: another rule divides its segments" in simulation.described("g")


KUEUE = {"kueue.x-k8s.io/podset-required-topology": "rack"}


@pytest.mark.parametrize(
    ("objects", "text"),
    [
        (gang(3, KUEUE), "The annotation kueue.x-k8s.io/podset-required-topology of the pod"),
        (gang(3, {"kai.scheduler/topology-required-placement": "rack"}), "The annotation kai.scheduler/"),
        (gang(3, {"volcano.sh/network-topology-highest-tier": "1"}), "The annotation volcano.sh/"),
        (gang(3, {"berth.dev/topolgy": "rack"}), "The annotation berth.dev/topolgy of the pod"),
        (gang(3, labels=ONE_RACK), "The label berth.dev/topology of the pod"),
        ((*gang(3), with_meta(VOLCANO.group("g", 3), labels=ONE_RACK)), "The label berth.dev/topology of the group g"),
        (
            (*of_job(3, range(3), {}, annotations=ONE_RACK), VOLCANO.group("g", 3)),
            "The annotation berth.dev/topology of",
        ),
        ([with_meta(a_pod("p"), annotations=KUEUE)], "The annotation kueue"),
        (gang(3, KUEUE, nodeSelector={"rack": "r0"}), None),
        (gang(3, KUEUE | ONE_RACK), None),
        (gang(3, {"berth.dev/elastic": "false", "berth.dev/segment-size": "3"}), None),
    ],
)
def test_a_limit_that_berth_does_not_read_gets_one_event(objects, text):
    simulation = GroupSimulation("1.37", **BY_LABELS)
    then(simulation, *objects, *racked(a=[4]))
    notes = [each.note for each in simulation.recorded if each.reason == "TopologyIgnored"]
    assert [each.startswith(text) for each in notes] == ([True] if text else [])


@pytest.mark.parametrize(("minimum", "events"), [("3", 0), ("1", 1)])
def test_the_limit_of_a_job_is_not_called_ignored_before_its_pod_group_exists(minimum, events):
    simulation = GroupSimulation("1.37", **BY_LABELS, config={"groupsForOwners": True})
    annotations = ONE_RACK | {"scheduling.volcano.sh/group-min-member": minimum}
    job, pod = of_job(3, range(1), {}, annotations=annotations, uid="g")
    then(simulation, job, merge_patch(pod, {"metadata": {"annotations": None}}), *racked(a=[4]))
    assert [each.reason for each in simulation.recorded].count("TopologyIgnored") == events


# -- trees ------------------------------------------------------------------------------------------------------------


def by_name(count, name):
    return VOLCANO.group("g", count, networkTopology={"highestTierName": name}), *workers(VOLCANO, "g", range(count))


def leaf(rack, name, *more):
    return a_hyper_node(rack, 1, "Node", {"regexMatch": {"pattern": f"^{rack}-"}}, *more, tierName=name)


@pytest.mark.parametrize(("count", "name", "expected"), [(3, "nvl", 1), (4, "leaf", 2), (5, "leaf", 0)])
def test_a_tier_may_have_two_names_and_a_name_two_tiers(count, name, expected):
    tree = [leaf("a-r0", "leaf"), leaf("a-r1", "leaf"), leaf("b-r0", "nvl"), leaf("b-r1", "nvl")]
    tree.append(a_hyper_node("a", 2, "HyperNode", "a-r0", "a-r1", tierName="spine"))
    tree.append(a_hyper_node("b", 2, "HyperNode", "b-r0", "b-r1", tierName="leaf"))
    simulation = settled(*racked(a=[3, 3], b=[2, 2]), *tree, *by_name(count, name), profile=network_profile())
    assert len(racks(simulation)) == expected


def test_a_node_in_two_racks_affects_only_itself(caplog):
    tree = leaf("a-r0", "leaf"), leaf("a-r1", "leaf", "a-r0-0")
    simulation = settled(*racked(a=[3, 1]), *tree, *by_name(2, "leaf"), profile=network_profile())
    assert sorted(simulation.bound().values()) == ["a-r0-1", "a-r0-2"]
    assert "The tree of the network is incomplete" in caplog.text


@pytest.mark.parametrize(
    "levels", [("blok", "rack"), ("block", "rack", "host"), ("block", "rack", "unused")], ids="-".join
)
def test_a_level_without_nodes_and_one_of_hosts_do_not_hide_the_racks(levels):
    nodes = [with_meta(it, labels={"host": it["metadata"]["name"]}) for it in racked(a=[3, 4, 3])]
    simulation = settled(*nodes, *gang(4, ONE_RACK), profile=network_profile(*levels))
    assert racks(simulation) == ["a-r1"]
    assert len(racks(then(simulation, *(gpu_pod(f"single-{n}") for n in range(3))), "single-")) == 1


def test_nodes_without_a_rack_are_packed_by_their_blocks():
    nodes = [gpu_node(f"{block}-{n}", block=block) for block, size in (("a", 4), ("b", 3)) for n in range(size)]
    pods = (gpu_pod(f"g-{n}") for n in range(3))
    assert racks(settled(*nodes, *racked(c=[8]), *pods)) == ["b"]


# -- preemption -------------------------------------------------------------------------------------------------------


def full(nodes, seed, namespace="default", **fields):
    """One pod on each node. They have started within an hour, long ago."""
    dice = random.Random(seed)
    for name in (each["metadata"]["name"] for each in nodes):
        started = {"phase": "Running", "startTime": timestamp(-36_000 + dice.randrange(3600))}
        yield in_namespace(namespace, gpu_pod(f"on-{name}", nodeName=name, **fields)) | {"status": started}


def racks_of_victims(simulation):
    return len(simulation.evicted), len(set(map(rack_of, simulation.evicted)))


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("size", [3, 40], ids=["few pods", "many pods"])
def test_among_equal_victims_a_gang_takes_the_fewest_racks(seed, size):
    nodes = racked(a=[8] * size, b=[8] * size)
    assert racks_of_victims(settled(*nodes, *full(nodes, seed), *gang(8, priority=5))) == (8, 1)


@pytest.mark.parametrize("seed", range(3))
def test_so_does_a_gang_that_reclaims(seed):
    nodes = racked(a=[8] * 3, b=[8] * 3)
    quotas = a_quota("default", 64), a_quota("other", 0)
    profile = profile_with({"name": "CapacityScheduling"})
    simulation = then(settled(*nodes, *quotas, *full(nodes, seed, "other"), profile=profile), *gang(8))
    assert racks_of_victims(simulation) == (8, 1)


def test_fewer_racks_cost_no_further_victim_and_none_of_a_higher_priority():
    nodes = racked(a=[4, 4, 4])
    pods = [*full(nodes[1:8], 0, priority=1), *full(nodes[8:], 0, priority=2)]
    simulation = settled(*nodes, *pods, *gang(4, priority=5))
    assert sorted(simulation.evicted) == ["on-a-r0-1", "on-a-r0-2", "on-a-r0-3"]
