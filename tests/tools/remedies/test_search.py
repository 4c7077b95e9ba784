from itertools import count
from typing import Any

import pytest
from hack.suites.cheapest_remedies import compare
from testkit.live.manifests import a_node, a_pod, a_taint, affinity_term
from testkit.live.pod_groups import COSCHEDULING_PROFILE, BuiltInGroups, CustomGroups, members
from testkit.live.remedy_cases import CASES, WEB, WITH_COMPETITORS, WITH_CONTROLLERS, cordoned, gang_cases, owned
from testkit.worlds import a_workload, six_nodes, world_of

from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.testing import an_object, builders
from berth.tools.explain.remedy import Remedy
from berth.tools.remedies.disruption_prices import parse_prices
from berth.tools.remedies.search import SearchOptions, find_remedies
from berth.v1 import Plugin


def _search(world: SimulatedCluster, **options: Any) -> tuple[tuple[Remedy, ...], str]:
    remedies, summary = find_remedies(world, world.waiting()[-1], SearchOptions(**options), lambda: 0)
    return remedies, summary.text


def _texts(world: SimulatedCluster, **options: Any) -> list[str]:
    return [each.text for each in _search(world, show_all=True, **options)[0] if "move" not in each.kind]


@pytest.mark.slow
def test_the_example_has_its_remedies_with_prices_and_edges() -> None:
    remedies, searched = _search(six_nodes())
    assert [(each.text, each.price, each.who, each.fails) for each in remedies] == [
        ("move 1 pod, such as web-1 from node-01 to node-05", 1, "operator (berth move)", None),
        ("lower the CPU request from 2 to 1.75", 1.25, "you", 1751),
        ("raise the priority above 0: one web pod is evicted, and finds another place", 3, "you", None),
        ("lower web's CPU request from 600m to 516m, in the 3 pods of one node", 4.4, "owner of web", 517),
        (
            "add one more node like node-01",
            10,
            "operator",
            2199,
        ),
    ]
    assert (remedies[-4].changes, remedies[-4].fits) == (({"resource": "cpu", "from": 2000, "to": 1750},), 6)
    assert searched == "All single changes and all pairs were tried."


@pytest.mark.sampled
@pytest.mark.parametrize("name", CASES | WITH_CONTROLLERS | WITH_COMPETITORS)
def test_each_cause_has_its_remedies(name: str) -> None:
    case = (CASES | WITH_CONTROLLERS | WITH_COMPETITORS)[name]
    assert _texts(world_of(*case.objects)) == case.texts


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("name", gang_cases(CustomGroups()))
@pytest.mark.parametrize("form", [BuiltInGroups(), CustomGroups()], ids=["built-in", "custom"])
def test_a_remedy_places_the_whole_gang(form: BuiltInGroups | CustomGroups, name: str) -> None:
    case = gang_cases(form)[name]
    is_custom = isinstance(form, CustomGroups)
    config = {"profiles": [COSCHEDULING_PROFILE]} if is_custom else None
    assert _texts(world_of(*case.objects, config=config, gates={"GenericWorkload": not is_custom})) == case.texts


@pytest.mark.slow
@pytest.mark.parametrize("depth", [1, 2])
def test_brute_force_finds_nothing_cheaper(depth: int) -> None:
    kinds, faults = zip(*(compare(seed, depth) for seed in range(6)), strict=True)
    assert not any(faults)
    assert len(set(kinds)) > 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("feature", "seed"),
    [
        pytest.param("volumes", 3, id="volumes have zones and limits"),
        pytest.param("devices", 79, id="with still fewer devices the pod would preempt between two moves"),
        pytest.param("devices", 136, id="a replacement evens out the spread"),
        pytest.param("gang", 12, id="a replacement evens out the spread of a gang"),
        pytest.param("gang", 35, id="the greedy moves for a gang fail"),
        pytest.param("volumes", 76, id="the replacement of a victim would preempt in its turn"),
    ],
)
def test_brute_force_agrees_if(feature: str, seed: int) -> None:
    kind, fault = compare(seed, 2, [feature])
    assert kind not in ("", "none")
    assert not fault


def _with_gang(*objects: Any, count: int = 2, **fields: Any) -> SimulatedCluster:
    gang = BuiltInGroups().group("p", count), *members(BuiltInGroups(), "p", count, **fields)
    return world_of(*objects, *gang, gates={"GenericWorkload": True})


@pytest.mark.slow
def test_a_remedy_changes_no_node_that_it_does_not_add() -> None:
    world = _with_gang(a_node("a"), a_pod("small", cpu="1", nodeName="a"), cpu="3", nodeSelector={"x": "y"})
    assert "add one more node like a, and put the label x=y on new-1, a" in _texts(world)


def test_a_gang_gets_the_nodes_that_it_needs_from_several_kinds() -> None:
    nodes = a_node("largest", cpu="9", pods=1), a_node("c", labels={"x": "c"}), a_node("d", labels={"x": "d"})
    world = _with_gang(*nodes, count=4, cpu="2", nodeSelector={"x": "y"})
    assert _texts(world, depth=1)[-1] == "put the label x=y on c, d"


def test_a_gang_gets_no_label_on_a_node_whose_pods_would_break_its_spread() -> None:
    nodes = (a_node(name, labels={"zone": "one"}) for name in ("used", "empty"))
    tiny = a_node("tiny", cpu="1m", labels={"zone": "two", "x": "y"})
    web = a_pod("web", labels=WEB, nodeName="used")
    spread = {**affinity_term("web", "zone"), "maxSkew": 2, "whenUnsatisfiable": "DoNotSchedule"}
    rules: dict[str, Any] = {"nodeSelector": {"x": "y"}, "topologySpreadConstraints": [spread]}
    assert "put the label x=y on empty" in _texts(_with_gang(*nodes, tiny, web, cpu="1", labels=WEB, **rules), depth=1)


@pytest.mark.slow
def test_a_search_leaves_the_objects_as_they_were() -> None:
    def state() -> dict[str, Any]:
        return {it["metadata"]["uid"]: (it.get("spec"), it.get("status")) for it in world.snapshot().objects}

    world = six_nodes()
    before = state()
    first = _search(world)
    assert (state(), _search(world)) == (before, first)


@pytest.mark.slow
def test_a_move_follows_another_change_and_names_the_workload() -> None:
    gated = a_workload("Deployment", "big", cpu="2", pod={"schedulingGates": [{"name": "quota"}]})
    first = _search(six_nodes(gated))[0][0]
    assert (first.kind, first.price, first.displaced) == ("gate+move", 4.5, ("default/web-1",))
    assert first.changes[1]["moves"][0]["from"] == first.node == "node-01"
    assert "--make-room=deployment/big -o plan.yaml && berth move plan.yaml" in first.commands[-1]


@pytest.mark.slow
def test_prices_change_the_order() -> None:
    assert _search(six_nodes(), prices=parse_prices(["node=0.5"]))[0][0].kind == "node"


@pytest.mark.slow
def test_three_causes_need_a_deep_search() -> None:
    world = world_of(a_node("a", taints=[a_taint(each) for each in "xyz"]), a_pod("p"))
    assert _search(world) == ((), "None of the changes that Berth knows helps, alone or in pairs.")
    assert _search(world, depth=3)[0][0].kind == "toleration+toleration+toleration"


def test_a_search_that_runs_out_of_time_says_so_and_keeps_its_results() -> None:
    world = six_nodes()
    remedies, searched = find_remedies(world, world.waiting()[0], SearchOptions(time_s=60), count().__next__)
    assert "request" in [each.kind for each in remedies]
    assert searched.caveats.startswith("Tried within 60 s: ")
    assert searched.caveats.endswith(" % of the single changes.")


@pytest.mark.slow
def test_a_plugin_without_candidates_still_has_the_last_word() -> None:
    class OnlyB(Plugin):
        def filter(self, pod: Any, node: Any) -> str | None:
            return None if node.metadata.name == "b" else f"not for {pod.metadata.name}"

    world = world_of(a_node("a", cpu="9"), a_node("b"), cordoned("c", cpu="9"), a_pod("p", cpu="5"), plugins=[OnlyB])
    assert _texts(world) == ["lower the CPU request from 5 to 4"]
    assert _search(world, depth=1)[1].endswith("Berth knows no changes for the plugin OnlyB, and tried none.")


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("obstacle", ["", "budget", "no controller", "no other node"])
def test_a_priority_is_a_remedy_only_if_it_harms_no_pod(obstacle: str) -> None:
    web = a_pod("web", cpu="2", labels=WEB, nodeName="a")
    spec = {"minAvailable": int(obstacle == "budget"), "selector": {"matchLabels": WEB}}
    classes = [an_object("scheduling.k8s.io/v1", "PriorityClass", f"c{each}", value=each) for each in (20, 10, 0)]
    world = world_of(
        a_node("a"),
        a_node("b", cpu="1" if obstacle == "no other node" else "2"),
        web if obstacle == "no controller" else owned(web),
        an_object("policy/v1", "PodDisruptionBudget", "web", namespace="default", spec=spec),
        *classes,
        a_pod("p", cpu="4"),
    )
    found = [each.partition(":")[0] for each in _texts(world, depth=1) if "priority" in each]
    assert found == ([] if obstacle else ["use the priority class c10"])


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize(
    ("db", "text"),
    [
        pytest.param({"cpu": "2"}, "CPU request from 2 to 1, in its pod on b", id="the pod lacks the same resource"),
        pytest.param(
            {"memory": "7Gi"},
            "memory request from 7Gi to 6Gi, in its pod on b, if it uses less (see kubectl top pod -n default)",
            id="only the victim lacks it",
        ),
    ],
)
def test_a_resize_makes_room_for_a_victim(db: dict[str, Any], text: str) -> None:
    web = a_pod("web", cpu="2", memory="2Gi", nodeName="a")
    other = a_pod("db", nodeName="b", priority=9, **db)
    world = world_of(a_node("a"), a_node("b", cpu="3"), owned(web), other, a_pod("p", cpu="4"))
    assert [each.partition(":")[0] for each in _texts(world) if "priority" in each] == [
        f"raise the priority above 0, and lower db's {text}"
    ]


@pytest.mark.slow
def test_a_victim_is_not_resized_because_its_replacement_has_the_old_size() -> None:
    web = owned(a_pod("web", cpu="2", nodeName="a"))
    world = world_of(a_node("a"), a_node("b", cpu="1500m"), web, a_pod("p", cpu="4"))
    assert [each for each in _texts(world) if "priority" in each] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rule", "kinds"),
    [
        ({"type": "Container", "min": {"cpu": "4"}}, ["request", "node"]),
        ({"type": "Container", "min": {"cpu": "4001m"}}, ["node"]),
        ({"type": "Pod", "min": {"cpu": "4001m"}}, ["node"]),
        ({"type": "Container", "maxLimitRequestRatio": {"cpu": "2"}}, ["node"]),
    ],
)
def test_no_request_is_lowered_below_a_limit_range(rule: dict[str, Any], kinds: list[str]) -> None:
    pod = a_pod("p", cpu="5")
    limits = an_object("v1", "LimitRange", "l", namespace="default", spec={"limits": [rule]})
    pod["spec"]["containers"][0]["resources"]["limits"] = {"cpu": "10"}
    assert [each.kind for each in _search(world_of(a_node("a"), limits, pod), depth=1)[0]] == kinds


@pytest.mark.slow
def test_a_taint_that_the_pod_tolerates_is_removed_for_a_moved_pod() -> None:
    nodes = (a_node("a"), a_node("b", cpu="3", taints=[a_taint("x")]))
    web = owned(a_pod("web", cpu="3", nodeName="a"))
    world = world_of(*nodes, web, a_pod("p", cpu="4", tolerations=[a_taint("x")]))
    assert "move+untaint" in [each.kind for each in _search(world)[0]]


def test_the_state_of_a_node_is_not_tolerated() -> None:
    world = world_of(a_node("a", taints=[a_taint("node.kubernetes.io/not-ready")]), a_pod("p"))
    assert _texts(world) == ["fix a, which is not ready", "add one more node like a"]


@pytest.mark.parametrize("others", [[], ["node.kubernetes.io/unreachable"]], ids=["it drains", "it is down"])
def test_a_rebooting_node_is_awaited(others: list[str]) -> None:
    node = a_node("a", taints=[a_taint(key) for key in (*others, "karpenter.sh/rebooting")])
    texts = _texts(world_of(node, a_pod("p")))
    assert texts == ["wait for a, which is being rebooted by Karpenter", "add one more node like a"]


@pytest.mark.parametrize("key", ["karpenter.sh/disrupted", "node.cilium.io/agent-not-ready", "readiness.k8s.io/cni"])
def test_the_taint_of_a_node_that_comes_or_goes_is_neither_tolerated_nor_removed(key: str) -> None:
    remedies = _search(world_of(a_node("a", taints=[a_taint(key)]), a_pod("p")))[0]
    assert {each.kind for each in remedies} <= {"mend", "node"}


@pytest.mark.slow
def test_a_remedy_is_large_enough_for_all_replicas() -> None:
    first = _search(world_of(*map(cordoned, "abc"), *(owned(a_pod(name, cpu="3")) for name in "pq")))[0][0]
    assert (first.text, first.places, first.of) == ("uncordon a, b", 2, 2)


@pytest.mark.slow
def test_the_remedy_for_a_gang_names_its_largest_reduction() -> None:
    gang = BuiltInGroups().group("p", 2), *members(BuiltInGroups(), "p", 2, cpu="4")
    gang[1]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "7"
    world = world_of(*map(a_node, "ab"), *gang, gates={"GenericWorkload": True})
    first = _search(world, depth=1)[0][0]
    assert (first.text.partition(";")[0], round(first.price, 1)) == (
        "lower the CPU request from 7 to 4 in each member",
        4.3,
    )


@pytest.mark.slow
def test_a_pod_that_waits_for_its_volume_is_not_resized() -> None:
    late = {"provisioner": "example.com/disk", "volumeBindingMode": "WaitForFirstConsumer"}
    spec = {"storageClassName": "late", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    world = world_of(
        a_node("a"),
        an_object("storage.k8s.io/v1", "StorageClass", "late", **late),
        an_object("v1", "PersistentVolumeClaim", "data", namespace="default", spec=spec),
        a_pod("disk", cpu="1", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]),
        a_pod("p", cpu="5"),
    )
    assert [each.kind for each in _search(world, depth=1)[0]] == ["request", "node"]


def test_a_pod_that_fits_needs_no_search() -> None:
    assert _search(world_of(a_node("a"), a_pod("p"))) == ((), "")


def test_a_missing_claim_is_tried_with_each_storage_class() -> None:
    late = {"volumeBindingMode": "WaitForFirstConsumer"}
    classes = [
        an_object("storage.k8s.io/v1", "StorageClass", name, provisioner=provisioner, **late)
        for name, provisioner in (("local", "kubernetes.io/no-provisioner"), ("ssd", "example.com/disk"))
    ]
    pod = a_pod("p", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    assert _texts(world_of(a_node("a"), *classes, pod)) == [
        "create the empty claim data, for example with 1Gi of the class ssd"
    ]


def test_a_larger_node_has_no_more_devices_than_it_offers() -> None:
    gpu = "nvidia.com/gpu"
    world = world_of(builders.a_node("small", resources={gpu: "1"}), builders.a_pod("train", requests={gpu: "2"}))

    (remedy,) = (each for each in _search(world)[0] if each.kind == "node")

    assert remedy.commands[-1].count(f'"{gpu}":"2"') == 2  # as capacity, and as allocatable
