"""A plugin that watches one ConfigMap needs the right to that one only."""

import json
import shutil
from functools import partial

import pytest
import yaml
from hack.pages.parts.markdown import DOCS
from testkit.builders.config import a_document, names
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene
from testkit.servers.client import object_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.cli.commands.doctor import doctor

pytestmark = pytest.mark.real

USER = "system:kube-scheduler"
EXAMPLE = DOCS.parent / "examples" / "plugins" / "closed_zones" / "closed_zones.py"


def test_a_missing_permission_names_the_plugin_and_holds_only_its_profile(envtest_assets, tmp_path, request):
    plane = ControlPlane(envtest_assets)
    plane.add_user(USER)
    with plane:
        scene = Scene(RealCluster(plane), tmp_path)
        request.addfinalizer(scene.close)
        scene.create(a_node("node"), a_pod("web"), a_pod("zoned", schedulerName="zoned"))
        shutil.copy(EXAMPLE, scene.folder)
        zoned = {"schedulerName": "zoned", "plugins": {"multiPoint": {"enabled": names("ClosedZones")}}}
        config = a_document(
            leaderElection={"leaderElect": False}, profiles=[{"schedulerName": "default-scheduler"}, zoned]
        )
        berth = scene.start_scheduler(
            f"--plugin-dir={scene.folder}", config=config, kubeconfig=plane.kubeconfig_for(USER)
        )
        berth.wait_log("the plugin ClosedZones needs the permission to list and watch configmaps; the pods that depend")
        berth.wait_log("not listed yet")
        scene.bound("web")
        assert scene.pending() == {"zoned"}


def test_the_example_works_with_the_printed_roles(real_scene: Scene, capsys, request) -> None:
    scene = real_scene
    kubeconfig = real_scene.folder / "kubeconfig"
    file = real_scene.folder / "config.yaml"
    credentials = yaml.safe_load(scene.cluster.kubeconfig.read_text())
    credentials["users"][0]["user"]["as"] = "zones"
    kubeconfig.write_text(json.dumps(credentials))
    config = a_document(
        clientConnection={"kubeconfig": str(kubeconfig)},
        leaderElection={"leaderElect": False},
        profiles=[{"plugins": {"multiPoint": {"enabled": names("ClosedZones")}}}],
    )
    file.write_text(json.dumps(config))
    shutil.copy(EXAMPLE, scene.folder)
    flags = [f"--config={file}", f"--plugin-dir={scene.folder}", "--secure-port=0", "--placeholder-namespace="]

    def create(*objects):
        for each in scene.create(*objects):
            request.addfinalizer(partial(scene.api.delete, object_path(each)))

    assert doctor(["--rbac", *flags]) == 0
    roles = list(yaml.safe_load_all(capsys.readouterr().out))
    to_maps = [(role, rule) for role in roles for rule in role["rules"] if "configmaps" in rule["resources"]]
    assert [(role["kind"], rule["resourceNames"]) for role, rule in to_maps] == [("Role", ["zones"])]
    for role in roles:
        binding = {**role, "kind": f"{role['kind']}Binding", "roleRef": {"kind": role["kind"], "name": "berth"}}
        create(role, {**binding, "subjects": [{"kind": "User", "name": "zones"}]})
    metadata = {"name": "zones", "namespace": "kube-system"}
    zones = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"east": "closed"}}
    create(zones)
    scene.until("the rights are in force", lambda: doctor(flags) == 0)

    node = a_node("n1")
    node["metadata"]["labels"] = {"topology.kubernetes.io/zone": "east"}
    scene.create(node, a_pod("web"))
    berth = scene.launch(*flags, config=None)
    scene.unschedulable("web", "0/1 nodes are available: 1 node(s) were in a closed zone.")
    scene.api.patch(object_path(zones), {"data": {"east": "open"}})
    assert scene.bound("web") == {"web": "n1"}
    berth.wait_log("web runs on n1")
