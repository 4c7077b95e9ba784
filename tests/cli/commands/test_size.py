import io
import json
import re
import shlex
from contextlib import redirect_stdout
from pathlib import Path
from typing import Any

import pytest
from testkit.builders.config import a_document
from testkit.worlds import a_workload

from berth.api.json_objects import replaced
from berth.cli.commands.size import size
from berth.testing import a_pod, an_object
from berth.testing.world_api import AnyObject, manifest_of
from berth.tools.simulate.sizing.initial_estimate import least
from berth.tools.simulate.sizing.spare_resources import SpareResources

NODE = "--node cpu=4,memory=16Gi"
PAGE = (Path(__file__).parents[3] / "docs" / "tools" / "capacity.md").read_text("utf-8")
ZONE = "topology.kubernetes.io/zone"


@pytest.fixture(autouse=True)
def one_seed(monkeypatch: pytest.MonkeyPatch, tmp_path: Path, request: pytest.FixtureRequest) -> None:
    monkeypatch.chdir(tmp_path)
    if "page" not in request.node.name:
        monkeypatch.setattr("berth.tools.simulate.sizing.search._MOST_RUNS", 1)


def printed(arguments: str, *objects: AnyObject, code: int = 0) -> str:
    Path("app.json").write_text(json.dumps(list(map(manifest_of, objects))), encoding="utf-8")
    with redirect_stdout(io.StringIO()) as output:
        assert size(["--namespace=default", *shlex.split(arguments), *(["app.json"] if objects else [])]) == code
    return output.getvalue()


def sized(*objects: AnyObject, flags: str = "", code: int = 0) -> Any:
    return json.loads(printed(f"{NODE} -o json {flags}", *objects, code=code))


def numbers(found: Any) -> tuple[int, str, int, int]:
    return found["nodes"], found["limitedBy"], found["nodeLoss"]["nodes"], found["zoneLoss"]["nodes"]


def apart(key: str, replicas: int) -> AnyObject:
    term = {"topologyKey": key, "labelSelector": {"matchLabels": {"app": "web"}}}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    return a_workload("Deployment", "web", cpu="100m", replicas=replicas, pod={"affinity": affinity})


def database(**claim: str) -> AnyObject:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, **claim}
    return a_workload("StatefulSet", "db", replicas=3, volumeClaimTemplates=[{"metadata": {"name": "d"}, "spec": spec}])


def web(**pod: Any) -> AnyObject:
    return a_workload("Deployment", "web", pod=pod)


def test_the_search_finds_the_least_number_from_any_guess() -> None:
    for wanted in range(2, 14):
        found = {least(wanted.__le__, 2, guess, 12) for guess in range(15)}
        assert found == {wanted if wanted <= 12 else None}


@pytest.mark.slow
def test_the_page_on_capacity_shows_real_output() -> None:
    ((arguments, shown),) = re.findall(r"^\$ berth size ([^\n]*)\n(.*?)```", PAGE, re.DOTALL | re.MULTILINE)
    assert shown.removesuffix("…\n") in printed(arguments)


@pytest.mark.slow
def test_daemon_sets_and_the_reserved_share_count_on_each_node() -> None:
    app = a_workload("Deployment", "web", replicas=8), a_workload("DaemonSet", "agent")
    assert numbers(sized(app[0])) == (2, "cpu", 3, 3)
    found = sized(*app, flags="--reserved cpu=1")
    assert numbers(found) == (4, "cpu", 5, 6)
    assert found["demands"][0] == {
        "resource": "cpu",
        "requests": 8000,
        "daemonSets": 1000,
        "allocatable": 3000,
        "nodes": 4,
    }


@pytest.mark.slow
def test_a_rule_or_the_pod_limit_may_need_more_nodes_than_cpu() -> None:
    assert numbers(sized(apart("kubernetes.io/hostname", 4))) == (4, "anti-affinity", 5, 6)
    assert numbers(sized(a_workload("Deployment", "web", cpu="1m", replicas=4), flags="--node pods=2"))[:2] == (
        2,
        "pods",
    )


@pytest.mark.slow
def test_pods_without_a_controller_need_resources_after_a_failure_too() -> None:
    assert numbers(sized(a_pod("a", cpu="3"), a_pod("b", cpu="3"))) == (2, "cpu", 3, 3)


@pytest.mark.slow
def test_both_orders_are_named_if_small_pods_take_the_resources_of_a_large_one() -> None:
    app = a_workload("Deployment", "small", cpu="500m", replicas=4), a_workload("Deployment", "large", cpu="4")
    assert "You need 5 nodes for 5 pods, or 2 nodes if the largest pods are scheduled first." in printed(NODE, *app)


@pytest.mark.slow
def test_pods_that_must_join_another_one_get_resources_beside_it() -> None:
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "cache"}}}
    beside = web(affinity={"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}})
    found = sized(a_workload("Deployment", "cache"), a_workload("Deployment", "other", replicas=3), beside)
    assert (found["nodes"], found["unplaceable"]) == (2, [])
    (lack,) = sized(a_workload("Deployment", "cache", cpu="4"), beside, flags="--max-nodes 2", code=3)["unplaceable"]
    assert "beside it" in lack["sentence"] or "pod affinity" in lack["sentence"]


@pytest.mark.slow
def test_a_daemon_is_not_given_up_for_an_important_pod() -> None:
    high = an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=10)
    app = a_workload("Deployment", "web", replicas=4, pod={"priorityClassName": "high"})
    found = sized(high, app, a_workload("DaemonSet", "agent"))
    assert (found["nodes"], found["unplaceable"]) == (2, [])


@pytest.mark.slow
def test_a_volume_needs_a_second_node_in_its_zone_and_is_lost_with_it() -> None:
    found = sized(database())
    assert (found["nodes"], found["pods"]) == (1, 3)
    assert found["nodeLoss"]["nodes"] == 6
    assert [each["kind"] for each in found["zoneLoss"]["stranded"]] == ["volume"]


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize(
    ("app", "flags"),
    [
        (a_workload("Deployment", "web", cpu="6"), ["--node cpu=6"]),
        (a_workload("DaemonSet", "web", cpu="6"), ["--node cpu=6"]),
        (
            web(containers=[{"name": "c", "image": "c", "resources": {"limits": {"a.io/gpu": 2}}}]),
            ["--node a.io/gpu=2"],
        ),
        (
            web(nodeSelector={"disk": "ssd", ZONE: "eu-1a", "kubernetes.io/os": "linux"}),
            ["--label disk=ssd", "--zones eu-1a"],
        ),
        (apart(ZONE, 4), ["--zones 4"]),
    ],
)
def test_a_pod_that_no_number_helps_gets_the_flags_that_do(app: AnyObject, flags: list[str]) -> None:
    (lack,) = sized(app, code=3)["unplaceable"]
    assert lack["flags"] == flags
    assert sized(app, flags=" ".join([*flags, "--max-nodes 4"]))["unplaceable"] == []


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("app", "missing"),
    [
        (web(priorityClassName="high"), "PriorityClass high"),
        (web(runtimeClassName="gvisor"), "RuntimeClass gvisor"),
        (
            web(volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "old"}}]),
            "PersistentVolumeClaim default/old",
        ),
        (database(storageClassName="gp3"), "StorageClass gp3"),
    ],
)
def test_what_the_sources_lack_is_assumed_unless_references_are_strict(app: AnyObject, missing: str) -> None:
    assert any(each.startswith(f"The sources lack the {missing}.") for each in sized(app)["notes"])
    assert sized(app, flags="--strict-references", code=3)["unplaceable"]
    sized(app, flags=f"--strict-references --assume {missing.lower().replace(' ', '/')}")


@pytest.mark.sampled
@pytest.mark.parametrize("uid", ["", "exists"])
@pytest.mark.parametrize("kind", ["Greeting", "Job", "StatefulSet"])
@pytest.mark.parametrize("spec", ["text", {"template": "text", "replicas": "many"}, {"volumeClaimTemplates": {"a": 1}}])
def test_a_custom_kind_may_use_the_names_of_built_in_fields(uid: str, kind: str, spec: Any) -> None:
    custom = {"apiVersion": "example.com/v1", "kind": kind, "metadata": {"name": "own", "uid": uid}, "spec": spec}
    assert sized(web(), custom, flags="--zones=1")["nodes"] == 1


@pytest.mark.parametrize(("volume_class", "in_template"), [("", False), ("gp3", True)])
def test_the_assumed_default_class_keeps_no_claim_from_its_volume(volume_class: str, in_template: bool) -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "storageClassName": volume_class}
    volume = an_object("v1", "PersistentVolume", "disk", spec=spec)
    stateful_set = replaced(manifest_of(database(volumeName="disk")), ("spec", "replicas"), 1)
    (template,) = stateful_set["spec"]["volumeClaimTemplates"]
    claim = an_object("v1", "PersistentVolumeClaim", "d", spec=template["spec"])
    deployment = web(volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "d"}}])
    app = [stateful_set] if in_template else [claim, deployment]
    assert sized(volume, *app, flags="--zones=1")["pods"] == 1


@pytest.mark.sampled
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "Job", "Pod"])
def test_an_ephemeral_volume_may_name_its_persistent_volume(kind: str) -> None:
    modes = {"accessModes": ["ReadWriteOnce"]}
    volume = an_object("v1", "PersistentVolume", "disk", spec={**modes, "capacity": {"storage": "1Gi"}})
    claim = {**modes, "resources": {"requests": {"storage": "1Gi"}}, "volumeName": "disk"}
    volumes = [{"name": "tmp", "emptyDir": {}}, {"name": "v", "ephemeral": {"volumeClaimTemplate": {"spec": claim}}}]
    app = a_workload(kind, "app", pod={"volumes": volumes})
    if kind == "Pod":
        app = an_object("v1", "Pod", "app", spec=app["spec"]["template"]["spec"])
    assert sized(volume, app, flags="--zones=1")["pods"] == 1


def test_a_volume_may_have_a_generated_name() -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"generateName": "disk-"}, "spec": spec}
    Path("volume.json").write_text(json.dumps(volume), encoding="utf-8")
    assert sized(database(), flags="--zones=1 volume.json")["pods"] == 3


def test_a_field_of_a_wrong_type_is_named(capsys: pytest.CaptureFixture[str]) -> None:
    printed(NODE, replaced(manifest_of(web()), ("spec", "template"), "text"), code=1)
    assert "app.json:1: Deployment default/web: spec.template: " in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["StatefulSet", "ReplicaSet", "Job"])
def test_an_exported_workload_counts_with_the_pods_that_it_wants_and_their_sidecars(kind: str) -> None:
    workload = replaced(a_workload(kind, "db", cpu="1"), ("metadata", "uid"), "db")
    workload["spec"] |= {"parallelism": 3, "completions": 3} if kind == "Job" else {"replicas": 3}
    owner = {"apiVersion": workload["apiVersion"], "kind": kind, "name": "db", "uid": "db", "controller": True}
    template = workload["spec"]["template"]
    sidecar = {"name": "proxy", "image": "proxy", "resources": {"requests": {"cpu": "2"}}}
    meta = template["metadata"] | {"name": "db-0", "uid": "db-0", "ownerReferences": [owner]}
    spec = template["spec"] | {"containers": [*template["spec"]["containers"], sidecar]}
    found = sized(workload, {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec})
    assert (found["nodes"], found["pods"]) == (3, 3)
    assert "The sources have only some pods of db (1 of 3). All are counted." in found["notes"]


@pytest.mark.slow
def test_the_claims_of_all_exported_pods_of_a_stateful_set_are_assumed() -> None:
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "db", "controller": True}
    pods = []
    for index in range(3):
        volume = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-db-{index}"}}
        pod = replaced(manifest_of(a_pod(f"db-{index}", cpu="1")), ("spec", "volumes"), [volume])
        pods.append(replaced(pod, ("metadata", "ownerReferences"), [owner]))
    assert sized(*pods)["pods"] == 3


@pytest.mark.slow
def test_the_other_pods_still_get_their_number_and_all_that_is_left_out_is_named() -> None:
    windows = a_workload("DaemonSet", "win", pod={"nodeSelector": {"kubernetes.io/os": "windows"}})
    modest = replaced(manifest_of(web()), ("spec", "template", "spec", "containers"), [{"name": "c", "image": "c"}])
    custom = an_object("ray.io/v1", "RayCluster", "db", namespace="default")
    text = printed(
        NODE,
        custom,
        a_workload("Job", "later", suspend=True),
        a_workload("Job", "huge", cpu="9"),
        windows,
        modest,
        a_pod("bare", cpu="1"),
        code=3,
    )
    assert "or use larger nodes by adding --node cpu=9" in text
    assert "the pods of RayCluster default/db are not counted." in text
    assert "their pods are not counted: Job default/later." in text
    assert "You need 1 node for 2 of the 3 pods." in text
    assert "default/win selects none of these nodes; it would with --label kubernetes.io/os=windows." in text
    assert text.startswith("1 pod of web requests no CPU and no memory")
    assert "after a failure: default/bare." in text


def test_the_search_has_a_limit() -> None:
    text = printed(f"{NODE} --max-nodes 2", a_workload("Deployment", "web", replicas=9), code=3)
    assert text.startswith("The pods need more than 2 nodes.")


@pytest.fixture
def steps(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    shown: list[str] = []
    monkeypatch.setattr(
        "berth.cli.terminal.progress_line.Steps.trying", lambda _steps, what, _share: shown.append(what)
    )
    return shown


def test_a_count_that_the_total_requests_rule_out_or_prove_is_not_simulated(steps: list[str]) -> None:
    text = printed(NODE, a_workload("Deployment", "web", cpu="2", replicas=8))
    assert re.findall(r"ou need (\d+) nodes", text) == ["4", "5", "6"]
    assert [each for each in steps if each.endswith("nodes")] == ["4 nodes"]


LICENCE = "example.com/licence"


def fit_with(**args: Any) -> dict[str, Any]:
    return {"profiles": [{"pluginConfig": [{"name": "NodeResourcesFit", "args": args}]}]}


EXTENDER = {"urlPrefix": "http://127.0.0.1:1", "managedResources": [{"name": LICENCE, "ignoredByScheduler": True}]}
NO_FIT = {"plugins": {"filter": {"disabled": [{"name": "NodeResourcesFit"}]}}}
LICENCE_RULES = {
    "the resource is enforced": ({}, (3, 4)),
    "the resource is ignored": (fit_with(ignoredResources=[LICENCE]), (1, 2)),
    "its group is ignored": (fit_with(ignoredResourceGroups=["example.com"]), (1, 2)),
    "an extender manages it": ({"extenders": [EXTENDER]}, (1, 2)),
    "the filter is disabled": ({"profiles": [NO_FIT]}, (1, 2)),
}


@pytest.mark.parametrize(("fields", "counts"), LICENCE_RULES.values(), ids=LICENCE_RULES)
def test_only_enforced_requests_rule_out_a_count(fields: dict[str, Any], counts: tuple[int, int]) -> None:
    Path("config.json").write_text(json.dumps(a_document(**fields)), encoding="utf-8")
    containers = [{"name": "c", "image": "c", "resources": {"limits": {"cpu": "100m", LICENCE: "1"}}}]
    app = manifest_of(a_workload("Deployment", "web", replicas=6))
    app = replaced(app, ("spec", "template", "spec", "containers"), containers)
    found = json.loads(printed(f"{NODE},{LICENCE}=2 --zones 1 --config config.json -o json", app))
    assert (found["nodes"], found["nodeLoss"]["nodes"]) == counts


def test_the_progress_counts_the_pods_down(steps: list[str]) -> None:
    printed(f"{NODE} --zones 1", a_workload("Deployment", "web", replicas=3))
    assert steps[1:4] == [f"1 node: {left} left to place" for left in ("2 pods", "1 pod", "0 pods")]


def test_the_progress_moves_on_while_nodes_fail(monkeypatch: pytest.MonkeyPatch) -> None:
    shown: list[tuple[str, float]] = []
    monkeypatch.setattr("berth.cli.terminal.progress_line.Steps.trying", lambda _steps, *step: shown.append(step))
    printed(f"{NODE} --zones 2", apart("kubernetes.io/hostname", 1), a_workload("Deployment", "db"))
    shares = [share for what, share in shown if what == "2 nodes, and the failure of a node"]
    assert shares == [1 / 8, 1.5 / 8]


@pytest.mark.slow
@pytest.mark.parametrize("zone", ["zone-a", "zone-c"])
@pytest.mark.parametrize("replicas", [5, 9, 13])
def test_the_bound_from_requests_changes_no_result(zone: str, replicas: int, monkeypatch: pytest.MonkeyPatch) -> None:
    agent = a_workload("DaemonSet", "agent", cpu="3", pod={"nodeSelector": {ZONE: zone}})
    app = agent, a_workload("Deployment", "web", replicas=replicas)
    with_bound = sized(*app)
    monkeypatch.setattr("berth.tools.simulate.sizing.attempts.Attempt.fewest_by_requests", lambda *_: 1)
    assert with_bound == sized(*app)


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("zones", [2, 3])
@pytest.mark.parametrize("cpus", [("1", "1"), ("300m", "700m"), ("1500m", "200m")])
def test_the_proofs_from_spare_resources_change_no_result(
    zones: int, cpus: tuple[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    app = [a_workload("Deployment", f"web-{index}", cpu=cpu, replicas=5) for index, cpu in enumerate(cpus)]
    app.append(a_workload("DaemonSet", "agent", cpu="500m"))
    with_proofs = sized(*app, flags=f"--zones {zones}")
    for proof in ("cover", "cover_any_placement"):
        monkeypatch.setattr(SpareResources, proof, lambda *_: False)
    assert with_proofs == sized(*app, flags=f"--zones {zones}")


def test_json_names_the_pods_without_requests_and_those_that_wait_with_one_node_fewer() -> None:
    modest = replaced(manifest_of(web()), ("spec", "template", "spec", "containers"), [{"name": "c", "image": "c"}])
    found = sized(modest, a_workload("Deployment", "db", cpu="4", replicas=2), flags="--zones 1")
    assert found["withoutRequests"] == {"default/web": 1}
    assert [(each["workload"], each["pods"]) for each in found["nodeLoss"]["oneFewer"]] == [("default/db", 1)]


@pytest.mark.parametrize(
    ("flags", "error"),
    [
        ("--node cpu=4", "memory is missing"),
        (f"{NODE} --reserved cpu=4", "want less than the node's 4, got 4"),
        (f"{NODE} --set node/a:cpu=1", "want a workload or a pod"),
        (NODE, "want pods, or workloads that create some"),
    ],
)
def test_bad_input_is_named(flags: str, error: str, capsys: pytest.CaptureFixture[str]) -> None:
    printed(flags, an_object("v1", "Namespace", "shop"), code=1)
    assert error in capsys.readouterr().err


@pytest.mark.parametrize(
    "flag",
    ["--node memory=16", "--node memory=16GB", "--node 4", "--node cpu=0", "--zones 0", "--label a", "--assume x"],
)
def test_a_bad_flag_is_named(flag: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        printed(f"example {flag}")
    assert re.search(f"argument {flag.partition(' ')[0]}: .*want .*, got ", capsys.readouterr().err)


def daemon_pod(name: str, node: str, owner: str, cpu: str = "1", **meta: Any) -> AnyObject:
    """An exported pod of the DaemonSet *name*, or a static one if the *owner* is its Node."""
    pod = manifest_of(a_pod(f"{name}-{node}", cpu=cpu))
    pinned = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [pinned]}}}
    reference = {"apiVersion": "v1", "kind": owner, "name": node if owner == "Node" else name, "uid": name}
    owners = [{**reference, "controller": True}] if owner else []
    spec = {**pod["spec"], "nodeName": node, "affinity": affinity, "priorityClassName": "absent", "priority": 7}
    metadata = {**pod["metadata"], "uid": f"{name}-{node}", "ownerReferences": owners, **meta}
    return {**pod, "metadata": metadata, "spec": spec, "status": {"phase": "Running"}}


MIRROR = {"kubernetes.io/config.mirror": "hash"}
DAEMONS = {
    "the largest pod of an absent DaemonSet counts": (
        [daemon_pod("agent", "a", "DaemonSet", "500m"), daemon_pod("agent", "b", "DaemonSet")],
        1000,
    ),
    "a DaemonSet of the sources counts once": (
        [daemon_pod("agent", "a", "DaemonSet"), a_workload("DaemonSet", "agent")],
        1000,
    ),
    "a static pod counts once": ([daemon_pod("proxy", "a", "Node"), daemon_pod("proxy", "b", "Node")], 1000),
    "a mirror pod needs no owner and no UID": ([daemon_pod("proxy", "a", "", annotations=MIRROR, uid="")], 1000),
    "two daemons add up": ([daemon_pod("proxy", "a", "Node"), daemon_pod("agent", "a", "DaemonSet")], 2000),
    "the control plane is left out": ([daemon_pod("etcd", "a", "Node", labels={"tier": "control-plane"})], 0),
}


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("case", DAEMONS)
def test_daemons_count_also_if_only_their_pods_are_known(case: str) -> None:
    objects, cpu_milli = DAEMONS[case]
    found = sized(*objects, a_workload("Deployment", "web", replicas=4), flags="--zones 1")
    assert found["demands"][0]["daemonSets"] == cpu_milli
    assert (found["nodes"], found["pods"]) == (2 if cpu_milli else 1, 4)


@pytest.mark.parametrize("path", [("spec",), ("metadata", "ownerReferences"), ("spec", "containers")])
def test_a_malformed_daemon_is_named(path: tuple[str, ...], capsys: pytest.CaptureFixture[str]) -> None:
    printed(NODE, replaced(manifest_of(daemon_pod("agent", "a", "DaemonSet")), path, 5), code=1)
    assert ".".join(path) in capsys.readouterr().err


def test_a_manifest_of_a_pod_does_not_stay_on_a_node_that_is_left_out() -> None:
    pods = (replaced(manifest_of(a_pod(name, cpu="3")), ("spec", "nodeName"), "old") for name in "ab")
    assert sized(*(replaced(each, ("metadata", "uid"), "") for each in pods), flags="--zones 1")["nodes"] == 2


@pytest.mark.slow
def test_the_minimum_of_an_autoscaler_counts() -> None:
    spec = {"scaleTargetRef": {"kind": "Deployment", "name": "web"}, "minReplicas": 5}
    found = sized(web(), an_object("autoscaling/v2", "HorizontalPodAutoscaler", "web", spec=spec))
    assert (found["pods"], *numbers(found)) == (5, 2, "cpu", 3, 3)


def spread(**more: Any) -> AnyObject:
    selector = {"matchLabels": {"app": "web"}}
    rule = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector, **more}
    return a_workload("Deployment", "web", cpu="100m", replicas=3, pod={"topologySpreadConstraints": [rule]})


@pytest.mark.slow
def test_a_lost_zone_still_counts_for_a_spread_unless_that_honors_taints() -> None:
    text = printed(NODE, spread())
    assert "If a zone fails, these pods stay down" in text
    assert "What helps: nodeTaintsPolicy: Honor" in text
    assert "To tolerate the failure of one zone" not in text
    found = sized(spread(nodeTaintsPolicy="Honor"))["zoneLoss"]
    assert (found["nodes"], found["survives"]) == (2, True)


@pytest.mark.slow
def test_honoring_taints_is_not_advised_where_it_does_not_help() -> None:
    found = sized(spread(minDomains=3))["zoneLoss"]
    assert (found["survives"], [each["advice"] for each in found["stranded"]]) == (False, [""])


@pytest.mark.parametrize("toleration", [{}, {"effect": "NoExecute"}])
def test_a_pod_that_tolerates_a_lost_node_does_not_survive(toleration: dict[str, str]) -> None:
    found = sized(web(tolerations=[{"operator": "Exists", **toleration}]))["nodeLoss"]
    assert (found["survives"], [each["kind"] for each in found["stranded"]]) == (False, ["taint"])


def test_an_ephemeral_volume_is_made_again_in_another_zone() -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    found = sized(web(volumes=[{"name": "v", "ephemeral": {"volumeClaimTemplate": {"spec": spec}}}]))
    assert (found["zoneLoss"]["survives"], found["zoneLoss"]["nodes"], found["nodeLoss"]["nodes"]) == (True, 2, 2)


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize(
    ("rows", "nodes", "code"),
    [
        pytest.param("0h,0h,1h,4,1Gi,1 0h,1h,2h,4,1Gi,1", 1, 0, id="a job that waited did not run"),
        pytest.param("0h,0h,2h,4,1Gi,2 1h,1h,3h,4,1Gi,1 5h,5h,6h,4,1Gi,2", 3, 0, id="gangs overlap"),
        pytest.param("0h,0h,1h,4,1Gi,2 2h,2h,3h,1,16Gi,3", 3, 0, id="memory peaks at another time"),
        pytest.param("0h,0h,1h,4,1Gi,2 2h,2h,3h,2100m,1Gi,3", 3, 0, id="a smaller sum needs more nodes"),
        pytest.param("0h,0h,1h,4,1Gi,2 2h,2h,3h,64,1Gi,1", 2, 3, id="a job fits no node"),
    ],
)
def test_the_peak_counts_what_ran_at_the_same_time(rows, nodes, code):
    Path("jobs.csv").write_text("\n".join(["arrival,start,end,cpu,memory,members", *rows.split()]))
    assert sized(flags="jobs.csv --peak --zones 1", code=code)["nodes"] == nodes


@pytest.mark.slow
def test_without_peak_all_jobs_count_and_a_note_names_the_flag():
    Path("jobs.csv").write_text("name,arrival,run time,cpu\na,0h,1h,4\nb,2h,1h,4\n")
    found = sized(flags="jobs.csv")
    assert found["nodes"] == 2
    assert any("--peak" in note for note in found["notes"])
    printed(f"{NODE} jobs.csv --peak --remove job/a", code=1)
    printed(f"{NODE} example --peak", code=1)


@pytest.mark.slow
def test_the_suggested_flag_counts_the_pods_of_a_charts_own_scheduler():
    app = a_workload("Deployment", "user", cpu="3", replicas=2, pod={"schedulerName": "hub"})
    (flag,) = sized(app, code=3)["unplaceable"][0]["flags"]
    assert sized(app, flags=flag)["nodes"] == 2


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("claims", [2, 3, 9])
def test_the_volumes_in_a_failed_zone_are_one_cause(claims):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    templates = [{"metadata": {"name": f"d{number}"}, "spec": spec} for number in range(claims)]
    found = sized(a_workload("StatefulSet", "db", replicas=1, volumeClaimTemplates=templates))
    assert found["zoneLoss"]["stranded"][0]["sentence"] == "Its volume cannot leave the failed zone."
