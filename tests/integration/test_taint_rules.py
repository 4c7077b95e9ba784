"""The scheduler and the commands read DeviceTaintRules in the version that the API server serves."""

import pytest
from testkit.live.device_claims import DRIVER, a_device_claim, a_device_class, a_pod_with, a_slice, a_taint_rule
from testkit.live.manifests import a_node
from testkit.live.scene import Scene
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

from berth.cli.main import main

pytestmark = pytest.mark.any_version

GATES = "--feature-gates=DRADeviceTaints=true,DRADeviceTaintRules=true"


@pytest.mark.parametrize(
    ("minor", "version"), [("1.36", "v1beta2"), pytest.param("1.35", "v1alpha3", marks=pytest.mark.repeated)]
)
def test_a_pod_waits_until_the_rule_is_deleted(envtest_assets, tmp_path, request, capsys, minor, version):
    flags = [f"--emulated-version={minor}", f"--runtime-config=resource.k8s.io/{version}=true", GATES]
    with ControlPlane(envtest_assets, apiserver_flags=flags) as plane:
        scene = Scene(RealCluster(plane), tmp_path)
        request.addfinalizer(scene.close)
        rules = f"/apis/resource.k8s.io/{version}/devicetaintrules"
        scene.create(a_taint_rule("broken", version, driver=DRIVER))
        scene.create(a_node("n"), a_device_class(), a_slice("n", "gpu-0"), a_device_claim("c"), a_pod_with("p", "c"))
        assert main(["explain", "p", "live", "-n", "default", f"--kubeconfig={scene.cluster.kubeconfig}", GATES]) == 0
        assert "too few usable devices" in capsys.readouterr().out
        main(["doctor", f"--kubeconfig={scene.cluster.kubeconfig}", GATES])
        report = capsys.readouterr().out
        assert "has no errors" in report
        assert "no resource devicetaintrules" not in report
        scene.start_scheduler(GATES)
        scene.unschedulable("p", "0/1 nodes are available: 1 cannot allocate all claims.")
        scene.api.delete(f"{rules}/broken")
        assert scene.bound("p") == {"p": "n"}
