"""A hard limit on HyperNodes, with the chart's configuration, definitions and rights, and without feature gates."""

import json
import os
import subprocess

import pytest
import yaml
from e2e.helm import CHART
from e2e.helm import find as find_helm
from testkit.builders.network import a_hyper_node, rack_of, racked, workers
from testkit.live.deployed import Deployed
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.scene import Scene
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.cli.main import main

pytestmark = [pytest.mark.any_version, pytest.mark.timeout(300)]

FORM = VolcanoGroups()
HYPER_NODES = "/apis/topology.volcano.sh/v1alpha1/hypernodes"
ONE_RACK = {"mode": "hard", "highestTierAllowed": 1}


@pytest.fixture
def scene(envtest_assets, tmp_path):
    """A control plane of its own, because the chart installs Volcano's definitions."""
    with ControlPlane(envtest_assets) as plane:
        scene = Scene(RealCluster(plane), tmp_path)
        yield scene
        scene.close()


def install_and_start(scene):
    helm = [find_helm(), f"--kubeconfig={scene.cluster.kubeconfig}", "--namespace=kube-system", "install", "berth"]
    values = "--set=topology.enabled=true,volcanoProfile=true"
    subprocess.run([*helm, CHART, values, "--disable-openapi-validation"], check=True)
    for path in (FORM.path, HYPER_NODES):
        scene.api.wait_for(path, bool, deadline_s=60)
    pod = scene.api.get("/apis/apps/v1/namespaces/kube-system/deployments/berth")["spec"]["template"]["spec"]
    kubeconfig = Deployed(scene.cluster, scene.folder).kubeconfig(pod["serviceAccountName"])
    text = scene.api.get("/api/v1/namespaces/kube-system/configmaps/berth")["data"]["config.yaml"]
    (scene.folder / "of-chart.yaml").write_text(text)
    args = pod["containers"][0]["args"]
    scene.watch_over(scene.start_scheduler(*args, config=yaml.safe_load(text), kubeconfig=kubeconfig))


def test_a_gang_waits_for_one_rack_until_its_limit_is_widened(scene, capsys):
    install_and_start(scene)
    policy = {"name": "p", "matchLabelKeys": ["part"], "networkTopology": ONE_RACK, "topologyAffinity": {"a": "b"}}
    policy |= {"subGroupSize": 1, "minSubGroups": 0}  # the CRD's defaults
    for path, obj in (
        (HYPER_NODES, a_hyper_node("r0", 1, "Node", {"regexMatch": {"pattern": "^a-r0-"}}, tierName="rack")),
        (HYPER_NODES, a_hyper_node("r1", 1, "Node", {"labelMatch": {"matchLabels": {"rack": "r1"}}})),
        (HYPER_NODES, a_hyper_node("a", 2, "HyperNode", "r0", "r1", tierName="block")),
        (FORM.path, FORM.group("g", 3, networkTopology=ONE_RACK)),
        (FORM.path, FORM.group("h", 3, networkTopology=ONE_RACK)),
        (FORM.path, FORM.group("all-fields", 1, subGroupPolicy=[policy], topologyAffinity={"a": "b"})),
    ):
        assert scene.api.post(path, obj, {"fieldValidation": "Strict"})["spec"] == obj["spec"]
    scene.create(*racked(a=[2, 4]), *workers(FORM, "g", range(3), schedulerName="volcano"))
    assert set(map(rack_of, scene.bound("g-0", "g-1", "g-2").values())) == {"a-r1"}

    scene.create(*workers(FORM, "h", range(3), schedulerName="volcano"))
    scene.until("the best rack is named", lambda: any('of rack is "r0"' in str(each) for each in scene.events()))
    assert scene.pending() == {"h-0", "h-1", "h-2"}

    flags = f"--kubeconfig={scene.cluster.kubeconfig}", f"--config={scene.folder}/of-chart.yaml"
    main(["explain", "h-0", "-ojson", "--time=2m", "--no-leader", *flags])
    (command,) = next(it["commands"] for it in json.loads(capsys.readouterr().out)["repairs"] if it["kind"] == "widen")
    path = f"{scene.cluster.plane.assets}:{os.environ['PATH']}"
    environment = {"PATH": path, "KUBECONFIG": str(scene.cluster.kubeconfig), "HOME": str(scene.folder)}
    subprocess.run(["sh", "-c", command], env=environment, check=True)
    assert set(map(rack_of, scene.bound("h-0", "h-1", "h-2").values())) == {"a-r0", "a-r1"}
