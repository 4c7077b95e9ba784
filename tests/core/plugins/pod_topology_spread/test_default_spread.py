"""The default spread, scored by kinds of nodes, against the arithmetic for each node."""

import random

import pytest
from msgspec.structs import replace
from testkit.builders.objects import a_cluster, a_handle, started
from testkit.builders.spread import HOSTNAME, ZONE
from testkit.effort import cases

from berth.api.meta import ObjectMeta
from berth.api.workloads import PlainSelectorSpec, Service
from berth.core.cluster.stores.kinds import SERVICE
from berth.core.framework.cycle_state import CycleState
from berth.core.plugins.pod_topology_spread.plugin import PodTopologySpread
from berth.testing.builders import a_node, a_pod

NAMES = [f"n{number}" for number in range(6)]


def some_node(chance, name):
    zone = chance.choice([{ZONE: "a"}, {ZONE: "b"}, {ZONE: ""}, {}])
    return a_node(name, labels={HOSTNAME: name, "pool": chance.choice("xy"), **zone})


def some_labels(chance):
    return {"app": "web", "tier": chance.choice("aaaab")}


def put_service(cluster, selector):
    metadata = ObjectMeta(name="web", namespace="default")
    cluster.objects.put(SERVICE, Service(metadata=metadata, spec=PlainSelectorSpec(selector=selector)))


def change(chance, cluster, pods, step):
    draw = chance.random()
    if draw < 0.7 or not pods:
        pods.append(a_pod(f"p{step}", on=chance.choice(NAMES), labels=some_labels(chance)))
        cluster.add_pod(pods[-1])
    elif draw < 0.8:
        cluster.remove_pod(pods.pop(chance.randrange(len(pods))))
    elif draw < 0.9:
        pods[0] = replace(pods[0], metadata=replace(pods[0].metadata, labels=some_labels(chance)))
        cluster.update_pod(pods[0])
    elif draw < 0.95:
        cluster.set_node(some_node(chance, chance.choice(NAMES)))
    else:
        put_service(cluster, chance.choice([{"app": "web"}, {"tier": "a"}]))


def scores(plugin, pod, rows):
    state = CycleState()
    assert plugin.pre_score(state, pod, rows).ok
    raw = plugin.score(state, pod, rows)
    return raw.tolist(), plugin.normalize(state, pod, raw).tolist()


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("seed", range(cases(12)))
def test_updated_scores_equal_those_from_scratch(seed, monkeypatch):
    chance = random.Random(seed)
    cluster = a_cluster([some_node(chance, name) for name in NAMES])
    put_service(cluster, {"app": "web"})
    plugin = started(PodTopologySpread, None, a_handle(cluster))
    pods = []
    for step in range(200):
        if step % 20 == 0:
            rows = cluster.table.live_rows()[sorted(chance.sample(range(len(NAMES)), chance.randint(1, len(NAMES))))]
            selector = chance.choice([None, {"pool": "x"}])
            pod = cluster.info(a_pod("waiting", labels={"app": "web", "tier": "a"}, node_selector=selector))
        change(chance, cluster, pods, step)
        if chance.random() < 0.8:
            fresh = started(PodTopologySpread, None, a_handle(cluster))
            monkeypatch.setattr(fresh, "_scores_by_kind", lambda *_: None)
            assert scores(plugin, pod, rows) == scores(fresh, pod, rows), step
