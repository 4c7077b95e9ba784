"""A hard spread that is relaxed after a wait, with the real API server and Deployment controller."""

from collections import Counter

import pytest
from testkit.live.manifests import a_node
from testkit.live.scene import ALONE, Scene, path_of
from testkit.relaxed_spread import example_of_manual
from testkit.servers.client import PODS, ApiClient
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane, free_ports
from testkit.worlds import a_workload

from berth.api.json_objects import parse_time
from berth.api.spread_wait import RELAX_SPREAD_ANNOTATION
from berth.cli.commands.explain import explain

pytestmark = [pytest.mark.real, pytest.mark.any_version, pytest.mark.timeout(300)]

WEB = "/apis/apps/v1/namespaces/default/deployments/web"
ZONE = "topology.kubernetes.io/zone"
WAIT_S = 3
READY = {"type": "Ready", "status": "True"}


@pytest.fixture
def scene(envtest_assets, tmp_path):
    with ControlPlane(envtest_assets) as plane:
        plane.start_controller_manager("--controllers=deployment,replicaset")
        scene = Scene(RealCluster(plane), tmp_path)
        yield scene
        scene.close()


def a_deployment(name, annotations):
    selector = {"matchLabels": {"app": name}}
    spread = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector}
    deployment = a_workload("Deployment", name, replicas=9, pod={"topologySpreadConstraints": [spread]})
    deployment["spec"]["template"]["metadata"]["annotations"] = annotations
    return deployment


def run_replicas(scene, app, annotations, count):
    """Create nine replicas, and return them once *count* are bound and all tried."""

    def settled():
        pods = scene.api.items(PODS, {"labelSelector": f"app={app}"})
        tried = [pod for pod in pods if pod["status"].get("conditions")]
        return pods if (len(tried), sum("nodeName" in pod["spec"] for pod in pods)) == (9, count) else None

    scene.create(a_deployment(app, annotations))
    return scene.until(f"{count} replicas of {app} are bound", settled)


def start(scene):
    """Start Berth on three zones. The first replica in zone c fills that zone."""
    scene.create(a_node("c", cpu="1", labels={ZONE: "c"}))
    scene.create(*(a_node(zone, cpu="16", labels={ZONE: zone}) for zone in "ab"))
    scene.start_scheduler()


def test_only_replicas_with_the_annotation_leave_the_full_zone(scene):
    start(scene)
    run_replicas(scene, "strict", {}, 5)
    waiting = scene.pending()
    run_replicas(scene, "web", {RELAX_SPREAD_ANNOTATION: f"{WAIT_S}s"}, 9)
    scene.until("seven pods report the relaxed spread", lambda: len(scene.events("SpreadRelaxed")) == 7)
    assert scene.pending() == waiting


def zones_after_rollout(scene):
    """Start each bound pod, as a kubelet would. Return the replicas by zone once nine of one revision are left."""

    def settled():
        pods = scene.api.items(PODS)
        for pod in pods:
            if pod["spec"].get("nodeName") and pod["status"]["phase"] == "Pending":
                status = {"phase": "Running", "conditions": [*pod["status"]["conditions"], READY]}
                scene.api.patch(f"{path_of(pod['metadata']['name'])}/status", {"status": status})
        template = scene.api.get(WEB)["spec"]["template"]["metadata"]
        current = [pod for pod in pods if pod["metadata"]["annotations"] == template["annotations"]]
        zones = Counter(pod["spec"]["nodeName"][0] for pod in current if pod["status"]["phase"] == "Running")
        return zones if zones.total() == len(pods) == 9 else None

    return scene.until("the rollout has ended", settled)


def test_the_example_in_the_manual_is_explained_and_its_restart_restores_the_spread(scene, capsys):
    deployment = example_of_manual()
    deployment["metadata"]["namespace"] = "default"
    template = deployment["spec"]["template"]
    template["metadata"]["annotations"][RELAX_SPREAD_ANNOTATION] = f"{WAIT_S}s"
    template["spec"]["terminationGracePeriodSeconds"] = 0
    template["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1"}}
    scene.create(a_node("c0", cpu="1", labels={ZONE: "c"}))
    scene.create(*(a_node(name, cpu="16", labels={ZONE: name[0]}) for name in ("a0", "a1", "b0", "b1")))
    (port,) = free_ports(1)
    plane = scene.cluster.plane
    reviews = (f"--{each}-kubeconfig={plane.admin_kubeconfig}" for each in ("authentication", "authorization"))
    flags = "--bind-address=127.0.0.1", f"--secure-port={port}", *reviews
    scene.start_scheduler(*flags, config={**ALONE, "profiles": [{"schedulerName": "berth"}]})
    scene.create(deployment)
    assert zones_after_rollout(scene) == {"a": 4, "b": 4, "c": 1}
    relaxed = scene.until("four pods report the relaxed spread", lambda: scene.events("SpreadRelaxed")[3:])
    name = relaxed[0]["regarding"]["name"]
    leader = ApiClient(f"https://127.0.0.1:{port}", token=plane.token_of("admin"))
    assert "became a preference after a wait" in leader.get(f"/explain/default/{name}")["finding"]["clause"]
    explain([name, f"--kubeconfig={plane.admin_kubeconfig}", "--no-leader"])
    assert "Its event SpreadRelaxed says" in capsys.readouterr().out
    scene.create(*(a_node(name, cpu="16", labels={ZONE: "c"}) for name in ("c1", "c2")))
    restart = {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": "2026-01-01T00:00:00Z"}}}
    scene.api.patch(WEB, {"spec": {"template": restart}})
    assert zones_after_rollout(scene) == {"a": 3, "b": 3, "c": 3}


@pytest.mark.timed
def test_all_replicas_are_bound_within_ten_seconds_of_the_end_of_the_wait(scene):
    start(scene)
    run_replicas(scene, "strict", {}, 5)  # also waits until Berth has started
    pods = run_replicas(scene, "web", {RELAX_SPREAD_ANNOTATION: f"{WAIT_S}s"}, 9)
    delays = (
        parse_time(pod["status"]["conditions"][0]["lastTransitionTime"])
        - parse_time(pod["metadata"]["creationTimestamp"])
        for pod in pods
    )
    delays_s = sorted(each.total_seconds() for each in delays)
    assert WAIT_S <= delays_s[-7] <= delays_s[-1] <= WAIT_S + 10, delays_s
