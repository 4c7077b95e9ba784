"""A pod that exceeds the nodes' own capacity or limits gets no advice about other pods or equal nodes."""

import random
import re

import pytest
from testkit.effort import cases
from testkit.live import device_claims, volume_claims
from testkit.live.manifests import a_node, a_pod, keep_apart_from, near
from testkit.worlds import a_workload, ended

from berth.api.json_objects import merge_patch
from berth.testing import an_object
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.answers.pod_names import Named
from berth.tools.explain.nodes import empty_nodes
from berth.tools.remedies.search import SearchOptions

HOSTNAME = "kubernetes.io/hostname"
PRESUMES_ROOM = re.compile(r"make room|stop |move pods|wait|free or add|remove a pod|add a node($|[,;]| there)")


def answer(setup, neighbours, pod):
    world = ended(*setup)
    for each in (*neighbours, pod):
        world.apply(each)
        world.run()
    return CopyAnswers(world, "test", SearchOptions(time_s=0)).about_one(Named("Pod", "default", "p"))


def untested_advice(found):
    return [found.finding.advice, *([found.usual_fix.text] if found.usual_fix else [])]


def attachments(*limits):
    """Nodes with these limits, and six claims."""
    yield volume_claims.a_class("disk", mode="Immediate")
    for number in range(6):
        yield merge_patch(volume_claims.a_volume(f"v{number}", "disk", ""), {"spec": {"nodeAffinity": None}})
        yield merge_patch(volume_claims.a_claim(f"c{number}", "disk"), {"spec": {"volumeName": f"v{number}"}})
    for number, limit in enumerate(limits):
        driver = {"name": volume_claims.DRIVER, "nodeID": f"n{number}", "allocatable": {"count": limit}}
        yield a_node(f"n{number}")
        yield an_object("storage.k8s.io/v1", "CSINode", f"n{number}", spec={"drivers": [driver]})


def with_volumes(wanted):
    neighbour = volume_claims.a_pod_with("other", "c4", "c5")
    return attachments(1, 3), [neighbour], volume_claims.a_pod_with("p", *(f"c{number}" for number in range(wanted)))


def with_devices(wanted):
    slices = device_claims.a_slice("n0", "a"), device_claims.a_slice("n1", "a", "b", "c")
    claims = device_claims.a_device_claim("old", count=2), device_claims.a_device_claim("new", count=wanted)
    setup = a_node("n0"), a_node("n1"), device_claims.a_device_class(), *slices, *claims
    return setup, [device_claims.a_pod_with("other", "old")], device_claims.a_pod_with("p", "new")


@pytest.mark.parametrize("scene", [with_volumes, with_devices])
@pytest.mark.parametrize(("wanted", "exceeds"), [(3, False), (4, True)])
def test_the_limit_of_the_largest_empty_node_decides(scene, wanted, exceeds):
    found = answer(*scene(wanted))
    assert found.because.exceeds_nodes == exceeds
    assert any(map(PRESUMES_ROOM.search, untested_advice(found))) != exceeds


def test_one_node_stands_for_its_kind_in_a_large_cluster(monkeypatch):
    monkeypatch.setattr(empty_nodes, "_MOST_EMPTIED", 2)
    neighbours = [volume_claims.a_pod_with(f"other-{each}", f"c{each}", nodeName=f"n{each}") for each in range(3)]
    pod = volume_claims.a_pod_with("p", "c3", "c4", "c5")
    assert answer(attachments(2, 2, 2), neighbours, pod).because.exceeds_nodes
    assert not answer(attachments(2, 2, 3), neighbours, pod).because.exceeds_nodes


def test_a_pod_affinity_keeps_its_advice():
    found = answer([a_node("n", labels={"zone": "a"})], [], a_pod("p", affinity=near("db")))
    assert found.finding.advice.startswith("start a pod with app=db")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(cases(240)))
def test_advice_presumes_room_only_if_the_pod_starts_without_its_neighbours(seed):
    chance = random.Random(seed)

    def sizes(*amounts):
        return {"cpu": str(chance.choice(amounts)), "memory": f"{chance.choice(amounts)}Gi"}

    nodes = [a_node(f"n{number}", **sizes(2, 4, 8)) for number in range(chance.randint(1, 3))]
    setup = [*nodes, *[a_workload("DaemonSet", "agent")] * chance.randint(0, 1)]
    rule = chance.choice([{}, {}, {"host_port": 80}, {"affinity": keep_apart_from("web", HOSTNAME)}])
    neighbours = [
        merge_patch(a_pod(f"other-{number}", **sizes(1, 2), **rule), {"metadata": {"labels": {"app": "web"}}})
        for number in range(4)
    ]
    pod = a_pod("p", **sizes(2, 4, 8), **rule)

    found = answer(setup, neighbours, pod)

    starts_alone = answer(setup, [], pod).state == "bound"
    assert found.state == "bound" or starts_alone or found.because.exceeds_nodes, found.summary
    assert starts_alone or not any(map(PRESUMES_ROOM.search, untested_advice(found))), found.summary
