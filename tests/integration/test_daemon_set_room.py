"""DaemonSetRoom with the real DaemonSet controller. The test plays the kubelets.

The runs without the plugin show that the scenes lose the race otherwise.
"""

import json
import time
from contextlib import closing

import pytest
import yaml
from testkit.live.deployed import manifest
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.live.scene import ALONE, Scene, path_of
from testkit.live.shared_nodes import THEIRS, kube_scheduler, wait_for_kube_scheduler
from testkit.servers.client import NODES, PODS, ApiClient
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane, free_ports

from berth.cli.commands.doctor import doctor
from berth.cli.commands.dump import dump
from berth.cli.commands.explain import explain
from berth.cli.commands.replay import replay
from berth.cli.commands.simulate import simulate

pytestmark = [pytest.mark.real, pytest.mark.any_version, pytest.mark.timeout(300)]

NAMES = ("a", "b", "c", "d")
KEEP_S = 5
DAEMON_SETS = "/apis/apps/v1/namespaces/default/daemonsets"
READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
WITHOUT = pytest.param(False, id="without the plugin", marks=pytest.mark.repeated)


@pytest.fixture
def scene(envtest_assets, tmp_path, has_plugin):
    with ControlPlane(envtest_assets) as plane:
        plane.start_controller_manager("--controllers=daemonset")
        scene = Scene(RealCluster(plane), tmp_path)
        plugins = {"multiPoint": {"enabled": [{"name": "DaemonSetRoom"}] if has_plugin else []}}
        scene.start_scheduler(
            config={**ALONE, "profiles": [{"schedulerName": "default-scheduler", "plugins": plugins}]}
        )
        yield scene
        scene.close()


def a_daemon_set(name, cpu):
    pod = a_pod("", cpu=cpu, terminationGracePeriodSeconds=0)
    template = {"metadata": {"labels": {"app": name, "version": "1"}}, "spec": pod["spec"]}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": name, "namespace": "default"},
        "spec": spec,
    }


def daemon_pods(scene, version):
    """Start the bound DaemonSet pods of a version. Return their number, and that of the unschedulable ones."""
    pods = scene.api.items(PODS, {"labelSelector": f"version={version}"})
    bound = [pod for pod in pods if pod["spec"].get("nodeName")]
    for pod in bound:
        if pod["status"]["phase"] == "Pending":
            scene.api.patch(f"{path_of(pod['metadata']['name'])}/status", {"status": READY})
    return len(bound), sum(bool(pod["status"].get("conditions")) for pod in pods if pod not in bound)


def submit_jobs(scene, count, cpu):
    names = {f"job-{number}" for number in range(count)}
    scene.create(*(a_pod(name, cpu=cpu) for name in names))

    def all_tried():
        return all(pod["status"].get("conditions") for pod in scene.api.items(PODS, {"labelSelector": "!app"}))

    scene.until("each job was tried", all_tried)
    return names


@pytest.mark.parametrize("has_plugin", [pytest.param(True, id="with the plugin"), WITHOUT])
def test_four_nodes_join_while_24_pods_wait(scene, has_plugin):
    scene.create(a_daemon_set("logs", "300m"), a_daemon_set("metrics", "300m"))
    scene.create(*(a_node(name, taints=[a_taint("node.kubernetes.io/not-ready")]) for name in NAMES))
    jobs = submit_jobs(scene, 24, "1")
    for name in NAMES:
        scene.api.patch(f"{NODES}/{name}", {"spec": {"taints": None}})
    scene.until("each DaemonSet pod was tried", lambda: sum(daemon_pods(scene, 1)) == 8)
    running, _ = daemon_pods(scene, 1)
    print(f"{running} of 8 DaemonSet pods run")
    assert (running == 8) == has_plugin
    scene.until("the jobs fill the nodes", lambda: len(jobs & scene.placements().keys()) >= 12)
    assert jobs <= scene.pending() | scene.placements().keys()
    assert scene.events("Preempted") == []


@pytest.mark.parametrize("has_plugin", [pytest.param(True, id="with the plugin"), WITHOUT])
def test_a_rollout_on_four_full_nodes(scene, has_plugin):
    scene.create(*(a_node(name, cpu="2") for name in NAMES), a_daemon_set("logs", "500m"))
    scene.until("the first version runs", lambda: daemon_pods(scene, 1) == (4, 0))
    jobs = submit_jobs(scene, 16, "500m")
    scene.api.patch(f"{DAEMON_SETS}/logs", {"spec": {"template": {"metadata": {"labels": {"version": "2"}}}}})
    scene.until("the rollout ends or is stuck", lambda: (counts := daemon_pods(scene, 2))[0] == 4 or counts[1])
    updated, _ = daemon_pods(scene, 2)
    print(f"{updated} of 4 nodes are updated")
    assert (updated == 4) == has_plugin
    assert jobs <= scene.pending() | scene.placements().keys()
    assert scene.events("Preempted") == []


def test_the_chart_s_profile_overcommits_no_new_node_beside_kube_scheduler(envtest_assets, tmp_path):
    profiles = yaml.safe_load(manifest("ConfigMap")["data"]["config.yaml"])["profiles"]
    agent = a_daemon_set("agent", "500m")
    agent["spec"]["template"]["spec"] |= {"schedulerName": THEIRS, "priorityClassName": "system-node-critical"}
    nodes = [f"new-{number}" for number in range(5)]
    tasks = [f"task-{number}" for number in range(20)]
    with (
        ControlPlane(envtest_assets) as plane,
        closing(Scene(RealCluster(plane), tmp_path)) as scene,
        kube_scheduler(scene, envtest_assets),
    ):
        plane.start_controller_manager("--controllers=daemonset")
        wait_for_kube_scheduler(scene)
        scene.start_scheduler(config={**ALONE, "profiles": profiles})
        scene.create(*(a_node(name, cpu="4", taints=[a_taint("example.com/starting")]) for name in nodes), agent)
        scene.create(*(a_pod(name, cpu="1", schedulerName="berth") for name in tasks))
        for name in tasks:
            scene.unschedulable(name, "0/")
        for name in nodes:
            scene.api.patch(f"{NODES}/{name}", {"spec": {"taints": None}})
        scene.until("each node has its agent", lambda: daemon_pods(scene, 1) == (5, 0))
        scene.until("the tasks fill the nodes", lambda: len(scene.placements()) >= 20)
        placements = scene.placements()
        assert sorted(placements[name] for name in tasks if name in placements) == sorted(3 * nodes)
        assert scene.events("Preempted") == []


def test_rollouts_keep_their_room_beside_a_broken_daemon_set(envtest_assets, tmp_path):
    """The broken DaemonSet lacks its service account. The second rollout raises the request, and is undone."""
    profile = {
        "schedulerName": "default-scheduler",
        "plugins": {"multiPoint": {"enabled": [{"name": "DaemonSetRoom"}]}},
        "pluginConfig": [{"name": "DaemonSetRoom", "args": {"keepFor": f"{KEEP_S}s"}}],
    }
    broken = a_daemon_set("broken", "10m")
    broken["spec"]["template"]["spec"]["serviceAccountName"] = "missing"
    (port,) = free_ports(1)

    def roll_out(version, cpu):
        template = a_daemon_set("logs", cpu)["spec"]["template"]
        template["metadata"]["labels"]["version"] = str(version)
        scene.api.patch(f"{DAEMON_SETS}/logs", {"spec": {"template": template}})

    with (
        ControlPlane(envtest_assets, service_accounts=True) as plane,
        closing(Scene(RealCluster(plane), tmp_path)) as scene,
    ):
        plane.start_controller_manager("--controllers=daemonset,serviceaccount")
        reviews = (f"--{each}-kubeconfig={plane.admin_kubeconfig}" for each in ("authentication", "authorization"))
        flags = "--bind-address=127.0.0.1", f"--secure-port={port}", *reviews
        scene.start_scheduler(*flags, f"--record={tmp_path / 'records'}", config={**ALONE, "profiles": [profile]})
        scene.create(*(a_node(name, cpu="2") for name in NAMES), a_daemon_set("logs", "500m"))
        scene.until("the first version runs", lambda: daemon_pods(scene, 1) == (4, 0))
        jobs = submit_jobs(scene, 16, "500m")
        scene.create(broken)
        event, *_ = scene.until("the broken DaemonSet is reported", lambda: scene.events("PodsOverdue"))
        assert (event["regarding"]["name"], event["note"][:12]) == ("broken", "4 nodes have")
        metrics = ApiClient(f"https://127.0.0.1:{port}", token=plane.token_of("admin")).request("GET", "/metrics")
        assert 'berth_daemon_set_overdue_nodes{daemonset="broken",namespace="default"} 4' in metrics

        roll_out(2, "500m")
        scene.until("the rollout ends or is stuck", lambda: (counts := daemon_pods(scene, 2))[0] == 4 or counts[1])
        assert daemon_pods(scene, 2) == (4, 0)

        time.sleep(KEEP_S)  # only a pod that has stayed hands its room over
        roll_out(3, "600m")
        scene.until("the larger pod does not fit", lambda: daemon_pods(scene, 3) == (0, 1))
        roll_out(2, "500m")
        scene.until("each node has its agent", lambda: daemon_pods(scene, 2) == (4, 0))
        assert (len(jobs & scene.placements().keys()), scene.events("Preempted")) == (12, [])
    assert replay([str(tmp_path / "records")]) == 0


@pytest.mark.repeated
def test_the_commands_know_the_room(envtest_assets, tmp_path, capsys):
    """No controller runs, so the DaemonSet's pod never comes."""
    profile = {
        "schedulerName": "default-scheduler",
        "plugins": {"multiPoint": {"enabled": [{"name": "DaemonSetRoom"}]}},
    }
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [profile],
    }
    (tmp_path / "config.json").write_text(json.dumps(config))
    with_config = f"--config={tmp_path / 'config.json'}"
    (port,) = free_ports(1)

    def printed(command, *arguments):
        command(list(arguments))
        return capsys.readouterr().out

    plane = ControlPlane(envtest_assets)
    plane.add_user("tenant", [])
    with plane, closing(Scene(RealCluster(plane), tmp_path)) as scene:
        admin = f"--kubeconfig={plane.admin_kubeconfig}"
        scene.create(
            a_node("a"), a_daemon_set("secret-agent", "1"), a_pod("whole", cpu="4"), *readers_of_pods("tenant")
        )
        reviews = (f"--{each}-kubeconfig={plane.admin_kubeconfig}" for each in ("authentication", "authorization"))
        flags = "--bind-address=127.0.0.1", f"--secure-port={port}", *reviews
        scene.start_scheduler(*flags, config={**ALONE, "profiles": [profile]})
        assert "secret" not in scene.unschedulable("whole", "0/1 nodes are available: 1 node(s) kept room")["message"]
        for user in ("admin", "tenant"):
            leader = ApiClient(f"https://127.0.0.1:{port}", token=plane.token_of(user))
            answer = json.dumps(leader.get("/explain/default/whole"))
            assert "keeps room for the pod of" in answer
            assert ("secret-agent" in answer) == (user == "admin")
        assert "DaemonSet default/secret-agent" in printed(explain, "whole", admin, with_config)
        assert "daemonsets" in printed(doctor, "--rbac", with_config)
        printed(dump, admin, f"--output={tmp_path / 'dump'}")
    assert "DaemonSet default/secret-agent" in printed(explain, "whole", str(tmp_path / "dump"), with_config)
    (run,) = json.loads(printed(simulate, str(tmp_path / "dump"), with_config, "--output=json"))["runs"]
    assert [(each["pod"], round(each["atS"] / 60)) for each in run["bound"]] == [("default/whole", 2)]


def readers_of_pods(user):
    head = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": user}}
    rules = [
        {"apiGroups": [""], "resources": ["pods"], "verbs": ["get", "list"]},
        {"nonResourceURLs": ["/explain/*"], "verbs": ["get"]},
    ]
    binding = {"roleRef": {"kind": "ClusterRole", "name": user}, "subjects": [{"kind": "User", "name": user}]}
    return {**head, "kind": "ClusterRole", "rules": rules}, {**head, "kind": "ClusterRoleBinding", **binding}
