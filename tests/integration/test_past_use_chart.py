"""The ConfigMap with the past use of teams, installed by Helm. The scheduler runs under the chart's account."""

import json
import subprocess

import pytest
import yaml
from e2e.helm import CHART
from e2e.helm import find as find_helm
from testkit.live.deployed import Deployed
from testkit.live.quotas import GPU, QUOTA_API_VERSION, a_gpu_node, a_quota, a_team_pod
from testkit.live.scene import Scene
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.cli.main import main

pytestmark = pytest.mark.any_version

MAPS = "/api/v1/namespaces/kube-system/configmaps"


@pytest.fixture
def scene(envtest_assets, tmp_path):
    with ControlPlane(envtest_assets) as plane:
        scene = Scene(RealCluster(plane), tmp_path)
        yield scene
        scene.close()


def install(scene, half_life):
    values = f"--set=quotas.from=ElasticQuota,quotas.halfLife={half_life},checkConfig=false"
    helm = [str(find_helm()), f"--kubeconfig={scene.cluster.kubeconfig}", "--namespace=kube-system"]
    subprocess.run([*helm, "upgrade", "--install", "berth", CHART, values, "--disable-openapi-validation"], check=True)


def lead_until_bound(scene, pod, gpus):
    """Run a leader until it has bound one more pod, and stop it."""
    config = yaml.safe_load(scene.api.get(f"{MAPS}/berth")["data"]["config.yaml"])
    config["clientConnection"] = {"kubeconfig": str(Deployed(scene.cluster, scene.folder).kubeconfig())}
    leader = scene.launch("--secure-port=0", config=config)
    scene.create(a_team_pod("default", pod, gpus, schedulerName="berth"))
    scene.bound(pod, deadline_s=120)
    leader.terminate()
    assert "past-use" not in leader.log_text()


def saved(scene):
    (team,) = json.loads(scene.api.get(f"{MAPS}/berth-past-use")["data"]["pasts.json"])["teams"]
    return team["mean"].get(GPU, 0)


@pytest.mark.timeout(600)
def test_historical_usage_outlasts_an_upgrade_and_a_change_of_leader(scene, capsys):
    install(scene, "1h")
    scene.api.wait_for(f"/apis/{QUOTA_API_VERSION}/elasticquotas", bool, deadline_s=60)
    scene.create(a_gpu_node("n"), a_quota("default"))
    lead_until_bound(scene, "first", 8)
    before = saved(scene)
    scene.delete_pod("first")

    install(scene, "2h")
    assert saved(scene) == before > 0
    lead_until_bound(scene, "second", {"cpu": "1"})
    assert before / 2 < saved(scene) < before

    capsys.readouterr()
    assert main(["queues", "-ojson", "--no-leader", f"--kubeconfig={scene.cluster.kubeconfig}"]) == 0
    assert json.loads(capsys.readouterr().out)["queues"][0]["past"] > 0
