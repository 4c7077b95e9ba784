"""With the role of an older kube-scheduler, Berth names a flag with which it schedules."""

import re

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

pytestmark = pytest.mark.any_version

ROLE = "/apis/rbac.authorization.k8s.io/v1/clusterroles/system:kube-scheduler"
USER = "system:kube-scheduler"


def test_the_flag_of_the_warning_helps(envtest_assets, tmp_path, request):
    plane = ControlPlane(envtest_assets)
    plane.add_user(USER)
    with plane:
        scene = Scene(RealCluster(plane), tmp_path)
        request.addfinalizer(scene.close)
        scene.create(a_node("node"), a_pod("web"))
        rules = [rule for rule in scene.api.get(ROLE)["rules"] if "devicetaintrules" not in rule["resources"]]
        scene.api.patch(ROLE, {"rules": rules})
        stuck = scene.start_scheduler(kubeconfig=plane.kubeconfig_for(USER)).wait_log("lacks this right")
        assert scene.pending() == {"web"}
        flag = re.search(r"DeviceTaintRules with (--[\w.=-]+)", stuck.log_text())[1]
        scene.start_scheduler(flag, kubeconfig=plane.kubeconfig_for(USER))
        assert scene.bound("web") == {"web": "node"}
