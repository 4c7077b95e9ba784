"""The edit that `berth why --filename` prints, applied to a real API server with the real controllers."""

import json

import pytest
from testkit.live.manifests import a_node
from testkit.live.scene import Scene, condition_of
from testkit.printed_edits import printed_remedies, with_printed_edits
from testkit.servers.client import PODS, collection_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane
from testkit.worlds import a_workload

from berth.cli.commands.explain import explain

pytestmark = pytest.mark.any_version


def test_the_edited_file_places_all_replicas_and_one_unit_more_does_not(envtest_assets, tmp_path, capsys):
    manifest = a_workload("Deployment", "shop", cpu="1500m", replicas=4)
    (tmp_path / "shop.json").write_text(json.dumps(manifest))
    with ControlPlane(envtest_assets) as plane:
        plane.start_controller_manager("--controllers=deployment-controller,replicaset-controller")
        scene = Scene(RealCluster(plane), tmp_path)

        def attempted_pods():
            pods = scene.api.items(PODS)
            return len(pods) == 4 and all(condition_of(each, "PodScheduled") for each in pods) and pods

        def placed_with(lines):
            (edited,) = with_printed_edits([manifest], lines)
            scene.create(edited)
            pods = scene.until("an attempt for each pod", attempted_pods)
            scene.api.wipe([collection_path(edited)])
            scene.api.wipe(["/apis/apps/v1/namespaces/default/replicasets"])
            return sum("nodeName" in each["spec"] for each in pods)

        try:
            scene.create(*(a_node(name, cpu="1750m") for name in "ab"))
            scene.start_scheduler().wait_synced()
            assert explain(["-f", str(tmp_path / "shop.json"), f"--kubeconfig={scene.cluster.kubeconfig}"]) == 0
            remedies = {each[0]: each for each in printed_remedies(capsys.readouterr().out)}
            lowering = remedies["lower the CPU request from 1500m to 875m"]
            assert placed_with(lowering) == 4
            scene.api.wipe()
            scene.create(*(a_node(name, cpu="1750m") for name in "ab"))
            assert placed_with([each.replace("875m", "876m") for each in lowering]) == 2
        finally:
            scene.close()
