"""The chart with pod groups, installed by Helm. Scheduler and operator run outside, under the chart's accounts."""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from e2e.helm import CHART
from e2e.helm import find as find_helm
from testkit.live.deployed import ACCOUNT, OPERATOR_ACCOUNT, Deployed, permissions_of
from testkit.live.manifests import a_node
from testkit.live.pod_groups import GROUP_LABEL, BuiltInGroups, CustomGroups, members
from testkit.live.scene import Scene, path_of
from testkit.servers.audit_log import Audit
from testkit.servers.client import NODES, PODS, ApiError, object_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane
from testkit.servers.scheduler import SchedulerProcess

pytestmark = pytest.mark.timeout(300)

CUSTOM = CustomGroups()
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
CRD = f"{CRDS}/podgroups.scheduling.x-k8s.io"
EXAMPLES = [CHART.parents[1] / "examples" / "groups" / name for name in ("built-in.yaml", "custom.yaml")]


def helm(cluster: RealCluster, *arguments: str) -> None:
    command = [str(find_helm()), f"--kubeconfig={cluster.kubeconfig}", "--namespace=kube-system", *arguments]
    subprocess.run(command, check=True)


def install(cluster: RealCluster, release: str = "berth") -> None:
    values = "--set=podGroups.builtIn=true,podGroups.coscheduling=true,crds.keep=false,checkConfig=false"
    helm(cluster, "upgrade", "--install", release, str(CHART), values, "--disable-openapi-validation")
    cluster.api.wait_for(CUSTOM.path, bool, deadline_s=60)


@pytest.fixture(scope="module")
def requests(tmp_path_factory: pytest.TempPathFactory) -> Audit:
    return Audit(tmp_path_factory.mktemp("requests"))


@pytest.fixture(scope="module")
def installed(envtest_assets: Path, built_in: BuiltInGroups, requests: Audit) -> Iterator[RealCluster]:
    """A control plane of its own, because these tests delete the CRD."""
    with ControlPlane(envtest_assets, apiserver_flags=[*built_in.apiserver_flags(), *requests.flags]) as plane:
        install(RealCluster(plane))
        yield RealCluster(plane)


@pytest.fixture
def scene(installed: RealCluster, tmp_path: Path) -> Iterator[Scene]:
    scene = Scene(installed, tmp_path)
    yield scene
    scene.close()
    scene.api.wipe([CUSTOM.path])
    scene.api.wipe()


def args_and_kubeconfig(scene: Scene, deployment: str) -> tuple[list[str], Path]:
    assert isinstance(scene.cluster, RealCluster)
    pod = scene.api.get(f"/apis/apps/v1/namespaces/kube-system/deployments/{deployment}")["spec"]["template"]["spec"]
    return pod["containers"][0]["args"], Deployed(scene.cluster, scene.folder).kubeconfig(pod["serviceAccountName"])


def start_operator(scene: Scene) -> SchedulerProcess:
    args, kubeconfig = args_and_kubeconfig(scene, "berth-operator")
    # The check of readiness has its own tests. It needs no role, and would write to this machine's /dev/shm.
    return scene.launch(*args, "--unready-file=", f"--kubeconfig={kubeconfig}", config=None)


def until_status(scene: Scene, group: str, **wanted: object) -> None:
    path = f"{CUSTOM.path}/{group}"
    scene.until(f"{group} has {wanted}", lambda: wanted.items() <= scene.api.get(path).get("status", {}).items())


def set_phase(scene: Scene, phase: str, *pods: str) -> None:
    for name in pods:
        scene.api.patch(f"{path_of(name)}/status", {"status": {"phase": phase}})


def test_the_operator_keeps_the_status_true_across_a_restart(scene: Scene, requests: Audit) -> None:
    mark = requests.mark()
    operator = start_operator(scene)
    steady = CUSTOM.group("steady", 1)
    (stranger,) = members(CUSTOM, "g", 1)
    steady["metadata"]["finalizers"] = ["kopf.zalando.org/KopfFinalizerMarker"]  # of another operator
    stranger["metadata"]["namespace"] = "kube-public"
    scene.create(stranger, CUSTOM.group("g", 2), steady, *members(CUSTOM, "steady", 1))
    until_status(scene, "g", phase="Pending")
    scene.create(*members(CUSTOM, "g", 4))
    until_status(scene, "g", phase="Scheduling", running=0)
    set_phase(scene, "Running", "g-0", "g-1", "g-2", "g-3", "steady-0")
    until_status(scene, "g", phase="Running", running=4)
    scene.api.patch(path_of("g-3"), {"metadata": {"labels": {GROUP_LABEL: "steady"}}})
    until_status(scene, "g", running=3)
    until_status(scene, "steady", phase="Running", running=2)

    operator.kill()
    unchanged = scene.api.get(f"{CUSTOM.path}/steady")
    scene.delete_pod("g-2")
    set_phase(scene, "Succeeded", "g-0", "g-1")
    pods = scene.api.items(PODS)
    operator = start_operator(scene)
    until_status(scene, "g", phase="Finished", running=0, succeeded=2, failed=0)
    assert operator.terminate() == 0

    assert (scene.api.get(f"{CUSTOM.path}/steady"), scene.api.items(PODS)) == (unchanged, pods)
    for each in (*pods, scene.api.get(f"{CUSTOM.path}/g")):
        assert not each["metadata"].keys() & {"annotations", "finalizers"}
    role = scene.api.get("/apis/rbac.authorization.k8s.io/v1/clusterroles/kube-system:berth:operator")
    assert set(requests.permissions(by=OPERATOR_ACCOUNT, since=mark)) == set(permissions_of(role))
    assert [line for line in operator.log_text().splitlines() if not line.startswith("I")] == []


def test_the_operator_ends_with_the_crd_and_then_waits_for_it(scene: Scene, installed: RealCluster) -> None:
    operator = start_operator(scene)
    scene.create(CUSTOM.group("g", 1))
    until_status(scene, "g", phase="Pending")
    scene.api.delete(CRD)
    assert operator.wait_ended() == 1
    operator = start_operator(scene).wait_log("waiting for the CRD")
    install(installed)
    scene.create(CUSTOM.group("g", 1))
    until_status(scene, "g", phase="Pending")
    assert operator.log_text().count("waiting for the CRD") == 1


def test_a_release_keeps_its_own_crd_and_leaves_a_foreign_one_alone(installed: RealCluster) -> None:
    before = installed.api.get(CRD)
    install(installed)
    assert installed.api.get(CRD)["metadata"]["uid"] == before["metadata"]["uid"]
    foreign = installed.api.patch(CRD, {"metadata": {"annotations": None}})
    install(installed, "other")
    helm(installed, "uninstall", "other")
    assert installed.api.get(CRD) == foreign
    installed.api.patch(CRD, {"metadata": {"annotations": before["metadata"]["annotations"]}})


SPECS: dict[str, dict[str, Any]] = {
    "Kubeflow Trainer": {"minMember": 2, "minResources": {"cpu": "1", "memory": "2Gi"}, "scheduleTimeoutSeconds": 30},
    "MPI operator": {"minMember": 3, "minResources": {"nvidia.com/gpu": "16"}, "scheduleTimeoutSeconds": 0},
    "KubeRay": {"minMember": 4, "minResources": {"cpu": "3500m", "memory": "12884901888"}},
    "Spark operator": {"minMember": 1, "minResources": {"cpu": "3", "memory": "1536m"}},
    "a minimum of 0, which Go omits": {},
    "written by hand": {"minResources": {"cpu": 2, "memory": "1.5e9", "hugepages-2Mi": ".5Gi"}},
}


@pytest.mark.parametrize("spec", SPECS.values(), ids=SPECS)
def test_the_crd_stores_a_spec_unchanged(spec: dict[str, Any], installed: RealCluster) -> None:
    from_go = {"metadata": {"name": "g", "creationTimestamp": None}, "status": {"scheduleStartTime": None}}
    body = {**CUSTOM.group("g", 1), **from_go, "spec": spec}
    assert installed.api.post(CUSTOM.path, body, {"dryRun": "All", "fieldValidation": "Strict"})["spec"] == spec


def test_the_crd_names_a_malformed_quantity(installed: RealCluster) -> None:
    with pytest.raises(ApiError, match=r"spec.minResources.cpu: Invalid value: .*much"):
        installed.api.create(CUSTOM.group("g", 1, minResources={"cpu": "much"}))


@pytest.fixture(scope="module")
def scheduler(installed: RealCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SchedulerProcess]:
    scene = Scene(installed, tmp_path_factory.mktemp("scheduler"))
    args, kubeconfig = args_and_kubeconfig(scene, "berth")
    config = yaml.safe_load(scene.api.get("/api/v1/namespaces/kube-system/configmaps/berth")["data"]["config.yaml"])
    installed.plane.start_controller_manager("--controllers=job,statefulset")
    yield scene.start_scheduler(*args, config=config, kubeconfig=kubeconfig)
    scene.close()


@pytest.mark.parametrize("example", EXAMPLES, ids=lambda path: path.stem)
def test_an_example_waits_as_its_comment_says_and_then_starts(
    example: Path,
    scene: Scene,
    installed: RealCluster,
    scheduler: SchedulerProcess,
    built_in: BuiltInGroups,
    requests: Audit,
) -> None:
    manifests = example.read_text("utf-8")
    ((describe, sentence),) = re.findall(r"`kubectl (describe .*)` says:\n# +(.*)", manifests)
    kubectl = [
        str(installed.plane.assets / "kubectl"),
        f"--kubeconfig={installed.kubeconfig}",
        f"--cache-dir={scene.folder}",
    ]
    pattern = re.compile(".*".join(map(re.escape, sentence.split("…"))))
    scene.watch_over(scheduler)
    scene.create(*({**a_node(f"node-{i}", cpu="8"), "spec": {"unschedulable": i == 2}} for i in range(3)))
    objects = scene.create(*yaml.safe_load_all(manifests.replace(BuiltInGroups().api_version, built_in.api_version)))
    scene.until(sentence, lambda: pattern.search(subprocess.check_output([*kubectl, *describe.split()], text=True)))
    assert scene.placements() == {}

    scene.api.patch(f"{NODES}/node-2", {"spec": {"unschedulable": False}})
    (minimum,) = re.findall(r"min(?:Count|Member): (\d+)", manifests)
    scene.until("all members are bound", lambda: len(scene.placements()) == int(minimum))
    assert scene.overcommitted() == []
    assert [right for right, codes in requests.permissions(by=ACCOUNT).items() if 403 in codes] == []
    for each in objects:
        scene.api.request("DELETE", object_path(each), {"propagationPolicy": "Background"})
