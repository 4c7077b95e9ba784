from random import Random

import numpy as np
import pytest
from testkit.drivers.core_driver import parts_of
from testkit.drivers.recordings import Tape
from testkit.drivers.scheduler_core import DrivenCluster
from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_with, a_slice

from berth.api.json_objects import merge_patch
from berth.contrib import device_effects, device_room
from berth.contrib.device_packing import DevicePacking
from berth.testing import Taint, Toleration, a_node, a_pod, a_world
from berth.testing.world_api import manifest_of
from berth.testing.world_config import world_config
from berth.tools.configs.config_loading import registry_of
from berth.tools.records.recording_files import RecordingFile
from berth.tools.records.replay import Replay

GPU = "nvidia.com/gpu"
SHARED = {"allowMultipleAllocations": True, "capacity": {"memory": {"value": "10Gi"}}}


def configured(**args):
    profile = {"plugins": {"multiPoint": {"enabled": [{"name": "DevicePacking", "weight": 100}]}}}
    profile["pluginConfig"] = [{"name": "DevicePacking", "args": args}]
    config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    return config | {"profiles": [profile]}


def packing(*objects, **args):
    return a_world(*objects, config=configured(**args))


def node(name, gpus, cpu=64, **fields):
    return a_node(name, cpu=str(cpu), resources={GPU: str(gpus)}, **fields)


def job(name, gpus=1, cpu=8, **fields):
    return a_pod(name, cpu=str(cpu), requests={GPU: str(gpus)} if gpus else {}, **fields)


def waiting(*args, **fields):
    return job(*args, gates=["example.com/later"], **fields)


def scores(world, pod):
    outcome = world.place(pod)
    assert world.faults == []
    return {name: score // 100 for name, score in outcome.scores.get("DevicePacking", {}).items()}


def best(world, pod):
    return {name for name, score in scores(world, pod).items() if score == 100}


def test_small_pods_leave_whole_nodes_for_large_ones():
    world = packing(*(node(f"n{i}", 8) for i in range(3)))
    assert len({world.place(job(f"small-{i}")).node for i in range(8)}) == 1
    assert all(world.place(job(f"large-{i}", 8, 64)).node for i in range(2))


@pytest.mark.parametrize("on", ["", "full"], ids=["the demand waits", "the demand runs"])
def test_a_pod_leaves_no_gpu_without_cpu(on):
    others = [job(f"other-{i}", on=on) if on else waiting(f"other-{i}") for i in range(4)]
    world = packing(node("tight", 2, 16), node("wide", 2), node("full", 4 if on else 0, 32 if on else 1), *others)
    assert best(world, job("hungry", 1, 12)) == {"wide"}


def test_demand_ends_with_its_pods():
    pair = waiting("pair", 2)
    world = packing(node("two", 2), node("three", 3), pair)
    assert best(world, job("first")) == {"three"}
    world.delete(pair, job("first"))
    assert best(world, job("second")) == {"two"}


def test_pods_without_gpus_avoid_their_nodes_and_are_not_packed_elsewhere():
    world = packing(node("gpus", 2, 16), a_node("small", cpu="16"), a_node("large"), waiting("job"))
    assert best(world, job("web", 0, 12)) == {"small", "large"}


@pytest.mark.parametrize("count", [3, 100, 300])
def test_nodes_that_are_too_small_do_not_drive_a_pod_without_gpus_to_the_gpus(count):
    small = [a_node(f"small-{i}", cpu=f"{100 + i}m") for i in range(count)]
    gpus = [node(f"gpus-{i}", 2, 64 + i) for i in range(count)]
    world = packing(*gpus, *small, a_node("large", cpu="32"), waiting("job", cpu=1))
    assert best(world, job("web", 0, 30)) == {"large"}


def test_pods_without_gpus_can_be_left_to_the_other_scores():
    world = packing(node("a", 8), node("b", 8), job("first", on="a"), onlyPodsWithDevices=True)
    assert (world.place(job("web", 0)).node, world.place(job("second")).node) == ("b", "a")


@pytest.mark.parametrize(("args", "pods"), [({}, []), ({"resources": ["amd.com/gpu"]}, [waiting("job")])])
def test_without_demand_all_nodes_are_equal(args, pods):
    assert scores(packing(node("a", 2), node("b", 8), *pods, **args), job("web", 0)) == {"a": 0, "b": 0}


@pytest.mark.parametrize("wanted", ["a", "b"])
def test_a_node_stays_free_for_pods_that_select_it(wanted):
    nodes = [node(name, 1, labels={"model": name}) for name in "ab"]
    world = packing(*nodes, waiting("picky", node_selector={"model": wanted}))
    assert best(world, job("easy")) == {"a", "b"} - {wanted}


def test_a_node_is_worth_less_if_the_demand_does_not_tolerate_it():
    tainted = node("tainted", 1, taints=[Taint(key="team", effect="NoSchedule")])
    world = packing(tainted, node("open", 1), waiting("plain"))
    assert best(world, job("tolerant", tolerations=[Toleration(operator="Exists")])) == {"tainted"}


def claiming(world, name, gates=(), **request):
    world.update(a_device_claim(name, **request))
    return a_pod_with(name, name, schedulerName="default-scheduler", schedulingGates=[{"name": it} for it in gates])


def part(gib):
    return {"capacity": {"requests": {"memory": f"{gib}Gi"}}}


def test_a_part_of_a_device_fills_the_gap_of_its_size():
    world = packing(a_device_class(), *(it for name in "abc" for it in (a_node(name), a_slice(name, "gpu", **SHARED))))
    six, seven = (world.place(claiming(world, f"takes-{gib}", **part(gib))).node for gib in (6, 7))
    assert best(world, claiming(world, "three", **part(3))) == {seven}
    assert best(world, claiming(world, "four", **part(4))) == {six}


@pytest.mark.parametrize("wanted", ["a", "b"])
def test_a_device_stays_free_for_claims_that_select_it(wanted):
    slices = [a_slice(name, "gpu", attributes={"model": {"string": name}}) for name in "ab"]
    world = packing(a_device_class(), a_node("a"), a_node("b"), *slices)
    driver = slices[0]["spec"]["driver"]
    selectors = [{"cel": {"expression": f'device.attributes["{driver}"].model == "{wanted}"'}}]
    world.update(claiming(world, "picky", ["example.com/later"], selectors=selectors))
    world.update(claiming(world, "faulty", ["example.com/later"], selectors=[{"cel": {"expression": "1 +"}}]))
    assert best(world, claiming(world, "easy")) == {"a", "b"} - {wanted}


def test_an_extended_resource_may_be_the_devices_of_a_class():
    slices = a_slice("two", "gpu-0", "gpu-1"), a_slice("three", "gpu-0", "gpu-1", "gpu-2")
    world = packing(a_device_class(resource=GPU), a_node("two"), a_node("three"), *slices, waiting("pair", 2))
    assert best(world, job("single")) == {"three"}


def test_absurd_and_countless_shapes_harm_no_other_pod():
    odd = [waiting(f"odd-{i}", 10**15 + i, 10**12) for i in range(150)]
    many = a_pod("many", requests={f"example.com/r{i}": "1" for i in range(300)}, gates=["example.com/later"])
    world = packing(node("two", 2), node("three", 3), many, *odd, waiting("pair-1", 2), waiting("pair-2", 2))
    assert best(world, job("single")) == {"three"}


@pytest.mark.slow
@pytest.mark.parametrize("most_kinds", [1000, 2], ids=["kinds are kept", "kinds are forgotten"])
def test_a_new_scheduler_gives_the_same_scores_whatever_happened_before(most_kinds, monkeypatch):
    monkeypatch.setattr(device_room, "_MOST_KINDS", most_kinds)
    random = Random(1)
    fixed = [
        a_device_class(),
        *(a_slice(f"n{i}", "g0", "g1", attributes={"id": {"int": i}}, **SHARED) for i in range(4)),
    ]
    nodes = {f"n{i}": node(f"n{i}", 8, 48 + 16 * (i % 3)) for i in range(7)}
    world = packing(*fixed, *nodes.values())
    living = []
    for step in range(36):
        name = f"p{step}"
        if step % 3:
            pod = job(name, random.choice((0, 1, 1, 2, 4)), random.randrange(2, 14))
            made = [pod]
        else:
            pod = claiming(world, name, **part(random.randrange(1, 9)))
            made = [pod, a_device_claim(name)]
        if step % 4 == 3:
            objects = [world.get(it) for it in (*(it for each in living for it in each), *made[1:])]
            fresh = scores(packing(*fixed, *nodes.values(), *reversed(objects)), pod)
            assert scores(world, pod) == fresh != {}
        else:
            world.place(pod)
        living.append(made)
        if step % 5 == 4:
            world.delete(*living.pop(random.randrange(len(living))))
        if step % 11 == 10:
            nodes["n6"] = node("n6", 8, taints=[Taint(key="k", effect="NoSchedule")] * (step % 2))
            world.update(nodes["n6"])


def scores_of_random_jobs():
    random = Random(3)
    nodes = [node(f"n{i}", (4, 8, 0)[i % 3], (32, 48, 10)[i % 3], labels={"pool": f"p{i // 4}"}) for i in range(8)]
    world = packing(*nodes, waiting("picky", 2, node_selector={"pool": "p0"}), waiting("large", 4, 20))
    living = []
    found = []
    for step in range(24):
        living.append(job(f"p{step}", *random.choice(((1, 4), (1, 9), (2, 4), (0, 6)))))
        found.append(scores(world, living[-1]))
        if step % 4 == 3:
            world.delete(living.pop(random.randrange(len(living))))
    return found


@pytest.mark.slow
def test_cached_effects_give_the_scores_of_calculated_ones(monkeypatch):
    cached = scores_of_random_jobs()
    monkeypatch.setattr(
        device_effects.EffectsCache, "of", lambda _cache, _shape, keys, calculate: calculate(np.arange(len(keys)))
    )
    assert cached == scores_of_random_jobs()
    assert len({score for each in cached for score in each.values()}) > 10


def test_equal_pods_on_equal_nodes_share_the_calculation(monkeypatch):
    world = packing(*(node(f"n{i}", 2) for i in range(4)))
    for i in range(3):
        world.place(job(f"first-{i}"))
    monkeypatch.delattr(DevicePacking, "_effects")
    assert [len(best(world, job(f"later-{i}"))) for i in range(3)] == [1, 2, 1]


@pytest.mark.slow
def test_a_recording_is_replayed_exactly_from_any_segment():
    effective = world_config([], {}, configured(), None, {})
    world = DrivenCluster(parts_of(effective.config, registry=registry_of(effective)))
    world.tick()
    tape = Tape(world.scheduler)
    random = Random(2)
    for i in range(12):
        world.set_node(node(f"n{i}", random.choice((2, 4, 8)), random.choice((32, 64, 96))))
    for step in range(30):
        world.add(waiting(f"later-{step}", random.choice((1, 4, 8)), random.randrange(4, 40)))
        world.assumed(job(f"p{step}", random.choice((0, 1, 2)), random.randrange(2, 14)))
        if step % 3 == 2:
            world.accept_writes()
            world.delete(world.pod(f"p{step - 1}")).delete(world.pod(f"later-{step - 2}"))
        if step % 7 == 6:
            tape.cut()
    replay = Replay(lambda _: effective, compares_effects_only=False, keep=None)
    replay.run([RecordingFile(f"segment-{i}", data) for i, data in enumerate(tape.data())])
    assert (replay.repeated.total(), list(replay.differences), replay.skipped) == (30, [], {})


# -- preferences ------------------------------------------------------------------------------------------------------

PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
OWN_KIND = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "model"}}}
SOFT_SPREAD = {"topologySpreadConstraints": [{"maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway", **OWN_KIND}]}


def to_own_kind(kind, key="zone"):
    return {"affinity": {kind: {PREFERRED: [{"weight": 1, "podAffinityTerm": OWN_KIND | {"topologyKey": key}}]}}}


def to_zone(zone):
    preference = {"matchExpressions": [{"key": "zone", "operator": "In", "values": [zone]}]}
    return {"affinity": {"nodeAffinity": {PREFERRED: [{"weight": 1, "preference": preference}]}}}


def replicas_on(spec, **args):
    """Place two replicas. Each zone has an empty node and a used one, and a-used is the fullest."""
    nodes = [node(f"{zone}-{state}", 8, labels={"zone": zone}) for zone in "ab" for state in ("empty", "used")]
    world = packing(*nodes, *(job(f"old-{i}", on="a-used" if i else "b-used") for i in range(5)), **args)
    pods = (merge_patch(manifest_of(job(f"model-{i}", labels={"app": "model"})), {"spec": spec}) for i in range(2))
    return [world.place(pod).node for pod in pods]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("spec", "want"),
    [
        pytest.param({}, ["a-used", "a-used"], id="no preference"),
        pytest.param(SOFT_SPREAD, ["a-used", "b-used"], id="a soft spread"),
        pytest.param(to_own_kind("podAntiAffinity"), ["a-used", "b-used"], id="a preferred anti-affinity"),
        pytest.param(to_own_kind("podAffinity"), ["a-used", "a-used"], id="one zone for its own kind"),
        pytest.param(to_zone("b"), ["b-used", "b-used"], id="a preferred zone"),
        pytest.param(to_zone("c"), ["a-used", "a-used"], id="a preference that no node meets"),
    ],
)
def test_it_can_pack_only_among_the_nodes_that_a_pod_prefers(spec, want):
    assert replicas_on(spec, respectPreferences=True) == want
    assert replicas_on(spec) == ["a-used", "a-used"]


def test_a_pod_that_prefers_one_node_for_its_own_kind_then_leaves_resources_for_it():
    assert replicas_on(to_own_kind("podAffinity", "kubernetes.io/hostname"), respectPreferences=True)[0].endswith(
        "empty"
    )


def test_the_default_spread_is_no_preference():
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "model", "namespace": "default"}}
    service["spec"] = {"selector": {"app": "model"}}
    world = packing(
        *(node(name, 8, labels={"kubernetes.io/hostname": name}) for name in "ab"), service, respectPreferences=True
    )
    outcomes = [world.place(job(f"model-{i}", labels={"app": "model"})) for i in range(2)]
    assert len(set(outcomes[1].scores["PodTopologySpread"].values())) == 2
    assert outcomes[0].node == outcomes[1].node


def test_a_claim_gets_its_first_choice_while_there_is_one():
    models = {"fast-0": "fast", "fast-1": "fast", "slow": "slow"}
    objects = [a_node(name) for name in models]
    objects += (a_slice(name, "x", "y", attributes={"model": {"string": model}}) for name, model in models.items())
    choices = []
    for model in ("fast", "slow"):
        objects.append(a_device_class(model, expression=f'device.attributes["gpu.example.com"].model == "{model}"'))
        choices.append({"name": model, "deviceClassName": model, "allocationMode": "ExactCount", "count": 1})
    spec = {"devices": {"requests": [{"name": "gpu", "firstAvailable": choices}]}}
    world = packing(*objects, *(a_device_claim(f"c{i}") | {"spec": spec} for i in range(5)), respectPreferences=True)
    placed = [world.place(a_pod_with(f"p{i}", f"c{i}")).node for i in range(5)]
    assert [models[name] for name in placed] == ["fast"] * 4 + ["slow"]
    assert placed[0] == placed[1]
