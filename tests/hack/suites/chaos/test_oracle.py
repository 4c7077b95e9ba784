"""The oracle follows an API server, and finds invalid bindings."""

from collections.abc import Iterator

import pytest
from hack.suites.chaos.cluster_view import Change, ClusterView
from hack.suites.chaos.liveness import check_liveness, pending_but_fitting
from hack.suites.chaos.oracle import ChaosJudge, Oracle
from testkit.live.manifests import a_node, a_pod, a_taint, near
from testkit.servers.client import NODES, PODS
from testkit.servers.clusters import Cluster

from berth.api.json_objects import JsonObject


@pytest.fixture
def oracle(cluster: Cluster) -> Iterator[Oracle]:
    with Oracle(cluster.api, grace_s=0.0) as oracle:
        yield oracle


def bind(cluster: Cluster, pod: str, node: str) -> None:
    target = {"apiVersion": "v1", "kind": "Node", "name": node}
    body = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": pod}, "target": target}
    cluster.api.request("POST", f"{PODS}/{pod}/binding", body)


@pytest.mark.slow
def test_a_binding_without_free_resources_is_seen(cluster: Cluster, oracle: Oracle) -> None:
    cluster.api.create(a_node("node", cpu="1"))
    for name in ("first", "second"):
        cluster.api.create(a_pod(name, cpu="600m"))
        bind(cluster, name, "node")
    oracle.settle()
    assert oracle.judge.bindings == 2
    (violation,) = oracle.violations
    assert violation.startswith("pod second (")
    assert violation.endswith(" on node: room: cpu: 1.200 of 1")


@pytest.mark.slow
def test_resources_freed_earlier_count(cluster: Cluster, oracle: Oracle) -> None:
    cluster.api.create(a_node("node", cpu="1"))
    for name in ("first", "second"):
        cluster.api.create(a_pod(name, cpu="600m"))
    bind(cluster, "first", "node")
    cluster.api.delete(f"{PODS}/first")
    bind(cluster, "second", "node")
    oracle.settle()
    assert (oracle.judge.bindings, oracle.violations) == (2, [])


@pytest.mark.slow
def test_the_oracle_catches_up_after_a_server_restart(cluster: Cluster, oracle: Oracle) -> None:
    cluster.api.create(a_node("node", cpu="1"))
    oracle.settle()
    cluster.restart()
    cluster.compact()
    cluster.api.create(a_pod("web", nodeSelector={"zone": "a"}))
    bind(cluster, "web", "node")
    oracle.settle()
    (violation,) = oracle.violations
    assert violation.endswith("node_selection: the node selector does not match")


@pytest.mark.slow
def test_a_pod_that_would_fit_is_waiting_in_vain(cluster: Cluster, oracle: Oracle) -> None:
    cluster.api.create(a_node("full", cpu="1"))
    cluster.api.create(a_node("tainted", taints=[a_taint("dedicated")]))
    cluster.api.create(a_pod("large", cpu="2"))
    assert check_liveness(oracle, bound_s=0.0).waiting == []
    cluster.api.create(a_pod("small", cpu="1"))
    assert check_liveness(oracle, bound_s=0.0).waiting == ["pod small would fit on full"]
    bind(cluster, "small", "full")
    assert check_liveness(oracle, bound_s=0.0).waiting == []
    cluster.api.patch(f"{NODES}/tainted", {"spec": {"taints": None}})
    assert check_liveness(oracle, bound_s=0.0).waiting == ["pod large would fit on tainted"]


def versioned(kind: str, obj: JsonObject, version: int, *, deleted: bool = False, seen_s: float = 0.0) -> Change:
    obj["metadata"].setdefault("uid", f"uid of {obj['metadata']['name']}")
    return Change(kind, obj, deleted, version, seen_s)


def bound(pod: JsonObject, node: str) -> JsonObject:
    return {**pod, "spec": {**pod["spec"], "nodeName": node}}


def told(*changes: Change, grace_s: float = 2.0) -> list[str]:
    judge = ChaosJudge(grace_s)
    for change in changes:
        judge.take(change)
    return judge.violations


def test_a_pod_that_moves_to_another_node_is_seen() -> None:
    nodes = [versioned("nodes", a_node(name), i) for i, name in enumerate("ab")]
    pods = [versioned("pods", bound(a_pod("web"), name), 5 + i) for i, name in enumerate("ab")]
    assert told(*nodes, *pods) == ["pod web (uid of w) went from a to b"]


def test_a_pod_of_the_same_name_may_go_elsewhere() -> None:
    nodes = [versioned("nodes", a_node(name), i) for i, name in enumerate("ab")]
    second = bound(a_pod("web"), "b")
    second["metadata"]["uid"] = "another"
    assert told(*nodes, versioned("pods", bound(a_pod("web"), "a"), 5), versioned("pods", second, 6)) == []


def test_a_binding_to_an_unknown_node_is_seen() -> None:
    assert told(versioned("pods", bound(a_pod("web"), "a"), 1)) == [
        "pod web (uid of w) on a: node: there is no such node"
    ]


@pytest.mark.parametrize(("later_s", "blamed"), [(1.0, False), (3.0, True)])
def test_a_recent_change_excuses_a_binding(later_s: float, blamed: bool) -> None:
    changes = [
        versioned("nodes", a_node("a"), 1),
        versioned("nodes", a_node("a", taints=[a_taint("new")]), 2),
        versioned("pods", bound(a_pod("web"), "a"), 3, seen_s=later_s),
    ]
    assert bool(told(*changes)) is blamed


@pytest.mark.parametrize(("later_s", "blamed"), [(1.0, False), (3.0, True)])
def test_a_recently_deleted_pod_excuses_a_binding(later_s: float, blamed: bool) -> None:
    term = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": "kubernetes.io/hostname"}
    near = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    database = bound(a_pod("db", labels={"app": "db"}), "a")
    changes = [
        versioned("nodes", a_node("a"), 1),
        versioned("pods", database, 2),
        versioned("pods", database, 3, deleted=True),
        versioned("pods", bound(a_pod("web", affinity=near), "a"), 4, seen_s=later_s),
    ]
    judge = ChaosJudge()
    for change in changes:
        judge.take(change)
    judge.wait_no_longer(float("inf"))
    assert bool(judge.violations) is blamed


@pytest.mark.parametrize(("comes_at_s", "blamed"), [(3.0, False), (9.0, True)])
def test_a_binding_that_overtakes_its_dependency_is_given_time(comes_at_s: float, blamed: bool) -> None:
    term = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": "kubernetes.io/hostname"}
    near = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    judge = ChaosJudge()
    judge.take(versioned("nodes", a_node("a"), 1))
    judge.take(versioned("pods", bound(a_pod("web", affinity=near), "a"), 2, seen_s=1.0))
    judge.wait_no_longer(comes_at_s)
    judge.take(versioned("pods", bound(a_pod("db", labels={"app": "db"}), "a"), 3, seen_s=comes_at_s))
    judge.wait_no_longer(float("inf"))
    assert bool(judge.violations) is blamed


def test_the_schedulers_own_recent_bindings_are_never_an_excuse() -> None:
    changes = [versioned("nodes", a_node("a", cpu="1"), 1)]
    changes += [versioned("pods", bound(a_pod(name, cpu="1"), "a"), 2, seen_s=0.1) for name in ("one", "two")]
    assert told(*changes) == ["pod two (uid of t) on a: room: cpu: 2 of 1"]


@pytest.mark.parametrize(
    "left_out",
    [
        a_pod("gated", schedulingGates=[{"name": "wait"}]),
        a_pod("foreign", schedulerName="other"),
        a_pod("claims", volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "missing"}}]),
        {**a_pod("ending"), "metadata": {"name": "ending", "deletionTimestamp": "2026-01-01T00:00:00Z"}},
    ],
    ids=lambda pod: pod["metadata"]["name"],
)
def test_pods_that_the_rules_do_not_cover_are_left_out(left_out: JsonObject) -> None:
    world = ClusterView()
    for kind, obj in (("nodes", a_node("a")), ("pods", left_out)):
        world.apply(kind, versioned(kind, obj, 1).obj)
    assert pending_but_fitting(world) == []


@pytest.mark.parametrize(
    ("changes", "bound_at_s", "violations"),
    [
        pytest.param([], 1, 1, id="the first pod's node stays"),
        pytest.param([True], 9, 0, id="it is gone"),
        pytest.param([True, False], 1, 0, id="it has just come back"),
        pytest.param([True, False], 9, 1, id="it came back long ago"),
    ],
)
def test_a_pod_is_the_first_of_its_kind_while_the_node_of_the_other_is_gone(changes, bound_at_s, violations):
    def stored(obj, uid):
        return {**obj, "metadata": {**obj["metadata"], "uid": uid}}

    def pod_on(node):
        return stored(a_pod(f"on-{node}", labels={"app": "a"}, affinity=near("a"), nodeName=node), f"on-{node}")

    nodes = {name: a_node(name, labels={"zone": name}) for name in "xy"}
    judge = ChaosJudge(grace_s=2)
    for name, node in nodes.items():
        judge.take(Change("nodes", stored(node, name), False, 0, 0))
    judge.take(Change("pods", pod_on("x"), False, 0, 0))
    for is_deleted in changes:
        judge.take(Change("nodes", stored(nodes["x"], "x" if is_deleted else "new"), is_deleted, 0, 0))
    judge.take(Change("pods", pod_on("y"), False, 0, bound_at_s))
    judge.wait_no_longer(99)
    assert len(judge.violations) == violations
